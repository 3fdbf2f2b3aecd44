"""The connection pool stays within its size, reuses no discarded connection, and gives a returned one to a waiter."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pytest

from rota.errors import StoreUnavailable
from rota.stores.shared import pool as pool_module
from rota.stores.shared.pool import ConnectionPool
from support.workers import eventually


def full(kinds: str = "a", most: int = 1) -> ConnectionPool[str, str]:
    """Return a pool whose connections are all borrowed."""
    pool = ConnectionPool[str, str](kinds, most, "connections to the shop")
    for _ in range(most):
        assert pool.acquire(kinds[0])[0] is None
    return pool


def test_the_last_returned_connection_is_borrowed_first() -> None:
    pool = full(most=2)
    assert pool.release("one", kind="a", generation=0)
    assert pool.release("other", kind="a", generation=0)
    assert [pool.acquire("a")[0] for _ in range(2)] == ["other", "one"]


def test_take_unused_returns_only_connections_that_have_been_idle_long_enough(monkeypatch: pytest.MonkeyPatch) -> None:
    pool = full(most=2)
    for now, connection in ((0, "of the burst"), (60, "in steady use")):
        monkeypatch.setattr(pool_module, "monotonic", lambda now=now: now)
        assert pool.release(connection, "a", 0)
    assert (pool.take_unused(61), pool.take_unused(60)) == ([], ["of the burst"])
    assert [pool.acquire("a")[0] for _ in range(2)] == ["in steady use", None]


def test_a_waiter_gets_the_returned_connection() -> None:
    pool = full()
    with ThreadPoolExecutor(1) as threads:
        waiting = threads.submit(pool.acquire, "a")
        eventually(lambda: pool._waiting == 1)
        assert pool.release("one", kind="a", generation=0)
        assert waiting.result(10) == ("one", "a", 0)


def test_a_waiter_may_replace_a_discarded_connection() -> None:
    pool = full()
    with ThreadPoolExecutor(1) as threads:
        waiting = threads.submit(pool.acquire, "a")
        eventually(lambda: pool._waiting == 1)
        pool.discard()
        assert waiting.result(10) == (None, "a", 0)


def test_a_waiter_that_times_out_gets_the_remedy(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pool_module, "_ACQUIRE_TIMEOUT", 0.01)
    with pytest.raises(StoreUnavailable, match=r"all 1 connections to the shop have been busy for 0\.01 s: end the calls"):
        full().acquire("a")


def test_a_connection_of_another_kind_is_borrowed_when_the_pool_is_full() -> None:
    pool = full("ab", most=2)
    pool.release("one", kind="a", generation=0)
    assert pool.acquire("b") == ("one", "a", 0)


def test_any_connection_is_borrowed_when_a_new_one_cannot_be_opened() -> None:
    pool = full("ab", most=2)
    pool.release("one", kind="a", generation=0)
    assert pool.fallback() == ("one", "a")
    assert pool.acquire("b") == (None, "b", 0)  # the connection that was not opened no longer counts


def test_a_connection_borrowed_before_a_reset_is_not_reused() -> None:
    pool = full(most=2)
    pool.release("idle", kind="a", generation=0)
    assert pool.clear() == ["idle"]
    assert not pool.release("lent", kind="a", generation=0)
    pool.discard()
    assert [pool.acquire("a") for _ in range(2)] == [(None, "a", 1)] * 2


def test_a_new_pool_takes_over_the_idle_connections_of_another() -> None:
    pool = full(most=2)
    other = ConnectionPool[str, str]("a", max_size=2, name="connections")
    pool.release("one", kind="a", generation=0)
    pool.move_idle_to(other)
    assert [other.acquire("a")[0] for _ in range(2)] == ["one", None]
    assert pool.acquire("a")[0] is None
