"""Passes an edited priority on to the gathered jobs that have inherited it."""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Iterator, Sequence

from rota._utils.clock import Micros
from rota.model import TRANSITIONS, Edit, JobRow, State, Transition
from rota.rules.explain.waits import inherited_priority
from rota.stores.base import Store
from rota.stores.previews import previews

_PAGE = 500


def pass_priority_on(store: Store, ids: Sequence[str], priority: int, now: Micros | None, only: Collection[State]) -> None:
    """Edit the waiting jobs that have inherited their priority from these jobs, at any depth, a page at a time.

    Call this before these jobs are edited: a gathered job whose priority differs from theirs was edited by hand, and keeps it.
    """
    reader = previews(store)
    editable = [job for job in reader.get(_still_waiting(reader, ids)) if job.state in TRANSITIONS[Transition.EDIT]]
    # A job that has the new priority may be from an edit that failed halfway.
    gathering = deque((job.id, {job.priority, priority}) for job in editable if not only or job.state in only)
    while gathering:
        id, inherited = gathering.popleft()
        for heirs in _heirs(reader, id, inherited):
            store.edit(Edit(priority=priority), list(heirs), now)
            gathering.extend((each, inherited | {heirs[each].priority}) for each in _still_waiting(reader, list(heirs)))


def _still_waiting(store: Store, ids: Sequence[str]) -> list[str]:
    """Return those of these jobs that have a link to an unfinished job."""
    return [id for id, counts in store.waiting(ids).items() if counts.open] if ids else []


def _heirs(store: Store, job: str, inherited: set[int]) -> Iterator[dict[str, JobRow]]:
    """Yield the unfinished jobs that have inherited this job's priority and still have it, by id and in pages."""
    for gather in store.steps(job):
        if (first := inherited_priority(gather)) is None:
            continue
        last = 0
        while page := store.links(job, _PAGE, gather.name, (gather.name, last)):
            unfinished = store.get([link.parent for link in page if link.parent and link.outcome is None])
            # A job that was running during an earlier edit still has the priority that it began with.
            if heirs := {
                row.id: row for row in unfinished if row.priority in inherited or (row.claim and row.priority == first)
            }:
                yield heirs
            last = page[-1].n
