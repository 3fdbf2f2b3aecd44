"""Claims the items of batches, and starts a full batch before its wait is over."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from rota._utils.clock import Micros, machine_now
from rota.model import NEVER, Claimed, Inserted, NewJob
from rota.model.batches import Group, ItemClaim, group_in
from rota.rules.pauses import pause_name
from rota.stores.base.dialect import Call, Params, Steps
from rota.stores.sql import rows
from rota.stores.sql.database import Database


def claim_items(database: Database, request: ItemClaim, now: Micros | None) -> list[Claimed]:
    params = {
        **group_params(request.group, now),
        "worker": request.worker,
        "queue": request.queue,
        "names": [request.queue, pause_name(request.task)],
        "number": request.attempts,
        "until": request.due + request.group.wait if request.attempts else NEVER,
        "limit": request.limit,
        "max_bytes": request.max_bytes,
        "max_inline": 1 << 40,
    }
    calls: list[Call] = [
        ("claim_items", params),
        ("stop_leading", {"worker": request.worker, "ids": list(request.own)}),
        ("start_full_batch", {**group_params(request.group, now), "job_id": None}),
    ]
    claimed = rows.claimed(database.send(calls, durable=False)[0])
    if database.kind != "sqlite":
        return claimed
    latest = machine_now() if now is None else now  # SQLite has read the items before it changed them
    return [replace(job, due=min(job.due, latest)) for job in claimed]


def start_full_batches(jobs: Sequence[NewJob], results: Sequence[Inserted], now: Micros | None) -> Steps[None]:
    """Yield the queries that start the batches which these inserted jobs have filled."""
    first: dict[Group | None, str] = {}
    for job, result in zip(jobs, results, strict=True):
        if not result.existed:
            first.setdefault(group_in(job.context), job.id)
    for group, id in first.items():
        if group is not None and group.wait:
            yield "start_full_batch", {**group_params(group, now), "job_id": id}


def group_params(group: Group, now: Micros | None) -> Params:
    return {"key": group.id, "many": group.size, "wait": group.wait, "now": now}
