"""Figures for each task, and pausing."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from werkzeug.wrappers import Response

from rota._utils.clock import SECOND
from rota.admin import Activity, Summary
from rota.admin.queues import pause_task, task_pause_warning
from rota.dashboard import forms
from rota.dashboard.actions import pause_subject
from rota.dashboard.charts import PERIODS, period_of
from rota.dashboard.formats import duration
from rota.dashboard.page import RUNNING_AT_PAUSE, Page, Subject
from rota.dashboard.urls import local_url
from rota.model import State


@dataclass(frozen=True)
class TaskRow:
    name: str
    waiting: int
    """The jobs that are due: queued, held, or scheduled and overdue."""
    held: int
    running: int
    retrying: int
    failed: int
    summary: Summary | None
    size: int | None
    """The most items in a call, if the app declares the task as a batch."""

    @property
    def activity(self) -> Activity:
        return Activity() if self.summary is None else self.summary.activity

    @property
    def per_call(self) -> float:
        return self.activity.items / (self.activity.calls or 1)


_ORDERS: dict[str, Callable[[TaskRow], Any]] = {
    "name": lambda row: row.name,
    "waiting": lambda row: row.waiting,
    "running": lambda row: row.running,
    "retrying": lambda row: row.retrying,
    "failed": lambda row: row.failed,
    "attempts": lambda row: row.activity.attempts,
    "failures": lambda row: row.activity.failure_rate or 0,
    "p50": lambda row: row.activity.run.percentile(50) or 0,
    "p95": lambda row: row.activity.run.percentile(95) or 0,
    "p99": lambda row: row.activity.run.percentile(99) or 0,
    "wait": lambda row: row.activity.wait.percentile(95) or 0,
}


def index(page: Page) -> Response:
    period = period_of(page.request.args)
    summaries = {each.name: each for each in page.app.history_by("task", PERIODS[period])} if page.has_history else {}
    counts: defaultdict[str, Counter[str]] = defaultdict(Counter)
    for count in page.all_counts:
        if count.state is State.FAILED or not count.state.final:
            counts[count.task][count.state] += count.jobs
    for due in page.counts:
        counts[due.task]["overdue"] += due.overdue
    retrying = Counter(job.task for job in page.retrying.jobs)
    seen = {*counts, *summaries, *page.paused_tasks}
    rows = []
    for name in (names := page.task_names(sorted(seen, key=lambda name: (-counts[name].total(), name)))):
        own = counts[name]
        waiting = own[State.QUEUED] + own[State.HELD] + own["overdue"]
        size = task.batching.size if (task := page.app.tasks.get(name)) is not None and task.batching is not None else None
        held, running, failed = own[State.HELD], own[State.RUNNING], own[State.FAILED]
        rows.append(TaskRow(name, waiting, held, running, retrying[name], failed, summaries.get(name), size))
    rows, order = forms.sorted_rows(page.request.args, rows, _ORDERS, "attempts")
    return page.render("tasks.html", tasks=rows, period=period, order=order, omitted=len(seen - names))


def current_pause(page: Page) -> list[Subject]:
    task = page.request.form["task"]
    return [pause_subject(f"task {task!r}", page.paused_tasks[task])] if task in page.paused_tasks else []


def pause(page: Page) -> Response:
    task = page.request.form["task"]
    seconds = forms.integer(page.request.form, "seconds")
    pause_task(page.store, task, seconds, page.operator, page.app.now())
    length = "" if seconds is None else f" for {duration(seconds * SECOND)}"
    page.audit("pause", f"paused task {task!r}{length}")
    warning = task_pause_warning(page.app, task)
    message = f"Paused task {task!r}{length}" + (f", but {warning}." if warning else f". {RUNNING_AT_PAUSE}")
    return page.redirect(local_url("", task=task), message, succeeded=not warning)


def resume(page: Page) -> Response:
    task = page.request.form["task"]
    if not page.app.resume_task(task):
        return page.redirect(local_url("", task=task), f"Task {task!r} was not paused.", succeeded=False)
    page.audit("resume", f"resumed task {task!r}")
    return page.redirect(local_url("", task=task), f"Resumed task {task!r}.")
