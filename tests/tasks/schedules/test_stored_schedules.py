"""Schedules that are saved, paused and deleted at run time, and intervals."""

from __future__ import annotations

import asyncio
import logging
from contextvars import ContextVar
from datetime import UTC, datetime, timedelta

import pytest
from msgspec.structs import replace

from rota import ArgumentsError, ConfigError, Cron, Every, NotSupported, Retry, Rota, current_job
from rota.admin.transfer import move
from rota.metrics import exposition
from rota.tasks.schedules import stored as stored_schedules
from rota.testing import Clock, drain_through, emptied
from support.patience import PATIENCE
from support.workers import eventually, working

pytestmark = pytest.mark.all_stores

START = datetime(2030, 1, 1, tzinfo=UTC)


@pytest.fixture
def clock():
    return Clock(START)


def recorder(app, name="poll"):
    """Return a task, and the list of its runs as (minutes since the start, argument)."""
    runs = []

    @app.task(name=name)
    def poll(feed: int = 0) -> None:
        runs.append(((current_job().scheduled_at - START) / timedelta(minutes=1), feed))

    return poll, runs


def test_each_schedule_runs_with_its_own_timing_arguments_and_options(clocked):
    poll, runs = recorder(clocked)
    poll.save_schedule(Every("90min", name="slow"), 1)
    poll.using(queue="feeds", priority=4).save_schedule(Cron("0 11 * * *", zone="Asia/Tokyo", name="japan"), feed=2)
    poll.save_schedule(Every("2h", start=START + timedelta(minutes=10), name="late"), 3)
    drain_through(clocked, hours=3)
    assert runs == [(10, 3), (90, 1), (120, 2), (130, 3), (180, 1)]
    [japan] = clocked.schedules(poll, name="japan")
    [(_, id)] = japan.runs
    assert (japan.stored, clocked.get(id).queue, clocked.get(id).priority) == (True, "feeds", 4)


def test_saving_the_same_timing_keeps_the_next_run_and_a_new_one_counts_from_now(clocked):
    poll, runs = recorder(clocked)
    poll.save_schedule(Every("1h"), 1)
    drain_through(clocked, minutes=50)
    poll.save_schedule(Every(3600, name="default"), 2)
    drain_through(clocked, minutes=50)
    poll.save_schedule("@every 30min", 2)
    drain_through(clocked, minutes=60)
    assert runs == [(60, 2), (130, 2), (160, 2)]


@pytest.mark.parametrize("declared", [False, True])
@pytest.mark.parametrize("when", [Every("1h"), Cron("@hourly")], ids=["every", "cron"])
@pytest.mark.slow(unless="every-False|cron-True")
def test_a_pause_skips_runs_and_a_resume_causes_none(clocked, declared, when):
    poll, runs = recorder(clocked)
    (poll.schedule if declared else poll.save_schedule)(when)
    drain_through(clocked, minutes=70)
    assert (clocked.pause_schedule(poll), clocked.pause_schedule("poll", "default")) == (True, False)
    if not declared:
        poll.save_schedule(when)
    drain_through(clocked, days=30, minutes=10)
    clocked.store.prune({}, 100, clocked.now())
    assert [(each.status, each.upcoming) for each in clocked.schedules()] == [("paused", [])]
    assert (clocked.resume_schedule(poll), clocked.resume_schedule(poll)) == (True, False)
    drain_through(clocked, minutes=50)
    assert (runs, clocked.schedules()[0].missed) == ([(60, 0), (30 * 24 * 60 + 120, 0)], 0)


def test_a_declared_schedule_stays_paused_through_a_deploy_that_changes_it(store_url, clock):
    with Rota(store_url, clock=clock) as app:
        poll, runs = recorder(app)
        poll.schedule("@hourly")
        app.pause_schedule(poll)  # before any worker has seen it
        app._core.schedule_registry = None
        poll.schedule(Every("10min"))
        drain_through(app, hours=2)
        assert (runs, [(each.cron, each.status) for each in app.schedules()]) == ([], [("@every 10min", "paused")])


