"""Decides which jobs a change takes: those that were asked for and, after a question, only those that were counted."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from itertools import islice

from msgspec import UNSET, UnsetType
from msgspec.structs import replace

from rota._utils.clock import Micros, to_timestamp
from rota.admin import jobs
from rota.admin.search import Search, all_matches
from rota.codec.values import brief
from rota.errors import ConfigError
from rota.model import TRANSITIONS, UNFINISHED, Filter, JobRow, State, Transition
from rota.model.states import WAITING
from rota.stores.base import Store
from rota.stores.previews import previews
from rota.tasks.redaction.values import Redactor

WHY_SPARED = "they ran, or began to match, after the jobs were counted"


def where(
    status: str | Sequence[str] | None = None,
    queue: str | None = None,
    task: object = None,
    key: str | None = None,
    *,
    fair: str | UnsetType = UNSET,
    sequence: str | UnsetType = UNSET,
    search: str | UnsetType = UNSET,
    failing: bool = False,
    failed_since: datetime | None = None,
    failed_before: datetime | None = None,
    awaiting_signal: bool = False,
    signal: str | None = None,
    error_group: str | None = None,
) -> Search:
    """Select jobs for `change_all` or `edit_all`, by the filters of `rota jobs`. A job must match all of them.

    Raises `ConfigError` for an unknown status, and for a filter that would select more jobs than it seems to: an empty list of
    states, an empty text, a term without a value such as `"tenant:"`, and `None` as `fair`, `sequence` or `search`.

    >>> where("failed", queue="mail", fair="acme").states
    (<State.FAILED: 'failed'>,)
    """
    for name, value in (("fair", fair), ("sequence", sequence), ("search", search)):
        if value is None:
            raise ConfigError(f"{name}=None would select every job: pass a value, or omit it")
    which = jobs.filter_by(status, queue, task, key)
    return checked(
        Search(
            which.states,
            which.queue,
            which.task,
            which.key,
            fair=None if fair is UNSET else fair,
            sequence=None if sequence is UNSET else sequence,
            query=None if search is UNSET else search,
            failing=failing,
            failed_since=None if failed_since is None else to_timestamp(failed_since, "failed_since"),
            failed_before=None if failed_before is None else to_timestamp(failed_before, "failed_before"),
            awaiting_signal=awaiting_signal,
            signal=signal,
            error_group=error_group,
        )
    )


def checked(which: Search | Filter) -> Search:
    """Return the selection of a change as a search. Raises `ConfigError` if a part of it is empty, and so selects every job."""
    if isinstance(which, Filter):
        return Search(which.states, which.queue, which.task, which.key, which.worker)
    if not isinstance(which, Search):
        raise ConfigError(f"where={brief(which)}: pass a filter, for example rota.admin.where(status='failed')")
    for name, text in (("search", which.query), ("fair", which.fair), ("text", which.text), ("error", which.error)):
        if text is not None and not text.strip():
            raise ConfigError(f"{name} is empty: pass a value, or omit it to select jobs without that filter")
    return which


def changeable(which: Search | Filter, transition: Transition) -> Search:
    """Like `checked`, and restrict the search to the states that allow the change. Raises `ConfigError` if there are none."""
    search = checked(which)
    states = search.filter.states or tuple(State)
    # A delete of a group or a period of failures spares the jobs that will still be retried, unless it names them.
    if transition is Transition.DELETE and search.by_failure and not (search.states or search.failing):
        states = (State.FAILED,)
    if allowed := tuple(state for state in states if state in TRANSITIONS[transition]):
        return replace(search, states=allowed)
    raise ConfigError(f"cannot {transition} {' or '.join(states)} jobs: choose another state")


def can_change(transition: Transition, job: JobRow) -> bool:
    """Return whether the job itself allows the change. A debounced job that a later call has replaced cannot be retried."""
    return job.state in TRANSITIONS[transition] and not (transition is Transition.RETRY and job.outdated)


def matching(
    store: Store, search: Search, before: str | None, now: Micros | None, redactor: Redactor, queues: Iterable[str] = ()
) -> Iterator[JobRow]:
    """Yield every matching job, newest first. Raises `ConfigError` for a queue that neither the store nor `queues` has."""
    if search.queue is not None:
        jobs.find(store, Filter(queue=search.queue), 1, None, queues)
    if search.is_plain:
        return jobs.find_all(store, search.filter, before, [search.queue or ""])
    return all_matches(previews(store), search, before=before, now=now, redactor=redactor)


def as_counted(
    store: Store, transition: Transition, search: Search, counted_at: Micros, rows: Iterable[JobRow]
) -> Iterator[tuple[JobRow, bool]]:
    """Yield each of these matching jobs, with whether its stored times allow that it matched at `counted_at` too.

    The times do not show an overdue job that was promoted since, or a job that an edit has moved in. Compare the ids or the
    number of the jobs as well.
    """
    states = set(search.filter.states or State)
    by_outcome = search.by_failure or search.by_signal or search.error or search.error_type is not None
    # A job that has moved between the unfinished states was counted in one of them, so a cancel still empties its queue.
    takes_all = transition is Transition.CANCEL and states.issuperset(UNFINISHED) and not by_outcome
    due_states = set() if State.SCHEDULED in states and not search.due else set(WAITING)
    rest = iter(rows)
    while page := list(islice(rest, jobs.BATCH_SIZE)):
        ran = set() if takes_all else ran_since(store, counted_at, page)
        for row in page:
            became_due = row.state in due_states and row.due > counted_at
            yield row, row.created_at <= counted_at and row.id not in ran and not became_due


def ran_since(store: Store, time: Micros, rows: Sequence[JobRow]) -> set[str]:
    """Return the ids of the jobs that were claimed, ended an attempt or finished after this time."""
    waiting = [row.id for row in rows if row.state in WAITING and row.claim]
    ended_at = store.failure_times(waiting) if waiting else {}
    return {row.id for row in rows if max(row.finished_at or 0, row.claimed_at or 0, ended_at.get(row.id, 0)) > time}
