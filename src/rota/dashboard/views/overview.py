"""The overview: problems, current counts, charts and queues."""

from __future__ import annotations

from collections import Counter

from msgspec.structs import replace
from werkzeug.wrappers import Response

from rota._utils.commands import with_program
from rota.admin import Problem
from rota.admin.arguments import can_enqueue
from rota.admin.counts import DUE_STATES
from rota.admin.health import check
from rota.admin.health.problems.kinds import HANGS, Severity, most_severe_first
from rota.admin.messages.signal_waits import Waits, read_waits
from rota.admin.queues import active_pauses
from rota.admin.search import Search
from rota.dashboard.charts import PERIODS, history_charts, period_of
from rota.dashboard.formats import plural
from rota.dashboard.page import Page
from rota.dashboard.views.failures import refused_samples
from rota.dashboard.views.queues import QueueRow, queue_rows, task_backlogs
from rota.model import State
from rota.rules.queues.pauses import is_queue_paused

_MAX_QUEUES = 8
_MAX_GROUPS = 5
_MAX_TASKS = 20
_MAX_ALIKE = 5
"""The most problems of one kind that are listed."""


def show(page: Page) -> Response:
    values, app = page.request.args, page.app
    period = period_of(values)
    queue = values.get("queue") or None
    task = values.get("task") or None
    problems = problems_of(page)
    pairs = {
        (count.queue, count.task) for count in page.all_counts if queue in (None, count.queue) and task in (None, count.task)
    }
    if queue or task:
        queues_in, tasks_in = {None, queue, *(pair[0] for pair in pairs)}, {None, task, *(pair[1] for pair in pairs)}
        problems = [problem for problem in problems if problem.queue in queues_in and problem.task in tasks_in]
    if page.declared_tasks:
        problems.sort(key=lambda problem: problem.task is not None and problem.task not in page.declared_tasks)
    by_severity = {severity: [each for each in problems if each.severity is severity] for severity in Severity}
    series = app.history(PERIODS[period], queue=queue, task=task) if page.has_history else None
    queues = [] if task else [row for row in queue_rows(page) if queue in (None, row.name)]
    backlogs = task_backlogs(page, queue) if queue and not task else []
    groups = page.failures(Search((), queue, task)).groups[:_MAX_GROUPS] if queue or task else []
    return page.render(
        "overview.html",
        period=period,
        scope={"queue": queue, "task": task},
        problems={severity: _first_of_each_kind(alike) for severity, alike in by_severity.items() if alike},
        pauses=pauses_of(page, queues, task),
        queue_pause=queues[0].pause if queue and queues else None,
        hangs=HANGS,
        signals=(read_waits(page.store) if any(count.state == "scheduled" for count in page.counts) else Waits()).summary(),
        backlogs=backlogs[:_MAX_TASKS],
        all_backlogs=len(backlogs),
        can_enqueue=task in app.tasks and can_enqueue(app.tasks[task]),
        all_problems={severity: len(alike) for severity, alike in by_severity.items()},
        states=page.totals(queue, task),
        paused=_paused_jobs(page, queue, task),
        groups=groups,
        refused_groups=refused_samples(page, groups),
        refused_problems=refused_samples(page, problems=problems),
        activity=None if series is None else series.total,
        charts=[] if series is None else history_charts(series, page.now, of_task=task is not None),
        queues=sorted(queues, key=lambda row: -row.waiting)[:_MAX_QUEUES],
        all_queues=len(queues),
    )


def problems_of(page: Page) -> list[Problem]:
    site, app, store = page.site, page.app, page.permitted_store
    problems = check.check_jobs(store, app.now(), site.ignore, page.counts, page.failing, app.tasks, redactor=site.redactor)
    problems += check.check(
        store, site.max_wait, app.now(), site.max_pause, app._core.schedule_registry, site.ignore, counts=page.counts
    )
    return [replace(each, text=with_program(each.text, page.program)) for each in most_severe_first(problems)]


def pauses_of(page: Page, queues: list[QueueRow], task: str | None = None) -> str:
    """Describe the pauses of these queues, and of this task or of any. A pause is no problem, but it stops jobs."""
    paused = sum(queue.pause is not None for queue in queues)
    tasks = sum(task in (None, name) for name in page.paused_tasks)
    if page.pause_of_all or 0 < paused == len(queues) or (task and tasks):
        return "Paused"
    parts = [plural(number, noun) for number, noun in ((paused, "queue"), (tasks, "task")) if number]
    return f"{' and '.join(parts)} paused" if parts else ""


def _paused_jobs(page: Page, queue: str | None, task: str | None) -> Counter[State]:
    """Return the number of due jobs whose queue, task or limit is paused, by state."""
    queues = {pause.queue for pause in active_pauses(page.store.pauses(), page.now)}
    paused: Counter[State] = Counter()
    for count in page.counts:
        if queue in (None, count.queue) and task in (None, count.task):
            are_all_paused = is_queue_paused(count.queue, queues) or count.task in page.paused_tasks
            due = count.jobs if count.state in DUE_STATES else count.overdue
            paused[count.state] += due if are_all_paused else count.paused
    return paused


def _first_of_each_kind(problems: list[Problem]) -> list[Problem]:
    kinds: dict[str, list[Problem]] = {}
    for problem in problems:
        kinds.setdefault(problem.name, []).append(problem)
    return [problem for alike in kinds.values() for problem in alike[:_MAX_ALIKE]]
