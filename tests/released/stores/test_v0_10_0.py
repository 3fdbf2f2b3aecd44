"""Each store that 0.10.0 wrote opens intact, with a held job that its rate has passed over."""

import pytest

from released import differences, recorded
from released.dumps import loaded
from released.programs.v0_2_0_dev0_schema25 import RESULTS
from released.programs.v0_10_0 import Program
from rota import State

pytestmark = pytest.mark.slow

RELEASE = "0.10.0"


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


def test_a_job_that_a_rate_has_passed_over_expires_without_using_a_start_time(opened):
    program, jobs = opened
    new = program.dial.using(queue="west").enqueue("west")
    assert program.claim_at("west", 350) == [new.id]
    program.clock.move(seconds=1)
    program.app.store.promote(100, program.app.now())
    assert jobs["west_expiring"].refresh().status is State.CANCELLED
