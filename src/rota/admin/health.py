"""Statistics and health checks, for any store."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Mapping, Sequence
from itertools import islice

from msgspec import Struct
from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros
from rota._utils.dataclass_view import like_dataclass
from rota.admin import history
from rota.admin.counts import all_counts, unfinished_counts
from rota.admin.crashes import is_blamed
from rota.admin.failures import FailingJobs, read_failures, read_retrying
from rota.admin.followers import find_stranded
from rota.admin.hangs import find_hangs, oldest_job
from rota.admin.outages import MAX_EXAMINED, find_outages
from rota.admin.schedules import due_stored, stored_samples
from rota.admin.stalls import stalled_workers
from rota.admin.stopped_schedules import find_stopped_schedules
from rota.model import Count, Filter, JobRow, ScheduleKey, ScheduleRow, State, StoreWarning, WorkerRow
from rota.model.queries import FailedJob
from rota.rules import health as rules
from rota.rules.crashes import describe_crash
from rota.rules.hangs import TaskTraits
from rota.rules.health import Problem, ProblemKind, Severity, due_counts, expired_workers, problems, since_resume
from rota.rules.history import MINUTE
from rota.rules.pauses import is_paused
from rota.rules.pending_requests import PENDING, is_pending
from rota.rules.schedules import new_schedule, overdue
from rota.rules.wait_limits import STARTUP_GRACE, WaitLimits
from rota.stores.base import Feature, Store, supports
from rota.stores.fallback import extended
from rota.stores.previews import previews
from rota.stores.shared.declarations import declarations
from rota.stores.shared.resumes import resume_times
from rota.stores.shared.streaks import read_streaks
from rota.tasks.schedules import ScheduleRegistry

MAX_DUE = 20
"""The most stored schedules that are examined for being overdue."""
_MAX_COUNTED = 500
"""The most running jobs that are counted for each worker whose lease has expired."""
_MAX_UNCONFIRMED = 1_000
"""The most jobs that are examined for being left pending by a request."""
_MAX_TRENDS = 10
"""The most queues that are examined one by one."""
_MAX_REPAIRS = 50
"""The most sequences, crashing jobs and tasks with a long wait, that are examined one by one."""


@like_dataclass
class Stats(Struct, frozen=True):
    """A summary of a deployment's jobs and workers."""

    states: dict[State, int]
    """The number of jobs in each state. Every state has an entry."""
    counts: list[Count]
    """The number of jobs by queue, task and state."""
    oldest_wait: Micros | None
    """How long the oldest due job has waited, in microseconds, or `None` if no job is due."""
    workers: list[WorkerRow]
    facts: dict[str, str | int | float]
    """The store's own details, such as its kind and size."""


def stats(store: Store, now: Micros | None) -> Stats:
    """Return current statistics. They come from several reads, so they are not a consistent snapshot."""
    counts = all_counts(store)
    health = store.vitals()
    states = dict.fromkeys(State, 0)
    for count in counts:
        states[count.state] += count.jobs
    current = health.now if now is None else now
    resumed = resume_times(store, store.pauses(), current)
    waiting = [count.oldest for count in since_resume(due_counts(counts, current), resumed)]
    oldest = max(0, current - min(waiting)) if waiting else None
    return Stats(states, counts, oldest, store.workers(), health.facts)


