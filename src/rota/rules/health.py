"""Health check rules: the problems of a deployment, derived from data read from its store."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Container, Iterable, Mapping, Sequence
from enum import StrEnum
from shlex import quote

from msgspec import Struct
from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros
from rota._utils.dataclass_view import like_dataclass
from rota._utils.durations import format_seconds
from rota.codec.text import one_line
from rota.codec.values import brief
from rota.errors import ConfigError
from rota.model import (
    FINAL,
    Activity,
    Count,
    JobRow,
    PauseRow,
    ScheduleRow,
    State,
    StoredSchedule,
    StoreWarning,
    TransferLock,
    WorkerRow,
)
from rota.model.queries import VersionCount
from rota.model.schedules import Declaration, ScheduleKey
from rota.rules.pauses import ALL_QUEUES, describe_pause, is_paused, last_resume, pause_name, paused_task, resume_command
from rota.rules.schedules import GRACE, overdue
from rota.rules.stalls import Stall
from rota.rules.versions import highest_version
from rota.rules.wait_limits import STARTUP_GRACE, WaitLimits

_DUE = frozenset({State.QUEUED, State.HELD})
_MAX_LISTED = 10
"""The most names that one message lists."""
_CRASH_REPORTED_FOR: Micros = 600 * SECOND
"""How long a crash is still reported after the worker was restarted."""


_MAX_DEPLOY_DURATION: Micros = 3600 * SECOND
"""How long a deploy may take, and so how long mixed versions are tolerated."""
RECENT: Micros = 900 * SECOND
"""The period by which a task's failure rate and a queue's growth are judged."""
FAILING_RATE = 0.05
"""The failure rate from which a task counts as failing."""
FAILURE_REPORTED_FOR: Micros = 3600 * SECOND
_MIN_EXPIRED = 5
"""How many of a task's jobs must have expired before that is reported."""
_OUTAGE_MARGIN = 3
"""By how many a task's expired jobs must outnumber those that ran."""
_RESCUE_GRACE: Micros = 60 * SECOND
"""How long live workers may take to rescue the jobs of a dead one."""
_BACKLOG_AFTER: Micros = 120 * SECOND
"""How long a job must have waited before its queue can count as growing. Depth is sampled once a minute."""

_STORE_OUTAGES = frozenset({StoreWarning.DISK_FULL, StoreWarning.READ_ONLY, StoreWarning.REPLICA, StoreWarning.LOST_KEYS})
"""The warnings of a store that refuses writes or has lost jobs. The others describe a risk."""


class ProblemKind(StrEnum):
    """The kinds of problem that `check` reports."""

    SEALED = "sealed"
    """The store is locked by a transfer, in progress or complete, so no job runs."""
    LEASE = "lease"
    """A worker's lease expired and no other worker has rescued its jobs."""
    OUTCOMES = "outcomes"
    """A worker reaches the store, but cannot store the outcomes of its jobs."""
    PRUNING = "pruning"
    """A worker cannot delete the finished jobs that are past their retention."""
    UNKNOWN_TASK = "unknown-task"
    """Jobs are waiting whose task no live worker of their queue has registered."""
    TASK_VERSION = "task-version"
    """Jobs are waiting that began with a higher version of their task than any live worker of their queue has."""
    UNSERVED_QUEUE = "unserved-queue"
    """Jobs are waiting in a queue that no live worker serves."""
    FALLEN = "fallen"
    """An embedded worker crashed. It is waiting to be restarted, or was restarted recently."""
    STALLED = "stalled"
    """A live worker has claimed nothing for a minute, although it has free slots and could run jobs that are due."""
    SCHEDULE = "schedule"
    """A scheduled run is at least a minute overdue, or no worker is alive to start a new schedule."""
    WAITING = "waiting"
    """A due job has waited longer than allowed."""
    PAUSED = "paused"
    """A queue or task has been paused longer than allowed."""
    VERSIONS = "versions"
    """Workers with different Rota versions have been running together for longer than a deploy takes."""
    UNCONFIRMED = "unconfirmed"
    """The HTTP API of Rota 0.2 stored jobs as due in the year 2200, and stopped before it gave them their real time."""
    STORE = "store"
    """The store reports a warning."""
    FAILING = "failing"
    """A task's attempts are failing. Like the kinds below, it is reported only by a check with `jobs=True`."""
    EXPIRING = "expiring"
    """Many of a task's jobs expire before they start."""
    CRASHING = "crashing"
    """A job kills its workers: several were lost with it, and the last had no other job."""
    BACKLOG = "backlog"
    """A queue's backlog is growing."""
    SEQUENCE = "sequence"
    """A sequence stands still behind a job that failed."""
    STOPPED_SCHEDULE = "stopped-schedule"
    """A schedule's later runs do not succeed, because one job hangs or holds its key."""
    STRANDED = "stranded"
    """Followers are still cancelled, although the job that cancelled them has been retried."""
    STUCK_QUEUE = "stuck-queue"
    """A queue has due jobs and live workers, but has not moved for five minutes."""
    LONG_RUNNING = "long-running"
    """A job has run far longer than its task usually does."""
    IGNORED_CANCEL = "ignored-cancel"
    """A job was cancelled, but is still running."""


