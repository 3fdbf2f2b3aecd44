"""Connections that threads share: no more than allowed, none that was given up, and whoever waits gets the next."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pytest

from rota.errors import StoreUnavailable
from rota.stores.shared import pool as stocks
from rota.stores.shared.pool import ConnectionPool
from support.workers import eventually


def full(kinds: str = "a", most: int = 1) -> ConnectionPool[str, str]:
    """A stock of which as many are lent as may be open."""
    stock = ConnectionPool[str, str](kinds, most, "connections to the shop")
    for _ in range(most):
        assert stock.acquire(kinds[0])[0] is None
    return stock


def test_the_last_returned_connection_is_borrowed_first() -> None:
    stock = full(most=2)
    assert stock.release("one", "a", 0)
    assert stock.release("other", "a", 0)
    assert [stock.acquire("a")[0] for _ in range(2)] == ["other", "one"]


def test_only_connections_that_have_been_idle_for_long_are_taken(monkeypatch: pytest.MonkeyPatch) -> None:
    stock = full(most=2)
    for now, connection in ((0, "of the burst"), (60, "in steady use")):
        monkeypatch.setattr(stocks, "monotonic", lambda now=now: now)
        assert stock.release(connection, "a", 0)
    assert (stock.take_unused(61), stock.take_unused(60)) == ([], ["of the burst"])
    assert [stock.acquire("a")[0] for _ in range(2)] == ["in steady use", None]


def test_a_waiter_gets_the_returned_connection() -> None:
    stock = full()
    with ThreadPoolExecutor(1) as threads:
        waiting = threads.submit(stock.acquire, "a")
        eventually(lambda: stock._waiting == 1)
        assert stock.release("one", "a", 0)
        assert waiting.result(10) == ("one", "a", 0)


def test_a_waiter_may_replace_a_discarded_connection() -> None:
    stock = full()
    with ThreadPoolExecutor(1) as threads:
        waiting = threads.submit(stock.acquire, "a")
        eventually(lambda: stock._waiting == 1)
        stock.discard()
        assert waiting.result(10) == (None, "a", 0)


def test_a_waiter_that_times_out_gets_the_remedy(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(stocks, "_ACQUIRE_TIMEOUT", 0.01)
    with pytest.raises(StoreUnavailable, match=r"all 1 connections to the shop have been busy for 0\.01 s: end the calls"):
        full().acquire("a")


def test_a_connection_of_another_kind_is_borrowed_when_the_pool_is_full() -> None:
    stock = full("ab", most=2)
    stock.release("one", "a", 0)
    assert stock.acquire("b") == ("one", "a", 0)


def test_any_connection_is_borrowed_when_a_new_one_cannot_be_opened() -> None:
    stock = full("ab", most=2)
    stock.release("one", "a", 0)
    assert stock.fallback() == ("one", "a")
    assert stock.acquire("b") == (None, "b", 0)  # there is room again for the one that was not opened


def test_a_connection_borrowed_before_a_reset_is_not_reused() -> None:
    stock = full(most=2)
    stock.release("idle", "a", 0)
    assert stock.clear() == ["idle"]
    assert not stock.release("lent", "a", 0)
    stock.discard()
    assert [stock.acquire("a") for _ in range(2)] == [(None, "a", 1)] * 2


def test_a_new_pool_takes_over_the_idle_connections_of_another() -> None:
    stock, other = full(most=2), ConnectionPool[str, str]("a", 2, "connections")
    stock.release("one", "a", 0)
    stock.move_idle_to(other)
    assert [other.acquire("a")[0] for _ in range(2)] == ["one", None]
    assert stock.acquire("a")[0] is None
