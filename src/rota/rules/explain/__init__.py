"""Explanations of a job's state, built from data read from the store."""

from __future__ import annotations

from collections.abc import Sequence
from shlex import quote
from typing import assert_never

from msgspec import Struct

from rota._utils.clock import Micros
from rota._utils.dataclass_view import like_dataclass
from rota._utils.formats import plural
from rota.model import JobRow, PauseRow, State, TransferLock, WorkerRow
from rota.model.batches import group_in
from rota.model.calls import Call
from rota.rules.explain.lines import Line, line_sentence
from rota.rules.explain.occupancy import (
    Occupancy,
    Stall,
    TaskTraits,
    able_workers,
    occupancy_sentences,
    timeout_of,
    unserved_remedy,
)
from rota.rules.explain.phrases import attempts_of, format_time, rough_duration
from rota.rules.explain.waits import Wait, wait_sentences
from rota.rules.limits.status import LimitPause, LimitStatus, burst_phrase
from rota.rules.outcomes import UNKNOWN_TASK_REMEDY
from rota.rules.queues.pauses import describe_pause, resume_command
from rota.rules.retry.crashes import describe_crash
from rota.rules.versions import highest_version, is_newer
from rota.rules.workers.prefetch import is_starting

_MAX_LISTED = 10
"""The most running jobs of a full limit, or stalled workers, that an explanation lists."""
_MAX_ITEMS = 3
"""The most other items of a call that a sentence names."""
_ALONE = (
    "It was repeatedly lost with its worker, so it may have to run alone: "
    "its task is then called once that worker's other jobs have ended, and the worker claims no others meanwhile."
)
_LOCKED = (
    "An open transaction has enqueued with its key and so locked it: it cannot start until that transaction ends "
    "(see pg_stat_activity)."
)


@like_dataclass
class Explanation(Struct, frozen=True):
    """Why a job is not running, where it is running, or how it finished. `str()` gives one sentence per line."""

    id: str
    task: str
    queue: str
    status: State
    due: Micros
    """When the job became or becomes due. While it waits for other jobs, the earliest time at which it may start."""
    sentences: list[str]
    room: LimitStatus | None = None
    """The limit partition that holds the job or, for a queued job, a full partition that would hold it.

    For a scheduled job, a paused or cooling partition of that job or of the first job of its sequence.
    """
    holders: list[str] = []
    """The ids of the jobs running in that partition, as far as this app can identify them."""
    ahead: int | None = None
    """The number of jobs ahead of it, except those of other fairness keys at its priority.

    For a queued job these are the queued jobs of its queue, and for a held job the held jobs of its partition. `None` in other
    states, for a tenant, if 1,000 jobs or more are queued in its queue, or if as many are held ahead of it.
    """
    pause: PauseRow | None = None
    """The pause of its queue or task, if the job is waiting."""
    seal: TransferLock | None = None
    """The store's transfer lock, with the source and target of the transfer. No job can run while it is set."""
    wait: Wait | None = None
    """The jobs that it waits for, or the step in which it sleeps."""
    blocked: bool = False
    """Whether it waits for other jobs."""
    call: Call | None = None
    """For an item of a batch, the call of its running or last attempt, unless it ran alone."""

    def __str__(self) -> str:
        return "\n".join(self.sentences)


