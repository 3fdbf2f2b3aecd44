"""Helpers for the tests of a Django project: list and run jobs, also inside a `TestCase`, which never commits."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import datetime
from typing import Any

from asgiref.sync import sync_to_async
from django.db import connections
from django.utils import timezone

from rota.app import Rota
from rota.codec.values import brief
from rota.django import sandbox
from rota.django.aliases import get_alias, rota_aliases
from rota.django.database import store_arguments, why_no_store
from rota.django.discovery import load_app
from rota.django.framework import is_task, task_backends
from rota.django.host import run_in_test
from rota.errors import ConfigError
from rota.tasks.events import Event
from rota.tasks.resources.shared_loop import sharing_loop
from rota.testing.assertions.queries import pending_jobs, rows_of
from rota.testing.stores import emptied, fresh_store

__all__ = ["adrain", "database_store", "drain", "enqueued"]


def drain(
    alias: str = "default", *, queues: Sequence[str] | None = None, now: datetime | None = None, schedules: bool = False
) -> list[Event]:
    """Run every due job in the test's thread and transaction, and return an `Event` for each attempt.

    This includes jobs that wait for the test's transaction to commit, and jobs that other jobs enqueue. Async and isolated
    tasks see the test's data too. `queues`, `now` and `schedules` are as in `Rota.drain`. Raises `ConfigError`
    outside a test run.
    """
    app = _app_under_test("drain", alias)
    if isinstance(now, datetime) and timezone.is_naive(now):
        now = timezone.make_aware(now, timezone.get_default_timezone())
    return list(run_in_test(app._core.inline_config(queues, now, schedules)))


async def adrain(
    alias: str = "default", *, queues: Sequence[str] | None = None, now: datetime | None = None, schedules: bool = False
) -> list[Event]:
    """Async variant of `drain`. Async tasks run on the test's event loop."""
    with sharing_loop():
        return await sync_to_async(drain)(alias, queues=queues, now=now, schedules=schedules)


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
    found = ((row.id, get_alias(alias).task_named(row.task)) for row in (*rows_of(app, None), *pending_jobs(app, None)))
    ids = sorted(id for id, own in found if own is not None and (task is None or own.module_path == task.module_path))
    return [task_backends[alias].get_result(id) for id in ids]


@contextmanager
def database_store(alias: str = "default") -> Iterator[Rota]:
    """Keep an alias's jobs in the test database instead of in memory during a `with` block, and yield its app.

    The store starts empty, and its connections are closed afterwards. Raises `ConfigError` inside a transaction, so use
    `TransactionTestCase`, and if the database is not a test database on Postgres or in a SQLite file.
    """
    app = _app_under_test("database_store", alias)
    config = get_alias(alias).config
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
