"""Schedules that begin and end, and intervals that keep their local hour."""

from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest
from click.testing import CliRunner

from rota import ConfigError, Cron, Every, Rota, current_job
from rota.cli.group import rota
from rota.model import TaskRow
from rota.testing import Clock, drain_through

START = datetime(2030, 1, 1, tzinfo=UTC)
BERLIN = ZoneInfo("Europe/Berlin")
DAY = timedelta(days=1)


@pytest.fixture
def clock():
    return Clock(START)


@pytest.mark.all_stores
@pytest.mark.parametrize("how", ["schedule", "save_schedule"])
@pytest.mark.parametrize("kind", [Cron, Every])
@pytest.mark.slow(unless="Cron-schedule|Every-save")
@pytest.mark.full(unless="sqlite|Every-save")
def test_runs_lie_between_start_and_until_and_then_the_schedule_has_ended(store_url, clock, how, kind):
    with Rota(store_url, clock=clock) as app:
        days = []
        task = app.task(name="report")(lambda: days.append(current_job().scheduled_at.day))
        getattr(task, how)(kind("@daily" if kind is Cron else "1d", start=START + 2 * DAY, until=START + 4 * DAY))
        drain_through(app, 30 * DAY)
        app.purge()
        [listed] = app.schedules()
        assert days == [3, 4, 5]
        assert (listed.status, listed.upcoming, listed.missed, len(listed.runs) > 0) == ("ended", [], 0, True)
        assert app.check() == []
        app.pause_schedule(task)
        app.resume_schedule(task)
        assert app.schedules()[0].status == "ended"


def test_a_last_run_is_caught_up_after_the_end_and_a_later_until_revives_the_schedule(clock):
    with Rota("memory://", clock=clock) as app:
        minutes = []
        task = app.task(name="report")(lambda: minutes.append(current_job().scheduled_at.minute))
        task.save_schedule(Cron("*/10 * * * *", until="2030-01-01T00:25Z"))
        clock.move(minutes=45)
        app.drain()
        assert (minutes, app.schedules()[0].missed, app.schedules()[0].status) == ([20], 1, "ended")
        task.save_schedule(Cron("*/10 * * * *", until="2030-01-01T00:55Z"))
        drain_through(app, DAY)
        assert minutes == [20, 50]


@pytest.mark.parametrize(("moved_after", "expected"), [(6, [8, 15]), (12, [8, 15]), (15, [8])])
def test_moving_only_the_end_keeps_the_phase_of_an_interval(clock, moved_after, expected):
    with Rota("memory://", clock=clock) as app:
        days = []
        task = app.task(name="report")(lambda: days.append(current_job().scheduled_at.day))
        task.save_schedule(Every("7d", until=START + 10 * DAY))
        drain_through(app, moved_after * DAY)
        task.save_schedule(Every("7d", until=START + 20 * DAY))
        drain_through(app, 30 * DAY)
        assert days == expected


def test_a_schedule_that_ended_before_any_worker_saw_it_is_not_new(clock):
    with Rota("memory://", clock=clock) as app:
        app.task(name="report")(print).schedule(Cron("@daily", until=START - DAY))
        assert (app.schedules()[0].status, app.check()) == ("ended", [])


def test_an_interval_in_a_zone_keeps_its_local_hour():
    fortnightly = Every("14d", start=datetime(2030, 3, 11, 9, tzinfo=BERLIN), zone="Europe/Berlin")
    runs = fortnightly.upcoming(START, 30)
    assert {(run.hour, run.weekday()) for run in runs} == {(9, 0)}
    assert [fortnightly.upcoming(run, 1)[0] for run in runs[:-1]] == runs[1:]
    assert [fortnightly.upcoming(run - timedelta(seconds=1), 1)[0] for run in runs] == runs


