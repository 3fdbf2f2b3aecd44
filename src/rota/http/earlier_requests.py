"""Finds the jobs of a request that Rota 0.2 handled, and completes the request if it was interrupted.

That release gave each job a unique key that is derived from the header, and recorded the request in the job's context. It
inserted the job pending, and then deleted it if an earlier job had the key, or else gave it its real due time.
"""

from __future__ import annotations

from collections import defaultdict

import msgspec
from msgspec import Struct

from rota._utils.clock import Micros
from rota.app import Rota
from rota.model import Edit, Filter, JobRow, State, Transition
from rota.model.batches import group_in
from rota.rules.pending_requests import KEY_PREFIX, PENDING, is_pending


class _Request(Struct, array_like=True):
    """What a job's context records of its request."""

    digest: str = ""
    run_at: Micros | None = None
    delay: Micros = 0


class _Context(Struct):
    request: _Request = msgspec.field(default_factory=_Request, name="rota.request")


def job_key(scope: str, position: int) -> str:
    return f"{KEY_PREFIX}{scope}:{position}"


def complete(app: Rota, task: str, keys: list[str], digest: str) -> list[str] | None:
    """Return the id of the first job of each key that has one, and let it run. Return `None` if the digest differs."""
    found = [rows for key in keys if (rows := app.store.find(Filter(task=task, key=key), 10))]
    firsts = [min(rows, key=lambda row: (row.due == PENDING, is_pending(row), row.created_at)) for rows in found]
    if any(_request_of(row).digest != digest for row in firsts):
        return None
    ids = [row.id for row in firsts]
    if surplus := {row.id for rows in found for row in rows if is_pending(row)}.difference(ids):
        app.store.change(Transition.DELETE, list(surplus), app.now(), only=[State.SCHEDULED])
    edits: dict[Edit, list[str]] = defaultdict(list)
    for row in filter(is_pending, firsts):
        edits[_release_of(row)].append(row.id)
    for edit, pending in edits.items():
        app.store.edit(edit, pending, app.now(), only=[State.SCHEDULED])
    return ids


def _release_of(row: JobRow) -> Edit:
    request = _request_of(row)
    if (group := group_in(row.context)) is None:
        return Edit(delay=request.delay) if request.run_at is None else Edit(run_at=request.run_at)
    # The request's time includes the wait of the batch, which an edit adds to any time in the future.
    return (
        Edit(delay=max(1, request.delay - group.wait)) if request.run_at is None else Edit(run_at=request.run_at - group.wait)
    )


def _request_of(row: JobRow) -> _Request:
    return msgspec.json.decode(row.context or "{}", type=_Context).request
