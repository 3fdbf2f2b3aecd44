"""Each store that 0.9.0 wrote opens intact, with rates whose next start times belong to their held jobs."""

import pytest

from released import differences, recorded
from released.dumps import loaded
from released.programs.v0_2_0_dev0_schema25 import RESULTS
from released.programs.v0_9_0 import Program

pytestmark = pytest.mark.slow

RELEASE = "0.9.0"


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
    assert {name: jobs[name].refresh().result() for name in results} == results


def test_a_new_job_waits_for_the_jobs_that_a_rate_holds(opened):
    program, jobs = opened
    new = program.dial.using(queue="north").enqueue("north")
    assert program.claim_at("north", 220) == []
    claims = [program.claim_at("north", after_ms) for after_ms in (250, 450, 650)]
    assert claims == [[jobs["north_waiting"].id], [jobs["north_yielded"].id], [new.id]]


def test_a_requeued_job_takes_the_start_time_that_its_rate_has_kept(opened):
    program, jobs = opened
    new = program.dial.using(queue="south").enqueue("south")
    claims = [program.claim_at("south", after_ms) for after_ms in (210, 360, 560)]
    assert claims == [[jobs["south_requeued"].id], [jobs["south_waiting"].id], [new.id]]
