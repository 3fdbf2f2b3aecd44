"""Each store that 0.8.0 wrote opens intact, with a missing tenant's schedule and a running job that has freed its permit."""

import pytest

from released import differences, recorded
from released.dumps import loaded
from released.programs.v0_2_0_dev0_schema25 import RESULTS
from released.programs.v0_8_0 import TENANT_SCHEDULE, Program
from rota import State
from rota.admin.health.problems.tenants import paused_for_tenants

pytestmark = pytest.mark.slow

RELEASE = "0.8.0"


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


def test_the_schedule_of_a_restored_tenant_is_reported_until_it_is_resumed(opened):
    program, _ = opened
    app = program.app
    [problem] = paused_for_tenants(app.store, existing=set)
    assert "rota.tenant:globex:monthly of invoice" in str(problem)
    app.resume_schedule(*TENANT_SCHEDULE)
    assert paused_for_tenants(app.store, existing=set) == []


def test_a_timed_out_job_blocks_its_sequence_but_not_its_limit(opened):
    program, jobs = opened
    program.app.drain(queues=["conversions"], schedules=False)
    assert jobs["under_limit"].refresh().status is State.SUCCEEDED
    assert jobs["hung"].refresh().status is State.RUNNING
    assert jobs["in_sequence"].refresh().row.claim == 0