HANGS = (ProblemKind.STUCK_QUEUE, ProblemKind.LONG_RUNNING, ProblemKind.IGNORED_CANCEL)
"""The kinds that `rota.rules.hangs` finds."""
JOB_PROBLEMS = (
    ProblemKind.FAILING,
    ProblemKind.EXPIRING,
    ProblemKind.CRASHING,
    ProblemKind.BACKLOG,
    ProblemKind.SEQUENCE,
    ProblemKind.STOPPED_SCHEDULE,
    ProblemKind.STRANDED,
    *HANGS,
)
"""The kinds that concern the work itself rather than the deployment."""


Trouble = ProblemKind
"""The name in earlier releases."""


class Severity(StrEnum):
    """How urgent a problem is."""

    CRITICAL = "critical"
    """Work is not being done."""
    WARNING = "warning"
    """Work goes on, but something is worth a look."""

    @classmethod
    def of(cls, *, outage: bool) -> Severity:
        return cls.CRITICAL if outage else cls.WARNING


@like_dataclass
class Problem(Struct, frozen=True, repr_omit_defaults=True):
    """A problem found by a health check."""

    trouble: ProblemKind
    text: str
    jobs: int = 0
    """An upper bound on the number of affected jobs. A call of a batch that hangs counts as one."""
    warning: StoreWarning | None = None
    """The name of the store's warning, if the store provides one."""
    task: str | None = None
    """The task that it concerns, if it is only one."""
    queue: str | None = None
    """The queue that it concerns, if it is only one."""
    job: str | None = None
    """The id of a job that shows it."""
    severity: Severity = Severity.CRITICAL
    subject: str | None = None
    """What distinguishes it from other problems of its name, queue and task, such as the name of a worker."""
    redacted: str | None = None
    """`text` without the error message or key that it quotes, if it quotes one. Read `summary` instead."""

    @property
    def summary(self) -> str:
        """What is wrong and what to do, without error messages, arguments or keys. Unlike `text`, it is safe to send out."""
        return self.redacted or self.text

    @property
    def identity(self) -> tuple[str, ...]:
        """A value that is equal in every check for as long as the problem lasts, even if its severity changes."""
        return (self.name, self.queue or "", self.task or "", self.subject or "")

    @property
    def name(self) -> str:
        """The stable name that `ignore` takes: that of the store's warning, or else that of the problem kind."""
        return (self.warning or self.trouble).value


class Period(Struct, frozen=True):
    """What each task has done since some time, according to the history or to retained jobs."""

    since: Micros
    activity: Mapping[str, Activity]


def most_severe_first(found: Iterable[Problem]) -> list[Problem]:
    """Return the critical problems and then the warnings, each in their given order."""
    return sorted(found, key=lambda problem: problem.severity is not Severity.CRITICAL)


NAMES = tuple(sorted(each.value for each in (*ProblemKind, *StoreWarning)))
"""Every name that a problem can have."""


