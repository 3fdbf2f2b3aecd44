"""Cases in which two features meet, and which the tests of either one miss."""

from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from rota import Every, Rota, State, Transition, current_job
from rota.admin import bulk, jobs, where
from rota.model.lasting_keys import LastingKey
from rota.testing import Clock, drain_through
from support.patience import PATIENCE

BERLIN = ZoneInfo("Europe/Berlin")


@pytest.fixture
def clock():
    return Clock(datetime(2030, 7, 1, tzinfo=UTC))


@pytest.fixture
def app(store_url, clock):
    with Rota(store_url, clock=clock) as app:
        yield app


@pytest.mark.all_stores(quick=True)
@pytest.mark.parametrize("store_url", ["postgres"], indirect=True)  # the other stores run one insert at a time
@pytest.mark.slow
def test_two_producers_that_race_for_an_expired_lasting_key_make_one_job(app, store_url, clock, monkeypatch):
    app.task(name="remind")(lambda: None)
    remind = app.named("remind").using(key="ada", key_until=60)
    first = remind.enqueue()
    app.drain()
    clock.move(61)
    holds_at, winners = LastingKey.holds_at, []

    def overtake():
        with Rota(store_url, clock=clock) as rival:
            winners.append(rival.task(name="remind")(lambda: None).using(key="ada", key_until=60).enqueue())
            rival.drain()  # from now on, only the lasting key stops a duplicate

    def read_and_be_overtaken(key, now):
        monkeypatch.undo()
        other.submit(overtake).result(PATIENCE)
        return holds_at(key, now)

    with ThreadPoolExecutor(1) as other:
        monkeypatch.setattr(LastingKey, "holds_at", read_and_be_overtaken)
        loser = remind.enqueue()
    [winner] = winners
    assert (winner.existed, loser.existed, loser.id) == (False, True, winner.id)
    assert {job.id for job in app.jobs()} == {first.id, winner.id}
    assert [key.job for key in app.lasting_keys("remind")] == [winner.id]


@pytest.mark.all_stores(quick=True)
@pytest.mark.parametrize("keep_failed", [0, 30])
@pytest.mark.slow(unless="postgres-0|redis-30")
def test_a_tasks_own_keep_failed_spares_the_job_that_halts_a_sequence(app, clock, keep_failed):
    ran = []

    @app.task(name="post", max_attempts=1, keep_failed=keep_failed)
    def post(entry: str) -> None:
        ran.append(entry)
        if ran.count(entry) == 1 and entry != "next":
            raise ValueError(entry)

    post.enqueue("alone")
    halting, waiting = (post.using(sequence="ledger", halt=True).enqueue(entry) for entry in ("halting", "next"))
    app.drain()
    clock.move(hours=1)
    assert app.purgeable().get(State.FAILED, 0) == app.purge().get(State.FAILED, 0) == (1 if keep_failed else 0)
    app.drain()
    assert ({job.id for job in app.jobs()}, ran) == ({halting.id, waiting.id}, ["alone", "halting"])
    halting.retry()
    app.drain()
    assert ran[2:] == ["halting", "next"]


@pytest.mark.all_stores
@pytest.mark.parametrize("how", ["schedule", "save_schedule"])
@pytest.mark.parametrize("minute", [(8, 30), (9, 30)], ids=["before the run", "after the run"])
@pytest.mark.parametrize(("begins", "resumes"), [((2030, 7, 2), (2030, 12, 10)), ((2030, 12, 3), (2031, 7, 8))])
@pytest.mark.slow(unless="resumes0-after")
@pytest.mark.full(unless="sqlite|resumes0-after")
def test_an_interval_in_a_zone_resumes_at_its_local_hour_in_another_season(app, clock, how, minute, begins, resumes):
    runs = []
    start = datetime(*begins, 9, tzinfo=BERLIN)
    due = datetime(*resumes, 9, tzinfo=BERLIN)
    task = app.task(name="report")(lambda: runs.append(current_job().scheduled_at))
    getattr(task, how)(Every("7d", start=start, zone="Europe/Berlin"))
    clock.set(start - timedelta(hours=1))
    drain_through(app, hours=2)
    app.pause_schedule(task)
    clock.set(datetime(*resumes, *minute, tzinfo=BERLIN))
    app.resume_schedule(task)
    drain_through(app, days=8)
    assert runs == [start, *([due] if minute < (9, 0) else []), due + timedelta(days=7)]


@pytest.mark.all_stores
@pytest.mark.parametrize("steps", [1, 2, 3])
@pytest.mark.slow(unless="2")
@pytest.mark.full(unless="sqlite|2")
def test_an_interrupted_bulk_retry_resumes_with_the_rest_of_a_sequence_in_order(app, clock, monkeypatch, steps):
    for module in (bulk, jobs):
        monkeypatch.setattr(module, "BATCH_SIZE", 2)
    ran, resume_at = [], []

    @app.task(name="post")
    def post(number: int) -> None:
        ran.append(number)

    def interrupt(step):
        resume_at.append(step.last)
        if len(resume_at) == steps:
            raise KeyboardInterrupt

    for number in range(7):
        post.using(sequence="ledger").enqueue(number)
        clock.move(1)
    app.change_all(Transition.CANCEL, where(task="post"))
    with pytest.raises(KeyboardInterrupt):
        app.change_all(Transition.RETRY, where(status="cancelled"), interrupt)
    assert len(app.change_all(Transition.RETRY, where(status="cancelled"), before=resume_at[-1])) == 7 - 2 * steps
    app.drain()
    assert ran == list(range(7))
