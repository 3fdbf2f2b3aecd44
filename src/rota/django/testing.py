"""Helpers for the tests of a Django project: list and run jobs, also inside a `TestCase`, which never commits."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import replace
from datetime import datetime
from typing import Any

from asgiref.sync import sync_to_async
from django.db import DatabaseError, connections, transaction
from django.utils import timezone

from rota.app import Rota
from rota.app.step_scope import DeferredStep
from rota.codec.values import brief
from rota.django import sandbox
from rota.django.aliases import declared_tasks, get_alias, rota_aliases
from rota.django.database import store_arguments, why_no_store
from rota.django.discovery import load_app
from rota.django.framework import is_task, task_backends
from rota.errors import ConfigError
from rota.execution import inline
from rota.execution.attempt import Attempt
from rota.execution.coroutines import perform_on_loop
from rota.model import Outcome
from rota.stores.transactions.django import pending_callbacks
from rota.stores.transactions.enqueue import DeferredInsert
from rota.tasks.events import Event
from rota.tasks.runtime import lending_loop
from rota.testing.assertions.queries import pending_jobs, rows_of
from rota.testing.stores import emptied, fresh_store

__all__ = ["adrain", "database_store", "drain", "enqueued"]


def drain(alias: str = "default", *, queues: Sequence[str] | None = None, now: datetime | None = None) -> list[Event]:
    """Run every due job in the test's thread and transaction, and return an `Event` for each attempt.

    This includes jobs that wait for the test's transaction to commit, and jobs that other jobs enqueue. Async and isolated
    tasks see the test's data too. `queues` and `now` are as in `Rota.drain`. Schedules enqueue nothing. Raises `ConfigError`
    outside a test run.
    """
    app = _app_under_test("drain", alias)
    if isinstance(now, datetime) and timezone.is_naive(now):
        now = timezone.make_aware(now, timezone.get_default_timezone())
    config = replace(app._inline_config(queues, now), schedules=None, perform=_perform)
    for callback in pending_callbacks():
        if isinstance(callback, DeferredInsert) and callback.store is config.store:
            callback()
    events: list[Event] = []
    while True:
        with _running_commit_callbacks():
            event = inline.run_one(config)
        if event is None:
            return events
        events.append(event)


async def adrain(alias: str = "default", *, queues: Sequence[str] | None = None, now: datetime | None = None) -> list[Event]:
    """Async variant of `drain`. Async tasks run on the test's event loop."""
    with lending_loop():
        return await sync_to_async(drain)(alias, queues=queues, now=now)


def enqueued(task: Any = None, *, alias: str | None = None) -> list[Any]:
    """Return the `TaskResult` of each job that the test has enqueued, of one Django task or of all, oldest first.

    Jobs count whether they have run or not. `alias` defaults to the task's backend. Raises `ConfigError` outside a test run.
    """
    if task is not None and not is_task(task):
        raise ConfigError(f"enqueued({brief(task)}): pass a Django task; for a plain Rota task, use rota.testing.enqueued")
    alias = alias or getattr(task, "backend", "default")
    app = _app_under_test("enqueued", alias)
    if alias not in rota_aliases():
        raise ConfigError(f"enqueued cannot list the tasks of the alias {alias!r}: set its BACKEND to rota.django.RotaBackend")
    names = declared_tasks if task is None else [task.module_path]
    ids = sorted(row.id for row in (*rows_of(app, None), *pending_jobs(app, None)) if row.task in names)
    return [task_backends[alias].get_result(id) for id in ids]


@contextmanager
def database_store(alias: str = "default") -> Iterator[Rota]:
    """Keep an alias's jobs in the test database instead of in memory during a `with` block, and yield its app.

    The store starts empty, and its connections are closed afterwards. Raises `ConfigError` inside a transaction, so use
    `TransactionTestCase`, and if the database is not a test database on Postgres or in a SQLite file.
    """
    app, config = _app_under_test("database_store", alias), get_alias(alias).config
    if (reason := why_no_store(config.database)) is not None:
        raise ConfigError(f"database_store cannot be used because {reason}: use Postgres, or name a file in its TEST setting")
    connection = connections[config.database]
    name = connection.settings_dict["NAME"]
    if name == sandbox.real_database_names.get(config.database, name):
        raise ConfigError(f"database_store would empty the store in the real database {str(name)!r}: use TransactionTestCase")
    if connection.in_atomic_block:
        raise ConfigError("database_store cannot be used inside a transaction: use TransactionTestCase instead of TestCase")
    url, options = store_arguments(config.database, config.store if config.in_database else {})
    with fresh_store(app, emptied(url, **options), **options):
        yield app


def _app_under_test(function: str, alias: str) -> Rota:
    if not isinstance(alias, str):
        raise ConfigError(f"{function}({brief(alias)}): pass an alias of the TASKS setting, such as 'default'")
    if not sandbox.active():
        raise ConfigError(f"{function} would use the real store outside a test run: call it under manage.py test or pytest")
    return load_app(alias)


def _open_transactions() -> list[Any]:
    return [connection for connection in connections.all(initialized_only=True) if connection.in_atomic_block]


def _perform(attempt: Attempt) -> Outcome:
    attempt.started = time.monotonic_ns()
    with ExitStack() as stack:
        for connection in _open_transactions():
            stack.enter_context(_savepoint(connection))
        if attempt.task.is_coroutine:
            outcome = perform_on_loop(attempt, serve_thread=True)  # its ORM calls then use this thread's connections
        else:
            outcome = inline.perform_in_process(attempt)
    for callback in pending_callbacks():
        if isinstance(callback, DeferredStep):  # the other callbacks run once the attempt is recorded, too late for a step
            callback()
    return outcome


@contextmanager
def _savepoint(connection: Any) -> Iterator[None]:
    """Keep a job's database error from breaking the test's transaction."""
    block = transaction.atomic(connection.alias)
    block._from_testcase = True  # allows `atomic(durable=True)` in the task
    # After a failed statement, Postgres refuses to release the savepoint, and Django rolls back to it.
    with suppress(DatabaseError), block:
        yield


@contextmanager
def _running_commit_callbacks() -> Iterator[None]:
    """Run the `on_commit` callbacks that the block registers, as a worker would, where the task's transaction commits."""
    counts = [(connection, len(connection.run_on_commit)) for connection in _open_transactions()]
    yield
    while added := [(connection, count) for connection, count in counts if len(connection.run_on_commit) > count]:
        connection, count = added[0]
        _, callback, robust = connection.run_on_commit.pop(count)
        with suppress(Exception) if robust else ExitStack():
            callback()
