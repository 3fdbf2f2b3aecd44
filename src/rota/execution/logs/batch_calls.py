"""Builds the rows that store a call of a batch task with each of its items: its record, and its log without secrets."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Protocol

from msgspec.structs import replace

from rota.execution.logs.capture import AttemptLog
from rota.execution.secrets import Secrets, Seen
from rota.model import Claimed, Failed, Outcome, Snoozed, State, Succeeded
from rota.model.calls import CallRecord
from rota.model.logs import LogRow
from rota.rules.logs import Entry, encode_entries, keeps_log, last_entries, record_entry
from rota.rules.outcomes import is_retained
from rota.tasks.task import Task

_COPY_BYTES = 2_000_000
"""How much of a call's log is copied to its items, all together."""
_COPIED_IDS = 10


class Item(Protocol):
    """The parts of an item's attempt that its rows need."""

    job: Claimed
    task: Task[..., Any, Any]
    worker: str
    log: AttemptLog | None
    progress: str | None

    @property
    def secrets(self) -> Secrets: ...


Rows = list[tuple[Item, LogRow]]


class CallLog:
    """Belongs to the attempt that leads a call, which the methods take as `first`, and outlasts the call."""

    def __init__(self, first: Item, others: Sequence[Item]) -> None:
        self._others = list(others)
        self._record = CallRecord(first.job.id, first.job.claim, 1 + len(others))
        self._ids = tuple(sorted(each.job.id for each in (first, *others)))
        self.size = self._record.size
        self.progress: str | None = None
        """The last progress that was stored."""
        self.outcomes: Sequence[tuple[Item, Outcome]] | None = None
        """Those of the other items, from the end of the call until it is saved."""

    def at_start(self, first: Item) -> Rows:
        """Return the leader's row, and for each other item a small one that refers to it."""
        reference = _data(self._record)
        return [self.running(first, []), *(_row(each, reference) for each in self._others)]

    def running(self, first: Item, entries: list[Entry]) -> tuple[Item, LogRow]:
        return _row(first, _data(replace(self._record, items=self._ids), first.secrets.entries(entries)))

    def at_end(self, first: Item, outcome: Outcome, kept: frozenset[State]) -> Rows:
        """Return the rows that change. An item that did not succeed gets a copy, because its leader may be pruned first."""
        ended = [each for each in [(first, outcome), *(self.outcomes or ())] if is_retained(each[1], kept)]
        log = first.log
        progress = first.progress or self.progress
        if not ended:
            return []
        leads = ended[0][0] is first
        copies = [each for each in ended if not leads or not isinstance(each[1], (Succeeded, Snoozed))]
        entries: list[Entry] = []
        if log is not None and any(keeps_log(log.mode, own) for _, own in ended):
            log.flush()
            for _, own in ended:
                if isinstance(own, Succeeded) and own.result:
                    first.secrets.add(Seen(own.result, task=first.job.task))
            entries = first.secrets.entries(log.entries())
        whole = replace(self._record, items=self._ids, progress=progress and first.secrets.progress(progress))
        rows = []
        holder = next((item for item, own in copies if isinstance(own, Failed)), copies[0][0] if copies else first)
        if leads and holder is not first:
            rows.append(_row(first, _data(whole, entries if log is not None and keeps_log(log.mode, outcome) else [])))
        elif not (copies or entries or progress or (log is not None and log.stored)):
            return []
        whole = replace(whole, source=(holder.job.id, holder.job.claim))
        rows.append(_row(holder, _data(whole, entries)))
        copy = _data(replace(whole, items=self._ids[:_COPIED_IDS]), last_entries(entries, _COPY_BYTES // max(1, len(copies))))
        return rows + [_row(item, copy) for item, _ in copies if item is not holder and item is not first]


def _data(record: CallRecord, entries: Sequence[Entry] = ()) -> str:
    return encode_entries([record_entry(record), *entries])


def _row(item: Item, data: str) -> tuple[Item, LogRow]:
    return item, LogRow(item.job.id, item.job.claim, item.job.attempt, data)
