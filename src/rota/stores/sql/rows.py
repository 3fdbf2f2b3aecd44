"""Converts records to the parameters of named queries, and result rows to records."""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping, Sequence
from itertools import starmap
from operator import attrgetter
from typing import Any, assert_never, get_args, get_type_hints

import msgspec
from msgspec.structs import astuple, replace

from rota._utils.clock import Micros
from rota.model import (
    FINAL,
    Again,
    AttemptRow,
    Cancelled,
    Claimed,
    ClaimRequest,
    Completion,
    Count,
    Failed,
    Failure,
    Filter,
    JobRow,
    NewJob,
    Released,
    Report,
    Snoozed,
    State,
    Succeeded,
    TaskRow,
    WorkerRow,
)
from rota.model.queries import FailedJob
from rota.model.workflows import Continuation
from rota.rules.messages import ID_PREFIX
from rota.rules.steps.names import CONTINUED, stored_name
from rota.stores.base.dialect import Params, QueryCall, Row
from rota.stores.shared import worker_retentions
from rota.stores.shared.chunks import BASIC_FIELDS, has_only
from rota.stores.sql.outcomes import End

_encode = msgspec.json.Encoder().encode
_options = attrgetter(*(name for name in NewJob.__struct_fields__ if name not in {"id", "args"}))
"""Returns all fields of a new job except its id and its arguments."""
_fits_insert_alike = has_only(*BASIC_FIELDS, "key_waiting", "context")
_last_step = attrgetter("last_step")
COMPLETION_QUERIES = frozenset({"succeed", "succeed_many", "fail", "drop", "put_back"})
"""The queries that record outcomes."""
MERGE_FROM = 8
"""With at least this many queues, merging the queues costs less than reading a full batch from each queue."""
_NO_MAX_BYTES = 2**62
_ABOVE_MAX_PRIORITY = 2**32
"""Greater than any priority, so that the whole queue sorts after it."""
_WORKER_COLUMNS = [name for name in WorkerRow.__struct_fields__ if name != "app_retention"]
"""The columns of the query `workers`. The app's retention is stored in `retentions`."""
_HINTS = {name: (*get_args(hint), hint)[0] for name, hint in get_type_hints(JobRow).items()}
"""The type of each field of `JobRow`, without `None`."""
_STATE, _HELD_BY = (JobRow.__struct_fields__.index(name) for name in ("state", "held_by"))
_FLAGS = [at for at, hint in enumerate(_HINTS.values()) if hint is bool]
"""The positions of the boolean fields, which SQLite returns as integers."""
_NUMERIC_FIELDS = [name for name, hint in _HINTS.items() if hint is int]
_numbers = attrgetter(*_NUMERIC_FIELDS)
_NO_ID = "00000000-0000-0000-0000-000000000000"


def insert_call(jobs: Sequence[NewJob], now: Micros | None) -> QueryCall:
    """Return the query that inserts jobs.

    Each job is sent as an array of `NewJob`'s fields. But if all jobs have the same options, and `insert_alike` supports those
    options, the options are sent only once.
    """
    if len(set(map(_options, jobs))) == 1 and _fits_insert_alike(jobs[0]):
        args = {job.id: job.args for job in jobs}
        # If an id is repeated, the first job with that id must win. `args` keeps the last, so it needs distinct ids.
        if len(args) == len(jobs):
            return "insert_alike", {**job_params(jobs[0], now), "jobs": as_json(args)}
    return "insert", {"jobs": as_json([astuple(job) for job in jobs]), "now": now}


def task_params(task: TaskRow) -> Params:
    texts = {"retention": task.retention, "call_defaults": task.call_defaults}
    return msgspec.structs.asdict(task) | {name: as_json(value) if value else None for name, value in texts.items()}


def task(row: Row) -> TaskRow:
    name, queue, priority, max_attempts, expires, at_most_once, kept, calls = row
    return TaskRow(
        name, queue, priority, max_attempts, expires, bool(at_most_once), retention(kept), msgspec.json.decode(calls or "{}")
    )


def retention(text: str | None) -> dict[State, Micros]:
    return msgspec.json.decode(text or "{}", type=dict[State, Micros])


def job_params(job: NewJob, now: Micros | None) -> Params:
    """Return the parameters for inserting a single job."""
    return {
        "job_id": job.id,
        "task": job.task,
        "queue": job.queue,
        "args": job.args,
        "priority": job.priority,
        "run_at": job.run_at,
        "delay": job.delay,
        "max_attempts": job.max_attempts,
        "key": job.key,
        "key_waiting": job.key_waiting,
        "context": job.context,
        "now": now,
    }