def explain(
    job: JobRow,
    now: Micros,
    workers: Sequence[WorkerRow] = (),
    room: LimitStatus | None = None,
    holders: Sequence[str] = (),
    ahead: int | None = None,
    pause: PauseRow | None = None,
    transfer_lock: TransferLock | None = None,
    locked: bool = False,
    wait: Wait | None = None,
    stalls: Sequence[Stall] = (),
    load: Occupancy | None = None,
    task: TaskTraits | None = None,
    items: int | None = None,
    blamed: bool = False,
    alone: bool = False,
    call: Call | None = None,
    cause: str | None = None,
    line: Line | None = None,
    from_step: str | None = None,
    refusal: str | None = None,
) -> Explanation:
    """Explain a job's state.

    `room` is the full limit partition that holds the job or would hold it, `pause` is its queue's pause, and `transfer_lock` is
    the store's transfer lock. Under a transfer lock, the explanation suggests no action that the store would refuse. `locked`
    means that an open transaction has locked the job, `wait` is what a scheduled job waits for, and `stalls` are the
    stalled workers that could run it. `load` is that of the workers that could run a queued job, and `task` is the job's task
    if its code is known. `items` is how many items wait for the job's batch. `blamed` means that it kills its workers,
    and `alone` that its running attempt may need a worker to itself. `cause` is the job whose end led to its cancellation.
    `line` is a held job's place in `room`. `from_step` is the step whose saved error has failed the job.
    `refusal` is why a retry of the job would be refused.
    """
    if line is not None and not line.is_cut:
        ahead = line.ahead
    if transfer_lock is None:
        is_capped = load is not None and len(load.capped) == len(load.workers)
        is_stuck = locked or is_capped or _all_stalled(job, now, workers, stalls)
        text = [
            *_dependencies(job, wait),
            _batch(job, items),
            *_sentences(job, now, workers, room, holders, ahead, line, pause, is_stuck, from_step, refusal),
            "" if cause is None else f"To run it after that job, use rota jobs retry {cause} --followers.",
            *([] if load is None else occupancy_sentences(load, now)),
            _call(job, call),
            _ALONE if alone else "",
            *_what_ends_it(job, now, workers, task, call),
            f"It kills its workers: {describe_crash(job.task, task is not None and task.isolated)}." if blamed else "",
            _stalled(stalls),
            _LOCKED if locked else "",
            _debounce(job),
            _expiry(job, now),
        ]
    else:
        text = _locked_sentences(transfer_lock, job, now, workers, pause)
    sentences = [each for each in text if each]
    return Explanation(
        job.id, job.task, job.queue, job.state, job.earliest, sentences, room, list(holders), ahead, pause, transfer_lock, wait,
        job.blocked, call,
    )  # fmt: skip


def retry_command(job: str, from_step: str | None) -> str:
    return f"rota jobs retry {job}" + ("" if from_step is None else f" --from-step {quote(from_step)}")


def _dependencies(job: JobRow, wait: Wait | None) -> list[str]:
    if wait is None:
        return []
    sentences = []
    for kind, verb, command, names in (("signal", "send", "signal", wait.signals), ("message", "add", "post", wait.messages)):
        for name in names:
            sentences.append(
                f"It waits for the {kind} {name!r}: {verb} it with rota jobs {command} {job.id} {quote(name)} JSON."
            )
            if name in wait.expects:
                sentences.append(f"That {kind}'s type is {wait.expects[name]}.")
    if wait.any_of:
        sentences.append(
            f"It waits for {' or '.join(map(repr, wait.any_of))}, whichever arrives first: send a signal with rota jobs signal "
            f"{job.id} NAME JSON, or add a message with rota jobs post {job.id} NAME JSON."
        )
    if sentences:
        return sentences
    if wait.failed_attempt is not None:
        return [f"It waits to retry the step {wait.step!r}, whose attempt {wait.failed_attempt} failed: {wait.error}."]
    return wait_sentences(wait, job.sequence) if job.blocked or wait.jobs else [f"It sleeps in the step {wait.step!r}."]


