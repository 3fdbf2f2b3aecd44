"""A store of each kind that the fifth release wrote opens whole, with its lost attempts and the digests of its steps."""

from decimal import Decimal

import pytest

from released import FIFTH, differences, recorded
from released.dumps import loaded
from released.studio import STRICT, Studio
from released.test_third_stores import RESULTS


@pytest.fixture(params=["sqlite", "postgres", "redis"])
def opened(request, tmp_path):
    """The program on the recorded store, and its jobs by name."""
    stored = recorded(f"{request.param}-contents", FIFTH)
    with loaded(request.param, request, tmp_path, FIFTH) as url, (studio := Studio(url, tmp_path)).app as app:
        assert differences(stored["contents"], studio.contents()) == []
        studio.clock.move(minutes=16)
        yield studio, {name: app.get(id) for name, id in stored["ids"].items()}


@pytest.mark.slow(unless="redis")
def test_every_job_goes_on_with_its_steps_and_lost_attempts(opened):
    studio, jobs = opened
    for name, signal in (("signal", "go"), ("stream", "go"), ("race", "approve")):
        jobs[name].signal(signal, "yes")
    studio.app.drain(queues=["default", "parts", "later", "digests"])

    ends = {name: jobs[name].result() if jobs[name].refresh().status == "succeeded" else jobs[name].reason for name in RESULTS}
    assert ends == RESULTS
    assert sorted(studio.effects) == ["back", "label", "ship", "square 3", "square 4", "square 6"]
    assert [name for name in RESULTS for step in jobs[name].steps() if step.kind == "warning"] == []

    claimed = studio.claim_crash(3, studio.app.now())
    assert (claimed.id, claimed.attempt, claimed.losses) == (jobs["crash"].id, 3, 2)


@pytest.mark.slow(unless="redis")
def test_the_arguments_of_its_values_and_errors_are_still_compared(opened):
    studio, jobs = opened
    approved, studio.amount = studio.amount, Decimal(900)
    studio.app.drain(queues=["strict"])
    for name in STRICT:
        assert jobs[name].refresh().status == "failed"
        assert "the step 'pay' was saved with other arguments" in jobs[name].reason
        jobs[name].retry()

    studio.amount = approved
    studio.app.drain(queues=["strict"])
    assert ({jobs[name].refresh().status for name in STRICT}, studio.effects) == ({"succeeded"}, [])
