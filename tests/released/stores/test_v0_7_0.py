"""Each store that 0.7.0 wrote opens intact, with its apps' retentions, its tenants and the keys of its debounced jobs."""

import pytest

from released import differences, recorded
from released.dumps import loaded
from released.programs.v0_2_0_dev0_schema25 import RESULTS
from released.programs.v0_7_0 import Program
from rota._utils.clock import SECOND
from rota.model import State
from rota.stores.shared.app_retentions import read_app_retentions
from rota.stores.shared.tenants import first_tenant

pytestmark = pytest.mark.slow

RELEASE = "0.7.0"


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


def test_retentions_tenants_and_debounce_keys_are_kept(opened):
    program, jobs = opened
    app = program.app
    assert read_app_retentions(app.store)["archive"][State.SUCCEEDED] == 3650 * 86_400 * SECOND
    assert first_tenant(app.store, "acme", "2", None) == "1"
    assert list(app.jobs(key="memo")) == [jobs["corrected"], jobs["outdated"]]
