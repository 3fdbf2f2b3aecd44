"""Overrides and released keys follow the caller's transaction. Pauses take effect at once, and other writes are refused."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import AsyncExitStack, closing, suppress
from inspect import isawaitable
from typing import Any

import psycopg
import pytest
from django.db import transaction
from psycopg.sql import SQL, Identifier

from rota import Abandon, ConfigError, Limit, Rota
from rota.model.limits import KeySize
from stores.transactions.conftest import SCHEMA, Shop
from stores.transactions.drivers import POSTGRES, SQLITE, Undone, django_alias, driven
from stores.transactions.test_wakeups import idle_worker, succeeds


@pytest.fixture
def postgres_shop(postgres_shop: Shop) -> Iterator[Shop]:
    yield postgres_shop
    with psycopg.connect(postgres_shop.url) as admin:
        for table in ("rota_limits", "rota_key_sizes", "rota_resizes", "rota_rooms", "rota_queues"):
            admin.execute(SQL("delete from {}").format(Identifier(SCHEMA, table)))


def declare_deliver(app: Rota) -> Any:
    return app.task(name="deliver", rate=Limit("1/d", key=lambda endpoint: endpoint, name="api"))(lambda endpoint: None)


def prepare(app: Rota) -> None:
    """Store what `WRITES` clears and releases."""
    declare_deliver(app).using(key="order-1", key_until="forever").enqueue(0)
    app.set_limit("api", "9/m", key=9)
    app.store.set_key_sizes([KeySize("of another app", key='"a"', size="1")])


WRITES: list[tuple[str, tuple[object, ...], dict[str, object]]] = [
    ("set_limit", ("api", "2/m"), {"burst": 3}),
    ("set_limit", ("of another app", 4), {"key": "b"}),
    ("set_limits", ("api", {7: "7/m", 9: None}), {}),
    ("release_key", ("deliver", "order-1"), {}),
]
BEFORE = ([], ["9", '"a"'], 1)
AFTER = (["api"], ["7", '"a"', '"b"'], 0)


def stored(app: Rota) -> tuple[object, ...]:
    keys = [each.key for each in app.store.list_key_sizes(10)]
    return list(app.store.overrides()), keys, len(app.lasting_keys())


def write_all(app: Rota) -> list[object]:
    return [getattr(app, method)(*args, **options) for method, args, options in WRITES]


@pytest.mark.slow(unless="^sqlite3$|^psycopg$|^asyncpg$")
def test_writes_follow_the_transaction_of_a_scope(shop: Shop, driver: tuple[str, str]) -> None:
    opener, blocking = (SQLITE if driver[0] == "sqlite" else POSTGRES)[driver[1]]
    prepare(shop.app)

    async def write(*, commit: bool) -> None:
        with suppress(Undone):
            async with opener(shop.url) as own, own.transaction(), AsyncExitStack() as stack:
                scope = shop.app.within(own.connection)
                stack.enter_context(scope) if blocking else await stack.enter_async_context(scope)
                for method, args, options in WRITES:
                    if isawaitable(result := getattr(shop.app, method if blocking else f"a{method}")(*args, **options)):
                        await result
                if not commit:
                    raise Undone

    driven(write(commit=False), blocking)
    assert stored(shop.app) == BEFORE
    driven(write(commit=True), blocking)
    assert stored(shop.app) == AFTER


@pytest.mark.parametrize("where", ["url", "elsewhere"])
def test_writes_follow_a_declared_transaction(sqlite_shop: Shop, where: str) -> None:
    app = sqlite_shop.app
    prepare(app)

    @app.transaction
    def db() -> Iterator[sqlite3.Connection]:
        with closing(sqlite3.connect(getattr(sqlite_shop, where).removeprefix("sqlite:///"))) as connection, connection:
            yield connection

    @app.task(name="upgrade", queue="plans")
    def upgrade(commit: bool) -> None:
        db.get()
        write_all(app)
        if not commit:
            raise Abandon("undone")

    for commit, status, expected in ((False, "failed", BEFORE), (True, "succeeded", AFTER)):
        job = upgrade.enqueue(commit)
        app.drain(["plans"])
        assert (job.refresh().status, stored(app)) == (status, expected)


def test_writes_to_a_store_in_another_database_wait_for_djangos_commit(sqlite_shop: Shop) -> None:
    app = sqlite_shop.app
    prepare(app)
    with django_alias(sqlite_shop.elsewhere) as connection, app.within(connection), transaction.atomic("shop"):
        write_all(app)
        app.declare()  # takes effect at once
        assert (stored(app), len(app.store.declarations())) == (BEFORE, 2)
        with pytest.raises(ConfigError, match="is a rate"):
            app.set_limit("api", 5)
    assert stored(app) == AFTER


def test_a_write_that_cannot_join_the_scope_is_refused(sqlite_shop: Shop) -> None:
    app = sqlite_shop.app
    prepare(app)
    with closing(sqlite3.connect(sqlite_shop.elsewhere.removeprefix("sqlite:///"))) as connection, app.within(connection):
        for method, args, options in WRITES:
            with pytest.raises(ConfigError, match=f"would not undo {method}.*after your commit"):
                getattr(app, method)(*args, **options)
    assert stored(app) == BEFORE


def test_purge_and_declare_take_effect_at_once_in_a_scope(sqlite_shop: Shop) -> None:
    app = sqlite_shop.app
    app.task(name="cleanup", queue="cleanups")(lambda: None).enqueue().cancel()
    with closing(sqlite3.connect(sqlite_shop.url.removeprefix("sqlite:///"))) as connection, app.within(connection):
        app.declare()
        assert sum(app.purge(cancelled=0).values()) == 1


def test_a_pause_can_surround_the_work_of_a_transaction(postgres_shop: Shop) -> None:
    app = postgres_shop.app
    with psycopg.connect(postgres_shop.url) as connection, app.within(connection):
        app.pause_task("deliver")
        assert list(app.paused_tasks()) == ["deliver"]
        app.resume_task("deliver")
        connection.rollback()
    assert app.paused_tasks() == {}


def test_an_open_override_locks_no_partition(postgres_shop: Shop) -> None:
    app = postgres_shop.app
    declare_deliver(app).enqueue_many([(7,), (7,)])
    app.drain()
    with psycopg.connect(postgres_shop.url) as connection, psycopg.connect(postgres_shop.url) as other, app.within(connection):
        app.set_limit("api", "9/s")
        app.set_limits("api", {7: "8/s"})
        lock = SQL("select from {} for update nowait").format(Identifier(SCHEMA, "rota_rooms"))
        assert other.execute(lock).rowcount == 1


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "whole_limit"), [("sqlite", False), ("postgres", False), ("postgres", True)])
def test_an_idle_worker_starts_held_jobs_after_the_commit_of_a_raised_size(
    request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch, kind: str, whole_limit: bool
) -> None:
    monkeypatch.setattr("rota.stores.sql.limits.store._RESIZE_BATCH", 2)
    shop = request.getfixturevalue(f"{kind}_shop")
    app = shop.app
    jobs = declare_deliver(app).enqueue_many([(endpoint,) for endpoint in range(5)] * 2)
    assert len(app.drain()) == 5
    connection = sqlite3.connect(shop.url.removeprefix("sqlite:///")) if kind == "sqlite" else psycopg.connect(shop.url)
    with closing(connection), idle_worker(app):
        with app.within(connection):
            if whole_limit:
                app.set_limit("api", "100/s")
            else:
                app.set_limits("api", dict.fromkeys(range(5), "100/s"))
        connection.commit()
        assert all(succeeds(job) for job in jobs)