def test_a_deleted_schedule_enqueues_nothing(clocked, clock):
    poll, runs = recorder(clocked)
    poll.save_schedule(Every("1min"))
    clock.move(minutes=1)
    assert (clocked.delete_schedule(poll), clocked.delete_schedule(poll)) == (True, False)
    drain_through(clocked, hours=1)
    assert (runs, clocked.schedules()) == ([], [])


def test_after_downtime_only_the_latest_run_is_enqueued_and_the_interval_does_not_drift(clocked, clock):
    poll, runs = recorder(clocked)
    poll.save_schedule(Every("45min"), 1)
    poll.save_schedule(Every("45min", name="strict", catch_up="1min"), 2)
    clock.move(minutes=200)
    drain_through(clocked, minutes=30)
    assert sorted(runs) == [(180, 1), (225, 1), (225, 2)]
    assert [each.missed for each in clocked.schedules()] == [3, 4]


@pytest.mark.parametrize("when", [Every("1h"), Cron("@hourly")], ids=["every", "cron"])
@pytest.mark.parametrize("repair", ["save", "resume"])
@pytest.mark.slow(unless="save-every|resume-cron")
def test_a_schedule_restarts_after_the_clock_was_far_ahead(clock, when, repair):
    with Rota("memory://", clock=clock) as app:
        poll, runs = recorder(app)
        poll.save_schedule(when)
        clock.move(days=365)
        app.drain()
        clock.set(START)
        if repair == "save":
            poll.save_schedule(when)
        else:
            app.pause_schedule(poll)
            app.resume_schedule(poll)
        drain_through(app, hours=2)
    assert runs[1:] == [(60, 0), (120, 0)]


def test_scheduled_at_is_not_inherited_and_survives_a_manual_retry(clocked):
    seen = []
    child = clocked.task(lambda: seen.append(current_job().scheduled_at), name="child")

    @clocked.task(max_attempts=1)
    def parent() -> None:
        seen.append(current_job().scheduled_at)
        child.enqueue()
        raise ValueError

    parent.save_schedule("@hourly")
    drain_through(clocked, minutes=70)
    clocked.get(clocked.schedules()[0].runs[0][1]).retry()
    clocked.drain()
    assert seen == [START + timedelta(hours=1), None] * 2


def test_scheduled_at_is_the_same_in_every_attempt(clocked):
    seen = []

    @clocked.task
    def flaky() -> None:
        seen.append(current_job().scheduled_at)
        if current_job().attempt == 1:
            raise Retry(after=60)

    flaky.schedule("0 1 * * *")
    flaky.enqueue()
    drain_through(clocked, hours=2)
    assert seen == [None, None, START + timedelta(hours=1), START + timedelta(hours=1)]


def test_context_variables_are_saved_and_enqueue_hooks_run_for_each_run(clock):
    tenant = ContextVar("tenant")
    inside = ContextVar("inside", default=None)
    seen = []
    with Rota("memory://", clock=clock, context=[tenant]) as app:

        @app.on_enqueue
        def stamp(call):
            call.metadata["by"] = f"{call.schedule} {inside.get()}"
            token = inside.set(call.schedule)
            yield
            inside.reset(token)
            seen.append(len(call.jobs))

        task = app.task(lambda: seen.append((tenant.get(), current_job().metadata["by"])), name="t")
        for name in "ab":
            token = tenant.set(name.upper())
            task.save_schedule(Every("1h", name=name))
            tenant.reset(token)
        drain_through(app, hours=1)
    assert seen == [1, 1, ("A", "a None"), ("B", "b None")]


