"""Each store that 0.13.0 wrote opens intact, with a step that has a credential, a lowered rate and a retried success."""

import pytest

from released import differences, recorded
from released.dumps import loaded
from released.programs.v0_2_0_dev0_schema25 import RESULTS
from released.programs.v0_13_0 import Program

RELEASE = "0.13.0"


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


@pytest.mark.slow(unless="sqlite")
def test_every_stored_job_resumes_and_finishes(opened):
    program, jobs = opened
    for name, signal in (("signal", "go"), ("stream", "go"), ("race", "approve")):
        jobs[name].signal(signal, "yes")
    program.clock.move(minutes=16)
    program.app.drain(queues=["default", "parts", "later", "stalls", "desk", "documents"])

    results = RESULTS | {"throttled": "translated", "superseded": "final", "follower": ["final"]}
    del results["nested"]
    assert {name: jobs[name].refresh().result() for name in results} == results


def test_a_saved_step_is_replayed_with_a_rotated_key(opened):
    program, jobs = opened
    program.api_key = "second key"
    program.clock.move(hours=2)
    program.app.drain(queues=["bank"], schedules=False)
    assert jobs["settling"].refresh().result() == 500


def test_usage_from_before_a_rate_was_lowered_ends_at_the_old_rate(opened):
    program, jobs = opened
    program.app.drain(queues=["bank"], schedules=False)
    assert jobs["quote_again"].refresh().status == "held"
    program.clock.move(days=31)  # at the new rate, the usage would last for 60 days
    program.app.drain(queues=["bank"], schedules=False)
    assert jobs["quote_again"].refresh().status == "succeeded"
