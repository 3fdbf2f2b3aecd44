"""Figures for each task."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable
from dataclasses import dataclass

from werkzeug.wrappers import Response

from rota.admin import Activity, Summary
from rota.codec.values import brief
from rota.dashboard.charts import PERIODS, period_of
from rota.dashboard.page import Page
from rota.errors import ConfigError
from rota.model import State


@dataclass(frozen=True)
class TaskRow:
    name: str
    waiting: int
    """The jobs that are due: queued, held, or scheduled and overdue."""
    held: int
    running: int
    summary: Summary | None

    @property
    def activity(self) -> Activity:
        return Activity() if self.summary is None else self.summary.activity


_ORDERS: dict[str, Callable[[TaskRow], float | None]] = {
    "name": lambda row: 0,
    "waiting": lambda row: row.waiting,
    "running": lambda row: row.running,
    "attempts": lambda row: row.activity.attempts,
    "failures": lambda row: row.activity.failure_rate,
    "p50": lambda row: row.activity.run.percentile(50),
    "p95": lambda row: row.activity.run.percentile(95),
    "p99": lambda row: row.activity.run.percentile(99),
    "wait": lambda row: row.activity.wait.percentile(95),
}


def index(page: Page) -> Response:
    period, order = period_of(page.request.args), page.request.args.get("sort") or "attempts"
    if order not in _ORDERS:
        raise ConfigError(f"sort={brief(order)}: use one of {', '.join(_ORDERS)}")
    summaries = {each.name: each for each in page.app.history_by("task", PERIODS[period])} if page.has_history else {}
    counts: defaultdict[str, Counter[str]] = defaultdict(Counter)
    for count in page.counts:
        counts[count.task].update({count.state: count.jobs, "overdue": count.overdue})
    rows = []
    for name in {*counts, *summaries, *page.app.tasks, *(task for worker in page.workers for task in worker.tasks)}:
        own = counts[name]
        waiting = own[State.QUEUED] + own[State.HELD] + own["overdue"]
        rows.append(TaskRow(name, waiting, own[State.HELD], own[State.RUNNING], summaries.get(name)))
    rows.sort(key=lambda row: (-(_ORDERS[order](row) or 0), row.name))
    return page.render("tasks.html", tasks=rows, period=period, order=order)