def ignored_names(ignore: str | Iterable[str]) -> frozenset[str]:
    """Return one name or several as a set. Raises `ConfigError` for a name that no problem can have."""
    names = list(ignore) if isinstance(ignore, Iterable) and not isinstance(ignore, str | bytes) else [ignore]
    for name in names:
        if name not in NAMES:
            raise ConfigError(f"cannot ignore {brief(name)}: no problem has this name; use one of {', '.join(NAMES)}")
    return frozenset(map(str, names))


def problems(
    counts: Sequence[Count],
    workers: Sequence[WorkerRow],
    running: Mapping[str, int],
    warnings: Sequence[str],
    max_wait: WaitLimits,
    now: Micros,
    pauses: Sequence[PauseRow] = (),
    max_pause: Micros | None = None,
    seal: TransferLock | None = None,
    schedules: Sequence[ScheduleRow] = (),
    declared: Collection[ScheduleKey] = (),
    names: Mapping[str, StoreWarning] | None = None,
    locked: Mapping[tuple[str, str], Sequence[Micros]] | None = None,
    stalls: Sequence[Stall] = (),
    stored: Sequence[StoredSchedule] = (),
    versions: Sequence[VersionCount] = (),
    queues: Mapping[ScheduleKey, str] | None = None,
    excused: Container[tuple[str, str]] = (),
) -> list[Problem]:
    """Return all problems, the most serious kind first.

    `running` has the number of jobs of each worker whose lease has expired. `declared` lists the schedules in the code, by task
    and name. `names` maps the text of each warning to its name. `locked` has the due times of the jobs that open
    transactions have locked, by queue and task. `stored` has the stored schedules that are due first, and some of every task.
    `queues` has the queue of each overdue schedule, where it is known. `excused` has the queues and tasks whose long wait
    is only a warning.

    Jobs waiting in a paused queue are not a problem. Under a transfer lock (`seal`), its consequences are not reported.
    """
    warned = [_store_warning(warning, (names or {}).get(warning)) for warning in warnings]
    if seal is not None:
        return [_transfer_locked(seal, counts), *(problem for problem in warned if problem.text != seal.words)]
    paused = {pause.queue: pause for pause in pauses if pause.until is None or pause.until > now}
    paused_counts = [count for count in counts if is_paused(count, paused)]
    counts = [count for count in counts if not is_paused(count, paused)]
    leased = [worker for worker in workers if worker.lease_until > now]
    live = [worker for worker in leased if not worker.crashed]
    waiting = due_counts(counts, now)
    found = _expired_leases([worker for worker in expired_workers(workers, now) if running.get(worker.id)], running, live, now)
    found += [_cannot_store(worker) for worker in {each.name: each for each in leased if each.cannot_store}.values()]
    found += _crashed_workers([worker for worker in leased if not (worker.cannot_store or worker.cannot_prune)], now)
    found += map(_stalled, stalls)
    found += _unserved_queues(waiting, live, max_wait, now)
    # A job with an unknown task is released repeatedly with backoff, so between claims it is scheduled.
    found += _unknown_tasks([count for count in counts if count.state in _DUE or count.state is State.SCHEDULED], live, now)
    found += _awaited_versions([count for count in versions if not is_paused(count, paused)], live, now)
    found += _overdue_schedules(schedules, declared, queues or {}, live, max_wait, now)
    found += _unserved_schedules(stored, live, max_wait, now)
    found += _long_waits(waiting, max_wait, now, locked or {}, excused)
    if max_pause is not None:
        found += _long_pauses(paused.values(), due_counts(paused_counts, now), max_pause, now)
    found += [_cannot_prune(worker) for worker in leased if worker.cannot_prune][:1]
    found += _mixed_versions(live, now)
    return found + warned