def _sentences(
    job: JobRow,
    now: Micros,
    workers: Sequence[WorkerRow],
    limit: LimitStatus | None,
    holders: Sequence[str],
    ahead: int | None,
    line: Line | None,
    pause: PauseRow | None,
    stuck: bool,
    from_step: str | None,
    refusal: str | None,
) -> list[str]:
    paused = "" if pause is None else _paused(pause, now)
    match job.state:
        case State.SCHEDULED:
            closed = [] if limit is None else _limit_sentences(job, now, limit, holders, is_next=True)
            return [_due(job, now), _last_attempt(job), paused, *closed, _unserved(job, now, workers)]
        case State.QUEUED:
            unserved = _unserved(job, now, workers)
            full = _limit_sentences(job, now, limit, holders, is_next=True) if limit is not None and limit.full else []
            return [
                _waiting(job, now),
                _last_attempt(job),
                paused,
                *full,
                unserved or ("" if paused or stuck else _position(ahead) if job.fair is None else _turn(ahead)),
            ]
        case State.HELD:
            awaits_only_resume = pause is not None and limit is not None and limit.size is not None and not limit.full
            is_next = line.is_first if line is not None else limit is not None and limit.held <= 1
            held = [] if awaits_only_resume else _limit_sentences(job, now, limit, holders, is_next)
            if line is not None and limit is not None and limit.held > 1:
                held.append(line_sentence(line, limit))
            return [_waiting(job, now), paused, *held, _last_attempt(job), _unserved(job, now, workers)]
        case State.RUNNING:
            return [_running(job, now, workers), "Its cancellation was requested." if job.cancelling else ""]
        case State.FAILED | State.CANCELLED if job.outdated:
            return [_finished(job, now), "A later call with its key has newer arguments, so it cannot be retried."]
        case State.FAILED | State.CANCELLED if refusal:
            return [_finished(job, now), f"It cannot be retried: {refusal}."]
        case State.FAILED:
            halts = f"It halts the sequence {job.sequence!r} until it is retried or deleted." if job.halted else ""
            advice = f"Fix the cause. Unless the error calls for other options, run it again with rota jobs retry {job.id}."
            if from_step is not None:
                advice = f"A plain retry replays the saved error. Fix the cause, and use {retry_command(job.id, from_step)}."
            return [_finished(job, now), halts, advice]
        case State.CANCELLED if job.expired:
            return [_finished(job, now), f"It did not start in time. To run it anyway, use rota jobs retry {job.id}."]
        case State.SUCCEEDED | State.CANCELLED:
            return [_finished(job, now)]
        case _:
            assert_never(job.state)


def _locked_sentences(
    lock: TransferLock, job: JobRow, now: Micros, workers: Sequence[WorkerRow], pause: PauseRow | None
) -> list[str]:
    """Explain the transfer first, then the job's own state. Missing workers are not mentioned."""
    where = lock.words[0].upper() + lock.words[1:]
    why = f"{where}; that is why it does not run here, with or without workers."
    paused = "" if pause is None else f"{_describe_pause(pause, now)}."
    match job.state:
        case State.SCHEDULED if job.blocked:
            return [why, f"It waits for {'other jobs' if job.waits else 'a signal'}.", _due(job, now), paused]
        case State.SCHEDULED:
            return [why, _due(job, now) if job.due > now else _waiting(job, now), _last_attempt(job), paused]
        case State.QUEUED:
            return [why, _waiting(job, now), _last_attempt(job), paused]
        case State.HELD:
            held = "A limit holds it." if job.held_by is None else f"Limit {job.held_by[0]!r} holds it."
            return [why, _waiting(job, now), paused, held, _last_attempt(job)]
        case State.RUNNING:
            return [why, _orphaned(job, now, workers), "Its cancellation was requested." if job.cancelling else ""]
        case State.SUCCEEDED | State.FAILED | State.CANCELLED:
            return [f"{where}.", _finished(job, now)]
        case _:
            assert_never(job.state)


def _batch(job: JobRow, items: int | None) -> str:
    if items is None or (group := group_in(job.context)) is None:
        return ""
    return (
        f"It waits for its batch, which has {items:,} of {group.size:,} items. It starts when that is full, or when it is due."
    )


def _call(job: JobRow, call: Call | None) -> str:
    if call is None:
        return ""
    verb = "It runs" if job.state is State.RUNNING else "It last ran"
    leader = "which it leads" if call.leader == job.id else f"led by job {call.leader}"
    named = [id for id in call.items if id not in (job.id, call.leader)][:_MAX_ITEMS]
    more = call.size - len({job.id, call.leader, *named})
    others = f", with {', '.join(named)}{f' and {more:,} more' if more else ''}" if named else ""
    return f"{verb} in a call of {call.size:,} items, {leader}{others}."


