"""Running jobs in the caller at a given time, and by the app's clock."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from rota import ConfigError, Rota, State
from rota._utils.clock import SECOND
from rota.execution.inline import LEASE
from support.app_helpers import claimed
from support.apps import Clock


def test_now_overrides_the_clock(app: Rota) -> None:
    job = app.named("t").using(delay=3600).enqueue()
    assert app.run_one(now=job.run_at - timedelta(microseconds=1)) is None
    assert app.run_one(now=job.run_at) is not None


def test_a_time_in_the_past_runs_what_was_due_then(clocked: Rota, clock: Clock) -> None:
    old = clocked.named("old").using(run_at=clock.now - timedelta(hours=2)).enqueue()
    new = clocked.named("new").using(priority=9).enqueue()
    then = clock.now - timedelta(hours=1)
    assert [event.task for event in clocked.drain(now=then)] == ["old"]
    assert (old.refresh().attempt, new.refresh().status, new.attempt) == (1, State.SCHEDULED, 0)
    assert new.run_at == clock.now
    assert str(clocked.run_one()) == "failed new on attempt 1: no performer is named new"


@pytest.mark.parametrize("work", [Rota.run_one, Rota.drain])
def test_a_later_time_takes_no_job_from_a_live_worker(app: Rota, work: Any) -> None:
    job = app.named("t").enqueue()
    worker, _ = claimed(app, seconds=60)
    assert not work(app, now=job.run_at + timedelta(days=1))
    assert (job.refresh().status, job.row.worker, job.attempts()) == (State.RUNNING, worker, [])
    assert [row.id for row in app.workers()] == [worker]


@pytest.mark.parametrize("work", [Rota.run_one, Rota.drain])
def test_leases_follow_the_apps_clock_whatever_now_is(clocked: Rota, clock: Clock, work: Any) -> None:
    clocked.task(name="t")(lambda: None)
    job = clocked.send("t")
    claimed(clocked, seconds=60)
    assert not work(clocked, now=clock.now + timedelta(days=1))
    clock.forward(60)
    assert work(clocked, now=clock.now - timedelta(seconds=60))  # when it was alive
    assert (job.refresh().status, [row.outcome for row in job.attempts()]) == (State.SUCCEEDED, ["lost"])


@pytest.mark.parametrize("days", [-1, 1])
def test_the_lease_of_an_inline_run_follows_the_stores_clock(app: Rota, days: int) -> None:
    """Or it would be lost to the first worker that looks, or hold the job for a day if this process were killed."""
    left = []
    rescued = []

    def function() -> None:
        left.extend(worker.lease_until - app.store.health().now for worker in app.workers())
        rescued.extend(app.store.rescue(10).lost)

    app.task(name="t")(function)
    moment = datetime.now(UTC) + timedelta(days=days)
    app.named("t").using(run_at=moment).enqueue_many([(), ()])
    assert [str(event) for event in app.drain(now=moment)] == ["ran t"] * 2
    assert all(LEASE - 60 * SECOND < lease <= LEASE for lease in left)
    assert (len(left), rescued) == (2, [])


def test_a_drain_follows_an_advancing_clock(store_url: str) -> None:
    with Rota(store_url, clock=lambda: datetime.now(UTC)) as app:

        @app.task(name="count")
        def count(down: int) -> None:
            if down:
                count.enqueue(down - 1)

        count.enqueue(2)
        assert [str(event) for event in app.drain()] == ["ran count"] * 3


def test_a_now_without_a_time_zone_is_refused(app: Rota, clock: Clock) -> None:
    for work in (app.run_one, app.drain):
        with pytest.raises(ConfigError, match=r"^now=.* has no time zone"):
            work(now=clock.now.replace(tzinfo=None))


def test_the_apps_clock_is_used_everywhere(clocked: Rota, clock: Clock) -> None:
    app = clocked
    app.task(name="bad", max_attempts=2, retry=60)(lambda: 1 / 0)
    job = app.send("bad")
    assert job.created_at == clock.now
    clock.forward(10)
    app.run_one()
    [attempt] = job.attempts()
    assert job.refresh().run_at == clock.now + timedelta(seconds=60)
    assert attempt.ended_at == int(clock.now.timestamp()) * SECOND
    clock.forward(60)
    app.run_one()
    assert job.refresh().finished_at == clock.now
    clock.forward(5)
    job.retry()
    assert job.run_at == clock.now
    job.cancel()
    assert job.finished_at == clock.now


def test_a_clock_without_a_zone_is_refused_at_its_first_use(store_url: str, clock: Clock) -> None:
    with (
        Rota(store_url, clock=lambda: clock.now.replace(tzinfo=None)) as app,
        pytest.raises(ConfigError, match=r"^clock=.* has no time zone"),
    ):
        app.send("t")
