"""Queues: their backlog, when it will be gone, and pausing."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal

from werkzeug.wrappers import Response

from rota._utils.clock import SECOND, Micros
from rota.admin import Summary, UnfinishedCount
from rota.admin import queues as admin
from rota.admin.counts import due_counts, since_resume
from rota.admin.health.problems.hangs import usual_activity
from rota.admin.limits import list_limits
from rota.dashboard import forms
from rota.dashboard.formats import duration
from rota.dashboard.page import Page
from rota.model import NEVER, Backlog, PauseRow, State
from rota.rules.limits.forecasts import time_to_admit
from rota.rules.limits.status import LimitStatus
from rota.rules.queues.pauses import ALL_QUEUES, EVERY
from rota.stores.base import Feature, supports
from rota.stores.fallback import extended
from rota.stores.shared.resumes import resume_times

_WINDOW = 300
"""The seconds of history on which rates and forecasts are based."""
_MINUTE = 60 * SECOND
_MAX_BACKLOGS = 10
_MAX_TRENDS = 10
"""The most queues whose depth history one page reads."""


@dataclass
class BacklogRow:
    """The unfinished jobs of a queue, or of a task in a queue."""

    name: str
    states: Counter[State]
    waiting: int
    """The jobs that are due: queued, held, or scheduled and overdue."""
    waiting_since: Micros | None


@dataclass
class QueueRow(BacklogRow):
    pause: PauseRow | None
    workers: int
    per_minute: float
    """The recent rate at which its jobs finish."""
    failing: int
    """The jobs that have failed or wait for a retry."""
    empty_in: Micros | Literal["growing"] | None = None
    limited: bool = False
    """Whether a limit decides `empty_in`."""


_ORDERS: dict[str, Callable[[QueueRow], Any]] = {
    "name": lambda row: row.name,
    "waiting": lambda row: row.waiting,
    "running": lambda row: row.states[State.RUNNING],
    "scheduled": lambda row: row.states[State.SCHEDULED],
    "failing": lambda row: row.failing,
    "wait": lambda row: -(row.waiting_since or NEVER),
    "rate": lambda row: row.per_minute,
}


def index(page: Page) -> Response:
    activity = {each.name: each for each in page.app.history_by("queue", 3_600)} if page.has_history else {}
    rows, order = forms.sorted_rows(page.request.args, queue_rows(page), _ORDERS, "name")
    return page.render("queues.html", queues=rows, order=order, activity=activity, backlogs=_backlogs(page, rows))


def _backlogs(page: Page, rows: list[QueueRow]) -> list[tuple[str, Backlog]]:
    """Return the fairness keys that have the most due jobs in the longest queues, each with its queue."""
    longest = sorted((row for row in rows if row.waiting), key=lambda row: -row.waiting)[:_MAX_BACKLOGS]
    found = [(row.name, each) for row in longest for each in extended(page.store).backlogs(row.name, _MAX_BACKLOGS)]
    return sorted(found, key=lambda entry: -entry[1].jobs)[:_MAX_BACKLOGS]


def pause(page: Page) -> Response:
    queue, seconds = page.request.form["queue"], forms.integer(page.request.form, "seconds")
    admin.pause(page.store, queue, seconds, page.operator, page.app.now())
    length = "" if seconds is None else f" for {duration(seconds * SECOND)}"
    page.audit("pause", f"paused {admin.describe_queue(queue)}{length}")
    if queue == EVERY and (warning := admin.pause_warning(page.app, queue)):
        return page.redirect("queues", f"Paused every queue{length}, but {warning}.", succeeded=False)
    return page.redirect("queues", f"Paused {admin.describe_queue(queue)}{length}. Running jobs continue.")


def resume(page: Page) -> Response:
    queue = page.request.form["queue"]
    if not admin.resume(page.store, queue, page.app.now()):
        subject = "There was no pause of every queue" if queue == EVERY else f"Queue {queue!r} was not paused"
        return page.redirect("queues", f"{subject}.", succeeded=False)
    page.audit("resume", f"resumed {admin.describe_queue(queue)}")
    if queue == EVERY:
        return page.redirect("queues", "Ended the pause of every queue. Queues that were paused by name stay paused.")
    return page.redirect("queues", f"Resumed queue {queue!r}{', but every queue is paused' if page.pause_of_all else ''}.")


def queue_rows(page: Page) -> list[QueueRow]:
    """Return every queue that has unfinished jobs or recent activity, is paused, or is named by a task or a worker."""
    stored = page.store.pauses()
    pauses = {each.queue for each in admin.active_pauses(stored, page.now)} - {ALL_QUEUES}
    resumed = resume_times(page.store, stored, page.now)
    recent = {each.name: each for each in page.app.history_by("queue", _WINDOW)} if page.has_history else {}
    counts: defaultdict[str, list[UnfinishedCount]] = defaultdict(list)
    for count in page.counts:
        counts[count.queue].append(count)
    failing = Counter(job.queue for job in page.retrying)
    for finished in page.all_counts:
        if finished.state is State.FAILED:
            failing[finished.queue] += finished.jobs
    names = {*counts, *failing, *pauses, *recent, *(task.options.queue for task in page.app.tasks.values())}
    names.update(name for worker in page.workers for name in worker.queues or ())
    rows = [
        QueueRow(
            **vars(_backlog_row(name, counts[name], resumed, page.now)),
            pause=admin.queue_pause(name, stored, page.now),
            workers=sum(worker.serves(name) for worker in page.live_workers),
            per_minute=_finished_per_minute(recent[name], page.now) if name in recent else 0,
            failing=failing[name],
        )
        for name in sorted(names)
    ]
    draining = [row for row in rows if row.waiting and row.per_minute and row.workers and not row.pause]
    for rank, row in enumerate(sorted(draining, key=lambda row: -row.waiting)):
        row.empty_in = forecast(row.waiting, row.per_minute, [], page.now)
        if rank < _MAX_TRENDS and row.waiting > row.per_minute:
            points = page.app.history(_WINDOW, queue=row.name).points
            samples = [(point.at, point.depth.waiting) for point in points if point.depth is not None]
            row.empty_in = forecast(row.waiting, row.per_minute, samples, page.now)
    _apply_limits(page, [row for row in rows if row.waiting and row.workers and not row.pause], counts)
    return rows


def task_backlogs(page: Page, queue: str) -> list[BacklogRow]:
    """Return the tasks that have unfinished jobs in a queue, those with the most due jobs first."""
    counts: defaultdict[str, list[UnfinishedCount]] = defaultdict(list)
    for count in page.counts:
        if count.queue == queue:
            counts[count.task].append(count)
    resumed = resume_times(page.store, page.store.pauses(), page.now) if counts else {}
    rows = [_backlog_row(task, own, resumed, page.now) for task, own in counts.items()]
    return sorted(rows, key=lambda row: (-row.waiting, -row.states.total(), row.name))


def _backlog_row(name: str, counts: Sequence[UnfinishedCount], resumed: Mapping[str, Micros], now: Micros) -> BacklogRow:
    states: Counter[State] = Counter()
    for count in counts:
        states[count.state] += count.jobs
    waiting = states[State.QUEUED] + states[State.HELD] + sum(count.overdue for count in counts)
    since = min((count.oldest for count in since_resume(due_counts(counts, now), resumed)), default=None)
    return BacklogRow(name, states, waiting, since)


def _apply_limits(page: Page, rows: Sequence[QueueRow], counts: Mapping[str, Sequence[UnfinishedCount]]) -> None:
    """Raise each forecast to the time that the queue's limits need. Its recent rate may come from a burst or other tasks."""
    limited = {name for name, task in page.app.tasks.items() if task.limits}
    rows = [
        row
        for row in rows
        if row.empty_in != "growing" and (row.states[State.HELD] or any(count.task in limited for count in counts[row.name]))
    ]
    if not rows or not supports(page.store, Feature.LIMIT_STATUS):
        return
    fullest: dict[str, LimitStatus] = {}
    for partition in list_limits(page.store, page.app._limit_registry, page.now):
        fullest.setdefault(partition.name, partition)
    declared = {} if page.app._limit_registry is None else page.app._limit_registry.declared()
    run_times = {task: activity.run.mean for task, activity in usual_activity(page.store).items()}
    recent = {each.name: each for each in page.app.history_by("task", _WINDOW)} if page.has_history else {}
    for row in rows:
        due = [count for count in counts[row.name] if count.state in (State.QUEUED, State.HELD)]
        times: list[Micros | None] = []
        for limit in fullest.values():
            if own := [count for count in due if count.task in limit.tasks]:
                jobs = sum(count.jobs for count in own)
                if declared[limit.name].key is not None:  # only held jobs are counted by key
                    jobs = min(jobs, limit.held)
                run_time = run_times.get(max(own, key=lambda count: count.jobs).task)
                if (time := time_to_admit(limit, jobs, run_time, page.now)) is not None or limit.held:
                    times.append(time)
        for count in due:
            if count.state is State.HELD and count.task not in limited:  # without its code, only its own rate is known
                rate = _finished_per_minute(recent[count.task], page.now) if count.task in recent else 0
                times.append(round(count.jobs / rate * _MINUTE) if rate else None)
        needed = max((time for time in times if time is not None), default=0)
        if None in times:
            row.empty_in = None
        elif needed > (row.empty_in if isinstance(row.empty_in, int) else 0):
            row.empty_in, row.limited = needed, True


