"""Listings and counts read a bounded number of a limit's keys."""

import pytest

from rota import Limit, Rota
from rota.admin.limits import closed_first, limits_of_key, sample_limits
from rota.model.queries import Partial
from rota.stores.shared.counts import unfinished_counts

_KEYS = range(10, 40)


@pytest.fixture
def customers(store_url):
    """An app whose customers are paused with one held job each, except that 99 has two held jobs and no pause."""
    with Rota(store_url) as app:
        sync = app.task(name="sync", rate=Limit("1/h", key=lambda customer: customer, name="api"))(lambda customer: None)
        app.store.pause_partitions([("api", text) for key in _KEYS for text in (f"{key}", f'"{key}"')], None, "")
        sync.enqueue_many([(key,) for key in (*_KEYS, 99, 99, 99)])
        app.drain()
        yield app


@pytest.mark.all_stores
def test_a_listing_samples_the_keys_and_shows_each_as_it_is(customers):
    customers.set_limit("api", "2/h", key=25)
    store, registry = customers.store, customers._core.limit_registry
    whole = customers.limits()
    sample, is_sampled = sample_limits(store, registry, None, size=4)
    assert is_sampled
    assert 4 < len(sample) < len(whole)
    assert [each for each in sample if each not in whole] == []
    assert "25" in {each.key for each in sample}
    assert closed_first(sample)[-1].key == "99"
    assert limits_of_key(store, registry, None, "30") == [each for each in whole if each.key == "30"]


@pytest.mark.parametrize("store_url", ["redis"], indirect=True)
def test_redis_samples_held_jobs_and_finds_those_that_are_not_paused(customers, monkeypatch):
    for module in ("store", "failing"):
        monkeypatch.setattr(f"rota.stores.redis.search.{module}.MAX_SAMPLED", 4)
    [exact] = unfinished_counts(customers.store)
    assert (exact.jobs, exact.paused) == (32, 30)
    assert customers.store.sample_counts() == unfinished_counts(customers.store, may_sample=True) == [exact]
    assert isinstance(customers.store.sample_retrying(100), Partial)
    assert not isinstance(customers.store.retrying(100), Partial)  # a health check reads this