def _due(job: JobRow, now: Micros) -> str:
    if job.blocked:
        return f"It starts at {format_time(job.earliest)} at the earliest." if job.earliest > now else ""
    if job.due > now and job.listening:
        return f"It waits until {format_time(job.due)} at the latest, for another {rough_duration(job.due - now)}."
    if job.due > now:
        return f"It is due at {format_time(job.due)}, in {rough_duration(job.due - now)}."
    return f"It became due {rough_duration(now - job.due)} ago, at {format_time(job.due)}: the next worker to poll queues it."


def _waiting(job: JobRow, now: Micros) -> str:
    return f"It has been due for {rough_duration(max(0, now - job.due))}, since {format_time(job.due)}."


def _expiry(job: JobRow, now: Micros) -> str:
    if job.expires_at is None or job.state is State.RUNNING:
        return ""
    at = format_time(job.expires_at)
    if job.expires_at <= now:
        return f"It expired {rough_duration(now - job.expires_at)} ago, at {at}: the next worker to poll cancels it."
    if job.expires_at <= job.earliest:
        return f"It expires at {at}, before it is due, so it will not run."
    return f"It expires at {at}, in {rough_duration(job.expires_at - now)}, unless it has started."


def _debounce(job: JobRow) -> str:
    if job.replaced is None or job.key is None:  # a job that has been claimed no longer has its key
        return ""
    cap = "" if job.max_due is None else f", until {format_time(job.max_due)} at the latest"
    return f"It is debounced: each call with its key replaces its arguments and can postpone it{cap} (so far: {job.replaced})."


def _last_attempt(job: JobRow) -> str:
    """Describe the job's last attempt, if it had one."""
    if job.reason is None:
        return ""
    if not job.attempt:  # after a release or a manual retry, which the row does not tell apart
        return f"It was requeued after: {job.reason}{'' if job.reason.endswith('?') else '.'}"
    return f"Its last attempt ended with: {job.reason} (attempts so far: {attempts_of(job)})."


def _paused(pause: PauseRow, now: Micros) -> str:
    if pause.until is not None:
        return f"{_describe_pause(pause, now)}."
    return f"{_describe_pause(pause, now)}: resume it with {resume_command(pause.queue)}."


def _describe_pause(pause: PauseRow, now: Micros) -> str:
    return _describe_pause_of(describe_pause(pause.queue), pause, now)


def _describe_pause_of(what: str, pause: PauseRow | LimitPause, now: Micros) -> str:
    who = f" by {pause.by}" if pause.by else ""
    text = f"{what[0].upper()}{what[1:]} has been paused{who} for {rough_duration(max(0, now - pause.at))}"
    if pause.until is None:
        return text
    return f"{text}, until {format_time(pause.until)}, for another {rough_duration(max(0, pause.until - now))}"


def _position(ahead: int | None) -> str:
    if ahead is None:
        return "It is waiting for a free worker slot, with many other jobs in its queue."
    if ahead == 0:
        return "It is next in its queue, waiting for a free worker slot."
    return f"It is waiting for a free worker slot behind {plural(ahead)} with a higher priority or an earlier due time."


def _turn(ahead: int | None) -> str:
    text = "Its fairness key takes turns with the others in its queue"
    if ahead is None:
        return f"{text}, which has many jobs."
    return (
        f"{text}: it is behind {plural(ahead)} with that key or a higher priority."
        if ahead
        else f"{text}: it is that key's next job."
    )


def _all_stalled(job: JobRow, now: Micros, workers: Sequence[WorkerRow], stalls: Sequence[Stall]) -> bool:
    able = {worker.id for worker in able_workers(job.queue, job.task, workers, now)}
    return bool(stalls) and able <= {stall.worker.id for stall in stalls}


def _stalled(stalls: Sequence[Stall]) -> str:
    if not stalls:
        return ""
    names = _join_names([stall.worker.name for stall in stalls])
    if len(stalls) == 1:
        return f"Worker {names} has a free slot but has claimed no job for a minute: see its log, or restart it."
    return f"Workers {names} have free slots but have claimed no job for a minute: see their logs, or restart them."


