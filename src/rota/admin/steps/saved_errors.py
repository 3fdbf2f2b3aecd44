"""Reads the errors that a job is stuck at."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from rota.model import Failure, JobRow, Link, State
from rota.rules.steps.names import ERROR, SEEN, split_name, step_of, tag_of
from rota.rules.steps.replay import FailedCall, read_mark
from rota.stores.base import Store
from rota.stores.previews import previews, whole_result

_MAX_ERRORS = 20
"""How many of a job's last saved errors are compared with its failure."""


def stuck_step(store: Store, job: JobRow) -> str | None:
    """Return the step whose saved error has failed this job. A plain retry would replay that error, and fail again."""
    if job.state is not State.FAILED or "workflows" not in store.capabilities:
        return None
    store = previews(store)
    links = [link for link in store.steps(job.id) if tag_of(link.name) == ERROR][-_MAX_ERRORS:]
    if not links or (failure := _last_failure(store, job)) is None:
        return None
    for link in reversed(links):
        if (error := _saved_error(store, link)) is None:
            continue
        is_same_class = failure.type.rpartition(".")[2] == error.classes[0][1].rpartition(".")[2]
        if is_same_class and failure.message.startswith(f"{error.message or failure.type} ("):  # the job's run adds advice
            return step_of(link.name)
    return None


def uncaught_step(store: Store, job: JobRow, steps: Iterable[Link]) -> str | None:
    """Return the step whose uncaught error has ended the job's last attempt. `steps` has the job's links from `store`."""
    marks = [link for link in steps if split_name(link.name) == ("", SEEN)][-_MAX_ERRORS:]
    failures = (read_mark(whole_result(store, link) or "{}").failed for link in marks)
    return next((failed[1] for failed in failures if failed is not None and failed[0] == job.claim), None)


def _saved_error(store: Store, link: Link) -> FailedCall | None:
    text = whole_result(store, link)
    return None if text is None else msgspec.json.decode(text, type=FailedCall)


def _last_failure(store: Store, job: JobRow) -> Failure | None:
    attempts, _ = store.last_attempts(job.id, 1)
    return attempts[-1].failure if attempts else None
