"""The way of Rota 0.2 to handle an `Idempotency-Key`: for the requests that it handled, and for stores without lasting keys.

Each job has a unique key that is derived from the header, and records the request in its context. A store enforces that key
only among unfinished jobs, so the first job could finish between a repeat's search and its insert. A job is therefore inserted
pending, and then deleted if an earlier job has the key, or else given its real due time.
"""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Container

from msgspec import Struct
from msgspec.structs import replace

from rota._utils.clock import Micros, machine_now
from rota.app import Rota
from rota.model import Edit, Filter, JobRow, NewJob, State, Transition
from rota.model.batches import group_in
from rota.model.context_facts import Fact
from rota.rules.keys.pending_requests import KEY_PREFIX, PENDING, is_pending
from rota.stores.fallback import extended, implements

_RELEASE_GRACE = 2.0
"""Seconds for which a repeat leaves pending jobs to their request: a second release could cut a job's first backoff short."""


class _Request(Struct, array_like=True):
    """What a job's context records of its request."""

    digest: str = ""
    run_at: Micros | None = None
    delay: Micros = 0


_REQUEST = Fact("rota.request", _Request)


def job_key(scope: str, position: int) -> str:
    return f"{KEY_PREFIX}{scope}:{position}"


def pending(app: Rota, job: NewJob, key: str, digest: str) -> NewJob:
    """Return the job as it is inserted. It runs only after `complete`."""
    if job.expires is not None and job.expires_at is None:  # the store would count it from `PENDING`
        due = (app.now() or machine_now()) + job.delay if job.run_at is None else job.run_at
        job = replace(job, expires=None, expires_at=max(0, min(due + job.expires, PENDING)))
    request = _Request(digest, job.run_at, job.delay)
    return replace(job, key=key, run_at=PENDING, delay=0, context=_REQUEST.add(job.context, request))


def complete(app: Rota, task: str, keys: list[str], digest: str, own: Container[str] = ()) -> list[str] | None:
    """Return the id of the first job of each key that has one, and let it run. Return `None` if the digest differs.

    `own` has the ids of the jobs that this request has inserted.
    """
    deadline = time.monotonic() + (0 if implements(app.store, "used_keys") else _RELEASE_GRACE)
    while (firsts := _firsts(app, task, keys, digest, own)) is not None:
        unreleased = list(filter(is_pending, firsts))
        if all(row.id in own for row in unreleased) or time.monotonic() >= deadline:
            _release(app, unreleased)
            return [row.id for row in firsts]
        time.sleep(0.01)
    return None


def _firsts(app: Rota, task: str, keys: list[str], digest: str, own: Container[str]) -> list[JobRow] | None:
    """Return the first job of each key, or `None` if the digest differs. Delete the pending jobs that must not run."""

    def find() -> list[list[JobRow]]:
        return [rows for key in keys if (rows := app.store.find(Filter(task=task, key=key), 10))]

    if 0 < len(found := find()) < len(keys):  # another request may have inserted its list in the middle of the search
        found = find()
    firsts = [min(rows, key=lambda row: (row.due == PENDING, is_pending(row), row.created_at)) for rows in found]
    is_same = all(_request_of(row).digest == digest for row in firsts)
    kept = {row.id for row in firsts if is_same or row.id not in own}
    if surplus := [row.id for rows in found for row in rows if is_pending(row) and row.id not in kept]:
        app.store.change(Transition.DELETE, surplus, app.now(), only=[State.SCHEDULED])
    return firsts if is_same else None


def _release(app: Rota, rows: list[JobRow]) -> None:
    """Give pending jobs their due times, and make one item of each full batch due: at their insert, they did not count yet."""
    edits: dict[Edit, list[str]] = defaultdict(list)
    leaders = {}
    for row in rows:
        edits[_release_of(row)].append(row.id)
        request, group = _request_of(row), group_in(row.context)
        if group is not None and group.wait and request.run_at is None and request.delay <= group.wait:
            leaders[group] = row.id
    for edit, ids in edits.items():
        app.store.edit(edit, ids, app.now(), only=[State.SCHEDULED])
    for group, id in leaders.items():
        if extended(app.store).count_items(group, app.now()) >= group.size:
            unclaimed = [row.id for row in app.store.get([id]) if row.claim == 0]
            app.store.edit(Edit(delay=0), unclaimed, app.now(), only=[State.SCHEDULED])


def _release_of(row: JobRow) -> Edit:
    request = _request_of(row)
    if (group := group_in(row.context)) is None:
        return Edit(delay=request.delay) if request.run_at is None else Edit(run_at=request.run_at)
    # The request's time includes the wait of the batch, which an edit adds to any time in the future.
    return (
        Edit(delay=max(1, request.delay - group.wait)) if request.run_at is None else Edit(run_at=request.run_at - group.wait)
    )


def _request_of(row: JobRow) -> _Request:
    return _REQUEST.read(row.context) or _Request()
