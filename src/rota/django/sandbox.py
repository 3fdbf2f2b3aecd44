"""Gives each alias an in-memory store during a test run, as Django does for email.

Rota then connects neither to the real store nor to the test database, which Django can therefore clone and drop.
"""

from __future__ import annotations

import atexit
import sys
import threading
from functools import cache, wraps
from inspect import unwrap
from typing import Any, cast
from weakref import WeakSet

from django.db import connections, transaction
from msgspec.structs import replace

from rota._introspection.private_parts import missing, require
from rota.app import Rota
from rota.stores.base import Store
from rota.stores.lazy import LazyStore
from rota.stores.shared.tenants import forget_tenants
from rota.stores.transactions.deferred import Deferred, DeferredCall, DeferredInsert
from rota.stores.transactions.django import pending_callbacks

real_database_names: dict[str, Any] = {}
"""Each database's name when Django started, before a test runner renamed it."""
_memory_stores: WeakSet[_MemoryStore] = WeakSet()


def active() -> bool:
    """Return whether this process is a test run: pytest is running, or Django's test environment is set up.

    Raises `ConfigError` if this may be a test run that Rota cannot recognise, so that no test uses the real store.
    """
    if getattr(sys.modules.get("rota.testing.pytest_plugin"), "running", False):
        return True
    if (utils := sys.modules.get("django.test.utils")) is None:
        return False
    if hasattr(getattr(utils, "_TestState", None), "saved_data"):
        return True
    # The outbox is the only public sign of a test run, but the locmem mail backend creates one in other programs too.
    if hasattr(sys.modules.get("django.core.mail"), "outbox") and not _marks_test_runs(utils):
        raise missing("_TestState.saved_data", library="Django", purpose="keep tests from using the real store")
    return False


def _marks_test_runs(utils: Any) -> bool:
    """Return whether Django would set the attribute that `active` reads. It exists only during a test run."""
    code = getattr(unwrap(getattr(utils, "setup_test_environment", object)), "__code__", None)
    if code is None or "outbox" not in code.co_names:  # a wrapper or compiled code shows nothing
        return True
    return {"_TestState", "saved_data"} <= set(code.co_names)


def in_test_case() -> bool:
    """Return whether this thread is inside the transaction of a `TestCase`, which never commits."""
    blocks = (block for connection in connections.all(initialized_only=True) for block in _atomic_blocks(connection))
    return active() and any(getattr(block, "_from_testcase", False) for block in blocks)


def _atomic_blocks(connection: Any) -> list[Any]:
    """Return the open blocks. Raises `ConfigError` if those of a `TestCase` could not be told from the others."""
    purpose = "recognise the transaction of a TestCase"
    require(connection, "atomic_blocks", "run_on_commit", "savepoint_ids", library="Django", purpose=purpose)
    blocks: list[Any] = connection.atomic_blocks
    if blocks and not hasattr(blocks[0], "_from_testcase"):  # it may be of another library's class
        require(transaction.atomic(), "_from_testcase", library="Django", purpose=purpose)
    return blocks


def protect(app: Rota) -> None:
    """Make the app use an in-memory store whenever a test run is active."""
    if not isinstance(app._core.lazy_store, _Switch):
        app._core.lazy_store = cast(LazyStore, _Switch(app._core.lazy_store))


def store_in_use(app: Rota) -> LazyStore:
    """Return the store to which the app's calls go at present."""
    return app._core.lazy_store.current() if isinstance(app._core.lazy_store, _Switch) else app._core.lazy_store


def remember_databases() -> None:
    """Record the names of the real databases. Later calls change nothing."""
    for alias, params in connections.settings.items():
        real_database_names.setdefault(alias, params["NAME"])


def reset() -> None:
    """Empty the in-memory stores. Jobs from `setUpTestData` wait for their commit again, so that every test has them."""
    if not (stores := _open_stores()):
        return
    from rota.testing.stores import empty_store

    for store in stores:
        empty_store(store)
        forget_tenants(store)
    for callback in _deferred_writes():
        callback.done = False