def claim_call(request: ClaimRequest, now: Micros | None, scans_dead_rows: bool) -> QueryCall:
    """Return the claim query.

    `scans_dead_rows` is whether the database's claims have to read past the index entries of deleted jobs. If so, the claim
    resumes after each queue's last claimed job, if that job is known.
    """
    queues = list(dict.fromkeys(request.queues))
    params = {"worker": request.worker, "queues": queues, "limit": request.limit, "now": now} | claim_bounds(request)
    if request.skip_tasks:
        return "claim_skipping", params | {"skip": as_json(request.skip_tasks)}
    if not scans_dead_rows:
        return "claim", params
    if len(queues) >= MERGE_FROM:
        positions = {queue: (last.priority, last.due, last.id) for queue, last in request.behind.items()}
        return "claim_merged", params | {"positions": as_json(positions)}
    return "claim", params | {"positions": as_json([_position(queue, request.behind.get(queue)) for queue in queues])}


def candidates_call(request: ClaimRequest, limit: int, now: Micros | None) -> QueryCall:
    """Return the query for the first queued jobs, which a claim under limits then admits or holds."""
    queues = list(dict.fromkeys(request.queues))
    params = {"queues": queues, "limit": limit, "now": now} | claim_bounds(request)
    if request.skip_tasks:
        return "candidates_skipping", params | {"skip": as_json(request.skip_tasks)}
    if len(queues) >= MERGE_FROM:
        return "candidates_merged", params | {"positions": None}
    return "candidates", params


def has_queued_call(request: ClaimRequest) -> QueryCall:
    """Return the query that shows, without a lock, whether the claim would find a job."""
    if request.skip_tasks:
        return "has_queued_skipping", {"queues": list(request.queues), "skip": as_json(request.skip_tasks)}
    return "has_queued", {"queues": list(request.queues)}


def claim_bounds(request: ClaimRequest) -> dict[str, object]:
    """Return the parameters that every query for the first queued jobs takes."""
    return {"max_bytes": request.max_bytes or _NO_MAX_BYTES, "skip_paused": request.skip_paused}


def _position(queue: str, last: Claimed | None) -> tuple[str, int, Micros, str]:
    """Return the position in a queue after which to claim."""
    if last is None:
        return queue, _ABOVE_MAX_PRIORITY, 0, _NO_ID
    return queue, last.priority, last.due, last.id


def claimed(rows: Iterable[Row]) -> list[Claimed]:
    """Return the claimed jobs in the order in which they should start."""
    jobs = sorted(starmap(Claimed, rows), key=attrgetter("due", "id"))
    jobs.sort(key=attrgetter("priority"), reverse=True)  # the sort is stable
    return jobs


def locked_completion_calls(worker: str, completions: Sequence[Completion], now: Micros | None) -> list[QueryCall]:
    """Return the queries of `charge_calls` and then of `completion_calls`, for use on the store's own connections.

    If there are charges, or if several queries write the jobs' rows, all jobs are locked first. Locking them query by query
    could deadlock with a bulk change.

    A job that lacks its `last_step` has its claim hidden from these queries, so that their fences all refuse it.
    """
    calls = completion_calls(worker, completions, now, "succeed_many" if len(completions) > 1 else "succeed")
    charging = charge_calls(worker, completions, now)
    calls = charging + calls
    if any(map(_last_step, completions)):
        steps = {each.id: (each.claim, each.last_step) for each in completions if each.last_step}
        params = {"worker": worker, "ids": list(steps), "entries": as_json(steps)}
        calls = [("hide_diverged_claims", params), *calls, ("restore_claims", {"ids": list(steps)})]
    if charging or (len(calls) > 1 and sum(query in COMPLETION_QUERIES or query == "continue_job" for query, _ in calls) > 1):
        claims = {completion.id: completion.claim for completion in completions}
        calls.insert(0, ("lock_completed", _batch(worker, claims, now)))
    return calls


def charge_calls(
    worker: str, completions: Sequence[Completion], now: Micros | None, done: Container[str] = ()
) -> list[QueryCall]:
    """Return the queries for the completions' charges, to run before the queries for their outcomes.

    A charge corrects the number of units that a job has used under a rate limit. `done` has the ids of the jobs that are known
    to have succeeded.

    Partitions must be locked in sorted order. So the first query locks every partition that the transaction will write,
    including the partitions of the jobs' `permits` and `cooldowns`.
    """
    # The query checks the claim of each entry that has a job id. A job in `done` needs no check, so its id is `None`.
    entries = [
        (*astuple(charge), None if each.id in done else each.id, each.claim) for each in completions for charge in each.charges
    ]
    if not entries:
        return []
    partitions = {(name, key) for name, key, *_ in entries}
    for completion in completions:
        partitions.update(completion.permits, completion.cooldowns)
    return [
        ("lock_partitions", {"partitions": as_json(sorted(partitions))}),
        ("charge", {"entries": as_json(entries), "worker": worker, "now": now}),
        ("notify", {}),
    ]


