"""Encodes records as script arguments and decodes script replies into records."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from operator import attrgetter, itemgetter
from typing import Any, NamedTuple, assert_never, get_args, get_type_hints

from msgspec import Struct, convert, json, msgpack
from msgspec.structs import replace

from rota._utils.clock import Micros
from rota.model import (
    Again,
    AttemptRow,
    Cancelled,
    Claimed,
    Completion,
    Failed,
    Failure,
    JobRow,
    Lost,
    NewJob,
    PauseRow,
    Permits,
    Promoted,
    Released,
    RescueResult,
    Snoozed,
    State,
    Succeeded,
    TaskRow,
    WorkerRow,
)
from rota.model.batches import Group, group_in
from rota.model.jobs import FIELDS, Is, fields
from rota.model.lasting_keys import REQUEST_SPAN
from rota.model.queries import VersionCount
from rota.stores.shared import worker_retentions
from rota.stores.shared.chunks import BASIC_FIELDS, has_only
from rota.stores.shared.unread import Undelivered


class Fields(Struct, array_like=True, frozen=True, gc=False):
    """A stored job, with the field order of `jobs/prelude/base.lua`, which also explains the fields.

    `True` in a text field means that the text is stored *out of line*: in a separate hash, because it is long.

    A job with `plain` set is a *plain job*, which takes a fast path. When it is claimed or succeeds, scripts usually append
    the new values after its fields, instead of rewriting the fields.
    """

    task: str
    queue: str
    claim: int
    excused: int
    plain: bool | None
    args: str | bool
    priority: int
    max_attempts: int
    created_at: Micros
    state: State
    due: Micros
    worker: str | None = None
    claimed_at: Micros | None = None
    finished_at: Micros | None = None
    took: Micros | None = None
    key: str | None = None
    key_waiting: bool | None = None
    unknown_releases: int | None = None
    context: str | bool | None = None
    result: str | bool | None = None
    reason: str | bool | None = None
    progress: str | bool | None = None
    cancelling: bool | None = None
    partition: tuple[str, str] | None = None
    permits: list[tuple[str, str]] | None = None
    exact: str | None = None
    expires_at: Micros | None = None
    replaced: int | None = None
    max_due: Micros | None = None
    waits: int | None = None
    not_before: Micros | None = None
    sequence: str | None = None
    linked: bool | None = None
    start_claim: int | None = None
    at_most_once: bool | None = None
    halt: bool | None = None
    listening: bool | None = None
    woken: bool | None = None
    fair: str | None = None
    batch: str | None = None
    losses: int | None = None
    version: int | None = None
    spared: int | None = None
    cancelled_by: str | None = None
    debounce_key: str | None = None
    superseded_by: str | None = None
    outdated: bool | None = None


Texts = list[str] | None
"""A job's out-of-line texts, as a flat list of field numbers and values."""


class JobReply(Struct, array_like=True, frozen=True, gc=False):
    """A job in a script's reply.

    The values after `fields` are those that were appended to a plain job. If present, they override the corresponding fields.
    """

    id: str
    texts: Texts
    fields: Fields
    claim: int | None = None
    worker: str | None = None
    claimed_at: Micros | None = None
    finished_at: Micros | None = None
    took: Micros | None = None
    result: str | None = None
    permits: list[tuple[str, str]] | None = None


class _Registered(NamedTuple):
    """A worker in the reply of `workers.lua`."""

    id: str
    row: list[Any]
    """The values that `_Worker` lists, followed by any values that a later release has appended."""
    lease_until: Micros
    asleep: bool
    limits: list[tuple[str, str]] | None
    records_starts: bool
    excluded: list[str]
    task_versions: dict[str, int] | None
    fault: str | None
    retentions: str
    """The retention settings of the worker, as JSON."""
    requests: tuple[bool, str | None, bool]
    """[takes requests, request, quiet]"""
    queue_slots: dict[str, int] | None
    supervisor: str | None


AttemptFields = tuple[int, int, str | None, Micros, str, Micros, str | None, str | None, str | None]
"""[claim, attempt, worker, ended at, outcome, took, type, message, trace]"""

