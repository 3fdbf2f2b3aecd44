"""Debounce in SQL: a new job overwrites the waiting job that has its key."""

from __future__ import annotations

from msgspec.structs import astuple

from rota._utils.clock import Micros
from rota.model import NewJob
from rota.rules.keys.debounce import debounced_due
from rota.stores.base.dialect import Steps
from rota.stores.sql.batches.items import start_calls
from rota.stores.sql.rows import as_json


def replace_steps(job: NewJob, calls: int, now: Micros | None, *, callers: bool) -> Steps[str | None]:
    """Overwrite the waiting job that has this job's key, and return its id. Return `None` if the key is free now.

    `job` is the last of `calls` calls. `callers` is true in the caller's transaction.
    """
    key = {"task": job.task, "key": job.key}
    found = yield "lock_debounced", key | {"job_id": job.id, "now": now}
    if not found:
        return None
    [[id, running, created_at, due, released_by, released_key, led, now]] = found
    assert now is not None
    if running:
        yield "release_key", {"ids": [id]}
        return None
    wanted = now + job.delay if job.run_at is None else job.run_at
    max_due = None if job.max_delay is None else created_at + job.max_delay
    due = debounced_due(due, wanted, max_due, now)
    expires_at = job.expires_at if job.expires_at is not None or job.expires is None else max(due, now) + job.expires
    changes = {"job_id": id, "run_at": due, "max_due": max_due, "expires_at": expires_at, "number": calls}
    yield "replace_waiting", changes | {"jobs": as_json([astuple(job)]), "now": now}
    for call in start_calls([job.context], now, id):
        yield call
    if callers:
        # Partitions are left to their next recheck: every claim under the limit would wait for the caller's lock.
        yield "lock_holder", key
        return str(id)
    if released_by is not None:
        yield "recheck_partitions", {"partitions": as_json([(released_by, released_key)]), "now": now}
    for call in start_calls([led], now):  # the batch that it led may still be full
        yield call
    yield "notify_enqueued", {}
    return str(id)
