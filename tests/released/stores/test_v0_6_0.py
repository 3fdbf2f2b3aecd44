"""Each store that 0.6.0 wrote opens intact, with its superseded jobs, throttled attempts and inherited keys."""

import pytest

from released import differences, recorded
from released.dumps import loaded
from released.programs.v0_2_0_dev0_schema25 import RESULTS
from released.programs.v0_6_0 import Program
from rota import MoveRefused

pytestmark = pytest.mark.slow

RELEASE = "0.6.0"


@pytest.fixture(params=["sqlite", "postgres", "redis"])
def opened(request, tmp_path):
    """The program, with another key for `sweep`, on the recorded store, and its jobs by name."""
    stored = recorded(f"{request.param}-contents", RELEASE)
    with loaded(request.param, request, tmp_path, RELEASE) as url:
        program = Program(url, tmp_path, version=3, sweep_key="renamed")
        with program.app as app:
            assert differences(stored["contents"], program.contents()) == []
            app.resume("*")
            yield program, {name: app.get(id) for name, id in stored["ids"].items() if name != "forever"}


def test_every_stored_job_and_schedule_resumes(opened):
    program, jobs = opened
    assert [attempt.cause for attempt in program.app.store.attempts(jobs["throttled"].id)] == ["throttled"]
    for name, signal in (("signal", "go"), ("stream", "go"), ("race", "approve")):
        jobs[name].signal(signal, "yes")
    program.clock.move(minutes=16)
    program.app.drain(queues=["default", "parts", "later", "stalls", "desk", "documents", "sweeps"])

    results = RESULTS | {"auction": ["open", "bid"], "deliver": "returned", "catalogue": "Emma", "throttled": "translated"}
    assert {name: jobs[name].refresh().result() for name in results} == results
    assert [job.row.key for job in program.app.jobs(task="sweep")] == ["renamed"]


def test_the_newest_arguments_of_a_debounced_job_run_last(opened):
    program, jobs = opened
    assert jobs["superseded"].row.superseded_by == jobs["successor"].id
    for name in ("superseded", "outdated"):
        with pytest.raises(MoveRefused, match="has taken its place"):
            jobs[name].retry()

    program.save.enqueue("report", "revised")
    program.app.drain(queues=["documents"])

    results = {"superseded": "final", "follower": ["final"], "retrying": "revised"}
    assert {name: jobs[name].refresh().result() for name in results} == results


def test_the_key_finds_a_debounced_job_that_the_release_has_claimed(opened):
    program, jobs = opened
    assert list(program.app.jobs(task="save", key="report")) == [jobs["retrying"]]
