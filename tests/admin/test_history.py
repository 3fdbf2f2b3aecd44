"""What inline runs record, how it is read, and that wait time counts from a queue's resume."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from rota import Abandon, ConfigError, NotSupported, Rota, Snooze
from rota._utils.clock import SECOND
from rota.admin import Depth
from rota.model import SeriesRange, SeriesRow
from rota.rules.history.rollup import HOUR, INDEX, MINUTE, PENDING, series_name
from rota.stores.shared.history import history_of
from rota.testing.contract.helpers import claim, join
from support.apps import Clock
from support.custom_store import CustomStore

pytestmark = [pytest.mark.slow, pytest.mark.all_stores]

DAY = 86_400


def run(app: Rota, task: str = "greet", queue: str = "default", jobs: int = 1) -> None:
    if task not in app.tasks:
        app.task(name=task)(lambda: None)
    for _ in range(jobs):
        app.tasks[task].using(queue=queue).enqueue()
    app.drain()


def rows(app: Rota, series: str) -> list[SeriesRow]:
    history = history_of(app.store)
    assert history is not None
    return history.read_series([SeriesRange(series)])[1]


def test_outcomes_are_counted_without_kept_jobs(store_url: str) -> None:
    def end(how: str) -> None:
        raise {"abandon": Abandon("no"), "snooze": Snooze(60), "error": ValueError()}[how]

    with Rota(store_url, keep_succeeded=0, keep_failed=0) as app:
        task = app.task(name="end")(end)
        for how in ("abandon", "snooze", "error"):
            task.enqueue(how)
        run(app, jobs=2)
        total = app.history().total
    counted = {name: count for name, count in total.outcomes.items() if count}
    assert counted == {"succeeded": 2, "failed": 1, "retried": 1, "snoozed": 1}
    assert (total.run.count, total.wait.count, total.failure_rate) == (5, 5, 0.5)


def test_series_and_sums_add_pending_batches_to_stored_points(clocked: Rota, clock: Clock) -> None:
    run(clocked, "greet", "mail", 2)
    clock.forward(120)
    run(clocked, "greet", "default")
    run(clocked, "bill", "mail", 4)
    assert len(rows(clocked, PENDING)) == 1

    def succeeded(**which: Any) -> list[int]:
        return [point.activity.succeeded for point in clocked.history(120, **which).points]

    assert succeeded() == [2, 0, 5]
    assert succeeded(queue="mail") == [2, 0, 4]
    assert succeeded(task="greet") == [2, 0, 1]
    assert succeeded(queue="mail", task="greet") == [2, 0, 0]
    assert succeeded(queue="unknown") == [0, 0, 0]
    assert succeeded(step="hour") == [7]
    assert [(each.name, each.attempts) for each in clocked.history_by("task", 120)] == [
        ("bill", [0, 0, 4]),
        ("greet", [2, 0, 1]),
    ]
    assert [(each.name, each.activity.attempts) for each in clocked.history_by("queue")] == [("mail", 6), ("default", 1)]
    assert [(each.name, each.activity.attempts) for each in clocked.history_by("queue", task="bill")] == [("mail", 4)]
    totals = [(each.queue, each.task, each.activity.succeeded) for each in clocked.history_totals()]
    assert totals == [("default", "greet", 1), ("mail", "bill", 4), ("mail", "greet", 2)]


def test_depth_is_sampled_and_minutes_without_a_sample_are_gaps(clocked: Rota, clock: Clock) -> None:
    clocked.named("other").using(queue="idle").enqueue()
    clocked.named("other").using(queue="idle", delay=DAY).enqueue()
    clock.forward(60)
    clocked.task(name="greet")(lambda: None).enqueue()
    clocked.drain(["default"])
    sample = Depth(waiting=1, scheduled=1, oldest_wait=MINUTE)
    assert [point.depth for point in clocked.history(60).points] == [None, sample]
    assert [point.depth for point in clocked.history(60, queue="idle").points] == [None, sample]
    assert [point.depth for point in clocked.history(60, queue="default").points] == [None, Depth()]


def test_expired_rows_are_deleted_and_totals_keep_growing(clocked: Rota, clock: Clock) -> None:
    run(clocked, "old", "old")
    run(clocked)
    for days in (2, 29):
        clock.forward(days * DAY)
        run(clocked)
        assert len(rows(clocked, series_name(MINUTE, ()))) == 1
    assert len(rows(clocked, series_name(HOUR, ()))) == 2
    assert rows(clocked, series_name(HOUR, ("old",))) == rows(clocked, series_name(HOUR, ("old", "old"))) == []
    assert [(each.task, each.activity.succeeded) for each in clocked.history_totals()] == [("greet", 3)]


def test_pending_batches_stay_bounded_within_a_minute(clock: Clock) -> None:
    with Rota("memory://", clock=clock) as app:
        for _ in range(210):
            run(app)
        assert len(rows(app, PENDING)) < 200
        assert app.history().total.succeeded == 210


def test_an_orphaned_job_counts_as_lost(clocked: Rota, clock: Clock) -> None:
    clocked.task(name="greet")(lambda: None).enqueue()
    now = clocked.now()
    assert now is not None
    assert claim(clocked.store, join(clocked.store, now=now), now=now)
    clock.forward(600)
    clocked.drain()
    total = clocked.history().total
    assert (total.lost, total.succeeded, total.run.count) == (1, 1, 1)


@pytest.mark.parametrize("how", ["resumed", "expired", "expired, then resumed"])
def test_wait_time_counts_from_the_end_of_a_pause(clocked: Rota, clock: Clock, how: str) -> None:
    clocked.task(name="greet")(lambda: None).enqueue()
    clocked.pause("default", until=None if how == "resumed" else 3_600)
    clock.forward(3_600)
    if how == "resumed":
        assert clocked.resume("default")
    clock.forward(40)
    if how != "expired":
        assert not clocked.resume("default")
    now = clocked.now()
    assert now is not None
    assert clocked.stats().oldest_wait == 40 * SECOND
    assert [queue.waiting_since for queue in clocked.queues()] == [now - 40 * SECOND]
    assert "waiting" not in [problem.name for problem in clocked.check(max_wait=41)]
    assert "waiting" in [problem.name for problem in clocked.check(max_wait=39)]
    clocked.drain()
    total = clocked.history().total
    assert total.wait.max + total.run.max == 40 * SECOND  # the clock stands still while the job runs


def test_wait_time_includes_time_held_by_a_limit_but_not_a_delay(clocked: Rota, clock: Clock) -> None:
    task = clocked.task(name="call", rate="1/m")(lambda: None).using(delay=600)
    task.enqueue()
    task.enqueue()
    for seconds in (600, 60):
        clock.forward(seconds)
        assert len(clocked.drain()) == 1
    wait = clocked.history().total.wait
    assert (wait.min, wait.max) == (0, pytest.approx(MINUTE, abs=5 * SECOND))


def test_history_can_be_switched_off() -> None:
    with Rota("memory://", history=False) as app:
        run(app)
        assert rows(app, PENDING) == rows(app, INDEX) == app.history_totals() == []


def test_a_store_without_history_runs_jobs_and_refuses_only_that(memory: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    custom = CustomStore(memory.store)
    monkeypatch.setattr(memory._core.lazy_store, "_store", custom)
    memory.pause("default")
    assert memory.resume("default")
    run(memory)
    assert memory.stats().states["succeeded"] == 1
    with pytest.raises(NotSupported, match="does not support a history"):
        memory.history()


def test_a_corrupt_row_is_skipped_and_removed(memory: Rota) -> None:
    history = history_of(memory.store)
    assert history is not None
    history.put_series(SeriesRow(PENDING, 1, "{"))
    run(memory)
    assert (memory.history().total.succeeded, rows(memory, PENDING)) == (1, [])


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (lambda app: app.history(31 * DAY), "kept for 30 days"),
        (lambda app: app.history(2 * DAY, step="minute"), "kept for 24 hours"),
        (lambda app: app.history(step="day"), "'minute' or 'hour'"),
        (lambda app: app.history(-1), "negative"),
        (lambda app: app.history(queue=5), "queue"),
        (lambda app: app.history_by("worker"), "'task' or 'queue'"),
        (lambda app: Rota("memory://", history="no"), "history"),  # type: ignore[arg-type]
    ],
)
def test_invalid_arguments_are_refused(memory: Rota, call: Callable[[Rota], object], message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        call(memory)