NUMBERS = {name: number for number, name in enumerate(Fields.__struct_fields__, 1)}
"""The number of each field, which is its index in Lua."""
_TEXTS = {name: str(NUMBERS[name]) for name in ("args", "context", "result", "reason", "progress")}
"""The fields whose text may be stored out of line, each with its field number as a string, as it appears in `Texts`."""
_ARGS, _CONTEXT = _TEXTS["args"], _TEXTS["context"]
STORED = tuple(name for name in FIELDS if name not in ("id", "held_by"))
"""The fields of `JobRow` that `Fields` has under the same name. A flag that is false is stored as nil."""
_stored = attrgetter(*STORED)
_FLAGS = [name for name, hint in get_type_hints(JobRow).items() if hint is bool]
OPTIONS = {
    name: NUMBERS[name] for name in fields(Is.GIVEN) if name not in (*BASIC_FIELDS, "key", "key_waiting", "context", "sequence")
}
"""The fields of a new job that the Lua function `add_one` copies unchanged, each with its field number."""
_REPLACED = [NUMBERS[name] for name in fields(Is.REPLACED) if name not in _TEXTS]
"""The numbers of the fields, other than texts, that a job with `replace` overwrites in the existing job."""
_PAIR = b"\x92"
"""The MessagePack header of an array of two values."""
_with_permits = msgpack.Decoder(tuple[JobReply, Permits]).decode
_job_reply = msgpack.Decoder(JobReply).decode
_jobs = msgpack.Decoder(list[JobReply]).decode
_Worker = tuple[str, str, int, list[str] | None, list[str], int, Micros, str, Micros, str | None]
"""[name, host, pid, queues, tasks, concurrency, lease, version, started at, trouble]"""
_workers = msgpack.Decoder(list[_Registered]).decode
_version_counts = msgpack.Decoder(list[tuple[str, str, int, int, float, str]]).decode
_heartbeat = msgpack.Decoder(tuple[bool, list[str], list[str], int | None, str | None]).decode
_Rescued = tuple[str, str, str, int, str, State, str]
"""[id, task, queue, attempt, worker, state, worker's name]"""
_rescued = msgpack.Decoder(tuple[list[_Rescued], Micros | None]).decode
_promoted = msgpack.Decoder(
    tuple[int, Micros | None, int, int, int | None, tuple[tuple[str, str], ...], list[Undelivered]]
).decode
_pauses = msgpack.Decoder(tuple[Micros, list[tuple[str, list[Any]]]]).decode
_Pause = tuple[Micros, Micros | None, str]
"""[paused at, until, by]"""
_key_holders = msgpack.Decoder(list[int | str]).decode
_attempt = msgpack.Decoder(AttemptFields).decode
_Task = tuple[str, int, int]
"""[queue, priority, max attempts]"""
_tasks = msgpack.Decoder(list[tuple[str, list[Any], Micros | None, bool, str, str]]).decode
retention = json.Decoder(dict[State, Micros]).decode
_encode = msgpack.Encoder().encode

_MAX_EXACT = 2**53
"""Integers up to this value are exact in Lua, whose numbers are doubles."""
_COMPLETION_VALUES = 17
"""The number of values that `_encode_completion` returns at most. A completion's charges and slack follow them."""
_NO_RETRY = (None, None, None)
"""The [wait, excuse, unknown_releases] of a completion that ends its job."""
_NO_ERROR = (None, None, None, None, None)
"""The [reason, result, type, message, trace] of a completion without an exception."""
_PARKED: Micros = -1
"""The special `wait` value for a snoozed job that waits for its links or for a message, and not for a time."""
_MAX_INLINE = 1000
"""Arguments of up to this many bytes are stored inline, as in `jobs/prelude/base.lua`."""


_id_groups = itemgetter(slice(8), slice(8, 12), slice(12, 16), slice(16, 20), slice(20, None))


def known(values: Sequence[object], kind: Any) -> Any:
    """Convert a stored array to the tuple type `kind`. Ignores the values that a later release has appended."""
    return convert(values[: len(get_args(kind))], kind)


def compact_id(id: str) -> str:
    """Return a job id as Redis stores it: without dashes, which preserves the sort order."""
    return id.replace("-", "")


def canonical_id(id: str) -> str:
    """Return a stored job id in its usual form, with dashes."""
    return "-".join(_id_groups(id))


_is_basic = has_only(*BASIC_FIELDS)