def completion_calls(
    worker: str, completions: Sequence[Completion], now: Micros | None, succeed_query: str = "succeed"
) -> list[QueryCall]:
    """Return the queries that record these outcomes. Each returns the ids of the jobs whose claim was still current.

    The outcomes are sorted into four queries. `succeed` and `fail` move jobs to the history, and `fail` also takes cancelled
    jobs. `drop` deletes the finished jobs that are not kept, and `put_back` requeues jobs. The followers of a dropped job still
    need its outcome, which is in `dropped_outcomes` unless the job succeeded with neither a result nor a reason.
    """
    succeed: dict[str, End] = {}
    fail: dict[str, End] = {}
    drop: dict[str, End] = {}
    dropped_outcomes: dict[str, End] = {}
    requeue: dict[str, End] = {}
    continued: list[QueryCall] = []
    for completion in completions:
        id, claim, took = completion.id, completion.claim, completion.took
        # A fast path for the common case, a succeeded job that is kept. The `match` below would take longer than all the other
        # work for such a job.
        if completion.outcome.__class__ is Succeeded and completion.keep:
            why_no_result = completion.outcome.reason
            succeed[id] = End(claim, took, completion.outcome.result, why_no_result and _storable(why_no_result))
            continue
        match completion.outcome:
            case Failed(failure, _, cause):
                end = _with_failure(End(claim, took, state="failed", outcome="failed", cause=cause), failure)
                if completion.keep:
                    fail[id] = end
                else:
                    # Both queries get the job: `fail` keeps it if it halts its sequence, and otherwise `drop` deletes it.
                    fail[id] = replace(end, only_halting=True)
                    drop[id] = End(claim)
                    dropped_outcomes[id] = End(claim, state="failed", reason=end.reason)
            case Cancelled(reason, cause) if completion.keep:
                text = _storable(reason)
                fail[id] = End(claim, took, state="cancelled", reason=text, outcome="cancelled", message=text, cause=cause)
            case Succeeded(result, why):  # the job is not kept
                drop[id] = End(claim)
                if result is not None or why is not None:
                    dropped_outcomes[id] = End(claim, state="succeeded", reason=why and _storable(why), result=result)
            case Cancelled(reason):  # the job is not kept
                drop[id] = End(claim)
                dropped_outcomes[id] = End(claim, state="cancelled", reason=_storable(reason))
            case Again(failure, wait, _, cause):
                end = End(
                    claim, took, outcome="again", wait=wait, excused=int(cause is not None), unknown_releases=0, cause=cause
                )
                requeue[id] = _with_failure(end, failure)
            case Snoozed(wait, parked, _, listens, continuation, step_failure, cause=cause):
                if continuation is not None:
                    continued += _continuation_calls(worker, id, claim, continuation)
                end = End(
                    claim, took, outcome="snoozed", wait=0 if parked else wait, excused=1, unknown_releases=0, cause=cause
                )
                if step_failure is not None:
                    end = _with_failure(end, step_failure)
                requeue[id] = replace(end, parked=parked, listens=listens)
            case Released(reason, delay, unknown_releases, keeps_position, withdraws_start, cause):
                text = _storable(reason)
                end = End(
                    claim,
                    took,
                    reason=text,
                    outcome="released",
                    message=text,
                    excused=1,
                    unknown_releases=unknown_releases,
                    cause=cause,
                )
                requeue[id] = replace(end, wait=None if keeps_position else delay, keeps_start=not withdraws_start)
            case never:
                assert_never(never)
        # A slack is an extra delay. Only a requeued item of a batch has one, so the job is in `requeue`.
        if completion.slack:
            own_wait = requeue[id].wait or 0
            requeue[id] = replace(requeue[id], wait=own_wait + completion.slack, own_wait=own_wait)
    written = ((succeed_query, succeed), ("fail", fail), ("drop", drop), ("put_back", requeue))
    calls: list[QueryCall] = [(query, _batch(worker, batch, now)) for query, batch in written if batch]
    if drop:
        outcomes = {**_batch(worker, drop, now), "ids": list(drop), "entries": as_json(dropped_outcomes)}
        before_drop = -2 if requeue else -1  # `drop` is the last call, unless `put_back` follows it
        calls.insert(before_drop, ("keep_dropped_outcomes", outcomes))
        calls.append(("end_dropped_links", outcomes))
    return continued + calls


