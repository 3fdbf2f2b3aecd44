"""Transactional enqueue on the caller's connection."""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Iterable
from typing import Any, cast

from rota._utils.clock import Micros
from rota.codec.failures import kind_and_message
from rota.errors import NotSupported
from rota.model import Inserted, NewJob
from rota.stores.base import Store
from rota.stores.base.gates import EXPIRY, GatedStore
from rota.stores.base.options import check_options
from rota.stores.shared.batches import peek
from rota.stores.sql.insert import insert_steps
from rota.stores.transactions import WrongDatabase, arun_steps, async_adapter, run_steps, sync_adapter
from rota.stores.transactions.locks import aconnection_lock, connection_lock

log = logging.getLogger("rota")
_MAX_LOGGED_JOBS = 20


def insert(
    connection: object, jobs: Iterable[NewJob], store: Callable[[], Store], now: Callable[[], Micros | None]
) -> list[Inserted]:
    """Insert jobs in the caller's transaction, all or none. `store` is called only after the connection is validated.

    If a Django connection is to another database than the store's, the jobs are inserted after the commit. The result then does
    not show whether a unique key was taken.
    """
    adapter = sync_adapter(connection, _method_name(jobs))
    opened = store()
    first, jobs = peek(jobs)
    if gated := _prepare(opened, first, adapter.system):
        gated.require(EXPIRY)
    try:
        with connection_lock(adapter.native):
            return run_steps(opened, adapter, insert_steps(jobs, now(), gate=gated is None))
    except (WrongDatabase, NotSupported):
        after_commit: Callable[[Callable[[], Any]], None] | None = getattr(adapter, "after_commit", None)
        if after_commit is None:
            raise
    deferred = DeferredInsert(list(jobs), opened, now)
    after_commit(deferred)
    return [Inserted(job.id) for job in deferred.jobs]


class DeferredInsert:
    """An `on_commit` callback that inserts jobs whose transaction is in another database."""

    def __init__(self, jobs: list[NewJob], store: Store, now: Callable[[], Micros | None]) -> None:
        self.jobs = jobs
        self.store = store
        self.done = False
        self._now = now

    def __call__(self) -> None:
        """Insert the jobs. A failure is also logged, because a caller that catches it may assume a rollback."""
        try:
            self.insert()
        except Exception as error:
            names = [f"{job.task} {job.id}" for job in self.jobs[:_MAX_LOGGED_JOBS]]
            if len(self.jobs) > len(names):
                names.append(f"{len(self.jobs) - len(names)} more")
            log.error(
                "the transaction committed, but storing its jobs failed (%s): enqueue %s again, and any later jobs of that "
                "transaction, whose on_commit callbacks Django skips",
                kind_and_message(error),
                ", ".join(names),
            )
            raise

    def insert(self) -> None:
        """Insert the jobs, unless that is already done."""
        if not self.done:  # a test can call it more than once
            self.store.insert(self.jobs, self._now())
            self.done = True


async def ainsert(
    connection: object, jobs: Iterable[NewJob], store: Callable[[], Awaitable[Store]], now: Callable[[], Micros | None]
) -> list[Inserted]:
    adapter = async_adapter(connection, _method_name(jobs))
    opened = await store()
    first, jobs = peek(jobs)
    if gated := _prepare(opened, first, adapter.system):
        from asyncio import to_thread

        await to_thread(gated.require, EXPIRY)
    async with aconnection_lock(adapter.native):
        return await arun_steps(opened, adapter, insert_steps(jobs, now(), gate=gated is None))


def _prepare(store: Store, first: NewJob | None, system: str) -> GatedStore | None:
    """Check the options that the jobs of one call share. Return the store if it must raise their gate on its own connection.

    On Postgres the caller's transaction would keep the gate's locks until it ends. On SQLite it may already hold the only
    write lock, so there it raises the gate itself.
    """
    if first is None:
        return None
    check_options(store, first)
    return cast(GatedStore, store) if first.expiring and system == "postgresql" else None


def _method_name(jobs: Iterable[NewJob]) -> str:
    """Return the name of the calling method, for messages. `enqueue_many` passes a lazy iterable."""
    return "enqueue" if isinstance(jobs, list) else "enqueue_many"