def is_plain(job: NewJob) -> bool:
    """Return whether a new job can be stored as a plain job.

    Such a job has only the basic fields, arguments that are certain to fit inline, and a `run_at` that is exact in Lua.
    """
    most_bytes = len(job.args) * (1 if job.args.isascii() else 4)
    return _is_basic(job) and most_bytes <= _MAX_INLINE and exact_digits(job.run_at) is None


def plain_item_group(job: NewJob) -> Group | None:
    """Return the group of a batch's item if the item is plain except for its context, and the context is stored inline.

    Returns `None` for any other job.
    """
    if job.context is None or len(job.context.encode()) > _MAX_INLINE or (group := group_in(job.context)) is None:
        return None
    return group if is_plain(replace(job, context=None)) else None


def plain_header(job: NewJob) -> bytes:
    """Return the first eight of `Fields`, packed and without the array header.

    The job is either plain, or an item that `plain_item_group` accepts.
    """
    claim = excused = 0
    plain = job.context is None  # false for an item, which has a context
    return _encode((job.task, job.queue, claim, excused, plain, job.args, job.priority, job.max_attempts))[1:]


def encode_jobs(jobs: Sequence[NewJob]) -> tuple[bytes, list[tuple[object, ...]], list[tuple[object, ...]]]:
    """Encode jobs for `insert.lua`, and return the packed headers, the individual jobs and the groups.

    If all jobs are plain and their ids are distinct, the jobs are grouped by their common fields. A group lists its ids and the
    length of each job's `plain_header`, and the headers are joined in the same order. Otherwise each job is encoded
    individually, and there are no headers or groups.
    """
    distinct_ids = {job.id for job in jobs}
    if len(distinct_ids) < len(jobs) or not all(map(is_plain, jobs)):
        return b"", [encode_job(job) for job in jobs], []
    groups: dict[tuple[object, ...], tuple[list[str], list[int], list[bytes]]] = {}
    for job in jobs:
        common = (job.task, job.queue, job.priority, job.run_at, job.delay)
        group = groups.get(common)
        if group is None:
            group = groups[common] = ([], [], [])
        header = plain_header(job)
        group_ids, lengths, headers = group
        group_ids.append(compact_id(job.id))
        lengths.append(len(header))
        headers.append(header)
    all_headers = b"".join([header for _, _, headers in groups.values() for header in headers])
    return all_headers, [], [(*common, ids, lengths) for common, (ids, lengths, _) in groups.items()]


def encode_job(job: NewJob) -> tuple[object, ...]:
    """Encode one new job as a script argument."""
    head = (compact_id(job.id), job.task, job.queue, job.args, job.priority, job.run_at, job.delay, job.max_attempts)
    after = [(compact_id(link.parent), link.strict, link.output) for link in job.after] or None
    # The `OPTIONS` that are set, by field number. An option that is `None` or `False` is not set.
    copied = {
        number: value for name, number in OPTIONS.items() if (value := getattr(job, name)) is not None and value is not False
    }
    fields_to_replace = job.replace and _REPLACED  # false for a job without `replace`
    options = (job.expires, job.expires_at, fields_to_replace, job.max_delay, after, job.sequence, copied)
    request = job.request
    encoded_request = None
    if request is not None:
        encoded_request = (request.key, request.digest, compact_id(request.first), request.position, REQUEST_SPAN)
    return (*head, job.key, job.key_waiting, job.context, exact_digits(job.run_at), *options, job.key_for, encoded_request)


def encode_completions(completions: Sequence[Completion]) -> tuple[object, list[tuple[object, ...]]]:
    """Encode completions for `finish_and_claim.lua`, and return the simple successes and the other completions.

    A success is *simple* if its job stays stored and it has no reason, charges or last step, and no id is repeated. Simple
    successes are sent as four columns: ids, claims, durations and results. Every other completion is encoded individually.
    """
    ids, claims, durations = [], [], []
    results: dict[int, str] = {}  # by position, which Lua counts from one
    rest = []
    has_repeats = len({end.id for end in completions}) < len(completions)
    for end in completions:
        outcome = end.outcome
        if (
            has_repeats
            or not end.keep
            or not isinstance(outcome, Succeeded)
            or outcome.reason is not None
            or end.charges
            or end.last_step
        ):
            # This completion is not a simple success.
            values = _encode_completion(end)
            if end.charges or end.slack or end.last_step:
                padding = [None] * (_COMPLETION_VALUES - len(values))
                values = (*values, *padding, end.charges, end.slack or None, end.last_step)
            rest.append(values)
            continue
        ids.append(compact_id(end.id))
        claims.append(end.claim)
        durations.append(end.took)
        if outcome.result is not None:
            results[len(ids)] = outcome.result
    successes = (ids, claims, durations, results) if ids else ()
    return successes, rest


