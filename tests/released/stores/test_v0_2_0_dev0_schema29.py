"""Each store that 0.2.0.dev0 (schema 29) wrote opens intact, with its batches, logs and audit records."""

import pytest

from released import differences, recorded
from released.dumps import loaded
from released.programs.v0_2_0_dev0_schema25 import RESULTS
from released.programs.v0_2_0_dev0_schema29 import Program

pytestmark = pytest.mark.slow

RELEASE = "0.2.0.dev0-schema29"


@pytest.fixture(params=["sqlite", "postgres", "redis"])
def opened(request, tmp_path):
    """The program on the recorded store, and its jobs by name."""
    stored = recorded(f"{request.param}-contents", RELEASE)
    with loaded(request.param, request, tmp_path, RELEASE) as url, (program := Program(url, tmp_path)).app as app:
        assert differences(stored["contents"], program.contents()) == []
        yield program, {name: app.get(id) for name, id in stored["ids"].items()}


def test_every_stored_job_with_steps_resumes_and_finishes(opened):
    program, jobs = opened
    for name, signal in (("signal", "go"), ("stream", "go"), ("race", "approve")):
        jobs[name].signal(signal, "yes")
    program.clock.move(minutes=16)
    program.app.drain(queues=["default", "parts", "later", "digests"])

    ends = {name: jobs[name].result() if jobs[name].refresh().status == "succeeded" else jobs[name].reason for name in RESULTS}
    assert ends == RESULTS
    assert sorted(program.effects) == ["back", "label", "ship", "square 3", "square 4", "square 6"]
    assert [name for name in RESULTS for step in jobs[name].steps() if step.kind == "warning"] == []


def test_items_keep_their_batches_and_times_and_jobs_their_logs_and_audit_records(opened):
    program, jobs = opened

    def calls_after(seconds):
        program.clock.move(seconds=seconds)
        program.calls.clear()
        program.app.drain(queues=["items", "greetings"])
        return sorted(program.calls)

    assert calls_after(0) == [["full", "fuller", "fullest"]]
    assert calls_after(45) == [["retried"]]
    assert calls_after(15) == [["pending"], ["waits", "waits too"]]
    assert calls_after(3500) == []
    assert calls_after(100) == [["delayed"]]
    assert [jobs[name].refresh().result() for name in ("rated", "retried", "follows")] == ["RATED", "RETRIED", "PENDING"]

    assert [line.text for line in jobs["greet"].logs()] == ["hello, Ada"]
    assert [(each.user, each.action) for each in program.app.audit_log(job=jobs["parent"].id)] == [("ops", "edit")]
