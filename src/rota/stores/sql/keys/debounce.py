"""Debounce in SQL: a new job overwrites the waiting job that has its key, and never runs before an earlier job of that key."""

from __future__ import annotations

from msgspec.structs import astuple

from rota._utils.clock import Micros
from rota.model import NewJob
from rota.rules.keys.debounce import debounced_due
from rota.stores.base.dialect import Command, Queries
from rota.stores.sql.batches.items import start_calls
from rota.stores.sql.keys.locks import wait_for_lock
from rota.stores.sql.rows import as_json


def replace_queries(job: NewJob, calls: int, now: Micros | None, *, callers: bool) -> Queries[str | None]:
    """Overwrite the waiting job that has this job's key, and return its id. Return `None` if the key is free now.

    `job` stands for `calls` enqueue calls, and is the last of them. `callers` is true if the queries run in the caller's own
    transaction.
    """
    key = {"task": job.task, "key": job.key}
    params = key | {"job_id": job.id, "now": now}
    query = "try_lock_debounced" if callers else "lock_debounced"
    found = yield query, params
    if found and found[0][0] is None:  # another transaction has locked the job
        found = yield from wait_for_lock("lock_debounced", params)
    if not found:
        return None
    # If a limit has held the job and then requeued it, `held_limit` and `held_key` name that limit's partition.
    [[id, has_started, created_at, old_due, held_limit, held_key, leader_context, now]] = found
    assert now is not None
    # `has_started` is true if the job runs or may have steps. Such a job cannot be overwritten, so it gives up its key.
    if has_started:
        yield Command("release_key", {"ids": [id]})
        return None
    wanted = now + job.delay if job.run_at is None else job.run_at
    max_due = None if job.max_delay is None else created_at + job.max_delay
    due = debounced_due(old_due, wanted, max_due, now)
    expires_at = job.expires_at
    if expires_at is None and job.expires is not None:
        expires_at = max(due, now) + job.expires
    changes = {"job_id": id, "run_at": due, "max_due": max_due, "expires_at": expires_at, "number": calls}
    yield Command("replace_waiting", changes | {"jobs": as_json([astuple(job)]), "now": now})
    for call in start_calls([job.context], now, id):
        yield call
    if callers:
        # Skip the recheck of the partition below, because every claim under the limit would then wait for the caller's lock.
        # The job is locked already, but on Postgres `lock_holder` also notifies the workers.
        yield Command("lock_holder", key)
        return str(id)
    # The overwritten job may not use the capacity for which it was requeued, so the partition must look for another held job.
    if held_limit is not None:
        yield Command("recheck_partitions", {"partitions": as_json([(held_limit, held_key)]), "now": now})
    # If the overwritten job led a batch, that batch may still be full and need a new leader.
    for call in start_calls([leader_context], now):
        yield call
    yield Command("notify_enqueued", {})
    return str(id)


def follow_predecessor_queries(job: NewJob, now: Micros | None, *, callers: bool) -> Queries[None]:
    """Make a job that was just inserted supersede the earlier job of its key, or else wait until that job has finished.

    In the caller's transaction (`callers`), only the link is stored, because that transaction's locks would stall the workers.
    `promote` does the rest.
    """
    found = yield "debounced_predecessor", {"task": job.task, "key": job.key, "job_id": job.id}
    if found:
        [[predecessor, is_running]] = found
        may_supersede = not (is_running or callers)
        if may_supersede:
            locked = yield "await_unlocked", {"ids": [predecessor]}
            if locked and (yield from supersede_queries([predecessor], now)):
                return
        # The predecessor stays, so the new job waits for it. This query takes the predecessor's id as `job_id`.
        yield Command("link_predecessor", {"job_id": predecessor, "successor": job.id})
    elif callers:
        # Above `read committed`, the caller's snapshot may hide a predecessor. A placeholder link then makes `promote` look for
        # one.
        linked = yield "link_unseen_predecessor", {"job_id": job.id}
        if not linked:
            return
    else:
        return
    yield Command("count_waits", {"ids": [job.id]})
    yield Command("begin_waiting", {"ids": [job.id]})


def supersede_queries(locked: list[str], now: Micros | None) -> Queries[bool]:
    """Cancel each of the `locked` jobs whose work a later debounced job will do. Return whether any job was cancelled."""
    found = yield "debounced_successors", {"ids": locked}
    successors = {id: successor for id, successor in found if successor is not None}
    if not successors:
        return False
    if partitions := (yield "last_held_by", {"ids": list(successors)}):
        yield Command("recheck_partitions", {"partitions": as_json(sorted(set(map(tuple, partitions)))), "now": now})
    for id, successor in successors.items():
        yield Command("redirect_followers", {"job_id": id, "successor": successor})
        yield Command("finalize", {"ids": [id], "state": "cancelled", "reason": f"superseded by job {successor}", "now": now})
        yield Command("set_superseded_by", {"job_id": id, "successor": successor})
    return True
