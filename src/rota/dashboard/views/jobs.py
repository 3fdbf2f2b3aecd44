"""The job list and the page of one job."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from werkzeug.wrappers import Response

from rota._utils.ids import is_id
from rota.admin import Search, SearchPage, finished_counts, search_jobs
from rota.admin.explain import explanation
from rota.admin.graph import graph_of
from rota.admin.waits import steps_of
from rota.dashboard import forms
from rota.dashboard.graph import draw, progress_of
from rota.dashboard.page import Page
from rota.errors import ConfigError
from rota.model import TRANSITIONS, State, Transition
from rota.rules.dependencies import cancelled_by
from rota.tasks.job import not_found
from rota.tasks.metadata import SCHEDULE_NAME, schedule_of

PAGE_SIZE = 50
ACTIONS = (Transition.RETRY, Transition.EDIT, Transition.CANCEL, Transition.DELETE)
_MAX_ATTEMPTS = 50
"""The most attempts in a timeline. A job that snoozes can have thousands."""


def index(page: Page) -> Response:
    filters = forms.filters_of(page.request.args)
    try:
        search, before, problem = forms.search_of(filters), forms.cursor(page.request.args), None
    except ConfigError as error:
        search, before, problem = Search(), None, str(error)
        if filters.get("state") not in forms.STATES:  # the form has no field in which to correct it
            filters.pop("state", None)
    counts = [*page.counts, *finished_counts(page.store)]
    totals: Counter[str] = Counter()
    for count in counts:
        if search.queue in (None, count.queue) and search.task in (None, count.task):
            totals[count.state] += count.jobs
    totals[""] = totals.total()
    totals["waiting"] = totals[State.QUEUED] + totals[State.HELD]
    found = SearchPage([], 0, None)
    if problem is None and totals[filters.get("state", "")]:  # otherwise the search could only use up its budget
        matches = page.site.redactor.matches
        found = search_jobs(page.store, search, limit=PAGE_SIZE, before=before, match_args=matches, now=page.app.now())
    return page.render(
        "jobs.html",
        live=problem is None,
        status=200 if problem is None else 400,
        problem=problem,
        filters=filters,
        labels=forms.FILTERS,
        found=found,
        before=before,
        states=list(State),
        # Counts by state know only the queue and the task.
        totals=totals if filters.keys() <= {"state", "queue", "task"} else None,
        queues=sorted({count.queue for count in counts} | ({filters["queue"]} if "queue" in filters else set())),
        tasks=sorted({count.task for count in counts} | ({filters["task"]} if "task" in filters else set())),
        actions=actions_for(search.filter.states or State),
        progress_of=progress_of,
    )


def show(page: Page, id: str) -> Response:
    rows = page.store.get([id]) if is_id(id) else []
    if not rows:
        raise not_found(id)
    job, attempts = rows[0], page.store.attempts(id)
    explained = explanation(page.store, page.app.limit_registry, job, page.app.now())
    graph = graph_of(page.store, job)
    steps, earlier_steps = steps_of(page.store, job)
    around = [] if graph is None else [member.row for row in graph.rows for node in row for member in node.members]
    context = job.context and page.site.redactor.payload(job.context)
    if isinstance(context, dict):
        context.pop(SCHEDULE_NAME, None)
    return page.render(
        "job.html",
        job=job,
        context=context,
        run=schedule_of(job.context),
        explanation=explained,
        attempts=attempts[-_MAX_ATTEMPTS:],
        omitted=max(0, len(attempts) - _MAX_ATTEMPTS),
        progress=progress_of(job),
        # A retry skips neither a dependency nor a sleep.
        actions=[action for action in actions_for([job.state]) if not (explained.wait and action is Transition.RETRY)],
        graph=graph and draw(graph),
        steps=steps,
        earlier_steps=earlier_steps,
        revives=job.state in (State.FAILED, State.CANCELLED) and any(row and cancelled_by(row) == id for row in around),
    )


def actions_for(states: Iterable[State]) -> list[Transition]:
    """Return the actions that at least one of these states allows."""
    present = set(states)
    return [action for action in ACTIONS if not present.isdisjoint(TRANSITIONS[action])]