def test_bad_input_stores_nothing(memory):
    poll, _ = recorder(memory)
    poll.schedule(Cron("@daily", name="in code"))
    for error, message, call in [
        (ConfigError, "not a valid cron", lambda: poll.save_schedule("61 * * * *")),
        (ConfigError, "Every", lambda: poll.save_schedule(timedelta(hours=1))),
        (ConfigError, "time zone", lambda: poll.save_schedule(Cron("@daily", zone="Mars/Olympus"))),
        (ConfigError, "whole number of seconds", lambda: poll.save_schedule(Every(0))),
        (ConfigError, "whole number of seconds", lambda: poll.save_schedule("@every 1500ms")),
        (ConfigError, "months and years", lambda: poll.save_schedule(Every("1 month"))),
        (ConfigError, "no time zone", lambda: Every("1h", start=START.replace(tzinfo=None))),
        (ConfigError, "before the year", lambda: Every("1h", start=START.replace(year=9000))),
        (ArgumentsError, "feed", lambda: poll.save_schedule("@daily", "seven")),
        (ArgumentsError, "feed", lambda: memory.named("poll").save_schedule("@daily", "seven")),
        (ConfigError, "no task is named pol.*did you mean poll", lambda: memory.named("pol").save_schedule("@daily")),
        (ConfigError, "omit delay", lambda: poll.using(delay=5).save_schedule("@daily")),
        (ConfigError, "omit `after`", lambda: memory.named("poll").using(sequence="s").save_schedule("@daily")),
        (ConfigError, "declared in code", lambda: poll.save_schedule(Cron("@daily", name="in code"))),
        (ConfigError, "declared in code", lambda: memory.delete_schedule(poll, "in code")),
        (ConfigError, "no schedule named 'other'", lambda: memory.pause_schedule(poll, "other")),
        (ConfigError, "no schedule named 'other'", lambda: memory.resume_schedule(poll, "other")),
        (ConfigError, "is not a task", lambda: memory.pause_schedule(poll.function)),
    ]:
        with pytest.raises(error, match=message):
            call()
    with memory.together(), pytest.raises(NotSupported, match="together"):
        poll.save_schedule("@daily")
    with Rota("memory://", eager=True) as eager, pytest.raises(NotSupported, match="eager"):
        recorder(eager)[0].save_schedule("@daily")
    assert [each.name for each in memory.schedules()] == ["in code"]


def test_a_process_without_the_code_manages_schedules_by_name(jobs_db, clock, caplog):
    url = f"sqlite:///{jobs_db}"
    with Rota(url, clock=clock) as app, Rota(url, clock=clock) as remote:
        poll, runs = recorder(app)
        poll.schedule(Cron("@hourly", name="in code"), 1)
        app.declare()
        app.drain()
        with pytest.raises(ConfigError, match="declared in code"):
            remote.named("poll").save_schedule(Cron("@daily", name="in code"))

        async def manage():
            await remote.named("poll").asave_schedule(Every("1h", name="saved"), 2)
            changes = (remote.apause_schedule, remote.aresume_schedule, remote.apause_schedule)
            return [await change("poll", "in code") for change in changes], await remote.adelete_schedule("poll", "other")

        assert asyncio.run(manage()) == ([True] * 3, False)
        remote.run_schedule("poll", "saved")
        drain_through(app, hours=1)
        assert runs == [(0, 2), (60, 2)]
        poll.schedule(Every("1h", name="saved"), 3)  # a deploy declares the same name
        drain_through(app, hours=1)
        assert runs[2:] == [(120, 3)]
        assert "is skipped, because the code declares" in caplog.text


def test_schedules_are_listed_by_task_search_and_page(app):
    for task, names in (("a", ["User-1", "user-2", "x"]), ("b", ["user-3"])):
        poll, _ = recorder(app, task)
        for name in names:
            poll.save_schedule(Every("1h", name=name))
    poll.schedule(Every("1h", name="user-0"))

    def listed(*args, **options):
        return [f"{each.task} {each.name}" for each in app.schedules(*args, **options)]

    assert listed(limit=3) + listed(after=("a", "x"), limit=3) == ["a User-1", "a user-2", "a x", "b user-0", "b user-3"]
    assert listed(search="USER", limit=3) == ["a User-1", "a user-2", "b user-0"]
    assert (listed("b"), listed(name="x"), listed("b", name="x")) == (["b user-0", "b user-3"], ["a x"], [])


