"""The rules and errors of the transfer lock, which makes a store read-only during `rota move`.

`StoreContract` matches parts of these messages in every store, including third-party ones, so keep their wording.
"""

from __future__ import annotations

import msgspec

from rota.errors import StoreError, StoreSealed
from rota.model import TransferLock

TABLES = (
    "rota_keys",
    "rota_jobs",
    "rota_history",
    "rota_attempts",
    "rota_links",
    "rota_workers",
    "rota_tasks",
    "rota_rooms",
    "rota_places",
    "rota_limits",
    "rota_key_sizes",
    "rota_queues",
    "rota_schedules",
    "rota_stored_schedules",
    "rota_metrics",
    "rota_logs",
)
"""The locked tables. The others have only bookkeeping, which a transfer does not copy.

The tables are locked in this order. An insert also locks `rota_keys` first, so locking the tables cannot deadlock with it.
"""
_LOCKED_PREFIX, _PERMANENT_PREFIX = "SEALED: ", "SEALED FOR GOOD: "
"""Prefixes that identify a lock error. Drivers report it as a generic error with only a message."""


def error_text(lock: TransferLock) -> str:
    """Return the message with which a locked store rejects writes."""
    return f"{_PERMANENT_PREFIX if lock.done else _LOCKED_PREFIX}{lock.words}"


def parse_error(message: str) -> StoreSealed | None:
    """Return `StoreSealed` if the message comes from a transfer lock, else `None`.

    >>> parse_error("SEALED: the jobs of this store are being moved")
    StoreSealed('the jobs of this store are being moved')
    """
    for prefix, permanent in ((_LOCKED_PREFIX, False), (_PERMANENT_PREFIX, True)):
        if message.startswith(prefix):
            return StoreSealed(message.removeprefix(prefix), permanent)
    return None


def to_json(lock: TransferLock) -> str:
    """Serialize a lock for storage."""
    return msgspec.json.encode(lock).decode()


def from_json(text: str) -> TransferLock:
    """Deserialize a stored lock."""
    return msgspec.json.decode(text, type=TransferLock)


def check_same(present: TransferLock | None, id: str) -> None:
    """Raise `StoreError` if the store has a lock with a different id."""
    if present is not None and present.id != id:
        raise StoreError(f"this store is sealed already by another transfer: {present.words}")


def check_acquirable(present: TransferLock | None, wanted: TransferLock) -> None:
    """Raise `StoreError` if the wanted lock may not replace the present one.

    A transfer may take several runs of `rota move`. A later run has a greater `run`, and takes over the lock. A run completes
    the transfer by acquiring a lock that has `done`.

    Only the latest run of a transfer can complete the transfer. A completed or abandoned transfer cannot be resumed.
    """
    check_same(present, wanted.id)
    if present is None:
        # A run that completes or takes over a transfer expects a lock. That lock was removed, so the transfer was abandoned.
        if wanted.done or wanted.takes_over:
            raise abandoned_error(wanted)
    elif present.done and not wanted.done:
        raise StoreError(f"another `rota move` has ended this move meanwhile: {present.words}")
    elif present.run > wanted.run or (wanted.done and present.run != wanted.run):
        # A later run has taken over, or this run wants to complete the transfer without holding the lock.
        raise StoreError(f"another `rota move` goes on with this move: {present.words}")


def abandoned_error(lock: TransferLock) -> StoreError:
    """Return the error for a run whose lock on the source was removed."""
    return StoreError(
        f"this move was given up meanwhile with `rota move --reopen`: {lock.source} accepts jobs again, so discard the "
        f"partial copy in {lock.target}"
    )


def check_held(present: TransferLock | None, id: str) -> None:
    """Raise `StoreError` unless the store has the lock with this id, which an import requires."""
    check_same(present, id)
    if present is None:
        raise StoreError("this store is not sealed for an import: another `rota move` may have completed the transfer")


def sql_literal(text: str) -> str:
    """Quote text as a SQL string literal."""
    return "'{}'".format(text.replace("'", "''"))
