"""The dispatcher alone: no heartbeat or runner makes up for what it lets through."""

from unittest.mock import Mock

import pytest

from rota import State
from rota.errors import SchemaMismatch, StoreSealed
from rota.execution.attempt import LOST
from rota.model import SUCCEEDED, Settled
from rota.worker.dispatch.dispatcher import Dispatcher
from simulation.network import Channel
from simulation.world import LEASE


def dispatcher_of(worker):
    used = (worker.slots, worker.slots.wakeup, worker.registration, worker.poller)
    return Dispatcher(worker.app, worker.link, *used, poll=1, liveness=worker.liveness, shut_out=Mock())


def dispatch(worker, seconds=0.1):
    """Run a new dispatcher for this long, and return it with its thread."""
    dispatcher = dispatcher_of(worker)
    thread = worker.kernel.spawn(worker.link.process, dispatcher.dispatch)
    worker.sleep(seconds)
    return dispatcher, thread


def delay_once(worker, at, seconds):
    delays = iter([seconds])
    worker.link.script = lambda *message: next(delays, 0.0) if message == at else 0.0


@pytest.mark.parametrize(("call", "options"), [("finish", {}), ("admit", {"concurrency": 1})])
def test_a_claim_that_arrives_after_the_lease_starts_nothing(parts, call, options):
    worker = parts(**options)
    worker.task.enqueue()
    delay_once(worker, (call, "replies"), LEASE + 0.1)
    dispatch(worker, 2 * LEASE)
    assert [each.job.claim for each in worker.started] == [2]


def test_an_outcome_is_written_under_the_worker_id_of_its_claim(parts):
    worker = parts()
    [old] = worker.hold()
    worker.rejoin()
    worker.slots.end(old, SUCCEEDED)
    dispatch(worker)
    assert worker.row(old).state is State.SUCCEEDED


def test_a_stopping_worker_ends_only_when_a_lost_outcome_has_been_sent_again(parts):
    worker = parts()
    [attempt] = worker.hold()
    dispatcher, thread = dispatch(worker)
    dispatcher.stop(10)
    worker.link.script = lambda call, message: None if call == "finish" else 0.0
    worker.link.delay = lambda: 1000.0
    worker.slots.end(attempt, SUCCEEDED)
    worker.sleep(1)
    assert (thread.is_alive(), dispatcher.idle()) == (True, False)
    worker.link.script = lambda call, message: 0.0
    thread.join(5)
    assert (thread.is_alive(), worker.row(attempt).state) == (False, State.SUCCEEDED)


def test_no_outcome_is_written_past_an_open_transaction_which_a_shutdown_awaits_for_two_seconds(parts):
    worker = parts()
    [attempt] = worker.hold()
    attempt.mirror("finishing", True)
    worker.replies["finish_after"] = Settled(frozenset(), frozenset(), frozenset({attempt.job.id}))
    worker.slots.end(attempt, SUCCEEDED)
    dispatcher, thread = dispatch(worker)
    dispatcher.stop(0)
    worker.sleep(1.9)
    assert (thread.is_alive(), dispatcher.idle()) == (True, False)
    worker.sleep(0.2)
    assert (thread.is_alive(), worker.row(attempt).state) == (False, State.RUNNING)


def test_the_jobs_of_a_store_that_was_transferred_are_interrupted(parts):
    worker = parts()
    [attempt] = worker.hold()
    worker.link.script = Mock(side_effect=StoreSealed("transferred", for_good=True))
    dispatcher, thread = dispatch(worker)
    assert (attempt.stop, attempt.interrupted, thread.is_alive(), bool(dispatcher.failed)) == (LOST, True, False, True)


def test_a_stopping_worker_that_is_shut_out_waits_for_its_running_job(parts):
    worker = parts()
    [attempt] = worker.hold()
    worker.link.script = Mock(side_effect=SchemaMismatch("the tables are newer"))
    dispatcher, thread = dispatch(worker)
    dispatcher.stop(10)
    worker.sleep(1)
    assert thread.is_alive()
    worker.slots.end(attempt, SUCCEEDED)
    worker.sleep(1)
    assert not thread.is_alive()


@pytest.mark.parametrize("obstacle", [None, "pending claim", "lost request", "shutdown"])
def test_the_channel_may_claim_on_a_notification_only_while_nothing_else_is_under_way(parts, monkeypatch, obstacle):
    worker, requests, wait = parts(slots=2), [], Channel.wait
    [attempt] = worker.hold()
    monkeypatch.setattr(Channel, "wait", lambda *args: requests.append(args[3]) or wait(*args))
    dispatcher, _ = dispatch(worker)
    if obstacle == "shutdown":
        dispatcher.stop(10)
    elif obstacle == "pending claim":
        worker.slots.end(attempt, SUCCEEDED)
        delay_once(worker, ("finish", "replies"), 1.0)
    elif obstacle == "lost request":
        delay_once(worker, ("finish", "replies"), None)
        dispatcher.notify()
    worker.sleep(0.5)
    assert (requests[-1] is None) == (obstacle is not None)


@pytest.mark.parametrize("pause", ["pause", "pause_task"])
def test_a_pause_releases_the_waiting_jobs(parts, pause):
    worker = parts()
    attempts = worker.hold(2)
    getattr(worker.app, pause)("default" if pause == "pause" else "task")
    dispatch(worker)
    assert [worker.row(each).state for each in attempts] == [State.RUNNING, State.QUEUED]


def test_a_new_channel_makes_a_claim_due(parts):
    worker = parts()
    worker.poller.should_claim = False
    dispatcher_of(worker).use_channel(worker.link.line())
    assert worker.poller.should_claim
