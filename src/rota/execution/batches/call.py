"""`BatchCall`: the state of one call of a batch task."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Any, Generic, TypeVar

from msgspec import Struct

from rota.execution.logs.batch_calls import CallLog
from rota.model import (
    Outcome,
)
from rota.model.control import Snooze

A = TypeVar("A")
"""`Attempt`."""


class BatchCall(Generic[A]):
    """The items of one call of a batch task. `first` has the slot, the permits and the clock, and stands for the call."""

    def __init__(self, first: A, others: Sequence[A] = ()) -> None:
        self.first = first
        self.others = list(others)
        self.outcomes: dict[str, Outcome] = {}
        """By job id, the outcomes that other items have of their own. The rest share that of the call."""
        self.costs: Counter[str] = Counter()
        """What all items cost together, by limit name."""
        self.passed: list[A] = []
        """The items in the function's list, in the order in which they were enqueued."""
        self.is_rolled_back = False
        """Whether its transaction was rolled back for an item that failed."""
        self.snooze: Snooze | None = None
        """What an `around` hook has raised for the error of a call of several items."""
        self.values: list[object] = []
        self.argument: list[object] = []
        """The function's copy of `values`, which it may change."""


class BatchState(Struct, Generic[A], frozen=True):
    """What an attempt has as the leader of a batch's call."""

    call: BatchCall[A] | None = None
    """The call, until it has ended."""
    log: CallLog | None = None
    """What is stored about the call. It stays after the call has ended."""


NO_BATCH: BatchState[Any] = BatchState()
