"""The record of each task's last success and its failures since."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from cli.conftest import Call
from rota import Rota
from rota._utils.clock import SECOND
from rota.admin.health.problems.kinds import Problem
from rota.execution.history.streaks import StreakWriter
from rota.rules.history.rollup import HOUR
from rota.rules.history.streaks import MAX_FAILURES, FailureRecord, Streak, merge
from rota.stores.shared.streaks import read_streaks
from support.app_helpers import joined
from support.apps import Clock, clock
from support.workers import eventually, working

__all__ = ["clock"]


def failing(app: Rota) -> list[Problem]:
    return [each for each in app.check(jobs=True) if each.name == "failing" and each.severity == "critical"]


def failure(id: str, at: int, schedule: str | None = None) -> Streak:
    return Streak("pay", "default", at, at, failures=(FailureRecord(id, at, "OSError", schedule),))


@pytest.mark.all_stores
def test_a_worker_records_failures_whose_jobs_are_not_kept(store_url: str) -> None:
    with Rota(store_url, keep_failed=0) as app:
        app.task(name="pay", retry=False)(lambda: {}["card 4242"]).enqueue_many([()] * 3)
        with working(app):
            eventually(lambda: not any(app.stats().states.values()))
        [problem] = failing(app)
        assert (problem.jobs, problem.job, "KeyError" in problem.text) == (3, None, True)
        assert "4242" not in repr(read_streaks(app.store))


@pytest.mark.all_stores
def test_deleting_jobs_ends_an_outage_and_pruning_does_not(store_url: str, clock: Clock) -> None:
    with Rota(store_url, clock=clock, keep_failed="1h") as app:
        pay, ship = (app.task(name=name, retry=False)(lambda: 1 / 0).enqueue_many([()] * 3) for name in ("pay", "ship"))
        app.drain()
        pay[0].delete()
        clock.forward(7_200)
        app.purge()
        assert ([each.task for each in failing(app)], app.store.get([job.id for job in ship])) == (["ship"], [])


@pytest.mark.all_stores
def test_a_job_that_is_deleted_before_its_worker_flushes_does_not_count(app: Rota) -> None:
    deleted, kept = app.task(name="other", retry=False)(lambda: 1 / 0).enqueue_many([()] * 2)
    app.drain()
    writer = StreakWriter(app.store)
    writer.add([failure(deleted.id, 1), failure(kept.id, 1)], [deleted.id, kept.id])
    deleted.delete()
    writer.send()
    assert [each.id for each in read_streaks(app.store)["pay"].failures] == [kept.id]


@pytest.mark.all_stores
def test_concurrent_workers_lose_no_failure(app: Rota) -> None:
    def work(worker: int) -> None:
        writer = StreakWriter(app.store)
        for number in range(5):
            writer.add([failure(f"{worker}-{number}", 1)], [])
            writer.send()

    app.store.open()
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(work, range(4)))
    assert len(read_streaks(app.store)["pay"].failures) == 20


def test_deleting_all_of_a_tasks_failed_jobs_forgets_the_pruned_ones(tmp_path: Path) -> None:
    with Rota(f"sqlite:///{tmp_path}/jobs.db", keep_failed=0) as app:
        app.task(name="pay", retry=False)(lambda: 1 / 0).enqueue_many([()] * 3)
        app.drain()
        command = failing(app)[0].text.partition("with rota ")[2].split()
        for more in (["--dry-run"], ["--key", "other"]):
            Call()(*command, "--url", app.url, *more)
            assert failing(app)
        assert "no longer counts the pruned jobs of pay" in Call()(*command, "--url", app.url)
        assert not failing(app)


def test_the_success_of_a_worker_that_records_no_streak_ends_an_outage(
    store_url: str, clock: Clock, monkeypatch: pytest.MonkeyPatch
) -> None:
    with Rota(store_url, clock=clock, keep_failed=0, keep_succeeded=0) as app:
        pay = app.task(name="pay", retry=False)(lambda amount: 1 / amount)
        pay.enqueue_many([(0,)] * 3)
        app.drain()
        clock.forward(7_200)
        assert failing(app)
        monkeypatch.setattr(StreakWriter, "add", lambda *_: None)  # like 0.3.0, it writes only the history
        pay.enqueue(1)
        app.drain()
        assert not failing(app)


@pytest.mark.parametrize(
    ("queues", "tasks", "kept"), [(["default"], ["ship"], False), (["mail"], ["ship"], True), (None, ["pay"], True)]
)
def test_only_a_worker_of_its_queue_shows_that_a_task_was_removed(
    app: Rota, queues: list[str] | None, tasks: list[str], kept: bool
) -> None:
    joined(app, queues=queues, tasks=tasks)
    now = app.store.health().now
    writer = StreakWriter(app.store)
    writer.add([failure("j1", now - 2 * HOUR)], [])
    writer.send()
    writer.delete_obsolete(now)
    assert bool(read_streaks(app.store)) is kept


def test_a_streak_is_bounded_and_keeps_a_failed_run_among_other_failures() -> None:
    streak = merge([failure("run", 1, "nightly"), *(failure(str(number), SECOND + number) for number in range(500))])
    assert (len(streak.failures), [each.id for each in streak.failed_runs]) == (MAX_FAILURES + 1, ["run"])
