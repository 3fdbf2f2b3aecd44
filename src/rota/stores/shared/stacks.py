"""Requests for the stack of a running job, and the workers' replies, kept in the history."""

from __future__ import annotations

from zlib import crc32

from msgspec import Struct, json

from rota._utils.clock import Micros
from rota.model import HistoryRange, HistoryRow
from rota.rules.history import STACK_REQUESTS, STACKS
from rota.stores.base import HistoryStore
from rota.stores.shared.history import decoded

_ROWS = 256
"""The most requests and replies that are kept. Each replaces an earlier one with the same hash, so nothing needs pruning."""


class StackRequest(Struct, frozen=True):
    worker: str
    job: str
    at: Micros


class Stack(Struct, frozen=True):
    """Where a job's task function was."""

    job: str
    claim: int
    at: Micros
    """When the worker read it."""
    text: str
    """The calls, outermost first, as in a traceback."""


def request(store: HistoryStore, wanted: StackRequest) -> None:
    store.put_history(HistoryRow(STACK_REQUESTS, _position(wanted.worker), json.encode(wanted).decode()))


def last_request(store: HistoryStore, worker: str, now: Micros | None) -> tuple[Micros, StackRequest | None]:
    """Return the current time and the last request to this worker."""
    at = _position(worker)
    now, rows = store.read_history([HistoryRange(STACK_REQUESTS, at, at)], now)
    return now, next((each for _, each in decoded(rows, STACK_REQUESTS, StackRequest) if each.worker == worker), None)


def reply(store: HistoryStore, stack: Stack) -> None:
    store.put_history(HistoryRow(STACKS, _position(stack.job), json.encode(stack).decode()))


def last_reply(store: HistoryStore, job: str) -> Stack | None:
    at = _position(job)
    _, rows = store.read_history([HistoryRange(STACKS, at, at)])
    return next((each for _, each in decoded(rows, STACKS, Stack) if each.job == job), None)


def _position(id: str) -> int:
    return crc32(id.encode(errors="replace")) % _ROWS
