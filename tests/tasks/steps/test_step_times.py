"""When each saved step ended, and how long it took."""

import asyncio
import sqlite3
import time
from contextlib import closing, suppress
from datetime import timedelta

import pytest
from starlette.testclient import TestClient

from dashboard.shop import client_of, text
from rota import Rota, current_job
from rota.http import Api, Grant
from rota.testing import Clock

START = Clock("2030-01-01T00:00:00+00:00").now


def at(seconds):
    return START + timedelta(seconds=seconds)


def times(job):
    return [(step.name, step.kind, step.ended_at, step.took) for step in job.steps()]


@pytest.fixture
def clock():
    return Clock(START)


@pytest.fixture
def app(clock):
    with Rota("memory://", clock=clock) as app:
        yield app


def test_a_step_has_the_time_of_its_own_call(app, clock):
    errors, bounds = [OSError(), None, ValueError()], []

    def work():
        bounds.append(time.monotonic())
        clock.move(5)
        bounds.append(time.monotonic())
        if error := errors.pop(0):
            raise error

    @app.task(name="flow")
    def flow():
        current_job().using(retry=0, max_attempts=2).step("retried", work)
        with suppress(ValueError):
            current_job().step("caught", work)
        clock.move(100)  # the error is saved only after this
        current_job().step("last", int)

    job = flow.enqueue()
    bounds.append(time.monotonic())
    app.drain()
    bounds.append(time.monotonic())
    found = times(job)[:3]
    assert [each[:3] for each in found] == [
        ("retried", "attempt", at(5)),
        ("retried", "step", at(10)),
        ("caught", "error", at(15)),
    ]
    for number, (*_, took) in enumerate(found):
        before, first, last, after = bounds[2 * number : 2 * number + 4]
        assert last - first - 1e-6 <= took <= after - before


def test_a_wait_has_times_once_it_is_over(app, clock):
    @app.task(name="flow")
    def flow():
        current_job().sleep("nap", 60)
        current_job().receive("approval")
        current_job().receive("early")
        with suppress(TimeoutError):
            current_job().receive("never", timeout=10)

    job = flow.enqueue()
    job.signal("early")
    app.drain()
    assert times(job) == [("nap", "sleep", None, None)]
    clock.move(70)
    app.drain()
    assert times(job) == [("nap", "sleep", at(60), 60), ("approval", "signal", None, None)]
    clock.move(30)
    job.signal("approval")
    for _ in range(2):
        clock.move(20)
        app.drain()
    assert times(job)[1:4] == [
        ("approval", "signal", at(100), 30),
        ("early", "signal", at(120), 0),
        ("never", "signal", at(130), 10),
    ]


def test_a_sleep_that_was_cut_short_has_no_times(app, clock):
    async def until_asleep():
        while not await asyncio.to_thread(job.steps):
            pass

    @app.task(name="race")
    async def race():
        nap = asyncio.create_task(current_job().asleep("nap", 60))
        await current_job().astep("winner", until_asleep)
        nap.cancel()
        await asyncio.wait([nap])
        clock.move(70)
        seen.append(times(job)[0])

    @app.task(name="stopped")
    def stopped():
        current_job().sleep("nap", 60)

    seen, other = [], stopped.enqueue()
    app.drain()
    other.cancel()
    job = race.enqueue()
    app.drain()
    assert [*seen, times(job)[0], *times(other)] == [("nap", "sleep", None, None)] * 3


def test_a_sync_step_that_times_out_has_times(app):
    def hang():
        while not job.steps():
            time.sleep(0.001)

    @app.task(name="flow", max_attempts=1)
    def flow():
        current_job().using(timeout=0.01).step("hung", hang)

    job = flow.enqueue()
    app.drain()
    assert job.steps()[0].took >= 0.01


def test_steps_that_commit_with_a_transaction_have_times(tmp_path, clock):
    with Rota(f"sqlite:///{tmp_path}/jobs.db", clock=clock) as app:

        @app.transaction
        def db():
            with closing(sqlite3.connect(tmp_path / "jobs.db")) as connection, connection:
                yield connection

        def write(connection=None):
            (connection or db.get()).execute(f"create table t{clock.move(5).second} (n)")

        @app.task(name="flow")
        def flow():
            current_job().step("own", write)
            with closing(sqlite3.connect(tmp_path / "jobs.db")) as connection, connection:
                connection.execute("begin immediate")
                current_job().step_within(connection, "joined", write, connection)

        job = flow.enqueue()
        app.drain()
        assert [(step.name, step.ended_at) for step in job.steps()] == [("own", at(5)), ("joined", at(10))]


def test_operators_see_the_times(app, clock):
    @app.task(name="flow")
    def flow(password):
        current_job().sleep(f"nap {password}", 42)

    job = flow.enqueue("correct-horse")
    app.drain()
    clock.move(50)
    assert "42 s" in text(client_of(app).get(f"/jobs/{job.id}"))

    def get(**options):
        return TestClient(Api(app, authorize=lambda _: Grant("ada", **options))).get(f"/v1/jobs/{job.id}/steps")

    step = {"name": "nap [redacted]", "kind": "sleep", "ended_at": at(42).isoformat(), "took": 42}
    assert get().json() == {"steps": [step], "earlier": 0}
    assert [get(actions=[action]).status_code for action in ("read", "monitor")] == [403, 403]
    assert get(tasks=["flow"]).status_code == 403
