"""Failed and retrying jobs, grouped by task and error."""

from __future__ import annotations

from collections.abc import Callable
from operator import attrgetter
from typing import Any

from werkzeug.wrappers import Response

from rota.admin import FailureGroup
from rota.admin.health.problems.dependencies import stranded_jobs
from rota.dashboard import forms
from rota.dashboard.page import Page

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
    failures = page.failures(queue, task)
    groups, order = forms.sorted_rows(values, failures.groups, _ORDERS, "jobs")
    stranded = [job for job in stranded_jobs(page.store) if queue in (None, job.queue) and task in (None, job.task)]
    scope = {"queue": queue, "task": task}
    return page.render("failures.html", failures=failures, groups=groups, order=order, scope=scope, stranded=stranded)
