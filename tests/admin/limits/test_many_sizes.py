"""`set_limits` sets many keys in one call, and an override can have a burst of its own."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest

from rota import ConfigError, Limit, Rota


@pytest.fixture
def app() -> Iterator[Rota]:
    with Rota("memory://") as app:
        app.task(name="call", rate=Limit("10/h", key=lambda tenant: tenant, name="api", burst=5))(lambda tenant: None)
        app.task(name="build", concurrency=Limit(1, name="builds"))(lambda: None)
        yield app


def test_keys_are_set_and_cleared_together_and_others_keep_their_sizes(app: Rota) -> None:
    app.set_limits("api", {"a": "1/m", "b": "2/m", 7: "3/m"}, burst=2)
    app.set_limits("api", {"a": None, "7": "4/m"})
    app.set_limits("api", {})
    listed = [(each.key, each.size, each.key_burst, each.burst) for each in app.limits() if each.name == "api"]
    assert listed == [('"b"', "2/m", 2, 2), ("7", "4/m", None, 5)]


@pytest.mark.parametrize(("burst", "started"), [(None, 5), (1, 1), (7, 7)])
def test_an_override_starts_its_own_burst_or_else_the_declared_one(app: Rota, burst: int | None, started: int) -> None:
    app.set_limit("api", "1/h", key="a", burst=burst)
    app.tasks["call"].enqueue_many([("a",)] * 9)
    assert len(app.drain()) == started


@pytest.mark.parametrize(
    ("name", "sizes", "burst", "message"),
    [
        ("api", {"a": "1/m", "b": "often"}, None, "key 'b': size 'often' is not a valid rate"),
        ("api", {"a": "1/m", "b": ["1/m"]}, None, "key 'b': size"),
        ("api", {"a": "1/m", "b": 5}, None, "different kinds"),
        ("api", {"a": 5}, None, "is a rate"),
        ("api", {7: "1/m", "7": "2/m"}, None, "key '7' has two sizes"),
        ("api", {"a": "1/m", object(): "1/m"}, None, "what the limit's key function returns"),
        ("api", [("a", "1/m")], None, "pass a dict"),
        ("api", {"a": "1/m"}, 0, "burst=0"),
        ("builds", {"a": 5}, 2, "omit the burst"),
        ("builds", {"a": 5}, None, "has no keys"),
        ("apj", {"a": "1/m"}, None, "no limit is named"),
    ],
)
def test_an_invalid_entry_leaves_all_keys_unchanged(app: Rota, name: str, sizes: Any, burst: int | None, message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        app.set_limits(name, sizes, burst=burst)
    assert app.store.list_key_sizes(2) == []


def test_a_burst_needs_a_size(app: Rota) -> None:
    with pytest.raises(ConfigError, match="burst=2 has no size"):
        app.set_limit("api", None, burst=2)