def _continuation_calls(worker: str, job: str, claim: int, continuation: Continuation) -> list[QueryCall]:
    """Return the queries that come before the outcome of a job that continues as new. The first query locks the job."""
    own = {"job_id": job, "worker": worker, "number": claim}
    names = {"names": list(continuation.names), "kept_names": [old for old, _ in continuation.signals]}
    calls: list[QueryCall] = [
        ("continue_job", own | {"args": continuation.args, "job_version": continuation.version}),
        ("continue_attempts", own),
        ("continue_steps", own | names),
        *(("continue_signal", own | {"name": old, "wait_name": new}) for old, new in continuation.signals if old != new),
        ("continue_ids", own | {"name": ID_PREFIX}),
    ]
    for name, last in continuation.streams:
        calls += [(query, own | {"name": name, "until": last}) for query in ("continue_stream", "continue_last_item")]
    if continuation.mark is not None:
        calls.append(("continue_mark", own | {"name": stored_name("", CONTINUED), "result": continuation.mark}))
    return calls


def wake_call(completions: Sequence[Completion], now: Micros | None) -> QueryCall:
    """Return the query that wakes workers for requeued jobs.

    A released job wakes all workers, because only a few of them may know its task.
    """
    if any(isinstance(each.outcome, Released) for each in completions):
        return "notify", {}
    return "wake_for_requeued", {
        "ids": [each.id for each in completions if isinstance(each.outcome, Again | Snoozed)],
        "now": now,
    }


def insert_permits_call(by_partition: Mapping[tuple[str, str], Mapping[str, int]], *, adopted: bool = False) -> QueryCall:
    """Return the query that stores permits. `by_partition` maps each partition to its jobs' claims, by job id."""
    return "insert_permits", {
        "permits": as_json([(*partition, len(taken), taken) for partition, taken in by_partition.items()]),
        "adopted": adopted,
    }


def release_permits_calls(completions: Sequence[Completion], now: Micros | None) -> list[QueryCall]:
    """Return the queries that mark partitions for a recheck and start cooldowns, to run after the completions.

    A completion's `permits` are the partitions in which its job had permits, and its `cooldowns` are the partitions that begin
    a cooldown. Each query locks the partitions that it writes. If there are cooldowns, one more query first locks the
    partitions of both kinds, in sorted order.
    """
    limited = [completion for completion in completions if completion.permits or completion.cooldowns]
    freed = {partition for completion in limited for partition in completion.permits}
    cooldowns = [(*partition, completion.cooldown_for) for completion in limited for partition in completion.cooldowns]
    calls: list[QueryCall] = []
    if cooldowns:
        partitions = freed.union((name, key) for name, key, _ in cooldowns)
        calls += [
            ("lock_partitions", {"partitions": as_json(sorted(partitions))}),
            ("start_cooldown", {"cooldowns": as_json(cooldowns), "now": now}),
        ]
    if freed:
        calls.append(("recheck_partitions", {"partitions": as_json(sorted(freed)), "now": now}))
    return calls


def report_params(worker: str, running: Iterable[Report], *, shielded: bool = False) -> Params:
    """Return the parameters that store the progress of running jobs.

    On Postgres, the query skips a shielded job unless `shielded` is true. A job is shielded while its row has to stay unchanged
    for a transaction at `repeatable read` or above.
    """
    by_id = {report.id: (report.claim, report.progress) for report in running if report.progress is not None}
    return {"worker": worker, "shielded": shielded, "ids": list(by_id), "reports": as_json(by_id)}


def find_params(where: Filter, limit: int, before: str | None) -> Params:
    states = where.states or tuple(State)
    return {
        "states": [state.value for state in states],
        "among_live": any(state not in FINAL for state in states),
        "among_finished": any(state in FINAL for state in states),
        "queue": where.queue,
        "task": where.task,
        "key": where.key,
        "worker": where.worker,
        "before": before,
        "limit": limit,
    }


def job(row: Row) -> JobRow:
    """Convert a row of `unfinished_columns` or `finished_columns`.

    The row has the fields of `JobRow` in their order, with only the limit's name for `held_by`. The partition's key comes last.
    """
    *fields, held_key = row
    if len(fields) != len(_HINTS):
        raise ValueError(f"a job's row has {len(row)} columns instead of {len(_HINTS) + 1}")
    fields[_STATE] = State(fields[_STATE])
    if fields[_HELD_BY] is not None:
        fields[_HELD_BY] = fields[_HELD_BY], held_key
    for at in _FLAGS:
        fields[at] = bool(fields[at])
    return JobRow(*fields)