def test_more_due_schedules_than_a_batch_are_all_enqueued_past_one_that_cannot_be(clocked, clock, monkeypatch, caplog):
    monkeypatch.setattr(stored_schedules, "_BATCH", 2)
    poll, runs = recorder(clocked)
    for name in "ab":
        elsewhere = Cron("1 * * * *", name=name)
        poll.save_schedule(elsewhere)
        clocked.store.change_schedule(
            ("poll", name),
            lambda found, _: replace(found, stored=replace(found.stored, state=replace(found.stored.state, zone="No/Where"))),
        )
    for feed in range(5):
        poll.save_schedule(Every("2min", name=f"{feed}"), feed)
    clock.move(minutes=2)
    clocked.drain()
    assert sorted(runs) == [(2, feed) for feed in range(5)]
    assert "is left to other workers" in caplog.text


def test_runs_with_large_arguments_are_enqueued_in_separate_writes(clock, monkeypatch):
    """Postgres refuses a request of over 256 MB, which a batch of valid payloads can exceed."""
    monkeypatch.setattr("rota.tasks.schedules.stored.MAX_CHARACTERS", 1000)
    events = []
    with Rota("memory://", clock=clock) as app:

        @app.on_enqueue
        def observe(call):
            events.append("write")
            yield
            events.append(f"stored {len(call.jobs)}")

        task = app.task(lambda text: None, name="t")
        for name in "ab":
            task.save_schedule(Every("1h", name=name), "x" * 500)
        clock.move(hours=1)
        app.drain()
    assert events == ["write", "stored 1"] * 2


@pytest.mark.parametrize("store_url", ["sqlite", "postgres", "redis"], indirect=True)
def test_a_save_wakes_a_worker_that_declares_no_schedule(store_url):
    with Rota(store_url) as app, Rota(store_url) as web:
        _, runs = recorder(app)
        with working(app, poll=600) as worker:
            eventually(lambda: worker._scheduler and worker._scheduler.caught_up)
            web.named("poll").save_schedule(Every(1))
            eventually(lambda: len(runs) >= 2, within=20)


def test_a_schedule_that_is_declared_while_a_worker_runs_takes_effect_with_a_warning(memory, caplog):
    poll, runs = recorder(memory)
    poll.schedule(Cron("@yearly", name="early"))
    assert not caplog.records
    with caplog.at_level(logging.WARNING), working(memory, poll=0.2) as worker:
        eventually(lambda: worker._scheduler and worker._scheduler.caught_up)
        poll.schedule(Every(1))
        eventually(lambda: runs, within=PATIENCE)
    assert "use save_schedule" in caplog.text


def test_a_schedule_is_refused_in_a_request_or_a_job(memory):
    import flask

    poll, _ = recorder(memory)
    memory.task(name="declares", max_attempts=1)(lambda: poll.schedule("@daily"))
    job = memory.send("declares")
    memory.drain()
    assert "is declared in a job" in job.refresh().reason
    with flask.Flask("shop").test_request_context(), pytest.raises(ConfigError, match=r"in a request.*save_schedule"):
        poll.schedule("@daily")
    assert memory.schedules() == []


def test_check_reports_a_stored_schedule_that_no_worker_can_run(store_url):
    def problems():
        return [problem.text for problem in app.check() if problem.name == "schedule"]

    with Rota(store_url) as app:
        poll, _ = recorder(app)
        poll.using(queue="feeds").save_schedule("@yearly")
        with working(app, queues=["default"]):
            eventually(lambda: app.stats().workers)
            assert ["default of poll (queue feeds)" in text for text in problems()] == [True]
            with working(app, queues=["feeds"]):
                eventually(lambda: not problems())
            app.pause_schedule(poll)
            assert problems() == []


