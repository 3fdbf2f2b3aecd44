"""A store of each kind that the fourth release wrote opens whole, with its batches, logs and audit records."""

import pytest

from released import FOURTH, differences, recorded
from released.bureau import Bureau
from released.dumps import loaded
from released.test_third_stores import RESULTS


@pytest.fixture(params=["sqlite", "postgres", "redis"])
def opened(request, tmp_path):
    """The program on the recorded store, and its jobs by name."""
    stored = recorded(f"{request.param}-contents", FOURTH)
    with loaded(request.param, request, tmp_path, FOURTH) as url, (bureau := Bureau(url, tmp_path)).app as app:
        assert differences(stored["contents"], bureau.contents()) == []
        yield bureau, {name: app.get(id) for name, id in stored["ids"].items()}


@pytest.mark.slow(unless="redis")
def test_every_job_with_steps_goes_on_where_it_was(opened):
    bureau, jobs = opened
    for name, signal in (("signal", "go"), ("stream", "go"), ("race", "approve")):
        jobs[name].signal(signal, "yes")
    bureau.clock.move(minutes=16)
    bureau.app.drain(queues=["default", "parts", "later", "digests"])

    ends = {name: jobs[name].result() if jobs[name].refresh().status == "succeeded" else jobs[name].reason for name in RESULTS}
    assert ends == RESULTS
    assert sorted(bureau.effects) == ["back", "label", "ship", "square 3", "square 4", "square 6"]
    assert [name for name in RESULTS for step in jobs[name].steps() if step.kind == "warning"] == []


@pytest.mark.slow(unless="redis")
def test_items_keep_their_batches_and_times_and_jobs_their_logs_and_audit_records(opened):
    bureau, jobs = opened

    def calls_after(seconds):
        bureau.clock.move(seconds=seconds)
        bureau.calls.clear()
        bureau.app.drain(queues=["items", "greetings"])
        return sorted(bureau.calls)

    assert calls_after(0) == [["full", "fuller", "fullest"]]
    assert calls_after(45) == [["retried"]]
    assert calls_after(15) == [["pending"], ["waits", "waits too"]]
    assert calls_after(3500) == []
    assert calls_after(100) == [["delayed"]]
    assert [jobs[name].refresh().result() for name in ("rated", "retried", "follows")] == ["RATED", "RETRIED", "PENDING"]

    assert [line.text for line in jobs["greet"].logs()] == ["hello, Ada"]
    assert [(each.user, each.action) for each in bureau.app.audit_log(job=jobs["parent"].id)] == [("ops", "edit")]