def expiring_tasks(periods: Sequence[Period], cancelled: Sequence[JobRow]) -> list[Problem]:
    """Report each task of which many jobs expired in one of the `periods`, unless it works again in a shorter one.

    `periods` has the shortest first, and `cancelled` the latest first.
    """
    found = []
    for task in sorted({task for period in periods for task, activity in period.activity.items() if activity.expired}):
        for period in periods:
            activity = period.activity.get(task, Activity())
            ran = activity.succeeded + activity.failed
            if activity.expired < FAILING_RATE * (ran + activity.expired):
                break
            if activity.expired >= _MIN_EXPIRED:
                text = (
                    f"{activity.expired:,} of the last {ran + activity.expired:,} jobs of {task} expired before they started: "
                    "add workers, check its limits and pauses, or raise its expires"
                )
                sample = next((job.id for job in cancelled if job.task == task and job.expired), None)
                severity = Severity.of(outage=activity.expired >= ran + _OUTAGE_MARGIN)
                found.append(Problem(ProblemKind.EXPIRING, text, activity.expired, task=task, job=sample, severity=severity))
                break
    return found


def retained_period(since: Micros, succeeded: Sequence[JobRow], cancelled: Sequence[JobRow], limit: int) -> Period:
    """Count the successes and expiries among the `limit` latest jobs of each state, as far back as both lists reach."""
    since = max([since, *(jobs[-1].finished_at or 0 for jobs in (succeeded, cancelled) if len(jobs) >= limit)])
    done = Counter(job.task for job in succeeded if (job.finished_at or 0) >= since)
    expired = Counter(job.task for job in cancelled if job.expired and (job.finished_at or 0) >= since)
    return Period(since, {task: Activity(succeeded=done[task], expired=expired[task]) for task in {*done, *expired}})


def completed_period(since: Micros, recorded: Mapping[str, Activity], retained: Period) -> Period:
    """Return the `recorded` history, with the successes and expiries that retained jobs show and it does not have yet."""
    activity = dict(recorded)
    for task, kept in retained.activity.items():
        own = recorded.get(task, Activity())
        activity[task] = replace(own, succeeded=max(own.succeeded, kept.succeeded), expired=max(own.expired, kept.expired))
    return Period(since, activity)


def has_backlog(oldest: Micros, now: Micros) -> bool:
    """Return whether a queue's oldest due job has waited long enough for its depth samples to show a trend."""
    return now - oldest >= _BACKLOG_AFTER


def growing_backlog(queue: str, waiting: int, depths: Sequence[int]) -> list[Problem]:
    """Report a queue that has more due jobs than in any recent sample. A large batch that is being worked off has fewer.

    >>> [len(growing_backlog("mail", 90, depths)) for depths in ([10, 50], [0, 100], [90, 90])]
    [1, 0, 0]
    """
    if len(depths) < 2 or waiting <= max(depths):
        return []
    text = (
        f"the backlog of queue {queue!r} is growing, from {min(depths):,} to {waiting:,} jobs: add workers, or check its limits"
    )
    return [Problem(ProblemKind.BACKLOG, text, waiting, queue=queue, severity=Severity.WARNING)]


def is_draining(waiting: int, depths: Sequence[int]) -> bool:
    """Return whether a backlog is smaller than it was on average since its oldest job became due.

    >>> [is_draining(90, depths) for depths in ([120, 89], [90, 90], [50, 100], [])]
    [True, False, False, False]
    """
    return waiting * len(depths) < sum(depths)


def ends_soon(waiting: int, started: int, span: Micros, limit: Micros) -> bool:
    """Return whether the waiting jobs will all have started within the limit and 15 minutes, if `started` do in each `span`.

    >>> [ends_soon(waiting, 30, 60 * SECOND, 600 * SECOND) for waiting in (300, 301)]
    [True, False]
    """
    return waiting * span <= started * min(limit, RECENT)


def is_held_back(count: Count, counts: Iterable[Count]) -> bool:
    """Return whether a limit holds the first of a task's due jobs in a queue. Workers hold jobs as they reach them."""
    return any(
        (each.queue, each.task, each.state) == (count.queue, count.task, State.HELD) and each.oldest <= count.oldest
        for each in counts
    )