def _unserved(job: JobRow, now: Micros, workers: Sequence[WorkerRow]) -> str:
    """Explain why no live worker would claim the job, or return an empty string if one would."""
    live = [worker for worker in workers if worker.lease_until > now]
    if not live:
        return "No worker is alive: start one with rota worker."
    serving = [worker for worker in live if worker.serves(job.queue)]
    if not serving:
        return f"No live worker serves queue {job.queue!r}: {unserved_remedy(job.queue, live)}."
    if not any(job.task in worker.tasks for worker in serving):
        return f"No live worker of its queue knows task {job.task!r}: {UNKNOWN_TASK_REMEDY}."
    if is_newer(job, highest := highest_version(job.queue, job.task, [each for each in serving if not each.crashed]) or 1):
        return (
            f"It needs version {job.version} of {job.task}, and the live workers of its queue have version {highest} at most: "
            f"deploy that version, or start the job over with rota jobs retry {job.id} --fresh, which repeats its steps."
        )
    return ""


def _limit_sentences(job: JobRow, now: Micros, limit: LimitStatus | None, holders: Sequence[str], is_next: bool) -> list[str]:
    """Describe the partition. Its next opening is news only for the job that `is_next`."""
    if limit is None:
        return ["A limit holds it."]
    name = f"Limit {limit.name!r}" + (f" is full for key {limit.key}" if limit.key else " is full")
    was_full = f"Limit {limit.name!r} was full" + (f" for key {limit.key}" if limit.key else "")
    others = f"It holds {plural(limit.held)}." if limit.held > (job.state is State.HELD) else ""
    if limit.key_size is not None and limit.key_size == limit.size:
        others = f"That key has a size of its own, {limit.key_size}{burst_phrase(limit.key_burst)}. {others}".rstrip()
    another = "another" if limit.left is None else "at least another"
    until = (
        ""
        if limit.opens_at is None
        else f"until {format_time(limit.opens_at)}, for {another} {rough_duration(limit.opens_at - now)}"
    )
    if limit.pause is not None:
        return [_paused_limit(limit, limit.pause, now), others]
    if limit.closed_until is not None:
        return [f"{name} {until or 'now'}: a job hit an external limit and requested a cooldown.", others]
    if limit.size is None:
        return [f"{was_full}. Its size is unknown without the task's code.", others]
    if not limit.full:
        who = "it" if is_next else "the first of its held jobs"
        return [f"{was_full}, but has capacity now: the next worker to poll queues {who}.", others]
    if limit.left is not None:
        quota = (
            f"{limit.left:,} of {limit.burst:,} units are left" if limit.left >= 0 else f"it is {-limit.left:,} units in debt"
        )
        state = f"{name} {until}" if until else f"{name}, as it is saving up for a job that costs more"
        return [f"{state}: {quota}, and it refills at {limit.size}.", others]
    if until:
        state = f"{name} {until}" if is_next else name
        return [f"{state}: starts under {limit.size} are evenly spaced.", others]
    return [f"{name}: {limit.running} of {limit.size} running{_list_holders(holders)}.", others]


def _paused_limit(limit: LimitStatus, pause: LimitPause, now: Micros) -> str:
    what = f"Key {limit.key} of limit {limit.name!r}" if limit.key else f"Limit {limit.name!r}"
    text = _describe_pause_of(what, pause, now)
    if pause.until is None:
        return f"{text}: resume it with rota limits resume {quote(limit.name)}{' --key KEY' if limit.key else ''}."
    if limit.closed_until is not None:
        return f"{text}. A cooldown that a job requested then lasts until {format_time(limit.closed_until)}."
    return f"{text}."


def _list_holders(holders: Sequence[str]) -> str:
    return f", {_join_names(holders)}" if holders else ""