def check(
    store: Store,
    max_wait: WaitLimits,
    now: Micros | None,
    max_pause: Micros | None = None,
    registry: ScheduleRegistry | None = None,
    ignore: Container[str] = (),
    counts: Sequence[Count] | None = None,
    *,
    long_lived: bool = False,
) -> list[Problem]:
    """Return the problems that `rota.rules.health` finds. A `max_pause` of `None` disables that check.

    Reads no finished job. Pass the result of `unfinished_counts` as `counts` to avoid reading it again.
    A `long_lived` process may have missed a deploy, so the workers' schedules replace those in its `registry`.
    """
    health = store.vitals()
    if StoreWarning.DISK_FULL not in ignore and (full := extended(store).full_disk()):
        health = replace(health, warnings=[full, *health.warnings], names={**health.names, full: StoreWarning.DISK_FULL})
    current = health.now if now is None else now
    workers = store.workers()
    running = {
        worker.id: len(previews(store).find(Filter((State.RUNNING,), worker=worker.claims_as), _MAX_COUNTED))
        for worker in expired_workers(workers, current)
    }
    counts = unfinished_counts(store, current) if counts is None else counts
    pauses, lock = store.pauses(), extended(store).sealed()
    if max_wait.by_queue or any(current - count.oldest >= STARTUP_GRACE for count in due_counts(counts, current)):
        counts = since_resume(counts, resume_times(store, pauses, current))
    _, schedules = store.schedules(now)
    queues = _own_queues(registry)
    declared = set(queues)
    if long_lived:
        declared = current_schedules(store, schedules, registry, workers, current)
        schedules = [row for row in schedules if (row.task, row.name) in declared]
    if registry is not None:  # a schedule whose end has passed needs no worker to register it
        unseen = (declared & registry.entries.keys()) - {(row.task, row.name) for row in schedules}
        declared -= {key for key in unseen if new_schedule(key[0], registry.entries[key].cron, "", current).ended}
    for row in schedules if max_wait.by_queue else ():
        if overdue(row, current) and (defaults := store.declared(row.task)) is not None:
            queues.setdefault((row.task, row.name), defaults.queue)
    locked: dict[tuple[str, str], list[Micros]] = {}
    late = [count for count in due_counts(counts, current) if max_wait.is_exceeded(count.queue, current - count.oldest)]
    if late:
        for job in extended(store).locked_jobs():
            locked.setdefault((job.queue, job.task), []).append(job.due)
    found = problems(
        counts,
        workers,
        running,
        health.warnings,
        max_wait,
        current,
        pauses,
        max_pause,
        lock,
        schedules,
        declared,
        health.names,
        locked=locked,
        stored=[] if ProblemKind.SCHEDULE in ignore else [*due_stored(store, MAX_DUE, now), *stored_samples(store)],
        stalls=[] if lock is not None or ProblemKind.STALLED in ignore else stalled_workers(store, counts, workers, current),
        versions=[] if ProblemKind.TASK_VERSION in ignore else extended(store).version_counts(),
        queues=queues,
        excused=_excused(store, late, counts, max_wait, current),
    )
    if lock is None and ProblemKind.UNCONFIRMED not in ignore and any(count.state is State.SCHEDULED for count in counts):
        ids = extended(store).scheduled_at(PENDING, _MAX_UNCONFIRMED)
        found += rules.unconfirmed_jobs(list(filter(is_pending, previews(store).get(ids)))) if ids else []
    return [problem for problem in found if problem.name not in ignore]


def current_schedules(
    store: Store, rows: Sequence[ScheduleRow], registry: ScheduleRegistry | None, workers: Sequence[WorkerRow], now: Micros
) -> set[ScheduleKey]:
    """Return the schedules among `rows` and in the `registry` that no deploy has removed, as far as that has an effect yet."""
    own, live = _own_queues(registry), [worker for worker in workers if worker.lease_until > now and not worker.crashed]
    punctual = {(row.task, row.name) for row in rows if not overdue(row, now)}
    in_doubt = {*own, *((row.task, row.name) for row in rows)} - punctual
    return punctual | rules.still_declared(in_doubt, own, live, declarations(store) if in_doubt else ())


def _own_queues(registry: ScheduleRegistry | None) -> dict[ScheduleKey, str]:
    return {} if registry is None else {key: entry.job.queue for key, entry in registry.entries.items()}


def _excused(
    store: Store, late: Sequence[Count], counts: Sequence[Count], limits: WaitLimits, now: Micros
) -> set[tuple[str, str]]:
    """Return the queue and task of those `late` jobs whose backlog shrinks, and that start soon or are held back on purpose."""
    since = {count.queue: count.oldest for count in sorted(late, key=lambda count: -count.oldest)}
    excused: list[Count] = []
    for queue, oldest in islice(since.items() if supports(store, Feature.HISTORY) else (), _MAX_TRENDS):
        waiting = sum(count.jobs for count in counts if count.queue == queue and count.state in (State.QUEUED, State.HELD))
        points = _minutes(store, queue, oldest, now)
        if not rules.is_draining(waiting, _depths(points)):
            continue
        own = [count for count in late if count.queue == queue]
        started = sum(point.activity.attempts - point.activity.released - point.activity.lost for point in points)
        if rules.ends_soon(waiting, started, len(points) * MINUTE, limits.of(queue) or 0):
            excused += own
        else:
            excused += [count for count in own if rules.is_held_back(count, counts)]
            excused += _outranked(store, [count for count in own if count not in excused])
    return {(each.queue, each.task) for each in late} - {(each.queue, each.task) for each in set(late) - set(excused)}


def _outranked(store: Store, late: Sequence[Count]) -> list[Count]:
    """Return those counts of one queue whose oldest job has a lower priority than the default, or than the running jobs."""
    view = previews(store)
    running = view.find(Filter((State.RUNNING,), queue=late[0].queue), _MAX_TRENDS) if late else []
    ahead = max(0, min((job.priority for job in running), default=0))
    return [count for count in late[:_MAX_REPAIRS] if (job := oldest_job(view, count)) is not None and job.priority < ahead]


