"""Presents any store as an `ExtendedStore`, by replacing or refusing the methods that a custom store lacks."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, cast

from rota._utils.clock import Micros
from rota.errors import NotSupported
from rota.model import (
    FINAL,
    AttemptRow,
    Completion,
    Count,
    DueSchedules,
    Filter,
    JobRow,
    Link,
    NewJob,
    ScheduleChange,
    ScheduleKey,
    ScheduleRecords,
    Settled,
    State,
)
from rota.model.queries import MAX_ERROR_LENGTH, FailedJob, Partial, UnfinishedCount
from rota.model.states import WAITING
from rota.model.workflows import Appended
from rota.stores.base import ExtendedStore, Feature, Store, supports
from rota.stores.base.search import Reader
from rota.stores.base.steps import has_links
from rota.stores.base.waiter import Waiter

_MAX_EXAMINED = 500
_FEATURE_OF = {method: feature for feature in reversed(Feature) for method in feature.value}
"""Maps each method name to the first feature that lists it. The loop runs in reverse, so that the first feature wins."""

_EMPTY: dict[str, type] = {
    **dict.fromkeys(("links", "steps", "followers", "unsettled_counts", "locked_jobs", "rooms"), list),
    **dict.fromkeys(("schedule_keys", "stored_schedules", "last_items", "backlogs", "signal_waits"), list),
    **dict.fromkeys(("kept_outcome", "halted_job", "full_disk", "sealed", "require", "retire"), type(None)),
    "early_signal_bytes": type(None),
    "logs": list,
    "unread_messages": list,
    "find_keys": list,
    "list_keys": list,
    "list_key_sizes": list,
    "find_key_sizes": dict,
    "retentions": dict,
    "scheduled_at": list,
    "version_counts": list,
    "sweep_logs": int,
    "count_items": int,
    "server_start": int,
    "waiting": dict,
    "waiter": Waiter,
}
"""The methods whose replacement does nothing, each with the type of its empty result.

Add a new method here only if it is a read, and a feature that is already released calls it. The empty result is correct for
such a read: a store that refuses a feature holds no data for that feature.
"""

_REFUSALS = {
    "signal": "the store {url} does not support signals, streams and gathers that end early: use SQLite, Postgres or Redis",
    "ask_workers": "the store {url} does not support requests to workers: send them SIGTERM, or use SQLite, Postgres or Redis",
    "claim_items": "the store {url} does not support batches: use SQLite, Postgres or Redis",
    "dialect": "the store {url} cannot join your transaction: enqueue without a connection",
    "dump": "jobs cannot be moved from or to {url}: this store does not support transfers",
    "first_links": "the store {url} does not support wait_any: use SQLite, Postgres or Redis",
    "keep_signal": "the store {url} does not support a signal with `keep`: retry the job, and then send the signal without it",
    "key_values": "the store {url} cannot keep the state of Celery tasks: use SQLite, Postgres or Redis",
    "permit_holders": "{url} cannot list the jobs of a limit: its store lacks permit_holders() and held_jobs()",
    "pin_version": "the store {url} does not support the `version` of tasks: omit it, or use SQLite, Postgres or Redis",
    "post": "the store {url} does not support messages: use SQLite, Postgres or Redis",
    "post_to_key": "the store {url} does not support a message that starts its job: use SQLite, Postgres or Redis",
    "take_message": "the store {url} does not support messages: use SQLite, Postgres or Redis",
    "prepare_steps": "the store {url} cannot save a step in your transaction: use step instead",
    "shield_jobs": "the store {url} cannot postpone the writes to a running job: use Postgres",
    "read_history": "{url} keeps no history: use a store that implements rota.stores.base.HistoryStore",
    "retry_fresh": "the store {url} does not support a `fresh` retry: retry without it, or enqueue the job again",
    "retry_from": "the store {url} does not support a retry with `from_step`: retry without it, or enqueue the job again",
    "retry_keeping_signals": "the store {url} does not support `keep_signals`: retry without it, and send the signals again",
    "set_arguments": "the store {url} cannot change the arguments of a job: enqueue a new job instead",
    "set_key_sizes": "the store {url} does not support a size for one key of a limit: use SQLite, Postgres or Redis",
    "prune_tasks": "the store {url} does not support a retention for one task: set it on the app, or use another store",
    "scan_from": "the store {url} cannot list the oldest jobs first: list the newest first",
    "scan_scheduled": "the store {url} cannot list jobs by their run time: list the newest first",
    "scan_text": "the store {url} cannot filter jobs by their text: use scan",
    "scan_owned": "the store {url} cannot filter jobs by their owner: use scan",
    "save_logs": "the store {url} cannot keep the logs of jobs: omit `job_logs`, or use SQLite, Postgres or Redis",
    "with_links": "the store {url} cannot list workflows: use SQLite, Postgres or Redis",
    "save_step": "the store {url} does not support steps and dependencies: use SQLite, Postgres or Redis",
}


_NEEDS = {
    "burst and cost": "backlogs",
    "continue_as_new": "take_message",
    "pauses of tasks": "retire",
    "queue weights": "backlogs",
    "step retries": "take_message",
    "at_most_once": "record_starts",
    "limits": "admit",
}
"""The features that have no store method of their own. A store supports each feature if it has the method listed here."""


def refusal(store: Store, feature: str, remedy: str = "") -> NotSupported | None:
    """Return the error to raise if the store lacks this feature, or `None` if the store supports it.

    `feature` is a key of `_NEEDS`. `remedy` is advice on how to manage without the feature, and becomes part of the message.
    """
    if implements(store, _NEEDS[feature]):
        return None
    alternative = f"{remedy}, or " if remedy else ""
    return NotSupported(f"the store {store.url} does not support {feature}: {alternative}use SQLite, Postgres or Redis")


def extended(store: Store, needs: str | None = None) -> ExtendedStore:
    """Return the store as an `ExtendedStore`. A built-in store is returned unchanged, and any other is wrapped. Does no I/O.

    The wrapper raises `NotSupported` for a missing method that has no replacement. If `needs` names a method that the store
    does not implement, this function raises `NotSupported` at once.
    """
    if needs is not None and not implements(store, needs):
        raise _refusal(store, needs)
    return cast("ExtendedStore", store if _is_built_in(store) else _Wrapper(store))


def implements(store: object, method: str) -> bool:
    """Return whether the store itself, not its wrapper, has this method and all others of the same `Feature`."""
    if isinstance(store, _Wrapper):
        store = store._store
    feature = _FEATURE_OF.get(method)
    if feature is None:
        return callable(getattr(store, method, None))
    return supports(store, feature)


def check_options(store: Store, job: NewJob) -> None:
    """Raise `NotSupported` if the store would ignore one of the job's options."""
    # Each entry has the option's value, a method whose presence shows support for the option, and the option's public name.
    for used, method, name in (
        (job.expiring, "cancel_expired", "expires"),
        (job.replace, "debounce", "replace"),
        (job.after, "links", "after"),
        (job.sequence, "links", "sequence"),
        (job.fair, "backlogs", "fair"),
        (job.key_for, "find_keys", "key_until"),
        (job.halt, "signal", "halt"),
    ):
        if used and not implements(store, method):
            raise NotSupported(f"the store {store.url} does not support `{name}`: omit it for {job.task}, or use another store")


