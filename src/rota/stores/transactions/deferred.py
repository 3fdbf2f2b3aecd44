"""Writes that wait for the commit of a transaction in another database than the store's."""

from __future__ import annotations

import logging
from abc import ABC, abstractmethod
from collections.abc import Callable, Container, Sequence
from typing import Generic, TypeVar

from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros, machine_now
from rota.codec.failures import kind_and_message
from rota.errors import ConfigError, JobNotFound, MoveRefused, PayloadTooLarge
from rota.model import Inserted, NewJob
from rota.model.jobs import Envelope
from rota.stores.base import Store

log = logging.getLogger("rota")
_MAX_LOGGED_JOBS = 20
# How long `hold_back` delays a job.
_HOLD: Micros = 10 * SECOND

T = TypeVar("T")


class Deferred(ABC):
    """An `on_commit` callback. It writes only once, even if a test calls it again."""

    def __init__(self, store: Store) -> None:
        self.store = store
        self.done = False

    def __call__(self) -> None:
        self.run()

    def run(self) -> None:
        if not self.done:
            self._write()
            self.done = True

    @abstractmethod
    def _write(self) -> None: ...


class DeferredInsert(Deferred):
    def __init__(self, jobs: list[NewJob], store: Store, adapter: object, now: Callable[[], Micros | None]) -> None:
        super().__init__(store)
        self.jobs = jobs
        self._earlier = pending_inserts(adapter) if any(job.after for job in jobs) else []
        """The transaction's earlier inserts, which may store the parents of these jobs."""
        self.stored: dict[str, Inserted] = {}
        """The result of the insert for each job's id. If a job's unique key was taken, the result names the key's holder."""
        self._now = now

    def __call__(self) -> None:
        """Insert the jobs. A failure is also logged, because a caller that catches it may assume a rollback."""
        try:
            self.run()
        except Exception as error:
            names = [f"{job.task} {job.id}" for job in self.jobs[:_MAX_LOGGED_JOBS]]
            if len(self.jobs) > len(names):
                names.append(f"{len(self.jobs) - len(names)} more")
            log.error(
                "the transaction committed, but storing its jobs failed (%s): enqueue %s again, and any later jobs of that "
                "transaction, whose on_commit callbacks Django skips",
                kind_and_message(error),
                ", ".join(names),
            )
            raise

    def _write(self) -> None:
        inserted = self.store.insert([self._with_stored_parents(job) for job in self.jobs], self._now())
        self.stored = dict(zip((job.id for job in self.jobs), inserted, strict=True))

    def hold_back(self, ids: Container[str]) -> None:
        """Delay these jobs, so that no worker starts them before a later callback cancels them.

        If the cancellation is rolled back, the jobs still run, but start late.
        """
        earliest_start = machine_now() + _HOLD
        jobs = list(self.jobs)
        for at, job in enumerate(jobs):
            # A job without `run_at` starts after its `delay`, which is raised to at least `_HOLD` below.
            if job.id in ids and (job.run_at or 0) < earliest_start:
                # The `max_delay` of a debounced job must be at least its `delay`.
                max_delay = max(job.max_delay, _HOLD) if job.max_delay else job.max_delay
                jobs[at] = replace(job, run_at=None, delay=max(job.delay, _HOLD), max_delay=max_delay)
        self.jobs = jobs

    def _with_stored_parents(self, job: NewJob) -> NewJob:
        """Return the job with each parent's id replaced by the id under which that parent was stored.

        The two ids differ if the parent's unique key was taken. A deferred enqueue returns a new id before it knows whether the
        key is taken. If the key was taken, no job has the new id, so the follower must wait for the key's holder instead.
        """
        after = []
        args = job.args
        for dependency in job.after:
            stored_id = _stored_id(self._earlier, dependency.parent)
            after.append(replace(dependency, parent=stored_id))
            if dependency.output:  # the arguments refer to the parent's result by its id
                args = args.replace(dependency.parent, stored_id)
        return replace(job, after=tuple(after), args=args) if after else job


class DeferredCall(Deferred, Generic[T]):
    """A deferred write other than an insert.

    `call` receives the ids of `jobs` as its arguments. `what` ends the warning "the transaction committed, but its …", for
    example with "signal was not sent".
    """

    result: T | None = None
    is_void = False
    """Whether to skip the call.

    The Django test sandbox repeats the deferred writes of `setUpTestData` for each test. It sets this flag to keep a call from
    being repeated once one of the call's jobs has finished.
    """
    ends_jobs = False
    """Whether the call cancels or deletes `jobs`."""
    envelope: Envelope | None = None
    """The message that the call posts to a key, if any."""

    def __init__(self, store: Store, adapter: object, what: str, call: Callable[..., T], jobs: Sequence[str] = ()) -> None:
        super().__init__(store)
        self.jobs = jobs
        self._what = what
        self._call = call
        self._inserts = pending_inserts(adapter) if jobs else []
        """The transaction's earlier inserts. If an insert finds a job's unique key taken, the call goes to the key's holder."""

    def _write(self) -> None:
        ids = [_stored_id(self._inserts, id) for id in self.jobs]
        try:
            self.result = None if self.is_void else self._call(*ids)
        except (JobNotFound, MoveRefused, PayloadTooLarge, ConfigError) as error:
            # Only log the error. If this callback raised, Django would skip the later callbacks.
            log.warning("the transaction committed, but its %s: %s", self._what, error)


class JoinedChange:
    """Records that the transaction itself has changed jobs.

    It is an `on_commit` callback that does nothing, so that the rollback of a savepoint removes the record too.
    """

    def __init__(self, jobs: Sequence[str]) -> None:
        self.jobs = jobs

    def __call__(self) -> None:
        pass


def _stored_id(inserts: list[DeferredInsert], id: str) -> str:
    """Return the id under which one of these inserts stored a job, or else the job's own id."""
    for insert in inserts:
        if id in insert.stored:
            return insert.stored[id].id
    return id


def pending_inserts(adapter: object) -> list[DeferredInsert]:
    """Return the inserts that wait for the adapter's commit. Only an adapter that can defer calls has any."""
    pending: Callable[[], list[object]] | None = getattr(adapter, "pending_callbacks", None)
    if pending is None:
        return []
    return [each for each in pending() if isinstance(each, DeferredInsert)]


def after_commit_of(adapter: object) -> Callable[[Callable[[], object]], None] | None:
    """Return the adapter's method that defers a call until the commit, or `None` if it cannot defer calls."""
    return getattr(adapter, "after_commit", None)