def _minutes(store: Store, queue: str, since: Micros, now: Micros) -> list[history.Point]:
    """Return a queue's last 15 whole minutes, as far as they are after `since` and a worker was alive."""
    points = history.series(store, rules.RECENT / SECOND, None, queue, None, now).points[:-1]
    return [point for point in points if point.depth is not None and point.at > since]


def _depths(points: Sequence[history.Point]) -> list[int]:
    return [point.depth.waiting for point in points if point.depth is not None]


def check_jobs(
    store: Store,
    now: Micros | None,
    ignore: Container[str] = (),
    counts: Sequence[Count] | None = None,
    failing: FailingJobs | None = None,
    tasks: Mapping[str, TaskTraits] | None = None,
) -> list[Problem]:
    """Return the problems of the kinds in `JOB_PROBLEMS`. Every read is bounded. `tasks` are the app's, for their options."""
    current = store.vitals().now if now is None else now
    counts = unfinished_counts(store, now) if counts is None else counts
    failing = failing or read_failures(store, read_retrying(store))
    retrying, has_history = failing.retrying or [], supports(store, Feature.HISTORY)
    cancelled = previews(store).latest(State.CANCELLED, MAX_EXAMINED)
    streaks = read_streaks(store)
    found = find_outages(store, failing, cancelled, streaks, current)
    found += _crashing(store, [*retrying, *failing.failed], tasks or {}, current)
    hangs, hung = find_hangs(store, counts, tasks or {}, current)
    retried = _rows(store, retrying[-MAX_EXAMINED:])
    found += hangs + find_stopped_schedules(store, hung, retried, counts, streaks, current)
    if has_history:
        # More workers or wider limits, the advice for a growing backlog, may not help a stuck queue.
        stuck = {each.queue for each in found if each.trouble is ProblemKind.STUCK_QUEUE and each.name not in ignore}
        found += _backlogs(store, [count for count in counts if count.queue not in stuck], current)
    heads = [*_sequence_heads(store, retried), *_sequence_heads(store, _rows(store, failing.failed[:MAX_EXAMINED]))]
    found += map(rules.stuck_sequence, heads)
    found += rules.stranded_followers(_stranded(store, cancelled))
    return [problem for problem in found if problem.name not in ignore]


def stranded_jobs(store: Store) -> list[JobRow]:
    """Return those of the 500 jobs that were cancelled last whose parent has been retried since."""
    return _stranded(store, previews(store).latest(State.CANCELLED, MAX_EXAMINED))


def _stranded(store: Store, cancelled: list[JobRow]) -> list[JobRow]:
    stranded = set(find_stranded(store, cancelled))
    return [job for job in cancelled if job.id in stranded]


def _crashing(store: Store, failing: Sequence[FailedJob], tasks: Mapping[str, TaskTraits], now: Micros) -> list[Problem]:
    """Name the jobs that have recently killed a worker."""
    ids = [job.id for job in failing if job.error_type == "WorkerLost" and now - job.failed_at < rules.FAILURE_REPORTED_FOR]
    found = []
    jobs = previews(store).get(ids) if ids else []
    for job in islice((job for job in jobs if is_blamed(store, job)), _MAX_REPAIRS):
        evidence = describe_crash(job.task, job.task in tasks and tasks[job.task].isolated)
        text, severity = f"job {job.id} of {job.task} kills its workers: {evidence}", Severity.of(outage=not job.state.final)
        found.append(Problem(ProblemKind.CRASHING, text, task=job.task, job=job.id, severity=severity, subject=job.id))
    return found


def _backlogs(store: Store, counts: Sequence[Count], now: Micros) -> list[Problem]:
    pauses = store.pauses()
    paused = {pause.queue for pause in pauses if pause.until is None or pause.until > now}
    due = since_resume(
        [count for count in counts if count.state in (State.QUEUED, State.HELD)], resume_times(store, pauses, now)
    )
    late = {count.queue for count in due if not is_paused(count, paused) and rules.has_backlog(count.oldest, now)}
    waiting = Counter[str]()
    for count in due:
        waiting[count.queue] += count.jobs if count.queue in late else 0
    found = []
    for queue, jobs in (+waiting).most_common(_MAX_TRENDS):
        found += rules.growing_backlog(queue, jobs, _depths(_minutes(store, queue, 0, now)))
    return found


def _rows(store: Store, jobs: Sequence[FailedJob]) -> list[JobRow]:
    return previews(store).get([job.id for job in jobs]) if jobs else []


def _sequence_heads(store: Store, jobs: Sequence[JobRow]) -> list[JobRow]:
    """Return those of these jobs for which the next job of their sequence waits."""
    return [
        job
        for job in [job for job in jobs if job.sequence is not None and (job.halted or not job.state.final)][:_MAX_REPAIRS]
        if (followers := extended(store).followers(job.id, _MAX_TRENDS))
        and any(each.blocked and each.sequence == job.sequence for each in previews(store).get(followers))
    ]