def checked_jobs(store: Store, jobs: Iterable[NewJob]) -> Iterable[NewJob]:
    """Return the jobs, checked with `check_options` unless the store is built in.

    A `Sequence` is checked at once, and returned as a list. Any other iterable is checked lazily, as each job is read.
    """
    if _is_built_in(store):
        return jobs

    def checked() -> Iterator[NewJob]:
        for job in jobs:
            check_options(store, job)
            yield job

    return list(checked()) if isinstance(jobs, Sequence) else checked()


def _is_built_in(store: Store) -> bool:
    return hasattr(type(store), "built_in")  # on the class, because a proxy forwards the attributes of an instance


def _refusal(store: Store, method: str) -> NotSupported:
    message = _REFUSALS.get(method, f"the store {{url}} lacks {method}(): use SQLite, Postgres or Redis")
    return NotSupported(message.format(url=store.url))


class _Wrapper:
    """Selects a custom store's own method, or else its replacement."""

    def __init__(self, store: Store) -> None:
        self._store = store

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_") or not hasattr(ExtendedStore, name) or implements(self._store, name):
            return getattr(self._store, name)
        if name in _EMPTY:
            return lambda *_, **__: _EMPTY[name]()
        if hasattr(_Replacements, name):
            return getattr(_Replacements(self._store), name)
        raise _refusal(self._store, name)