def still_declared(
    keys: Iterable[ScheduleKey], own: Mapping[ScheduleKey, str], live: Sequence[WorkerRow], declarations: Sequence[Declaration]
) -> set[ScheduleKey]:
    """Return those of these schedules that the live workers declare or, while none is alive, that the latest worker did.

    `own` has the queues of the caller's schedules. Its code may be outdated, so it counts only for queues that none of those
    workers serves: their workers may be down, and run another app.
    """
    ids = {worker.id for worker in live}
    current = [each for each in declarations if each.worker.id in ids]
    if not live:
        if not declarations:
            return set(keys)
        current = [max(declarations, key=lambda each: each.at)]
    workers = live or [current[0].worker]
    declared = {key for each in current for key in each.schedules}
    return {key for key in keys if key in declared or (key in own and not any(each.serves(own[key]) for each in workers))}


def stuck_sequence(head: JobRow) -> Problem:
    """Report the sequence whose later jobs wait for this one, which failed."""
    skip = "delete" if head.halted else "cancel"
    text = (
        f"sequence {head.sequence!r} stands still behind a job of {head.task} that failed "
        f"({one_line(head.reason or 'no message')[:200]}): fix and retry that job, or {skip} it"
    )
    redacted = f"a sequence stands still behind job {head.id} of {head.task}, which failed: fix and retry it, or {skip} it"
    return Problem(
        ProblemKind.SEQUENCE,
        text,
        task=head.task,
        queue=head.queue,
        job=head.id,
        severity=Severity.of(outage=head.state.final),
        subject=head.id,
        redacted=redacted,
    )


def stranded_followers(jobs: Sequence[JobRow]) -> list[Problem]:
    """Report, by task, the followers whose parent has been retried without them."""
    advice = "although their parents were retried: revive them with rota jobs retry --stranded, or delete them"
    return [
        Problem(
            ProblemKind.STRANDED, f"jobs of {task} are still cancelled, {advice}", number, task=task, severity=Severity.WARNING
        )
        for task, number in Counter(job.task for job in jobs).most_common()
    ]


def unconfirmed_jobs(jobs: Sequence[JobRow]) -> list[Problem]:
    """Report, by task, the jobs that an interrupted request left pending. Some may be duplicates, so a person decides."""
    examples = {job.task: job.id for job in jobs}
    return [
        Problem(
            ProblemKind.UNCONFIRMED,
            f"jobs of {task}, such as {examples[task]}, are due in the year 2200, because the HTTP API did not "
            "complete their request: repeat the request, or delete each job whose key another job has, and run the "
            "others",
            number,
            task=task,
            job=examples[task],
            severity=Severity.WARNING,
        )
        for task, number in Counter(job.task for job in jobs).most_common()
    ]


def due_counts(counts: Sequence[Count], now: Micros) -> list[Count]:
    """Return the counts of jobs that are due. Without a worker to promote them, due jobs stay scheduled."""
    return [count for count in counts if count.state in _DUE or (count.state is State.SCHEDULED and count.oldest <= now)]


def since_resume(counts: Sequence[Count], resumed: Mapping[str, Micros]) -> list[Count]:
    """Return the counts with `oldest` as the start of the wait: no earlier than when its queue or task was `resumed`."""
    return [
        replace(count, oldest=max(count.oldest, last_resume(count.queue, resumed), resumed.get(pause_name(count.task), 0)))
        for count in counts
    ]


def expired_workers(workers: Sequence[WorkerRow], now: Micros) -> list[WorkerRow]:
    """Return the workers whose lease has expired."""
    return [worker for worker in workers if worker.lease_until <= now]


def _store_warning(text: str, name: StoreWarning | None) -> Problem:
    # Nothing is known about the text of a warning without a name, which comes from a third-party store.
    redacted = None if name else "the store reports a warning: read it with rota check"
    severity = Severity.of(outage=name in _STORE_OUTAGES)
    return Problem(ProblemKind.STORE, text, warning=name, severity=severity, redacted=redacted)


def _transfer_locked(lock: TransferLock, counts: Sequence[Count]) -> Problem:
    text = f"{lock.words}; that is why no job runs here, with or without workers"
    redacted = "a transfer has locked the store, so no job runs here: see rota check for how to finish or undo it"
    return Problem(ProblemKind.SEALED, text, sum(count.jobs for count in counts if count.state not in FINAL), redacted=redacted)


