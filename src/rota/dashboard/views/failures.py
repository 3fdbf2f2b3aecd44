"""Failed and retrying jobs, grouped by task and error."""

from __future__ import annotations

from collections.abc import Callable
from operator import attrgetter
from typing import Any

from werkzeug.wrappers import Response

from rota.admin import FailureGroup, Search
from rota.admin.health.problems.dependencies import stranded_jobs
from rota.dashboard import forms
from rota.dashboard.page import Page
from rota.model.queries import Partial

_ORDERS: dict[str, Callable[[FailureGroup], Any]] = {
    "name": attrgetter("task", "error_type", "message"),
    "jobs": attrgetter("jobs"),
    "retrying": attrgetter("retrying"),
    "failed": lambda group: group.jobs - group.retrying,
    "last": attrgetter("last_at"),
}


def index(page: Page) -> Response:
    values = page.request.args
    queue, task = values.get("queue") or None, values.get("task") or None
    opened = Search((), queue, task, error_type=values.get("error_type"), error_group=values.get("error_group") or None)
    failures = page.failures(opened)
    groups, order = forms.sorted_rows(values, failures.groups, _ORDERS, "jobs")
    followers = stranded_jobs(page.store)
    stranded = [job for job in followers if queue in (None, job.queue) and task in (None, job.task)]
    scope = {"queue": queue, "task": task}
    return page.render(
        "failures.html",
        failures=failures,
        groups=groups,
        order=order,
        scope=scope,
        opened={"error_type": opened.error_type, "error_group": opened.error_group},
        stranded=stranded,
        more_stranded=isinstance(followers, Partial),
    )
