"""Declared schedules: how they run as the clock moves, and how they are changed, removed and checked."""

from __future__ import annotations

import asyncio
import sqlite3
from contextlib import closing
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from msgspec.structs import replace

from rota import ArgumentsError, ConfigError, Cron, Rota, StoreError
from rota._utils.clock import to_datetime
from rota.testing import Clock, drain_through, emptied
from rota.testing.contract.helpers import join
from support.workers import eventually, working

pytestmark = pytest.mark.all_stores

START = datetime(2030, 1, 1, tzinfo=UTC)


@pytest.fixture
def clock() -> Clock:
    return Clock(START)


@pytest.fixture
def url(jobs_db: Path) -> str:
    return f"sqlite:///{jobs_db}"


def report(region: str = "world") -> None: ...


def scheduled(url: str, clock: Clock | None, when: str | Cron, task: str = "report") -> Rota:
    app = Rota(url, clock=clock)
    app.task(name=task)(report).schedule(when)
    return app


def times(app: Rota) -> list[str]:
    return sorted(f"{to_datetime(job.row.due):%H:%M}" for job in app.jobs())


def test_each_scheduled_run_of_each_schedule_runs_at_its_time(clocked: Rota, clock: Clock) -> None:
    ran = []
    task = clocked.task(name="report")(lambda region: ran.append(f"{clock.now:%d %H:%M} {region}"))
    task.schedule("0 3 * * *", "world")
    task.schedule(Cron("0 9 * * wed", zone="Asia/Kathmandu", name="nepal"), region="Nepal")
    drain_through(clocked, days=3)
    assert ran == ["01 03:00 world", "02 03:00 world", "02 03:15 Nepal", "03 03:00 world"]


def test_the_job_of_a_scheduled_run_equals_an_enqueued_one(clocked: Rota, clock: Clock) -> None:
    bound = clocked.task(priority=7)(report).using(queue="slow", max_attempts=2, key="k", key_until="started")
    bound.schedule("@hourly", "north" * 500)
    drain_through(clocked, hours=1, queues=["other"])
    [scheduled_run] = [job.row for job in clocked.jobs()]
    clocked.delete(scheduled_run.id)
    assert scheduled_run == replace(bound.enqueue("north" * 500).row, id=scheduled_run.id, context=scheduled_run.context)


@pytest.mark.parametrize(("key", "jobs"), [(None, ["01:00", "02:00", "03:00"]), ("k", ["01:00"])])
def test_jobs_of_a_schedule_overlap_unless_they_have_a_key(clock: Clock, key: str | None, jobs: list[str]) -> None:
    with Rota("memory://", clock=clock) as app:
        app.task(report).using(key=key).schedule("@hourly")
        app.pause("default")
        drain_through(app, hours=3)
        assert times(app) == jobs


def test_mistakes_are_refused_at_the_declaration_without_the_store() -> None:
    task = Rota("postgresql://nowhere.invalid/jobs").task(report)
    with pytest.raises(ArgumentsError, match="region"):
        task.schedule("@daily", 7)
    with pytest.raises(ConfigError, match="not a valid cron expression"):
        task.schedule("daily")
    with pytest.raises(ConfigError, match="omit delay"):
        task.using(delay=5).schedule("@daily")
    task.schedule("@daily")
    with pytest.raises(ConfigError, match="two schedules named 'default'"):
        task.schedule("@hourly")


def test_missed_scheduled_runs_are_counted_and_reported(clock: Clock, caplog: pytest.LogCaptureFixture) -> None:
    with scheduled("memory://", clock, "0 3 * * *") as app:
        app.drain()
        clock.move(days=3)
        assert app.drain() == []
        assert [(each.missed, each.last_at) for each in asyncio.run(app.aschedules())] == [(3, None)]
    assert "schedule default of report missed 3 of its runs since 2030-01-01 03:00:00+00:00" in caplog.messages


def test_a_drain_with_an_explicit_now_consumes_no_scheduled_run(clock: Clock) -> None:
    with scheduled("memory://", clock, "@hourly") as app:
        app.drain()
        assert app.drain(now=START + timedelta(hours=1)) == []
        assert len(drain_through(app, hours=1)) == 1