def _join_names(names: Sequence[str]) -> str:
    """
    >>> _join_names(["a", "b"]), _join_names([str(number) for number in range(60)])
    ('a, b', '0, 1, 2, 3, 4, 5, 6, 7, 8, 9 and 50 others')
    """
    others = len(names) - _MAX_LISTED
    return ", ".join(names) if others <= 1 else f"{', '.join(names[:_MAX_LISTED])} and {others} others"


def _expired_leases(
    expired: Sequence[WorkerRow], running: Mapping[str, int], live: Sequence[WorkerRow], now: Micros
) -> list[Problem]:
    return [
        Problem(
            ProblemKind.LEASE,
            f"the lease of worker {worker.name} expired {_ago(worker.lease_until, now)}, and no worker has rescued its jobs: "
            "start a worker",
            running[worker.id],
            severity=Severity.of(outage=not live or now - worker.lease_until >= _RESCUE_GRACE),
            subject=worker.id,
        )
        for worker in expired
    ]


def _ago(time: Micros, now: Micros) -> str:
    return f"{format_seconds(round((now - time) / SECOND))} ago"


def _cannot_store(worker: WorkerRow) -> Problem:
    text = f"worker {worker.name} {one_line(worker.trouble or '')}; its jobs stay running and may run again: see its log"
    redacted = f"worker {worker.name} cannot store outcomes; its jobs stay running and may run again: see its log"
    return Problem(ProblemKind.OUTCOMES, text, subject=worker.name, redacted=redacted)


def _cannot_prune(worker: WorkerRow) -> Problem:
    text = f"worker {worker.name} {one_line(worker.trouble or '')}; the store grows until that is fixed: see its log"
    redacted = f"worker {worker.name} cannot delete finished jobs; the store grows until that is fixed: see its log"
    return Problem(ProblemKind.PRUNING, text, severity=Severity.WARNING, redacted=redacted)


def _crashed_workers(workers: Sequence[WorkerRow], now: Micros) -> list[Problem]:
    found = []
    for worker in workers:
        if worker.trouble is None or worker.outdated or (not worker.crashed and now - worker.started_at >= _CRASH_REPORTED_FOR):
            continue
        since = "it is down until it is restarted" if worker.crashed else "it was restarted"
        found.append(
            Problem(
                ProblemKind.FALLEN,
                f"the embedded worker {worker.name} crashed ({worker.trouble}); {since}: see its log",
                severity=Severity.of(outage=worker.crashed),
                subject=worker.name,
                redacted=f"the embedded worker {worker.name} crashed; {since}: see its log",
            )
        )
    return found


def _stalled(stall: Stall) -> Problem:
    queues = _join_names(sorted({repr(count.queue) for count in stall.waiting}))
    text = (
        f"worker {stall.worker.name} has claimed no job for a minute, although {stall.free_slots} of its "
        f"{stall.worker.concurrency} slots are free and jobs that it can run are due on {queues}: see its log, or restart it"
    )
    return Problem(ProblemKind.STALLED, text, sum(count.jobs for count in stall.waiting), subject=stall.worker.name)


def _unserved_queues(waiting: Sequence[Count], live: Sequence[WorkerRow], limits: WaitLimits, now: Micros) -> list[Problem]:
    late = {count.queue for count in waiting if now - count.oldest >= limits.without_worker(count.queue)}
    if waiting and not live:
        names = _join_names(sorted({repr(count.queue) for count in waiting}))
        text = f"no worker is alive, and jobs wait on {names}: start one with rota worker"
        return [
            Problem(
                ProblemKind.UNSERVED_QUEUE, text, sum(count.jobs for count in waiting), severity=Severity.of(outage=bool(late))
            )
        ]
    served = {queue for queue in {count.queue for count in waiting} if any(worker.serves(queue) for worker in live)}
    jobs: dict[str, int] = {}
    for count in waiting:
        if count.queue not in served:
            jobs[count.queue] = jobs.get(count.queue, 0) + count.jobs
    return [
        Problem(
            ProblemKind.UNSERVED_QUEUE,
            f"no live worker serves queue {queue!r}: {unserved_remedy(queue, live)}",
            number,
            queue=queue,
            severity=Severity.of(outage=queue in late),
        )
        for queue, number in sorted(jobs.items())
    ]


