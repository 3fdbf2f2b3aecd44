"""Enqueues Celery's task messages as jobs of the same task name."""

from __future__ import annotations

import logging
import threading
from contextvars import ContextVar
from functools import cache, lru_cache
from typing import Any

import msgspec

from rota import Rota, StoreError
from rota.celery import completion
from rota.celery.apps import task_named
from rota.celery.message import Message
from rota.celery.settings import Settings, client
from rota.celery.store_errors import tolerating
from rota.celery.values import values_at
from rota.tasks.named_task import NamedTask

log = logging.getLogger("rota")

REDELIVERIES = 4
"""How often a task with `acks_late` starts again after its worker was lost."""
_DEFAULT_RETRIES = 3
_RETRY_KEPT = 30 * 86400.0
"""Seconds after a retry is due for which its message is kept."""
_declaring = threading.Lock()


class Running(msgspec.Struct):
    """The message that is being run, and the retry that it has sent. The runner decides which job carries that."""

    url: str
    message: Message
    retry: tuple[str, Message] | None = None
    """Its queue and message."""

    def is_retry(self, url: str, message: Message) -> bool:
        own = self.message
        return (url, message.task, message.id, message.retries) == (self.url, own.task, own.id, own.retries + 1)


running: ContextVar[Running | None] = ContextVar("rota_celery_running", default=None)


def publish(url: str, settings: Settings, queue: str, message: Message) -> None:
    """Enqueue the message, unless it is the running task's own retry."""
    completion.check()
    if (current := running.get()) is not None and current.retry is None and current.is_retry(url, message):
        current.retry = queue, message
    else:
        enqueue(url, settings, queue, message)


def enqueue(url: str, settings: Settings, queue: str, message: Message) -> None:
    attempts = attempts_of(task_named(url, message.task))
    rota, priority = client(url, settings.max_payload), _priority(message.priority, settings)
    call = _call(rota, message.task, queue, priority, message.time_limit, attempts)
    eta, connection = message.eta, _transaction(settings.transaction)
    if eta is not None or connection is not None:
        call = call.using(run_at=eta, connection=connection)
    call.enqueue(**{name: msgspec.Raw(msgspec.json.encode(value)) for name, value in message.arguments().items()})


@lru_cache(maxsize=1024)
def _call(rota: Rota, task: str, queue: str, priority: int, timeout: float | None, attempts: int) -> NamedTask:
    with _declaring:  # a declared task has its defaults without a read of the store
        if task not in rota.tasks:
            rota._own_task(_declared_elsewhere, name=task)
    return rota.named(task).using(queue=queue, priority=priority, timeout=timeout, max_attempts=attempts)


def save_retry(url: str, job: str, message: Message, wait: float) -> None:
    """Store the message for the job's next attempt, which is due in `wait` seconds. A job's arguments cannot change."""
    values_at(url).set(f"retry:{job}", msgspec.json.encode(message.arguments()), wait + _RETRY_KEPT)


def forget_retry(url: str, job: str) -> None:
    with tolerating("the message of job %s's retry stays until it expires", job, kind=StoreError):
        values_at(url).delete(f"retry:{job}")


def latest(url: str, job: str, first: Message) -> Message:
    """Return the message of the job's latest retry, or else its first."""
    [stored] = values_at(url).get([f"retry:{job}"])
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
