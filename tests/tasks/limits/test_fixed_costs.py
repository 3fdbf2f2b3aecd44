"""A cost that is the same for every job."""

from collections.abc import Iterator

import pytest

from rota import Limit, Rota
from rota.testing import Clock, drain_through


@pytest.fixture
def app(store_url: str) -> Iterator[Rota]:
    with Rota(store_url, clock=Clock()) as app:
        yield app


@pytest.mark.parametrize(("cost", "starts"), [(3, 2), (lambda: 3, 2), (0, 9)])
def test_each_job_pays_a_fixed_cost(app, cost, starts):
    call = app.task(name="call", rate=Limit("1/s", cost=cost))(lambda number: None)
    call.enqueue_many([(1,)] * 9)
    assert len(drain_through(app, 5)) == starts


def test_each_item_of_a_batch_pays_a_fixed_cost(app):
    sizes = []

    @app.batch(size=4, wait=1, rate=Limit("1/h", burst=6, cost=3))
    def index(numbers: list[int]) -> None:
        sizes.append(len(numbers))

    index.enqueue_many([(1,)] * 4)
    app.drain()
    assert sizes == [2]


def test_a_rate_that_is_no_multiple_of_its_cost_gets_a_warning(caplog) -> None:
    Limit("99/m", cost=3)
    Limit("100/m", cost=0)
    Limit("100/m", cost=3)
    [warning] = caplog.messages
    assert "100/m with cost=3 can use 102 units" in warning
