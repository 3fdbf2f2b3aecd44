"""Lasting keys in SQL: taking them with an insert, reading, pruning and importing them.

An insert reserves a key as an expired one, which makes concurrent inserts wait, and confirms it once its job is added. So no
key holds without a job, even if the caller commits after an error or a cancellation.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

import msgspec
from msgspec.structs import replace

from rota._utils.clock import Micros
from rota.model import NEVER, Inserted, NewJob
from rota.model.lasting_keys import NO_TASK, REQUEST_SPAN, KeyName, LastingKey
from rota.stores.base.dialect import Row, Steps
from rota.stores.sql.database import Database, Run, run_steps
from rota.stores.sql.rows import as_json

_PRUNE_BATCH = 2_000
_MAX_PRUNE_BATCHES = 100


def add_steps(
    jobs: Sequence[NewJob], now: Micros | None, add: Callable[[Sequence[NewJob]], Steps[list[Inserted]]]
) -> Steps[list[Inserted]]:
    """Insert with `add` the jobs that no lasting key stops, and store the keys of those that it adds."""
    firsts: dict[KeyName, NewJob] = {}
    for job in jobs:
        if name := _name(job):
            firsts.setdefault(name, job)
    holders = yield from reserve_steps(firsts, now)
    reserved = {name: job for name, job in firsts.items() if name not in holders}
    rest = [job for job in jobs if (name := _name(job)) is None or reserved.get(name) is job]
    results = dict(zip((job.id for job in rest), (yield from add(rest)) if rest else (), strict=True))
    holders |= {name: results[job.id].id for name, job in reserved.items()}
    if added := [(name, job) for name, job in reserved.items() if holders[name] == job.id]:
        entries = [
            (*name, job.id, None, None, None, None, None if job.key_for == NEVER else job.key_for) for name, job in added
        ]
        yield "confirm_keys", {"entries": as_json(entries), "now": now}
    return [Inserted(holders[name], holders[name] != job.id) if (name := _name(job)) else results[job.id] for job in jobs]


def add_requests(
    run: Run, jobs: Sequence[NewJob], now: Micros | None, add: Callable[[Sequence[NewJob]], list[Inserted]]
) -> list[Inserted]:
    """Insert with `add` all jobs but those of repeated requests, and store the keys of the new requests."""
    firsts = {job.request.key: job.request for job in reversed(jobs) if job.request}
    ids: dict[str, Sequence[str]] = {}
    new: dict[str, dict[int, str]] = {}
    while left := sorted(firsts.keys() - ids.keys() - new.keys()):  # a key may be pruned between two queries
        entries = as_json([(NO_TASK, key, firsts[key].first) for key in left])
        reserved = {id for (id,) in run("reserve_keys", {"entries": entries})}
        new |= {key: {} for key in left if firsts[key].first in reserved}
        ids |= {
            found.key: found.jobs for found in run_steps(run, find_steps([(NO_TASK, key) for key in left if key not in new]))
        }
    rest = [job for job in jobs if not (call := job.request) or (call.key in new and call.first == firsts[call.key].first)]
    results: dict[str, Inserted] = {}
    for job, result in zip(rest, add([replace(job, request=None) for job in rest]) if rest else (), strict=True):
        results[job.id] = result
        if job.request:
            new[job.request.key][job.request.position] = result.id
    if new:
        ids |= {key: list(added.values()) for key, added in new.items()}
        keys = [(NO_TASK, key, firsts[key].first, None, None, firsts[key].digest, ids[key], REQUEST_SPAN) for key in new]
        run("confirm_keys", {"entries": as_json(keys), "now": now})
    for job in jobs:
        if job.request and job.id not in results:
            id = ids[job.request.key][: job.request.position + 1][-1]
            results[job.id] = Inserted(id, id != job.id)
    return [results[job.id] for job in jobs]


def key_of_row(row: Row) -> LastingKey:
    task, key, job, created_at, expires_at, digest, jobs = row
    return LastingKey(task, key, job, created_at, expires_at, digest, tuple(msgspec.json.decode(jobs)) if jobs else ())


def _name(job: NewJob) -> KeyName | None:
    return None if job.key is None or job.key_for is None else (job.task, job.key)


def reserve_steps(jobs: dict[KeyName, NewJob], now: Micros | None) -> Steps[dict[KeyName, str]]:
    """Reserve the keys that are free, and return the holders of the others."""
    holders: dict[KeyName, str] = {}
    left = dict(sorted(jobs.items()))  # one order keeps concurrent batches from deadlocking
    while left:  # a key may be deleted or taken between two queries
        entries = as_json([(*name, job.id) for name, job in left.items()])
        added = {id for (id,) in (yield "reserve_keys", {"entries": entries})}
        left = {name: job for name, job in left.items() if job.id not in added}
        if not left:
            break
        taken = yield "find_keys", {"entries": as_json(list(left)), "now": now}
        for at, *fields in taken:
            key = key_of_row(fields)
            id = left[key.name].id
            if key.holds_at(at) or (key.job == id and key.created_at):  # the latter is a repeated insert
                holders[key.name] = key.job
            elif not (yield "reserve_expired_key", {"task": key.task, "key": key.key, "job_id": id, "now": at}):
                continue
            del left[key.name]
    return holders


def find_steps(names: Sequence[KeyName]) -> Steps[list[LastingKey]]:
    """`ExtendedStore.find_keys`, to run on any connection."""
    found = (yield "find_keys", {"entries": as_json(names), "now": None}) if names else []
    return [key_of_row(fields) for _, *fields in found]


def prune(database: Database, now: Micros | None) -> None:
    """Delete expired keys, in a bounded number of short transactions."""
    for _ in range(_MAX_PRUNE_BATCHES):
        params = {"limit": _PRUNE_BATCH, "span": REQUEST_SPAN, "now": now}
        extended, deleted = database.send([("extend_keys", params), ("prune_keys", params)], durable=False)
        if len(extended) + len(deleted) < _PRUNE_BATCH:
            return
