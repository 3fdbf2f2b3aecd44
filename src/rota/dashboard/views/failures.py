"""Failed and retrying jobs, grouped by task and error."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from operator import attrgetter
from typing import Any
from weakref import WeakKeyDictionary

from msgspec.structs import replace
from werkzeug.wrappers import Response

from rota.admin import FailureGroup, Problem, Search
from rota.admin.celery_jobs import are_all_refused, retry_refusals
from rota.admin.health.problems.dependencies import stranded_jobs
from rota.app import Rota
from rota.dashboard import forms
from rota.dashboard.page import Page
from rota.model.queries import Partial
from rota.stores.previews import previews

_ORDERS: dict[str, Callable[[FailureGroup], Any]] = {
    "name": attrgetter("task", "error_type", "message"),
    "jobs": attrgetter("jobs"),
    "retrying": attrgetter("retrying"),
    "failed": lambda group: group.jobs - group.retrying,
    "last": attrgetter("last_at"),
}
_MAX_VERDICTS = 10_000
_verdicts: WeakKeyDictionary[Rota, dict[Search, tuple[str, int] | None]] = WeakKeyDictionary()
"""For each selection of failures that was checked: its sample and its size if every retry was refused, or else `None`."""


def index(page: Page) -> Response:
    values = page.request.args
    queue = values.get("queue") or None
    task = values.get("task") or None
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
        refused=refused_samples(page, groups),
        order=order,
        scope=scope,
        opened={"error_type": opened.error_type, "error_group": opened.error_group},
        stranded=stranded,
        more_stranded=isinstance(followers, Partial),
    )


def refused_samples(page: Page, groups: Iterable[FailureGroup] = (), problems: Iterable[Problem] = ()) -> set[str]:
    """Return the sample's id for each group or problem of which no job can be retried.

    A live update repeats the last verdict instead of reading the store. If the jobs have changed, it offers the retry again,
    whose confirmation counts them.
    """
    shown = {each.search: (each.sample_id, each.jobs) for each in groups if not each.retrying}
    for each in problems:
        if each.job and each.failed_since is not None:
            shown[Search(task=each.task, failed_since=each.failed_since)] = each.job, each.jobs
    if not shown or not page.can_change or not page.failing.failed.complete:
        return set()
    if len(known := _verdicts.setdefault(page.app, {})) > _MAX_VERDICTS:
        known = _verdicts[page.app] = {}
    keys = {search: replace(search, failed_since=None) for search in shown}  # a problem's period moves with the clock
    if unchecked := [search for search in shown if "Rota-Refresh" not in page.request.headers or keys[search] not in known]:
        samples = retry_refusals(page.store, previews(page.store).get([shown[each][0] for each in unchecked]), page.now)
        for search in unchecked:
            sample, jobs = shown[search]
            ids = page.failing.failed_ids(search) if sample in samples else []
            known[keys[search]] = (sample, jobs) if len(ids) == jobs and are_all_refused(page.store, ids, page.now) else None
    return {verdict[0] for search, verdict in shown.items() if known[keys[search]] == verdict}