@pytest.mark.parametrize(("month", "day"), [(3, 30), (10, 26)])
def test_a_skipped_or_repeated_hour_gives_one_run_and_moves_no_later_one(month, day):
    daily = Every("1d", start=datetime(2030, month, day, 2, 30, tzinfo=BERLIN), zone="Europe/Berlin")
    before, during, after = daily.upcoming(START, 3)
    assert (during.date() - before.date(), after.date() - before.date(), after.hour, after.minute) == (DAY, 2 * DAY, 2, 30)


@pytest.mark.parametrize(
    ("make", "problem"),
    [
        (lambda: Every("36h", start=START, zone="Europe/Berlin"), "use whole days"),
        (lambda: Every("7d", zone="Europe/Berlin"), "needs a start"),
        (lambda: Cron("@daily", start=START, until=START - DAY), "would never run"),
        (lambda: Cron("@daily", until="2030-06-30"), "until="),
    ],
)
def test_an_invalid_url_is_refused(make, problem):
    with pytest.raises(ConfigError, match=problem):
        make()


@pytest.mark.parametrize(("days", "warns"), [("mon/2", True), ("1/2", True), ("mon-fri/2", False), ("*/2", False)])
def test_a_step_after_one_weekday_gets_a_warning(caplog, days, warns):
    with Rota("memory://") as app:
        app.task(name="report")(print).schedule(Cron(f"0 9 * * {days}", until="2040-01-01T00:00Z"))
    assert ("does not skip weeks" in caplog.text) == warns


def test_the_last_weekday_and_the_last_sunday_of_a_month():
    assert [Cron(each).upcoming("2030-03-01T00:00Z", 1)[0].day for each in ("0 0 LW * *", "0 0 * * 7L")] == [29, 31]


def test_an_edit_keeps_the_bounds_that_it_does_not_name(jobs_db):
    def cron(verb, *options):
        result = CliRunner().invoke(rota, ["schedules", verb, "report", "x", *options, "--url", f"sqlite:///{jobs_db}"])
        assert result.exit_code == 0, result.output
        with Rota(f"sqlite:///{jobs_db}") as app:
            return app.schedules()[0].cron.replace("T00:00:00+00:00", "")

    with Rota(f"sqlite:///{jobs_db}") as app:
        app.store.declare([TaskRow("report", "default", priority=0, max_attempts=1)])
    bounds = ("--start", "2040-01-01T00:00Z", "--until", "2041-01-01T00:00Z")
    assert cron("add", "--cron", "@daily", *bounds) == "0 0 * * * from 2040-01-01 until 2041-01-01"
    assert cron("edit", "--cron", "@hourly") == "0 * * * * from 2040-01-01 until 2041-01-01"
    assert cron("edit", "--until", "") == "0 * * * * from 2040-01-01"
    assert cron("edit", "--every", "14d", "--zone", "Asia/Tokyo", *bounds[:2]) == "@every 14d in Asia/Tokyo from 2040-01-01"
    assert cron("edit", *bounds[2:]) == "@every 14d in Asia/Tokyo from 2040-01-01 until 2041-01-01"
    assert cron("edit", "--every", "7d") == "@every 7d in Asia/Tokyo from 2040-01-01 until 2041-01-01"
    with pytest.raises(AssertionError, match="zone='' is empty"):
        cron("edit", "--zone", "")
    assert cron("edit", "--zone", "Asia/Seoul") == "@every 7d in Asia/Seoul from 2040-01-01 until 2041-01-01"
    assert cron("edit", "--every", "90min") == "@every 1h30min from 2040-01-01 until 2041-01-01"
    assert cron("edit", "--cron", "@daily", "--zone", "Asia/Tokyo") == "0 0 * * * from 2040-01-01 until 2041-01-01"
    assert cron("edit", "--every", "1d") == "@every 1d in Asia/Tokyo from 2040-01-01 until 2041-01-01"
    assert cron("edit", "--every", "2d", "--start", "") == "@every 2d until 2041-01-01"
