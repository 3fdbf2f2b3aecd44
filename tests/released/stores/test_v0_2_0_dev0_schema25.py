"""Each store that 0.2.0.dev0 (schema 25) wrote opens intact, and its waiting jobs resume without repeating a step."""

import pytest

from released import differences, recorded
from released.dumps import loaded
from released.programs.v0_2_0_dev0_schema25 import RESULTS, Program

pytestmark = pytest.mark.slow

RELEASE = "0.2.0.dev0-schema25"


@pytest.mark.parametrize("kind", ["sqlite", "postgres", "redis"])
def test_every_stored_job_resumes_without_repeating_a_step(kind, request, tmp_path):
    stored = recorded(f"{kind}-contents", RELEASE)
    with loaded(kind, request, tmp_path, RELEASE) as url, (program := Program(url, tmp_path, digest_queue="moved")).app as app:
        assert differences(stored["contents"], program.contents()) == []
        jobs = {name: app.get(id) for name, id in stored["ids"].items()}
        for name, signal in (("signal", "go"), ("stream", "go"), ("race", "approve")):
            jobs[name].signal(signal, "yes")
        program.clock.move(minutes=16)
        app.drain(queues=["default", "parts", "later", "digests"])

        ends = {name: job.result() if job.refresh().status == "succeeded" else job.reason for name, job in jobs.items()}
        assert ends == RESULTS
        assert sorted(program.effects) == ["back", "label", "ship", "square 3", "square 4", "square 6"]
        assert list(jobs["stream"].stream("words")) == [(1, "tea"), (2, "is"), (3, "back")]
        # That release did not record which steps are inside others.
        assert [name for name, job in jobs.items() for step in job.steps() if step.kind == "warning"] == ["nested"]
        assert [(job.queue, job.priority, job.result()) for job in app.jobs(task="digest")] == [("digests", 3, 36)]