def _join_names(names: Sequence[str]) -> str:
    more = f" and {len(names) - _MAX_LISTED} more" if len(names) > _MAX_LISTED else ""
    return f"{', '.join(names[:_MAX_LISTED])}{more}"


def _running(job: JobRow, now: Micros, workers: Sequence[WorkerRow]) -> str:
    since = "" if job.claimed_at is None else f" for {rough_duration(max(0, now - job.claimed_at))}"
    status = "is starting" if is_starting(job, now) else f"has been running{since}"
    worker = _worker_of(job, workers)
    text = f"It {status} on {_describe_worker(job, worker)}, attempt {attempts_of(job)}."
    if worker is None or worker.lease_until > now:
        return text
    late = rough_duration(now - worker.lease_until)
    return f"{text} That worker's lease expired {late} ago: any other worker will rescue the job."


def _what_ends_it(
    job: JobRow, now: Micros, workers: Sequence[WorkerRow], task: TaskTraits | None, call: Call | None
) -> list[str]:
    """Explain what ends a cancelled job that is still running on a live worker."""
    worker = _worker_of(job, workers)
    if job.state is not State.RUNNING or not job.cancelling or worker is None or worker.lease_until <= now:
        return []
    if call is not None:
        return [
            "Its call is interrupted only once all its items are cancelled.",
            "Until then it succeeds if the call does, and is not retried.",
            f"See where the call is with rota jobs stack {job.id}.",
        ]
    if task is not None and task.isolated:
        return ["The task is isolated, so its worker kills its process within seconds. If it runs on, restart that worker."]
    if task is None:
        how = (
            "An async task ends at its next await, and one with isolated=True is killed. "
            "Any other runs until it returns or calls raise_if_stopping, or until its timeout if it has one."
        )
    elif task.is_coroutine:
        how = "It gets CancelledError at its next await. It runs on if it catches that error or blocks the event loop."
    else:
        how = "A thread cannot be stopped, so it runs until the task returns or calls raise_if_stopping."
    if (timeout := timeout_of(job, task)) is not None and job.claimed_at is not None:
        limit = f"Its timeout of {rough_duration(timeout)} ends the attempt at {format_time(job.claimed_at + timeout)}."
    else:
        limit = "" if task is None else "It has no timeout."
    return [
        f"{how} {limit}".rstrip(),
        f"To end it now, restart worker {worker.name}: the job is cancelled after the shutdown timeout.",
        "" if task is None else "With isolated=True on the task, a cancellation would kill it.",
        f"See where it is with rota jobs stack {job.id}.",
    ]


def _orphaned(job: JobRow, now: Micros, workers: Sequence[WorkerRow]) -> str:
    """Describe a running job in a locked store. Its worker's lease has expired, or the store could not have been locked."""
    since = "" if job.claimed_at is None else f"{rough_duration(max(0, now - job.claimed_at))} ago "
    began = f"It began {since}on {_describe_worker(job, _worker_of(job, workers))}, attempt {attempts_of(job)}."
    return f"{began} That worker's lease expired before the transfer: the first worker on the target will rescue the job."


def _worker_of(job: JobRow, workers: Sequence[WorkerRow]) -> WorkerRow | None:
    return next((worker for worker in workers if worker.id == job.worker), None)


def _describe_worker(job: JobRow, worker: WorkerRow | None) -> str:
    return f"worker {job.worker}" if worker is None else f"worker {worker.name} ({worker.id})"


def _finished(job: JobRow, now: Micros) -> str:
    when = (
        ""
        if job.finished_at is None
        else f" {rough_duration(max(0, now - job.finished_at))} ago, at {format_time(job.finished_at)}"
    )
    started = not job.expired
    attempt = f", on attempt {attempts_of(job)}" if job.attempt and started else ""
    ran = "" if job.took is None or not started else f", after {rough_duration(job.took)}"
    reason = "" if job.reason is None else f"{', but' if job.state is State.SUCCEEDED else ':'} {job.reason}"
    verb = "was cancelled" if job.state is State.CANCELLED else str(job.state)
    return f"It {verb}{when}{attempt}{ran}{reason}."
