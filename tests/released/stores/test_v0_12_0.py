"""Each store that 0.12.0 wrote opens intact, with a declared sequence, a paused key and an override's burst."""

import sqlite3
from contextlib import closing

import pytest

from released import differences, recorded
from released.dumps import load_sqlite, loaded
from released.programs.v0_2_0_dev0_schema25 import RESULTS
from released.programs.v0_12_0 import Program

pytestmark = pytest.mark.slow

RELEASE = "0.12.0"


@pytest.fixture(params=["sqlite", "postgres", "redis"])
def opened(request, tmp_path):
    """The program on the recorded store, and its jobs by name."""
    stored = recorded(f"{request.param}-contents", RELEASE)
    with loaded(request.param, request, tmp_path, RELEASE) as url:
        program = Program(url, tmp_path, version=3)
        with program.app as app:
            assert differences(stored["contents"], program.contents()) == []
            app.resume("*")
            yield program, {name: app.get(id) for name, id in stored["ids"].items() if name != "forever"}


def test_every_stored_job_resumes_and_finishes(opened):
    program, jobs = opened
    for name, signal in (("signal", "go"), ("stream", "go"), ("race", "approve")):
        jobs[name].signal(signal, "yes")
    program.clock.move(minutes=16)
    program.app.drain(queues=["default", "parts", "later", "stalls", "desk", "documents"])

    results = RESULTS | {"throttled": "translated", "superseded": "final", "follower": ["final"]}
    del results["nested"]
    assert {name: jobs[name].refresh().result() for name in results} == results


def test_a_step_is_retried_with_the_arguments_of_its_failed_attempt(opened):
    program, jobs = opened
    program.clock.move(hours=2)
    program.app.drain(queues=["parcels"], schedules=False)
    assert jobs["shipping"].refresh().result() == [3, "post"]


def test_a_halted_sequence_goes_on_in_order(opened):
    program, jobs = opened
    jobs["book_halted"].retry()
    program.app.drain(queues=["ledger"], schedules=False)
    assert program.booked == [500, -200]


def test_a_key_keeps_its_pause_and_another_its_burst(opened):
    program, jobs = opened
    exports = [jobs["export_paused"], *program.export.enqueue_many([("acme",)] * 4)]
    program.app.drain(queues=["ledger"], schedules=False)
    assert [job.refresh().status for job in exports] == ["held", "succeeded", "succeeded", "succeeded", "held"]


def test_a_burst_does_not_apply_to_a_size_that_0_11_has_stored_beside_this_release(tmp_path):
    url = load_sqlite(tmp_path, RELEASE)
    with closing(sqlite3.connect(tmp_path / "jobs.db")) as connection, connection:
        connection.execute("update rota_key_sizes set size = '5/d' where name = 'exports'")
    with Program(url, tmp_path, version=3).app as app:
        assert [(each.key_size, each.key_burst) for each in app.limits() if (each.name, each.key) == ("exports", '"acme"')] == [
            ("5/d", None)
        ]