def _encode_completion(end: Completion) -> tuple[object, ...]:
    """Return the values of a completion, in the order below. Values at the end may be omitted if they are not set.

    - id, claim, outcome, took, keep. `keep` is always true for a job that runs again.
    - wait, excuse, unknown_releases. `excuse` is 1 if the claim uses no attempt.
    - reason, result, type, message, trace.
    - keeps start, listens, continuation, cause. `keeps start` is whether an at-most-once job still counts as started.
    """
    outcome = end.outcome
    head = (compact_id(end.id), end.claim)
    match outcome:
        case Succeeded(result, why_dropped):
            return (*head, "succeeded", end.took, end.keep, *_NO_RETRY, why_dropped and storable(why_dropped), result)
        case Failed(failure, _, cause):
            return (*head, "failed", end.took, end.keep, *_NO_RETRY, *_failure_fields(failure, cause))
        case Cancelled(reason, cause):
            fields = _reason_fields(reason) if cause is None else _failure_fields(Failure("", reason), cause)
            return (*head, "cancelled", end.took, end.keep, *_NO_RETRY, *fields)
        case Again(failure, wait, _, cause):
            retry = _retry_fields(wait, excuse=cause is not None)
            return (*head, "again", end.took, True, *retry, *_failure_fields(failure, cause))
        case Snoozed(wait, parked, _, listens, continuation, step_failure, cause=cause):
            retry = _retry_fields(_PARKED if parked else wait, excuse=True)
            error = _NO_ERROR if step_failure is None else _error_fields(step_failure)
            keeps_start = None
            return (*head, "snoozed", end.took, True, *retry, *error, keeps_start, listens, continuation, cause)
        case Released(reason, wait, unknown_releases, keeps_position, withdraws_start, cause):
            retry = _retry_fields(None if keeps_position else wait, excuse=True, unknown_releases=unknown_releases)
            trace = None
            values = (*head, "released", end.took, True, *retry, *_reason_fields(reason), trace, not withdraws_start)
            if cause is None:
                return values
            listening_and_continuation = (None, None)
            return (*values, *listening_and_continuation, cause)
        case never:
            assert_never(never)


def worker_row(worker: WorkerRow) -> tuple[object, ...]:
    """Return [name, host, pid, queues, tasks, concurrency, lease, version, started at, trouble]. The script sets the start."""
    trouble = None if worker.trouble is None else storable(worker.trouble)
    values = (
        worker.name,
        worker.host,
        worker.pid,
        worker.queues,
        worker.tasks,
        worker.concurrency,
        worker.lease,
        worker.version,
    )
    # The 0 is a placeholder for the start time.
    return (*values, 0, trouble)


def exact_digits(timestamp: Micros | None) -> str | None:
    """Return a timestamp as a string if it is too large to be exact as a Lua number (a double), else `None`."""
    return None if timestamp is None or -_MAX_EXACT <= timestamp <= _MAX_EXACT else str(timestamp)


def storable(text: str) -> str:
    """Escape the lone surrogates in a text. A single lone surrogate would make the whole batch fail to encode."""
    return text if text.isascii() else text.encode("utf-8", "backslashreplace").decode()


def _retry_fields(wait: Micros | None, *, excuse: bool, unknown_releases: int | None = 0) -> tuple[int | None, ...]:
    """Return the [wait, excuse, unknown_releases] of a completion whose job runs again."""
    return wait, int(excuse), unknown_releases


def _reason_fields(reason: str) -> tuple[str | None, ...]:
    """Return the [reason, result, type, message] of a completion that has a reason but no exception."""
    text = storable(reason)
    return text, None, None, text


def _error_fields(failure: Failure) -> tuple[str | None, ...]:
    """Return the [reason, result, type, message, trace] of a completion with an exception."""
    return storable(failure.reason), None, storable(failure.type), storable(failure.message), storable(failure.trace)


