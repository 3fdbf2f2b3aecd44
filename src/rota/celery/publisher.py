"""Enqueues Celery's task messages as jobs of the same task name."""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Collection
from contextlib import nullcontext
from contextvars import ContextVar
from functools import cache, lru_cache, partial
from typing import Any, TypeVar

import msgspec

from rota import Rota, StoreError, StoreUnavailable
from rota._utils.clock import SECOND, UNIX_TIMES, monotonic
from rota.admin.celery_jobs import retry_key
from rota.app.app import declare_own_task
from rota.celery import completion
from rota.celery.apps import task_named
from rota.celery.message import Message
from rota.celery.settings import Settings, client
from rota.celery.store_errors import tolerating, warn
from rota.celery.values import values_at
from rota.stores.shared.headroom import using_headroom
from rota.tasks.named_task import NamedTask

log = logging.getLogger("rota")

REDELIVERIES = 4
"""How often a task with `acks_late` starts again after its worker was lost."""
_DEFAULT_RETRIES = 3
_RETRY_KEPT = 30 * 86400.0
"""Seconds after a retry is due for which its message is kept."""
_FULL_TIMEOUT = 30.0
"""Seconds for which a running task waits for memory in a full store."""
_FULL_PAUSE = 0.25
_declaring = threading.Lock()
_T = TypeVar("_T")


class Running(msgspec.Struct):
    """The message that is being run, and the retry that it has sent. The runner decides which job carries that."""

    url: str
    message: Message
    retry: tuple[str, Message] | None = None
    """Its queue and message."""
    full_since: float | None = None
    """When the task began to wait for memory, from `monotonic`. Its writes share one timeout, because Celery repeats some."""

    def is_retry(self, url: str, message: Message) -> bool:
        own = self.message
        return (url, message.task, message.id, message.retries) == (self.url, own.task, own.id, own.retries + 1)

    def persist(self, write: Callable[[], _T]) -> _T:
        """Call `write`. While a full store refuses it, call it again with the store's headroom."""
        is_repeat = False
        while True:
            try:
                with using_headroom() if is_repeat else nullcontext():
                    written = write()
            except StoreUnavailable as error:
                if not error._out_of_memory:
                    raise
                if is_repeat:
                    self._wait_for_memory(error)
                is_repeat = True
            else:
                self.full_since = None
                return written

    def _wait_for_memory(self, error: StoreUnavailable) -> None:
        if self.full_since is None:
            self.full_since = monotonic()
        if monotonic() - self.full_since >= _FULL_TIMEOUT:
            raise error
        warn(error, "tasks wait for memory to store their results and send other tasks")
        time.sleep(_FULL_PAUSE)
        completion.check()


running: ContextVar[Running | None] = ContextVar("rota_celery_running", default=None)


def publish(url: str, settings: Settings, queue: str, message: Message) -> None:
    """Enqueue the message, unless it is the running task's own retry."""
    completion.check()
    if (current := running.get()) is not None and current.retry is None and current.is_retry(url, message):
        current.retry = queue, message
    else:
        persist(partial(enqueue, url, settings, queue, message))


def persist(write: Callable[[], _T]) -> _T:
    """Call `write`. In a running task, whose canvas would fail for good, outlast a store that is briefly full."""
    current = running.get()
    return write() if current is None else current.persist(write)


def enqueue(url: str, settings: Settings, queue: str, message: Message, accept: Collection[str] | None = None) -> None:
    """Pass `accept` unless this process has serialized the message, and may therefore read it."""
    task = task_named(url, message.task)

    def find(name: str) -> Any:
        return task if name == message.task else task_named(url, name)

    attempts = attempts_of(task)
    rota = client(url, settings.max_payload)
    priority = _priority(message.priority, settings)
    call = _call(rota, message.task, queue, priority, message.time_limit, attempts)
    eta = message.eta
    connection = _transaction(settings.transaction)
    if eta is not None or connection is not None:
        call = call.using(run_at=eta, connection=connection)
    arguments = message.arguments(find, [message.content_type] if accept is None else accept)
    call.enqueue(**{name: msgspec.Raw(msgspec.json.encode(value)) for name, value in arguments.items()})


def as_timeout(time_limit: float | None) -> float | None:
    """Return a time limit as a job's timeout. Rota would refuse Celery's "never", a huge number, as a Unix time."""
    return min(float(time_limit), UNIX_TIMES / SECOND) if time_limit else None


@lru_cache(maxsize=1024)
def _call(rota: Rota, task: str, queue: str, priority: int, timeout: float | None, attempts: int) -> NamedTask:
    with _declaring:  # a declared task has its defaults without a read of the store
        if task not in rota.tasks:
            declare_own_task(rota, _declared_elsewhere, name=task)
    return rota.named(task).using(queue=queue, priority=priority, timeout=as_timeout(timeout), max_attempts=attempts)


def save_retry(url: str, job: str, message: Message, wait: float) -> None:
    """Store the message for the job's next attempt, which is due in `wait` seconds. A job's arguments cannot change."""
    values_at(url).set(retry_key(job), msgspec.json.encode(message.arguments()), wait + _RETRY_KEPT)


def forget_retry(url: str, job: str) -> None:
    with tolerating("the message of job %s's retry stays until it expires", job, kind=StoreError):
        values_at(url).delete(retry_key(job))


def latest(url: str, job: str, first: Message) -> Message:
    """Return the message of the job's latest retry, or else its first."""
    [stored] = values_at(url).get([retry_key(job)])
    return first if stored is None else Message.of(msgspec.json.decode(stored))


def attempts_of(task: Any) -> int:
    """Return the attempts to allow a job of this Celery task, or of an unknown one. Celery alone limits its retries."""
    retries = getattr(task, "max_retries", None)
    retries = max(0, min(retries, 1_000_000)) if isinstance(retries, int) else _DEFAULT_RETRIES
    return 1 + retries + (REDELIVERIES if getattr(task, "acks_late", True) else 0)


def _declared_elsewhere() -> None: ...


def _priority(priority: int, settings: Settings) -> int:
    if priority and settings.first_priority is None:
        _warn_of_priority()
    return -priority if settings.first_priority == "lowest" else priority


@cache
def _warn_of_priority() -> None:
    log.warning(
        "a Celery task has a priority, and the highest runs first, as on RabbitMQ: set first_priority in "
        "broker_transport_options to 'highest', or to 'lowest' if the numbers were chosen for Redis"
    )


def _transaction(alias: str | None) -> Any:
    """Return this Django connection if it is in a transaction."""
    if alias is None:
        return None
    from django.db import connections

    return connections[alias] if connections[alias].in_atomic_block else None