def forecast(waiting: int, per_minute: float, depths: list[tuple[Micros, int]], now: Micros) -> Micros | Literal["growing"]:
    """Estimate the time until a queue is empty. `depths`, its recent samples from the oldest on, account for new arrivals.

    >>> forecast(600, 100, [], now=0) / _MINUTE
    6.0
    >>> forecast(600, 100, [(0, 700)], now=2 * _MINUTE) / _MINUTE
    12.0
    >>> forecast(600, 100, [(0, 500)], now=2 * _MINUTE)
    'growing'
    """
    without_arrivals = round(waiting / per_minute * _MINUTE)
    if not depths or now - depths[0][0] < _MINUTE:
        return without_arrivals
    peak, at = max((depth, at) for at, depth in depths)
    return "growing" if peak <= waiting else max(without_arrivals, round(waiting * (now - at) / (peak - waiting)))


def _finished_per_minute(recent: Summary, now: Micros) -> float:
    """Return the rate since the queue's first activity in the window, so that idle time before a burst does not count."""
    first = next((index for index, attempts in enumerate(recent.attempts) if attempts), 0)
    elapsed = max(10 * SECOND, now - recent.start - first * recent.step)
    return (recent.activity.succeeded + recent.activity.failed + recent.activity.cancelled) * _MINUTE / elapsed
