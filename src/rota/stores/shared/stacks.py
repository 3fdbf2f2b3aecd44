"""Requests for the stack of a running job, and the workers' replies."""

from __future__ import annotations

from zlib import crc32

from msgspec import Struct

from rota._utils.clock import Micros
from rota.model import SeriesRange
from rota.rules.history.series import STACK_REQUESTS, STACKS
from rota.stores.shared.series import SeriesTable, decoded, encoded

_ROWS = 256
"""The maximum number of requests, and of replies. A row replaces the earlier row with the same hash, so none needs pruning."""


class StackRequest(Struct, frozen=True):
    worker: str
    job: str
    at: Micros


class Stack(Struct, frozen=True):
    """The call stack of a running job's task function."""

    job: str
    claim: int
    at: Micros
    """When the worker read it."""
    text: str
    """The calls, outermost first, as in a traceback."""


def request(table: SeriesTable, wanted: StackRequest) -> None:
    table.put(encoded(STACK_REQUESTS, _position(wanted.worker), wanted))


def last_request(table: SeriesTable, worker: str, now: Micros | None) -> tuple[Micros, StackRequest | None]:
    """Return the current time and the last request to this worker."""
    at = _position(worker)
    now, rows = table.read([SeriesRange(STACK_REQUESTS, at, at)], now)
    return now, next((each for _, each in decoded(rows, STACK_REQUESTS, StackRequest) if each.worker == worker), None)


def reply(table: SeriesTable, stack: Stack) -> None:
    table.put(encoded(STACKS, _position(stack.job), stack))


def last_reply(table: SeriesTable, job: str) -> Stack | None:
    return next((each for each in table.records(STACKS, Stack, [_position(job)]) if each.job == job), None)


def _position(id: str) -> int:
    return crc32(id.encode(errors="replace")) % _ROWS