def _failure_fields(failure: Failure, cause: str | None) -> tuple[str | None, ...]:
    """Return the [reason, result, type, message, trace, keeps start, listens, continuation, cause] of a failed attempt."""
    keeps_start = listens = continuation = None
    return (*_error_fields(failure), keeps_start, listens, continuation, cause)


def pubsub_message(reply: object) -> tuple[bytes, bytes, object]:
    """Split a pub/sub message into its kind, channel and payload (or subscription count)."""
    assert isinstance(reply, list)
    kind, channel, values = reply
    return kind, channel, values


def delivered_job(message: bytes) -> tuple[Claimed, Permits]:
    """Decode a job that was claimed for a worker on insert and delivered by notification, and the permits that it took."""
    # A job with permits comes as the pair [reply, permits]. A reply alone has at least three values, so it is never a pair.
    if message.startswith(_PAIR):
        reply, permits = _with_permits(message)
        return claimed(reply), permits
    return claimed(_job_reply(message)), ()


def claimed(reply: JobReply) -> Claimed:
    """Decode a newly claimed job.

    Scripts return the fields of a plain job as they were before the claim, so this function adds one to its claim number.
    """
    job = reply.fields
    args, context = job.args, job.context
    if reply.texts is not None:
        args = _text(args, _ARGS, reply.texts) or ""
        context = _text(context, _CONTEXT, reply.texts)
    return Claimed(
        canonical_id(reply.id),
        job.task,
        job.queue,
        args,  # type: ignore[arg-type]  # inline, or resolved above
        job.claim + 1 if job.plain else job.claim,
        job.excused,
        job.max_attempts,
        job.priority,
        job.due if job.exact is None else _due(job),
        job.key,
        job.unknown_releases or 0,
        context,  # type: ignore[arg-type]
        job.created_at,
        # The time from the claim until the job expires.
        None if job.expires_at is None else job.expires_at - (job.claimed_at or 0),
        job.fair,
        job.losses or 0,
        job.version,
        job.spared or 0,
        job.sequence,
        job.debounce_key,
        bool(job.linked),
    )


def claimed_jobs(reply: bytes) -> list[Claimed]:
    return [claimed(each) for each in _jobs(reply)]


def jobs(reply: bytes) -> list[JobRow]:
    """Decode a list of jobs, keeping their order."""
    return [row(reply) for reply in _jobs(reply)]


def row(reply: JobReply) -> JobRow:
    """Decode a job, applying the values appended after its fields."""
    job, texts = reply.fields, reply.texts
    values = dict(zip(STORED, _stored(job), strict=True))
    for name in _FLAGS:
        values[name] = bool(values[name])
    for name, field in _TEXTS.items():
        values[name] = _text(values[name], field, texts)
    values |= {
        "due": _due(job),
        "args": values["args"] or "",
        "cancelled_by": job.cancelled_by and canonical_id(job.cancelled_by),
    }
    row = JobRow(id=canonical_id(reply.id), held_by=job.partition if job.state is State.HELD else None, **values)
    # A plain job's claim and success are appended to its stored fields; see `jobs/prelude/base.lua`.
    if reply.claim is None:
        return row
    row = replace(row, state=State.RUNNING, claim=reply.claim, worker=reply.worker, claimed_at=reply.claimed_at)
    if reply.finished_at is None:
        return row
    final = {"finished_at": reply.finished_at, "took": reply.took, "result": reply.result, "reason": None}
    return replace(row, state=State.SUCCEEDED, **final)


def _due(job: Fields) -> Micros:
    """Return a job's due time.

    `exact` has the digits of a due time that Lua would round. It is ignored if the due time has changed since it was stored.
    """
    return job.due if job.exact is None or float(job.exact) != job.due else int(job.exact)


def _text(value: str | bool | None, field: str, texts: Texts) -> str | None:
    """Return a text field, whether it is stored inline or out of line."""
    if not isinstance(value, bool):
        return value
    flat = texts or ()
    return next((flat[at + 1] for at in range(0, len(flat), 2) if flat[at] == field), None)


def attempts(packed: Sequence[bytes], causes: str | bytes | None) -> list[AttemptRow]:
    """Decode a job's stored attempts. `causes` is the JSON object that has the cause of each attempt, by claim number."""
    return attempt_rows([_attempt(each) for each in packed], causes)


