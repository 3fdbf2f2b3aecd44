"""Passes an edited priority on to the gathered jobs that have inherited it."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Sequence

from rota._utils.clock import Micros
from rota.model import Edit
from rota.rules.explain.waits import passes_priority_on
from rota.stores.base import Store
from rota.stores.previews import previews

_PAGE = 500


def pass_priority_on(store: Store, ids: Sequence[str], priority: int, now: Micros | None) -> None:
    """Edit the waiting jobs that have inherited their priority from these jobs, at any depth, a page at a time."""
    reader = previews(store)
    gathering = deque(_still_waiting(reader, ids))
    while gathering:
        for heirs in _heirs(reader, gathering.popleft()):
            store.edit(Edit(priority=priority), heirs, now)
            gathering.extend(_still_waiting(reader, heirs))


def _still_waiting(store: Store, ids: Sequence[str]) -> list[str]:
    """Return those of these jobs that have a link to an unfinished job."""
    return [id for id, counts in store.waiting(ids).items() if counts.open] if ids else []


def _heirs(store: Store, job: str) -> Iterator[list[str]]:
    """Yield the ids of the unfinished jobs that have inherited this job's priority, in pages."""
    for gather in filter(passes_priority_on, store.steps(job)):
        last = 0
        while page := store.links(job, _PAGE, gather.name, (gather.name, last)):
            if unfinished := [link.parent for link in page if link.parent and link.outcome is None]:
                yield unfinished
            last = page[-1].n
