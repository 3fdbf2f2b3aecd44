"""Rota's write is the first of a transaction on SQLite, which sqlite3 begins only for some statements."""

from __future__ import annotations

import sqlite3
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing, suppress
from functools import partial
from typing import Any

import pytest

from rota import JobNotFound, current_job
from rota._utils.ids import new_id
from stores.transactions.conftest import Shop
from stores.transactions.drivers import SQLITE, Opener, Own, Undone, django_alias, driven, ends, marks, path_of
from support.stores import MAIN_DRIVERS

pytestmark = MAIN_DRIVERS


@asynccontextmanager
async def sqlite3_at(level: Any, url: str) -> AsyncIterator[Own]:
    with closing(sqlite3.connect(path_of(url), isolation_level=level)) as connection:
        yield Own(connection, connection.execute, ends(lambda: connection), marks(connection.execute))


@asynccontextmanager
async def django_without_autocommit(url: str) -> AsyncIterator[Own]:
    with django_alias(url) as connection:
        connection.set_autocommit(False)
        raw = connection.connection
        yield Own(connection, raw.execute, ends(lambda: raw), marks(raw.execute))


OPENERS: dict[str, tuple[Opener, bool]] = SQLITE | {
    "Django, autocommit off": (django_without_autocommit, True),
    **{f"sqlite3, {level}": (partial(sqlite3_at, level), True) for level in ("DEFERRED", "IMMEDIATE", "EXCLUSIVE")},
}


@pytest.mark.parametrize("name", OPENERS)
@pytest.mark.slow(unless="^(sqlite3|aiosqlite|Django)")
def test_a_rollback_undoes_every_kind_of_first_write(sqlite_shop: Shop, name: str) -> None:
    app, task = sqlite_shop.app, sqlite_shop.send_receipt
    waiting = app.task(name="ask")(lambda: current_job().receive("answer")).enqueue()
    app.drain()
    task.using(key="debounced", replace=True, delay=60).enqueue(0)
    options: list[dict[str, Any]] = [
        {"sequence": "s"},
        {"after": waiting},
        {"key": "debounced", "replace": True, "delay": 60},
        {"key": "lasting", "key_until": "forever"},
        {"expires": 60},
        {"fair": "tenant"},
    ]

    def stored() -> list[str]:
        with closing(sqlite3.connect(path_of(sqlite_shop.url))) as reader:
            return list(reader.iterdump())

    async def send(own: Own, method: str) -> None:
        with app.within(own.connection):
            assert getattr(waiting, method)("answer", 1) if own.blocking else await getattr(waiting, f"a{method}")("answer", 1)

    async def use() -> None:
        async with opener(sqlite_shop.url) as own:
            writes = [partial(own.enqueue, task.using(connection=own.connection, **each), 1) for each in options]
            for write in (*writes, partial(send, own, "signal"), partial(send, own, "post")):
                with suppress(Undone):
                    async with own.transaction():
                        await write()
                        raise Undone
                assert stored() == before, write

    before = stored()
    opener, blocking = OPENERS[name]
    driven(use(), blocking)


@pytest.mark.parametrize(("mode", "begin"), [(None, "begin"), ("IMMEDIATE", "begin immediate")])
def test_django_begins_in_its_transaction_mode_and_keeps_no_lock_after_an_error(
    sqlite_shop: Shop, mode: str | None, begin: str
) -> None:
    statements: list[str] = []
    with django_alias(sqlite_shop.url) as connection:
        connection.settings_dict["OPTIONS"]["transaction_mode"] = mode
        connection.set_autocommit(False)
        connection.connection.set_trace_callback(statements.append)
        with pytest.raises(JobNotFound):
            sqlite_shop.send_receipt.using(connection=connection, after=new_id()).enqueue(1)
        assert begin in [each.lower().strip() for each in statements]
        assert not connection.connection.in_transaction
