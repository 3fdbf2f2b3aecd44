"""The overview: problems, current counts, charts and queues."""

from __future__ import annotations

from collections import Counter

from werkzeug.wrappers import Response

from rota.admin import finished_counts, health
from rota.dashboard.charts import PERIODS, history_charts, period_of
from rota.dashboard.page import Page
from rota.dashboard.views.queues import queue_rows

_MAX_QUEUES = 8


def show(page: Page) -> Response:
    values, site, app = page.request.args, page.site, page.app
    period, queue, task = period_of(values), values.get("queue") or None, values.get("task") or None
    declared = () if app.schedule_registry is None else app.schedule_registry.entries
    problems = health.check(page.store, site.max_wait, app.now(), site.max_pause, declared, site.ignore, counts=page.counts)
    states: Counter[str] = Counter()
    for count in (*page.counts, *finished_counts(page.store)):
        if queue in (None, count.queue) and task in (None, count.task):
            states[count.state] += count.jobs
    series = app.history(PERIODS[period], queue=queue, task=task) if page.has_history else None
    queues = [] if task else [row for row in queue_rows(page) if queue in (None, row.name)]
    return page.render(
        "overview.html",
        period=period,
        scope={"queue": queue, "task": task},
        problems=problems,
        states=states,
        activity=None if series is None else series.total,
        charts=[] if series is None else history_charts(series, page.now, of_task=task is not None),
        queues=sorted(queues, key=lambda row: -row.waiting)[:_MAX_QUEUES],
        all_queues=len(queues),
    )
