"""When the pruner deletes jobs, and what it does when the store fails."""

import pytest

from rota._utils.clock import SECOND
from rota.errors import StoreError, StoreUnavailable
from rota.model import State
from rota.rules import retention
from rota.stores.shared.app_retentions import read_app_retentions
from rota.testing.contract.helpers import new
from rota.worker import retention as pruner_module
from rota.worker.fault_report import FaultReport
from rota.worker.retention import Pruner


@pytest.fixture(autouse=True)
def tiny_batches(monkeypatch):
    monkeypatch.setattr(retention, "MIN_BATCH", 2)


def started(worker):
    """Return a pruner whose interval is 10 seconds."""
    worker.store.leave(worker.id, None)
    trouble = FaultReport(worker.store, worker.registration, worker.app.now)
    pruner = Pruner(worker.store, {State.CANCELLED: 100 * SECOND}, worker.app.now, trouble, worker.app.tasks)
    pruner.start()
    return pruner


def old_jobs(worker, count):
    jobs = [new("task", expires_at=2) for _ in range(count)]
    worker.store.insert(jobs, now=1)
    worker.store.promote(count, now=3)
    return [job.id for job in jobs]


def before_each_batch(monkeypatch, action):
    prune = pruner_module.prune

    def act_and_prune(*args):
        action()
        return prune(*args)

    monkeypatch.setattr(pruner_module, "prune", act_and_prune)


@pytest.mark.parametrize("options", [{}, {"keep_cancelled": 200}])
def test_a_prune_deletes_all_old_jobs_and_no_recent_one(parts, options):
    worker = parts(**options)
    recent = worker.task.enqueue()
    recent.cancel()
    ids = [recent.id, *old_jobs(worker, 7)]
    pruner = started(worker)
    worker.sleep(9.5)
    assert read_app_retentions(worker.store)["task"][State.CANCELLED] >= 100 * SECOND
    assert len(worker.store.get(ids)) == 8
    worker.sleep(1)
    assert [row.id for row in worker.store.get(ids)] == [recent.id]
    later = old_jobs(worker, 1)
    worker.sleep(1)
    pruner.stop(catch_up=True)
    assert worker.store.get(later)


@pytest.mark.parametrize(("catch_up", "seconds", "left"), [(False, 0, 7), (True, 0, 0), (True, 0.85, 3)])
def test_a_worker_that_exits_before_its_first_prune_prunes_briefly(parts, monkeypatch, catch_up, seconds, left):
    worker = parts()
    ids = old_jobs(worker, 7)
    before_each_batch(monkeypatch, lambda: worker.sleep(seconds))
    started(worker).stop(catch_up=catch_up)
    assert len(worker.store.get(ids)) == left


def test_a_fault_is_logged_once_and_reported_until_it_ends(parts, monkeypatch, caplog):
    worker = parts()
    denied = StoreError("denied")
    errors = [StoreUnavailable("down"), denied, denied, None, denied]

    def fail():
        if error := errors.pop(0):
            raise error

    def troubles():
        return [row.trouble for row in worker.store.workers()]

    before_each_batch(monkeypatch, fail)
    pruner = started(worker)
    reported = ["cannot prune finished jobs: denied"]
    for seconds, logged, trouble in [(10.5, 0, []), (10, 1, reported), (60, 1, reported), (60, 1, []), (10, 2, reported)]:
        worker.sleep(seconds)
        assert (caplog.text.count("unexpected error while pruning"), troubles()) == (logged, trouble)
    pruner.stop()
    assert troubles() == []


def test_the_shortest_period_of_a_task_sets_the_interval(parts):
    worker = parts(keep_cancelled=20)
    pruner = started(worker)
    worker.sleep(3)
    ids = old_jobs(worker, 1)
    worker.sleep(2)
    pruner.stop()
    assert worker.store.get(ids) == []