def attempt_rows(attempts: Sequence[AttemptFields], causes: str | bytes | None) -> list[AttemptRow]:
    """Build the rows of a job's attempts. An attempt without an exception has a `failure` only if a reason was given."""
    by_claim = json.decode(causes or "{}", type=dict[int, str])
    rows = []
    for claim, number, worker, ended_at, outcome, took, kind, message, trace in attempts:
        failure = None if message is None else Failure(kind or "", message, trace or "")
        rows.append(AttemptRow(claim, number, worker, ended_at, outcome, took, failure, by_claim.get(claim)))
    return rows


def workers(reply: bytes) -> list[WorkerRow]:
    """Decode workers, oldest first."""
    rows = [_worker(registered) for registered in _workers(reply)]
    return sorted(rows, key=lambda worker: (worker.started_at, worker.id))


def _worker(registered: _Registered) -> WorkerRow:
    name, host, pid, queues, tasks, concurrency, lease, version, started_at, trouble = known(registered.row, _Worker)
    retentions, app_retention = worker_retentions.decode(registered.retentions)
    takes_requests, request, quiet = registered.requests
    return WorkerRow(
        id=registered.id,
        name=name,
        host=host,
        pid=pid,
        queues=queues,
        tasks=tasks,
        concurrency=concurrency,
        lease=lease,
        version=version,
        started_at=started_at,
        lease_until=registered.lease_until,
        asleep=registered.asleep,
        trouble=trouble,
        limits=registered.limits,
        records_starts=registered.records_starts,
        excluded=registered.excluded,
        task_versions=registered.task_versions or {},
        fault=registered.fault,
        retentions=retentions,
        takes_requests=takes_requests,
        request=request,
        quiet=quiet,
        queue_slots=registered.queue_slots or {},
        supervisor=registered.supervisor,
        app_retention=app_retention,
    )


def version_counts(reply: bytes) -> list[VersionCount]:
    """Decode the reply of `version_counts.lua`."""
    return [
        VersionCount(queue, task, version, total, int(oldest), canonical_id(id))
        for queue, task, version, total, oldest, id in _version_counts(reply)
    ]


def heartbeat(reply: bytes) -> tuple[bool, frozenset[str], frozenset[str], int | None, str | None]:
    """Decode the reply of `heartbeat.lua`.

    Returns whether the worker is registered, the ids of its lost jobs, the ids of its cancelled jobs, the layout version that
    the store requires, and any request to the worker.
    """
    alive, lost, cancelled, needs, request = _heartbeat(reply)
    return alive, frozenset(map(canonical_id, lost)), frozenset(map(canonical_id, cancelled)), needs, request


def rescued(reply: bytes) -> RescueResult:
    """Decode the rescued jobs and the time until the next lease expires."""
    rows, next_in = _rescued(reply)
    return RescueResult([Lost(canonical_id(id), *rest) for id, *rest in rows], next_in)  # type: ignore[arg-type]


def promoted(reply: bytes) -> tuple[Promoted, list[Undelivered]]:
    """Decode the reply of `promote.lua`."""
    count, next_in, expired, settled, schedule_in, expired_tasks, undelivered = _promoted(reply)
    result = Promoted(count, next_in, expired, settled, schedule_in, expired_tasks)
    return result, [each._replace(job=canonical_id(each.job)) for each in undelivered]


def pauses(reply: bytes) -> tuple[Micros, list[PauseRow]]:
    """Return the current time and all pauses, sorted by queue."""
    now, found = _pauses(reply)
    return now, sorted((PauseRow(queue, *known(values, _Pause)) for queue, values in found), key=lambda pause: pause.queue)


def key_holders(reply: bytes) -> Iterable[tuple[int, str]]:
    """Return the index of each job whose unique key is taken, with the id of the job that holds the key."""
    found = _key_holders(reply)
    return [(int(found[at]), canonical_id(str(found[at + 1]))) for at in range(0, len(found), 2)]


def tasks(reply: bytes) -> list[TaskRow]:
    """Decode the declared defaults of tasks, sorted by name."""
    rows = []
    for name, defaults, expires, once, retention_json, calls_json in sorted(_tasks(reply)):
        queue, priority, max_attempts = known(defaults, _Task)
        rows.append(
            TaskRow(name, queue, priority, max_attempts, expires, once, retention(retention_json), json.decode(calls_json))
        )
    return rows
