"""Each store that 0.2.0 wrote opens intact, with its lost attempts and the digests of its steps."""

from decimal import Decimal

import pytest

from released import differences, recorded
from released.dumps import loaded
from released.programs.v0_2_0 import STRICT, Program
from released.programs.v0_2_0_dev0_schema25 import RESULTS

pytestmark = pytest.mark.slow

RELEASE = "0.2.0"


@pytest.fixture(params=["sqlite", "postgres", "redis"])
def opened(request, tmp_path):
    """The program on the recorded store, and its jobs by name."""
    stored = recorded(f"{request.param}-contents", RELEASE)
    with loaded(request.param, request, tmp_path, RELEASE) as url, (program := Program(url, tmp_path)).app as app:
        assert differences(stored["contents"], program.contents()) == []
        program.clock.move(minutes=16)
        yield program, {name: app.get(id) for name, id in stored["ids"].items()}


def test_every_stored_job_resumes_with_its_steps_and_lost_attempts(opened):
    program, jobs = opened
    for name, signal in (("signal", "go"), ("stream", "go"), ("race", "approve")):
        jobs[name].signal(signal, "yes")
    program.app.drain(queues=["default", "parts", "later", "digests"])

    ends = {name: jobs[name].result() if jobs[name].refresh().status == "succeeded" else jobs[name].reason for name in RESULTS}
    assert ends == RESULTS
    assert sorted(program.effects) == ["back", "label", "ship", "square 3", "square 4", "square 6"]
    assert [name for name in RESULTS for step in jobs[name].steps() if step.kind == "warning"] == []

    claimed = program.claim_crash(3, program.app.now())
    assert (claimed.id, claimed.attempt, claimed.losses) == (jobs["crash"].id, 3, 2)


def test_the_arguments_of_stored_steps_are_still_compared(opened):
    program, jobs = opened
    approved, program.amount = program.amount, Decimal(900)
    program.app.drain(queues=["strict"])
    for name in STRICT:
        assert jobs[name].refresh().status == "failed"
        assert "the step 'pay' was saved with other arguments" in jobs[name].reason
        jobs[name].retry()

    program.amount = approved
    program.app.drain(queues=["strict"])
    assert ({jobs[name].refresh().status for name in STRICT}, program.effects) == ({"succeeded"}, [])
