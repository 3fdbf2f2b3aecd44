"""In `app.within`, a change to a job commits or rolls back with the caller's transaction."""

from __future__ import annotations

from contextlib import AsyncExitStack, suppress
from inspect import isawaitable
from typing import Any

import psycopg
import pytest
from django.db import transaction

from rota import ConfigError, Transition
from rota.model import ClaimRequest
from rota.testing.contract.helpers import join
from stores.transactions.conftest import Shop
from stores.transactions.drivers import POSTGRES, SQLITE, Undone, django_alias, driven


@pytest.mark.slow(unless="^sqlite3$|^psycopg$|^asyncpg$")
def test_changes_follow_the_transaction(shop: Shop, driver: tuple[str, str]) -> None:
    opener, blocking = (SQLITE if driver[0] == "sqlite" else POSTGRES)[driver[1]]
    cancelled, edited, deleted, retried = jobs = [shop.send_receipt.enqueue(number) for number in range(4)]
    retried.cancel()

    async def call(job: Any, method: str, **options: Any) -> Any:
        result = getattr(job, method if blocking else f"a{method}")(**options)
        return await result if isawaitable(result) else result

    async def change(*, commit: bool) -> None:
        with suppress(Undone):
            async with opener(shop.url) as own, own.transaction(), AsyncExitStack() as stack:
                scope = shop.app.within(own.connection)
                stack.enter_context(scope) if blocking else await stack.enter_async_context(scope)
                await call(cancelled, "cancel")
                await call(edited, "edit", priority=5)
                await call(deleted, "delete")
                await call(retried, "retry")
                assert await call(await own.enqueue(shop.send_receipt, 9), "cancel") == "cancelled"
                if not commit:
                    raise Undone

    def found() -> list[tuple[str, int]]:
        return [(str(job.status), job.priority) for job in sorted(shop.app.jobs(), key=lambda job: job.id)]

    before = found()
    driven(change(commit=False), blocking)
    assert (found(), len(before)) == (before, len(jobs))
    driven(change(commit=True), blocking)
    assert found() == [("cancelled", 1), ("queued", 5), ("queued", 1), ("cancelled", 1)]


def test_a_change_that_cannot_join_the_scope_is_refused(sqlite_shop: Shop) -> None:
    app = sqlite_shop.app
    job = sqlite_shop.send_receipt.enqueue(1)

    async def cancel(driver: str, url: str, remedy: str) -> None:
        async with SQLITE[driver][0](url) as own:
            with app.within(own.connection), pytest.raises(ConfigError, match=f"would not undo.*{remedy}"):
                job.cancel()

    driven(cancel("sqlite3", sqlite_shop.elsewhere, "after your commit"), True)
    driven(cancel("aiosqlite", sqlite_shop.url, "acancel"), False)
    assert job.refresh().status == "queued"


def test_a_running_job_is_not_left_locked(postgres_shop: Shop, caplog: pytest.LogCaptureFixture) -> None:
    app = postgres_shop.app
    jobs = [postgres_shop.send_receipt.enqueue(number) for number in range(2)]
    [claimed] = app.store.claim(ClaimRequest(join(app.store, now=None), ("default",), 1))
    with psycopg.connect(postgres_shop.url) as connection, app.within(connection):
        app.change(Transition.CANCEL, [job.id for job in jobs])
        assert sorted((job.refresh().row.cancelling, str(job.status)) for job in jobs) == [(False, "queued"), (True, "running")]
    assert (app.get(claimed.id).status, "it is running" in caplog.text) == ("running", True)


def test_a_job_cancelled_before_it_reaches_a_store_in_another_database_never_runs(sqlite_shop: Shop) -> None:
    app = sqlite_shop.app
    with django_alias(sqlite_shop.elsewhere) as connection, transaction.atomic("shop"), app.within(connection):
        job = sqlite_shop.send_receipt.enqueue(1)
        transaction.on_commit(lambda: ran.extend(app.drain()), using="shop")
        job.cancel()
        ran: list[object] = []
    assert (ran, job.refresh().status) == ([], "cancelled")