def listed_job(row: Row) -> JobRow:
    """Convert a job's row that may be corrupt. Text in a numeric column reads as 0, as in `number`."""
    found = job(row)
    if {str, bytes}.isdisjoint(map(type, _numbers(found))):
        return found
    return replace(found, **{name: number(getattr(found, name)) for name in _NUMERIC_FIELDS})


def number(value: Any) -> Any:
    """Return a numeric column's value.

    SQLite can store text in such a column. Text reads as 0, so that one corrupt row does not break a whole listing.
    """
    return 0 if isinstance(value, str | bytes) else value


def failed_job(row: Row) -> FailedJob:
    found = FailedJob(*row)
    at = number(found.failed_at)
    return found if at == found.failed_at else replace(found, failed_at=at)


def attempt(row: Row) -> AttemptRow:
    """Convert an attempt's row. It has a failure only if an error or a reason was stored."""
    *fields, kind, message, trace, cause = row
    failure = None if message is None else Failure(kind or "", message, trace or "")
    fields += [failure, cause]
    return AttemptRow(*fields)


def worker_params(worker: WorkerRow, now: Micros | None) -> Params:
    return {
        "id": worker.id,
        "name": worker.name,
        "host": worker.host,
        "pid": worker.pid,
        "served": None if worker.queues is None else as_json(worker.queues),
        "tasks": as_json(worker.tasks),
        "concurrency": worker.concurrency,
        "lease": worker.lease,
        "version": worker.version,
        "trouble": None if worker.trouble is None else _storable(worker.trouble),
        "limits": None if worker.limits is None else as_json(worker.limits),
        "records_starts": worker.records_starts,
        "excluded": as_json(worker.excluded) if worker.excluded else None,
        "task_versions": as_json(worker.task_versions) if worker.task_versions else None,
        "fault": worker.fault,
        "retentions": worker_retentions.encode(worker),
        "takes_requests": worker.takes_requests,
        "quiet": worker.quiet,
        "queue_slots": as_json(worker.queue_slots) if worker.queue_slots else None,
        "supervisor": worker.supervisor,
        "now": now,
    }


def worker(row: Row) -> WorkerRow:
    """Convert a row of the query `workers`."""
    fields = dict(zip(_WORKER_COLUMNS, row, strict=True))
    decode = msgspec.json.decode
    try:
        if fields["queues"] is not None:
            fields["queues"] = decode(fields["queues"], type=list[str])
        fields["tasks"] = decode(fields["tasks"], type=list[str])
    except msgspec.MsgspecError:  # one row must not hide all workers
        fields.update(queues=[], tasks=[], trouble="its record is corrupt")
    if fields["limits"] is not None:
        fields["limits"] = decode(fields["limits"], type=list[tuple[str, str]])
    fields["excluded"] = decode(fields["excluded"] or "[]")
    fields["task_versions"] = decode(fields["task_versions"] or "{}")
    fields["retentions"], fields["app_retention"] = worker_retentions.decode(fields["retentions"])
    fields["queue_slots"] = decode(fields["queue_slots"] or "{}")
    for flag in ("asleep", "records_starts", "takes_requests", "quiet"):
        fields[flag] = bool(fields[flag])
    return WorkerRow(**fields)


def count(row: Row) -> Count:
    queue, task, state, jobs, oldest = row
    return Count(queue, task, State(state), jobs, number(oldest))


def as_dict(rows: Iterable[Row]) -> dict[Any, Any]:
    """Return a dict that maps the first column of each row to the second column."""
    return {row[0]: row[1] for row in rows}


def as_json(value: object) -> str:
    return _encode(value).decode()


def _batch(worker: str, completions: Mapping[str, object], now: Micros | None) -> Params:
    """Return the parameters of a query that takes one entry for each job, by id."""
    return {"worker": worker, "ids": list(completions), "completions": as_json(completions), "now": now}


def _with_failure(end: End, failure: Failure) -> End:
    reason, kind, message, trace = map(_storable, (failure.reason, failure.type, failure.message, failure.trace))
    return replace(end, reason=reason, error_type=kind, message=message, trace=trace)


def _storable(text: str) -> str:
    """Escape null bytes and lone surrogates, either of which would make the whole batch fail."""
    if text.isascii() and "\0" not in text:
        return text
    return text.encode("utf-8", "backslashreplace").decode().replace("\0", "\\x00")