def unserved_remedy(queue: str, live: Sequence[WorkerRow]) -> str:
    """Return what to do about a queue that none of these workers serves."""
    start = f"start one with --queues {quote(queue)}"
    quiet = min((each.name for each in live if each.quiet and each.has_queue(queue)), default=None)
    return start if quiet is None else f"resume a quiet one with rota workers resume {quote(quiet)}, or {start}"


def _unknown_tasks(unfinished: Sequence[Count], live: Sequence[WorkerRow], now: Micros) -> list[Problem]:
    # A job that was released is due again within minutes. One that is due much later may still get its deploy.
    soon = {count.task for count in unfinished if count.oldest < now + _MAX_DEPLOY_DURATION}
    jobs: dict[str, int] = {}
    for count in unfinished:
        serving = [worker for worker in live if worker.serves(count.queue)]
        # An unserved queue is already reported as a problem of its own.
        if serving and not any(count.task in worker.tasks for worker in serving):
            jobs[count.task] = jobs.get(count.task, 0) + count.jobs
    return [
        Problem(
            ProblemKind.UNKNOWN_TASK,
            f"no live worker of its queue knows task {task!r}: deploy its code or delete its jobs",
            number,
            task=task,
            severity=Severity.of(outage=task in soon),
        )
        for task, number in sorted(jobs.items())
    ]


def _awaited_versions(counts: Sequence[VersionCount], live: Sequence[WorkerRow], now: Micros) -> list[Problem]:
    awaiting: dict[str, list[VersionCount]] = {}
    for count in counts:
        # An unserved queue and an unknown task are problems of their own.
        if (highest := highest_version(count.queue, count.task, live)) is not None and highest < count.version:
            awaiting.setdefault(count.task, []).append(count)
    found = []
    for task, own in sorted(awaiting.items()):
        first = min(own, key=lambda count: count.oldest)
        text = (
            f"jobs of {task}, such as {first.job}, began with a version that no live worker of their queue has: "
            f"deploy version {max(count.version for count in own)} or later"
        )
        severity = Severity.of(outage=first.oldest < now + _MAX_DEPLOY_DURATION)
        jobs = sum(count.jobs for count in own)
        found.append(Problem(ProblemKind.TASK_VERSION, text, jobs, task=task, job=first.job, severity=severity))
    return found


def _overdue_schedules(
    schedules: Sequence[ScheduleRow],
    declared: Collection[ScheduleKey],
    queues: Mapping[ScheduleKey, str],
    live: Sequence[WorkerRow],
    limits: WaitLimits,
    now: Micros,
) -> list[Problem]:
    """Report each overdue or new schedule.

    If workers are alive, an undeclared schedule may have been removed and a new one may be about to start, so neither counts.
    """
    rows = {(row.task, row.name): row for row in schedules}

    def problem(task: str, name: str, state: str, *, outage: bool) -> Problem:
        text = f"no worker is running schedule {name} of {task} ({state}): start a worker that declares it, or see its log"
        return Problem(ProblemKind.SCHEDULE, text, task=task, severity=Severity.of(outage=outage), subject=name)

    found = []
    for key, row in rows.items():
        if overdue(row, now) and (not live or key in declared):
            # Without the app's code, a schedule that was removed cannot be told from one that is missed.
            missed = (key in declared or not declared) and now - row.next_at >= limits.without_worker(queues.get(key, ""))
            found.append(problem(*key, f"due {_ago(row.next_at, now)}", outage=missed))
    return found + [problem(*key, "new", outage=False) for key in sorted(declared) if not live and key not in rows]