def _open_stores() -> list[Store]:
    return [LazyStore.open(each) for each in _memory_stores if each.is_open]


def _deferred_writes() -> list[Deferred]:
    stores = _open_stores()
    return [each for each in pending_callbacks() if isinstance(each, Deferred) and each.store in stores]


def _forget_finished_jobs() -> None:
    """Keep the jobs that `setUpTestData` has run from running again: their effects are part of the class's data."""
    for callback in _deferred_writes():
        if isinstance(callback, DeferredInsert) and callback.done:
            stored = {job.id: callback.stored[job.id].id for job in callback.jobs}
            parents = [each.parent for job in callback.jobs for each in job.after]
            waiting = {row.id for row in callback.store.get([*stored.values(), *parents]) if not row.state.final}
            callback.jobs = [
                replace(job, after=tuple(each for each in job.after if each.parent in waiting or each.output))
                for job in callback.jobs
                if stored[job.id] in waiting
            ]
        elif isinstance(callback, DeferredCall) and callback.done:
            callback.is_void |= any(row.state.final for row in callback.store.get(callback.jobs))


def _commit_finished_blocks(store: Store) -> None:
    """Make the writes that wait only for the transaction of a `TestCase`, which stands for no transaction at all."""
    for connection in connections.all(initialized_only=True):
        blocks = _atomic_blocks(connection)
        if not (blocks and getattr(blocks[0], "_from_testcase", False)):
            continue
        savepoints = zip(blocks[1:], connection.savepoint_ids, strict=False)
        still_open = {savepoint for block, savepoint in savepoints if not getattr(block, "_from_testcase", False)}
        for entry in list(connection.run_on_commit):
            inside, callback, *_ = entry
            if isinstance(callback, Deferred) and callback.store is store and not callback.done and not inside & still_open:
                try:
                    callback.run()
                except Exception:
                    connection.run_on_commit.remove(entry)
                    raise


class _Switch:
    """Stands in for an app's `LazyStore`. Assignments always configure the real one."""

    _real: LazyStore
    _memory: _MemoryStore

    def __init__(self, real: LazyStore) -> None:
        vars(self).update(_real=real, _memory=_MemoryStore())

    def current(self) -> LazyStore:
        return self._memory if active() else self._real

    def open(self) -> Store:
        return self.current().open()

    def close(self) -> None:
        self._real.close()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._real if name == "loader" else self.current(), name)

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self._real, name, value)


class _MemoryStore(LazyStore):
    """Stays open until the process ends, because `on_commit` callbacks of a whole test class refer to it."""

    def __init__(self) -> None:
        super().__init__("memory://", {})
        _memory_stores.add(self)
        self._committing = threading.local()

    def open(self) -> Store:
        store = super().open()
        if not getattr(self._committing, "active", False):
            self._committing.active = True
            try:
                _commit_finished_blocks(store)
            finally:
                self._committing.active = False
        return store

    def open_for_transaction(self) -> Store:
        return self.open()

    def unopened(self) -> Store:
        _reset_between_tests()
        atexit.register(self.close)
        return super().unopened()


@cache
def _reset_between_tests() -> None:
    """Hook into Django's test cases, which send no signal. Rota's pytest plugin calls `reset` for other pytest tests."""
    from django.test import SimpleTestCase

    require(SimpleTestCase, "_pre_setup", "_post_teardown", library="Django", purpose="empty the store between tests")
    pre_setup, post_teardown = SimpleTestCase._pre_setup.__func__, SimpleTestCase._post_teardown
    reset_once = cache(reset)

    @wraps(pre_setup)
    def before_test(cls: type) -> None:
        _forget_finished_jobs()
        if cls.__module__.startswith("pytest_django."):
            reset_once()  # only the jobs of imports and migrations: a fixture may have enqueued for this test
        else:
            reset()
        pre_setup(cls)

    @wraps(post_teardown)
    def after_test(case: object) -> None:
        post_teardown(case)
        reset()

    SimpleTestCase._pre_setup = classmethod(before_test)
    SimpleTestCase._post_teardown = after_test