def test_a_scheduled_run_whose_job_cannot_be_added_stays_due(url: str, clock: Clock) -> None:
    with scheduled(url, clock, "@hourly") as app, closing(sqlite3.connect(url.removeprefix("sqlite:///"))) as file:
        app.drain()
        file.execute("create trigger broken before insert on rota_jobs begin select raise(abort, 'no'); end")
        with pytest.raises(StoreError):
            drain_through(app, hours=1)
        file.execute("drop trigger broken")
        assert len(app.drain()) == 1


@pytest.mark.slow
def test_a_changed_schedule_settles_in_a_rolling_deployment(url: str, clock: Clock) -> None:
    options = {"poll": 0.05, "lease": timedelta(days=1)}
    with scheduled(url, clock, "10 * * * *") as old, scheduled(url, clock, "20 * * * *") as new:
        with working(old, **options) as first:
            eventually(lambda: new.schedules()[0].status == "changed")
            with working(new, **options):
                drain_through(new, hours=1)
                first.stop()
                eventually(lambda: new.schedules()[0].status == "active")
                drain_through(old, hours=1)  # as an old worker that starts once more
        assert times(new) == ["00:10", "01:20"]


def test_a_schedule_that_an_app_lacks_is_left_alone_and_forgotten_after_a_week(url: str, clock: Clock) -> None:
    with scheduled(url, clock, "@daily", "gone") as gone, scheduled(url, clock, "@daily") as app:
        gone.drain()
        assert {event.task for event in drain_through(app, days=8)} == {"report"}
        app.purge()
        assert [(each.task, each.status) for each in app.schedules()] == [("gone", "overdue"), ("report", "active")]
        clock.move(1)
        app.purge()
        assert [each.task for each in app.schedules()] == ["report"]


def test_a_zone_that_only_another_worker_knows_holds_up_no_other_schedule(clock: Clock) -> None:
    with scheduled("memory://", clock, "@hourly", "odd") as app:
        app.drain()
        now, [row] = app.store.schedules(app.now())
        app.store.put_schedules([(row, replace(row, zone="Europe/Atlantis", worker=join(app.store, now, lease=10**12)))])
        app.task(name="report")(report).schedule("@hourly")
        assert [event.task for event in drain_through(app, hours=1)] == ["report"]
        assert [len(each.upcoming) for each in app.schedules()] == [1, 5]


def test_an_emptied_store_has_no_schedules(url: str, clock: Clock) -> None:
    with scheduled(url, clock, "@hourly") as app:
        app.drain()
        emptied(url)
        assert [each.status for each in app.schedules()] == ["new"]


def test_check_names_a_schedule_for_as_long_as_no_worker_runs_it(clocked: Rota, clock: Clock) -> None:
    def schedule_problems() -> list[str]:
        return [problem.text for problem in clocked.check() if problem.trouble == "schedule"]

    clocked.task(name="report")(report).schedule("@hourly")
    clocked.drain()
    clock.move(hours=1, seconds=59)
    assert schedule_problems() == []
    clock.move(seconds=1)
    [text] = schedule_problems()
    assert "default of report (due 60 s ago)" in text
    clocked.drain()
    assert schedule_problems() == []


def test_a_new_schedule_is_a_problem_only_without_workers(url: str, clock: Clock) -> None:
    with scheduled(url, clock, "@hourly") as app:
        [problem] = app.check()
        assert "default of report (new)" in problem.text
        join(app.store, now=app.now())
        assert app.check() == []


def test_a_schedule_that_may_have_been_removed_is_a_problem_only_without_workers(url: str, clock: Clock) -> None:
    with scheduled(url, clock, "@hourly") as old, Rota(url, clock=clock) as new:
        old.drain()
        clock.move(hours=2)
        assert [problem.trouble for problem in new.check()] == ["schedule"]
        join(new.store, now=new.now())
        assert new.check() == []
        assert [problem.trouble for problem in old.check()] == ["schedule"]


def test_an_unreadable_stored_expression_blocks_no_other_schedule(url: str, clock: Clock) -> None:
    with scheduled(url, clock, "@hourly") as app:
        app.task(name="tidy")(report).schedule("@hourly")
        app.drain()
        _, [row, _] = app.store.schedules()
        app.store.put_schedules([(row, replace(row, cron="at full moon"))])
        clock.move(hours=1, minutes=1)
        app.drain()
        assert [job.task for job in app.jobs()] == ["tidy"]
        assert [each.status for each in app.schedules()] == ["overdue", "active"]