class _Replacements:
    """Implements methods of `ExtendedStore` with the methods of `Store`, even where that is slow.

    Do not add replacements. A store that lacks the methods of a new feature is refused that feature.
    """

    def __init__(self, store: Store) -> None:
        self._store = store

    def finish_after(self, worker: str, ends: Sequence[Completion], now: Micros | None = None) -> Settled:
        """Call `finish`, and report no transaction as committed or open.

        A store without `finish_after` cannot have joined a caller's transaction.
        """
        return Settled(done=frozenset(), counted=self._store.finish(worker, ends, None, now).counted, open=frozenset())

    def append_step(
        self,
        worker: str,
        job: str,
        claim: int,
        known: Sequence[Link],
        name: str,
        result: str | None,
        children: Sequence[NewJob] = (),
        now: Micros | None = None,
    ) -> Appended:
        """Check that the `known` links are stored, then save the step.

        The check is not atomic with the write. However, a write that is repeated after an outage repeats the check too.
        """
        store = extended(self._store)
        if not has_links(store.links, known):
            return Appended.DIVERGED
        return Appended.SAVED if store.save_step(worker, job, claim, name, result, children, now) else Appended.LOST

    def append_links(
        self, worker: str, job: str, claim: int, known: Sequence[Link], links: Sequence[Link], durable: bool
    ) -> Appended:
        store = extended(self._store)
        if not has_links(store.links, known):
            return Appended.DIVERGED
        return Appended.SAVED if store.add_links(worker, job, claim, links, durable=durable) else Appended.LOST

    def unfinished_counts(self, now: Micros | None = None) -> list[UnfinishedCount]:
        at = self._store.vitals().now if now is None else now
        unfinished = []
        for count in self._store.counts():
            if count.state not in FINAL:
                # Only the oldest due time is known, so at most one job counts as overdue.
                overdue = 1 if count.state is State.SCHEDULED and count.oldest <= at else 0
                unfinished.append(UnfinishedCount(count.queue, count.task, count.state, count.jobs, count.oldest, overdue))
        return unfinished

    def finished_counts(self) -> list[Count]:
        return [count for count in self._store.counts() if count.state in FINAL]

    def failure_times(self, ids: Sequence[str]) -> dict[str, Micros]:
        return {id: attempt.ended_at for id, attempt in self._last_attempt_of_each(ids)}

    def error_types(self, ids: Sequence[str]) -> dict[str, str]:
        return {id: attempt.failure.type for id, attempt in self._last_attempt_of_each(ids) if attempt.failure is not None}

    def _last_attempt_of_each(self, ids: Sequence[str]) -> Iterator[tuple[str, AttemptRow]]:
        """Yield each job's id with its last unsuccessful attempt, if it has one."""
        for id in ids:
            if attempts := self._store.attempts(id):
                yield id, attempts[-1]

    def failures(self, limit: int) -> list[FailedJob]:
        return self._failed(self._store.latest(State.FAILED, limit))

    def failures_of(self, tasks: Sequence[str], queue: str | None, each: int, *, retrying: bool = False) -> list[FailedJob]:
        states = WAITING if retrying else (State.FAILED,)
        pages = [self._store.find(Filter(states, queue, task), each) for task in tasks]
        if not retrying:
            return [job for rows in pages for job in self._failed(rows)]
        jobs = [job for rows in pages for job in self._retrying(rows)]
        # If a page is full, its task may have more waiting jobs, which were not examined.
        return Partial(jobs) if any(len(rows) == each for rows in pages) else jobs

    def blocking_halted(self, limit: int) -> list[str]:
        return [row.id for row in self._store.latest(State.FAILED, _MAX_EXAMINED) if row.halted][:limit]

    def _failed(self, rows: Sequence[JobRow]) -> list[FailedJob]:
        types = self.error_types([row.id for row in rows])
        return [
            FailedJob(
                row.id, row.task, row.queue, row.finished_at or 0, types.get(row.id, ""), (row.reason or "")[:MAX_ERROR_LENGTH]
            )
            for row in rows
        ]

    def retrying(self, limit: int) -> list[FailedJob]:
        rows = self._store.find(Filter(WAITING), limit)
        return Partial(self._retrying(rows)) if len(rows) == limit else self._retrying(rows)

    def _retrying(self, rows: Sequence[JobRow]) -> list[FailedJob]:
        """Return a `FailedJob` for each of these waiting jobs whose last attempt raised an error."""
        jobs = []
        for row in rows:
            attempts = self._store.attempts(row.id) if row.attempt else []
            if not attempts:
                continue
            last = attempts[-1]
            if last.failure is not None and last.failure.type:
                reason = (row.reason or "")[:MAX_ERROR_LENGTH]
                jobs.append(FailedJob(row.id, row.task, row.queue, last.ended_at, last.failure.type, reason))
        return jobs

    def due_schedules(self, limit: int, skip: int = 0, now: Micros | None = None) -> DueSchedules:
        return DueSchedules(now=now or 0, due=[], next_at=None)

    def change_schedule(self, key: ScheduleKey, change: ScheduleChange, now: Micros | None = None) -> bool:
        """Change only a declared schedule, which is enough to pause and resume it. Tries again after a concurrent change."""
        while True:
            at, rows = self._store.schedules(now)
            before = next((row for row in rows if (row.task, row.name) == key), None)
            after = change(ScheduleRecords(before, None), at)
            if after.stored is not None:
                raise NotSupported(f"the store {self._store.url} cannot save schedules: use SQLite, Postgres or Redis")
            if after.declared == before:
                return False
            if after.declared is None:
                raise NotSupported(f"the store {self._store.url} cannot delete schedules: resume it, and it will be pruned")
            if self._store.put_schedules([(before, after.declared)])[0]:
                return True

    def preview_reader(self) -> Reader:
        return extended(self._store)

    def job_detail(self, id: str) -> JobRow | None:
        return next(iter(self._store.get([id])), None)

    def last_attempts(self, id: str, limit: int) -> tuple[list[AttemptRow], int]:
        attempts = self._store.attempts(id)
        return attempts[-limit:], max(0, len(attempts) - limit)

    def followed(self, ids: Sequence[str]) -> list[str]:
        """Return all the ids. The result may include jobs that have no followers."""
        return list(ids)
