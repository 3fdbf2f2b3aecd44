"""Each store that 0.1.0 (schema 16) wrote opens intact, and its half-done workflows finish."""

import pytest

from released import differences, recorded
from released.dumps import loaded
from released.programs.v0_1_0_schema16 import Program

pytestmark = pytest.mark.slow

RELEASE = "0.1.0-schema16"


@pytest.fixture(params=["sqlite", "postgres", "redis"])
def kind(request):
    return request.param


@pytest.fixture
def program(kind, request, tmp_path):
    with loaded(kind, request, tmp_path, RELEASE) as url:
        program = Program(url, tmp_path)
        with program.app:
            yield program


def test_the_store_keeps_its_contents_and_every_workflow_finishes(program, kind):
    assert differences(recorded(f"{kind}-contents", RELEASE)["contents"], program.contents()) == []
    jobs = {label: program.app.get(id) for label, id in recorded(f"{kind}-contents", RELEASE)["ids"].items()}
    assert program.square.using(key="index", delay=300, replace=True).enqueue(15) == jobs["debounced"]
    jobs["failed gather"].retry()
    for _ in range(2):
        program.clock.move(minutes=11)
        program.app.drain()
    results = {
        "fan-in": 13,
        "callback": [4, 9],
        "sleeping": ["payment-1", 16],
        "gathering": ["payment-1", 25, 36],
        "failed gather": ["payment-1", 49, 64],
        "debounced": 225,
    }
    assert {label: jobs[label].refresh().result() for label in results} == results
    assert jobs["expiring"].refresh().reason == "expired"
    assert program.effects.index("square 10") < program.effects.index("square 11")
    assert (len(program.effects), "charge" in program.effects) == (6, False)