def _unserved_schedules(
    stored: Sequence[StoredSchedule], live: Sequence[WorkerRow], limits: WaitLimits, now: Micros
) -> list[Problem]:
    """Report the stored schedules whose jobs no live worker can run, and those that are overdue although one could.

    There may be one for each customer, so those of a task and queue are one problem. Their names are the application's data,
    such as an address, so the summary has none.
    """
    groups: dict[tuple[str, str], dict[str, Micros]] = {}
    for each in stored:
        groups.setdefault((each.job.task, each.job.queue), {})[each.state.name] = each.state.next_at
    found = []
    for (task, queue), due in groups.items():
        if not any(task in worker.tasks and worker.serves(queue) for worker in live):
            start, names = "no live worker can run the jobs of stored schedules", f"such as {next(iter(due))} of {task}"
            text, redacted = f"{start} {names} (queue {queue})", f"{start} of {task}"
            remedy = ": start a worker that has the task and serves the queue, or delete the schedules"
            limit = limits.without_worker(queue)
        elif late := [f"{name} of {task} (due {_ago(at, now)})" for name, at in due.items() if now - at >= GRACE]:
            start = "stored schedules are overdue:"
            text, redacted = f"{start} {_join_names(late)}", f"{start} those of {task}"
            remedy, limit = "; upgrade the workers, or see their logs", STARTUP_GRACE
        else:
            continue
        severity = Severity.of(outage=now - min(due.values()) >= limit)
        found.append(
            Problem(ProblemKind.SCHEDULE, text + remedy, task=task, queue=queue, severity=severity, redacted=redacted + remedy)
        )
    return found


def _mixed_versions(live: Sequence[WorkerRow], now: Micros) -> list[Problem]:
    """Report mixed versions: a forgotten old worker does not honour newer features."""
    of_version: dict[str, list[WorkerRow]] = {}
    for worker in live:
        of_version.setdefault(worker.version, []).append(worker)
    since = max((min(worker.started_at for worker in workers) for workers in of_version.values()), default=now)
    if len(of_version) < 2 or now - since < _MAX_DEPLOY_DURATION:
        return []
    who = "; ".join(
        f"{version}: {_join_names(sorted(worker.name for worker in of_version[version]))}" for version in sorted(of_version)
    )
    text = f"workers of several versions of Rota have run side by side for more than an hour, so restart the older ones ({who})"
    return [Problem(ProblemKind.VERSIONS, text, severity=Severity.WARNING)]


def _long_pauses(pauses: Iterable[PauseRow], waiting: Sequence[Count], max_pause: Micros, now: Micros) -> list[Problem]:
    found = []
    for pause in pauses:
        lasted = now - pause.at
        if lasted > max_pause:
            who = f" by {pause.by}" if pause.by else ""
            text = (
                f"{describe_pause(pause.queue)} was paused{who} {format_seconds(round(lasted / SECOND))} ago, "
                f"longer than {format_seconds(max_pause / SECOND)}: resume it with {resume_command(pause.queue)}"
            )
            jobs = sum(count.jobs for count in waiting if is_paused(count, [pause.queue]))
            task = paused_task(pause.queue)
            queue = pause.queue if task is None and pause.queue != ALL_QUEUES else None
            found.append(Problem(ProblemKind.PAUSED, text, jobs, task=task, queue=queue, severity=Severity.of(outage=jobs > 0)))
    return found


def _long_waits(
    waiting: Sequence[Count],
    limits: WaitLimits,
    now: Micros,
    locked: Mapping[tuple[str, str], Sequence[Micros]],
    excused: Container[tuple[str, str]],
) -> list[Problem]:
    found = []
    for count in waiting:
        waited = now - count.oldest
        if (max_wait := limits.of(count.queue)) is not None and waited > max_wait:
            held = count.state is State.HELD
            if held:
                advice = "its limit is full, see rota limits"
            elif any(due <= count.oldest for due in locked.get((count.queue, count.task), ())):
                advice = "an open transaction has enqueued with its key and so locked it; end that one, see pg_stat_activity"
            else:
                advice = "add workers or check what they are running"
            text = (
                f"{count.task} on queue {count.queue!r} has {'been held' if held else 'waited'} "
                f"for {format_seconds(round(waited / SECOND))}, longer than {format_seconds(max_wait / SECOND)}: {advice}"
            )
            severity = Severity.of(outage=(count.queue, count.task) not in excused)
            found.append(Problem(ProblemKind.WAITING, text, count.jobs, task=count.task, queue=count.queue, severity=severity))
    return found
