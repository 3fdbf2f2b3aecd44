"""Each store that 0.11.0 wrote opens intact, with a step's retry and an error that quotes a secret."""

import pytest
from werkzeug.test import Client

from released import differences, recorded
from released.dumps import loaded
from released.programs.v0_2_0_dev0_schema25 import RESULTS
from released.programs.v0_11_0 import API_KEY, Program
from rota.dashboard import Dashboard

pytestmark = pytest.mark.slow

RELEASE = "0.11.0"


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
    del results["nested"]
    assert {name: jobs[name].refresh().result() for name in results} == results


def test_a_step_is_retried_with_the_arguments_of_its_failed_attempt(opened):
    program, jobs = opened
    program.clock.move(hours=2)
    program.app.drain(queues=["parcels"], schedules=False)
    assert jobs["shipping"].refresh().result() == [3, "post"]


def test_a_secret_in_a_stored_error_is_masked_when_it_is_shown(opened):
    program, jobs = opened
    assert API_KEY in jobs["tracking"].reason
    page = Client(Dashboard(program.app, authorize=lambda _: "viewer")).get(f"/jobs/{jobs['tracking'].id}").text
    assert ("[redacted] has expired" in page, API_KEY in page) == (True, False)
