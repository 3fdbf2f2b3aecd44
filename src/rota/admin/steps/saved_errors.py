"""Reads the errors that a job is stuck at, and decides which jobs a retry from a failed gather repeats."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import msgspec

from rota.codec.failures import failure_of
from rota.errors import ConfigError
from rota.model import Failure, JobRow, Link, State
from rota.model.control import Abandon
from rota.rules.dependencies import AT_MOST_ONCE, LEADS_TO_ONCE, is_missing
from rota.rules.explain.waits import gathered
from rota.rules.steps.names import ERROR, SEEN, split_name
from rota.rules.steps.replay import FailedTry, read_mark
from rota.stores.base import Store
from rota.stores.previews import previews, whole_result

_UNSUCCESSFUL = (State.FAILED, State.CANCELLED)
_PAGE = 500
_MAX_ERRORS = 20
"""How many of a job's last saved errors are compared with its failure."""
_ABANDONED = failure_of(Abandon("")).type


class Repair(NamedTuple):
    """What a retry from a gather repeats, if it keeps the gather's successful jobs."""

    jobs: int
    """How many jobs run again."""
    children: tuple[str, ...]
    """Those of them that the store would not repeat by itself; see `Restart.children`."""


def stuck_step(store: Store, job: JobRow) -> str | None:
    """Return the step whose saved error has failed this job. A plain retry would replay that error, and fail again."""
    if job.state is not State.FAILED or "workflows" not in store.capabilities:
        return None
    store = previews(store)
    links = [link for link in store.steps(job.id) if split_name(link.name)[1] == ERROR][-_MAX_ERRORS:]
    if not links or (failure := _last_failure(store, job)) is None:
        return None
    for link in reversed(links):
        if (error := _saved_error(store, link)) is None:
            continue
        is_same_class = failure.type.rpartition(".")[2] == error.classes[0][1].rpartition(".")[2]
        if is_same_class and failure.message.startswith(f"{error.message or failure.type} ("):  # the job's run adds advice
            return split_name(link.name)[0]
    return None


def uncaught_step(store: Store, job: JobRow) -> str | None:
    """Return the step whose uncaught error has ended the job's last attempt."""
    store = previews(store)
    marks = [link for link in store.steps(job.id) if split_name(link.name) == ("", SEEN)][-_MAX_ERRORS:]
    failures = (read_mark(whole_result(store, link) or "{}").failed for link in marks)
    return next((failed[1] for failed in failures if failed is not None and failed[0] == job.claim), None)


def repair_of(store: Store, job: JobRow, links: Sequence[Link], step: str) -> Repair | None:
    """Return the repair of a gather that ended in an error, or `None` if a retry forgets the whole step.

    `links` are the job's saved steps. If a job cannot be repeated alone, the whole gather is repeated. This raises
    `ConfigError` instead if that could repeat a successful job that runs at most once.
    """
    store = previews(store)
    if not any(link.name == step and gathered(link) for link in links) or not _ended_in_error(store, job, links, step):
        return None
    runs_once = bool(store.links(job.id, 1, step + AT_MOST_ONCE))
    is_marked = runs_once or bool(store.links(job.id, 1, step + LEADS_TO_ONCE))
    repeated: list[str] = []
    stuck, has_successes = None, False
    for link, state in _gathered_jobs(store, job.id, step):
        child = link.parent or ""
        if state is None:
            # The job's next run enqueues a new one, unless it has refused that before or a mark forbids it.
            is_repairable = job.state.final and not is_marked and not is_missing(link)
        else:
            # Only the retry of a finished job reads the outcomes of its gathered jobs anew.
            is_repairable = job.state.final or state in _UNSUCCESSFUL or link.outcome in (None, State.SUCCEEDED)
        if not is_repairable:
            stuck = child
        if state is None or state in _UNSUCCESSFUL:
            repeated.append(child)
        else:
            has_successes = True
    if stuck is None:
        return Repair(len(repeated), tuple(repeated) if runs_once or not job.state.final else ())
    if not (is_marked and has_successes):
        return None
    remedy = "retry from an earlier step or with fresh=True (--fresh), which repeats them all"
    raise ConfigError(
        f"job {job.id} was not retried, because job {stuck} of its gather cannot be repeated alone, and the others may have "
        f"made calls that run at most once: {remedy if job.state.final else 'cancel the gathering job first'}"
    )


def _ended_in_error(store: Store, job: JobRow, links: Sequence[Link], step: str) -> bool:
    counts = store.waiting([job.id], step).get(job.id)
    if counts is None:
        return False
    if errors := [link for link in links if split_name(link.name) == (step, ERROR)]:
        # Jobs that the gather has cancelled may have succeeded since.
        error = _saved_error(store, errors[-1])
        return counts.succeeded < counts.total or bool(error and error.outcomes)
    if job.state is not State.FAILED or counts.succeeded == counts.total:
        return False
    # An uncaught error is not saved. A run that passes other calls abandons its job, and needs the whole gather anew.
    failure = _last_failure(store, job)
    return failure is None or failure.type != _ABANDONED


def _gathered_jobs(store: Store, job: str, step: str) -> Iterator[tuple[Link, State | None]]:
    """Yield each link of a gather with its job's present state, or with `None` if the job is gone without a success."""
    after = 0
    while page := store.links(job, _PAGE, step, (step, after)):
        others = [link.parent or "" for link in page if link.outcome is not State.SUCCEEDED]
        states = {row.id: row.state for row in store.get(others)} if others else {}
        for link in page:
            if link.outcome is State.SUCCEEDED:
                yield link, link.outcome
            elif link.parent in states:
                yield link, states[link.parent]
            else:
                kept = store.kept_outcome(link.parent or "")
                yield link, kept.state if kept and kept.state is State.SUCCEEDED else None
        after = page[-1].n


def _saved_error(store: Store, link: Link) -> FailedTry | None:
    text = whole_result(store, link)
    return None if text is None else msgspec.json.decode(text, type=FailedTry)


def _last_failure(store: Store, job: JobRow) -> Failure | None:
    attempts, _ = store.last_attempts(job.id, 1)
    return attempts[-1].failure if attempts else None
