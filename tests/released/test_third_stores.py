"""A store of each kind that the third release wrote opens whole, and its waiting jobs resume without repeating a step."""

import pytest

from released import THIRD, differences, recorded
from released.agency import Agency
from released.dumps import loaded

RESULTS = {
    "sleep": ["charge", "ship"],
    "gather": [4, 9],
    "gather_in_time": [16],
    "gather_too_late": ["timed out"],
    "gather_failed": ["refund"],
    "signal": ["draft", 1, "yes"],
    "race": [["reject", "too dear"]],
    "caught": ["declined with 51", 51, "ConnectionResetError", "invoice", "'mail'", "call"],
    "concurrent": ["fast", "slow"],
    "threads": ["page 1", "page 2", "page 3"],
    "nested": ["pick", "pack", "label"],
    "stream": ["tea is", "yes", "back"],
}


@pytest.mark.parametrize("kind", ["sqlite", "postgres", "redis"])
@pytest.mark.slow(unless="redis")
def test_every_job_goes_on_where_it_was(kind, request, tmp_path):
    stored = recorded(f"{kind}-contents", THIRD)
    with loaded(kind, request, tmp_path, THIRD) as url, (agency := Agency(url, tmp_path, digest_queue="moved")).app as app:
        assert differences(stored["contents"], agency.contents()) == []
        jobs = {name: app.get(id) for name, id in stored["ids"].items()}
        for name, signal in (("signal", "go"), ("stream", "go"), ("race", "approve")):
            jobs[name].signal(signal, "yes")
        agency.clock.move(minutes=16)
        app.drain(queues=["default", "parts", "later", "digests"])

        ends = {name: job.result() if job.refresh().status == "succeeded" else job.reason for name, job in jobs.items()}
        assert ends == RESULTS
        assert sorted(agency.effects) == ["back", "label", "ship", "square 3", "square 4", "square 6"]
        assert list(jobs["stream"].stream("words")) == [(1, "tea"), (2, "is"), (3, "back")]
        # That release did not record which steps are inside others.
        assert [name for name, job in jobs.items() for step in job.steps() if step.kind == "warning"] == ["nested"]
        assert [(job.queue, job.priority, job.result()) for job in app.jobs(task="digest")] == [("digests", 3, 36)]
