"""A store of each kind that the second release wrote opens whole, and its half-done workflows finish."""

import pytest

from released import SECOND, differences, recorded
from released.dumps import loaded
from released.workshop import Workshop


@pytest.fixture(params=["sqlite", "postgres", "redis"])
def kind(request):
    return request.param


@pytest.fixture
def shop(kind, request, tmp_path):
    with loaded(kind, request, tmp_path, SECOND) as url:
        shop = Workshop(url, tmp_path)
        with shop.app:
            yield shop


@pytest.mark.slow(unless="redis")
def test_the_store_opens_whole_and_every_workflow_goes_on(shop, kind):
    assert differences(recorded(f"{kind}-contents", SECOND)["contents"], shop.contents()) == []
    jobs = {label: shop.app.get(id) for label, id in recorded(f"{kind}-contents", SECOND)["ids"].items()}
    assert shop.square.using(key="index", delay=300, replace=True).enqueue(15) == jobs["debounced"]
    jobs["failed gather"].retry()
    for _ in range(2):
        shop.clock.move(minutes=11)
        shop.app.drain()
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
    assert shop.effects.index("square 10") < shop.effects.index("square 11")
    assert (len(shop.effects), "charge" in shop.effects) == (6, False)