def test_due_schedules_count_as_demand(clocked, clock):
    recorder(clocked)[0].using(queue="feeds").save_schedule(Every("1h"))
    clock.move(hours=1)
    assert 'rota_queue_demand{queue="feeds"} 1.0' in str(exposition(clocked))


@pytest.mark.slow(unless="postgres-redis")
def test_a_move_takes_stored_schedules_and_pauses_along(urls, clock):
    with Rota(urls[0], clock=clock) as source, Rota(urls[1], clock=clock) as target:
        for app in (target, source):
            poll, _ = recorder(app)
            poll.schedule(Cron("@hourly", name="in code"))
        poll.save_schedule(Every("90min"), 7)
        source.pause_schedule(poll, "in code")
        drain_through(source, hours=2)
        assert move(*urls).differences == []
        assert target.schedules() == source.schedules()
        assert [str(event) for event in drain_through(target, hours=1)] == ["ran poll"]
    with Rota(emptied(urls[1])) as empty:
        assert empty.schedules() == []


@pytest.mark.parametrize("how", ["schedule", "save_schedule"])
@pytest.mark.parametrize(
    ("interval", "ago", "first", "missed"),
    [("1w", 0, [0], 0), ("1w", 1, [-1], 0), ("1w", 120, [], 1), ("10min", 25, [], 3), ("1h", 24 * 60 + 30, [], 0)],
    ids=["now", "just passed", "too late", "several in time", "long ago"],
)
@pytest.mark.full(unless="sqlite|just passed")
def test_a_first_run_that_has_passed_is_enqueued_or_missed(clocked, how, interval, ago, first, missed):
    poll, runs = recorder(clocked)
    getattr(poll, how)(Every(interval, start=START - timedelta(minutes=ago)))
    clocked.drain()
    assert ([at for at, _ in runs], clocked.schedules()[0].missed) == (first, missed)


def test_a_new_start_that_has_just_passed_runs_and_the_same_one_does_not_repeat(clocked, clock):
    poll, runs = recorder(clocked)
    for timing in (Every("1w", start=START), Every("2w", start=START), Every("2w", start=START + timedelta(minutes=2))):
        clock.move(minutes=1)
        poll.save_schedule(timing)
        clocked.drain()
    assert [at for at, _ in runs] == [0, 2]


def test_due_runs_that_a_new_timing_replaces_are_missed(clocked, clock):
    poll, _ = recorder(clocked)
    poll.save_schedule(Every("1h"))
    clock.move(hours=2)
    poll.save_schedule(Every("1d"))
    assert clocked.schedules()[0].missed == 2


@pytest.mark.parametrize("how", ["schedule", "save_schedule"])
def test_schedules_go_on_after_the_clock_was_far_ahead(store_url, monkeypatch, how):
    monkeypatch.setattr(stored_schedules, "_SCAN_BATCH", 2)
    time = [START]
    with Rota(store_url, clock=lambda: time[0]) as app:
        poll, runs = recorder(app)
        for feed in range(4):
            getattr(poll, how)(Every("1h", name=f"feed-{feed}"), feed)
        for hours in (0, 24 * 365, 0.5, 1.5):
            runs.clear()
            time[0] = START + timedelta(hours=hours)
            app.drain()
            if not hours:
                app.pause_schedule(poll, "feed-1")
        assert sorted(runs) == [(90, 0), (90, 2), (90, 3)]


def test_the_log_gives_the_next_run_in_the_schedules_zone(clocked, caplog):
    recorder(clocked)[0].schedule(Cron("0 3 * * *", zone="Europe/Berlin"))
    with caplog.at_level(logging.INFO, "rota"):
        clocked.drain()
    assert "its next run is at 2030-01-01 03:00:00+01:00" in caplog.text
