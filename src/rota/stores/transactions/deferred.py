"""Writes that wait for the commit of a transaction in another database than the store's."""

from __future__ import annotations

import logging
import operator
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Container, Iterator, Sequence
from typing import Generic, TypeVar

from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros, machine_now
from rota.codec.failures import kind_and_message
from rota.errors import ConfigError, JobNotFound, MoveRefused, PayloadTooLarge, StoreError, StoreUnavailable
from rota.model import Inserted, NewJob
from rota.model.jobs import Envelope
from rota.stores.base import Store

log = logging.getLogger("rota")
_JOBS_PER_RECORD = 20
_OUTAGE_SECONDS = 3.0
"""For how long the writes of one commit are retried, in all. A request may be waiting for them."""
# How long `hold_back` delays a job.
_HOLD: Micros = 10 * SECOND

T = TypeVar("T")
RetryingWriter = Callable[[Callable[[], None]], None]
"""Calls a function that writes, and may call it again after an error."""


class Deferred(ABC):
    """An `on_commit` callback. It writes only once, even if a test calls it again."""

    def __init__(self, store: Store) -> None:
        self.store = store
        self.done = False

    def __call__(self, attempt: RetryingWriter = operator.call) -> None:
        """Write through `attempt`. A failure is also logged, because a caller that catches it may assume a rollback."""
        try:
            attempt(self.run)
        except Exception as error:
            for loss in self._losses():
                log.error("the transaction committed, but %s (%s)", loss, kind_and_message(error))
            raise

    def run(self) -> None:
        if not self.done:
            self._write()
            self.done = True

    @abstractmethod
    def may_repeat(self, error: StoreUnavailable) -> bool:
        """Return whether another try after this error cannot write twice."""

    @abstractmethod
    def _write(self) -> None: ...

    @abstractmethod
    def _losses(self) -> Iterator[str]:
        """Yield descriptions of what is lost if the write fails."""


class Commit:
    """Makes the deferred writes of one commit. It collects their errors, so that a failed write skips no later callback."""

    def __init__(self) -> None:
        self.errors: list[Exception] = []
        self._untried: dict[Deferred, None] = {}
        self._give_up_at: float | None = None

    def callback(self, write: Deferred) -> Callable[[], None]:
        """Return the callback that takes the place of this write."""
        self._untried[write] = None
        return lambda: self._make(write)

    def make_skipped(self) -> None:
        """Make the writes whose callbacks were not called, because another callback has raised."""
        for write in list(self._untried):
            self._make(write)

    def _make(self, write: Deferred) -> None:
        self._untried.pop(write, None)
        try:
            write(lambda run: self._retry(run, write))
        except Exception as error:  # noqa: BLE001  # raised after the last callback
            self.errors.append(error)

    def _retry(self, run: Callable[[], None], write: Deferred) -> None:
        delay = 0.05
        while True:
            began = time.monotonic()
            try:
                return run()
            except StoreUnavailable as error:
                if error.for_good or not write.may_repeat(error):
                    raise
                if self._give_up_at is None:
                    self._give_up_at = began + _OUTAGE_SECONDS
                if time.monotonic() >= self._give_up_at:
                    raise
            time.sleep(delay)
            delay = min(2 * delay, 0.5)


class DeferredInsert(Deferred):
    def __init__(self, jobs: list[NewJob], store: Store, adapter: object, now: Callable[[], Micros | None]) -> None:
        super().__init__(store)
        self.jobs = jobs
        self._earlier = pending_inserts(adapter) if any(job.after for job in jobs) else []
        """The transaction's earlier inserts, which may store the parents of these jobs."""
        self.stored: dict[str, Inserted] = {}
        """The result of the insert for each job's id. If a job's unique key was taken, the result names the key's holder."""
        self._now = now

    def may_repeat(self, error: StoreUnavailable) -> bool:
        """A store inserts each id only once."""
        return True

    def _losses(self) -> Iterator[str]:
        for start in range(0, len(self.jobs), _JOBS_PER_RECORD):
            names = ", ".join(f"{job.task} {job.id}" for job in self.jobs[start : start + _JOBS_PER_RECORD])
            yield f"storing its jobs failed: enqueue {names} again"

    def _write(self) -> None:
        try:
            inserted = self.store.insert([self._with_stored_parents(job) for job in self.jobs], self._now())
        except StoreError:
            self.jobs = [replace(job, resent=True) for job in self.jobs]
            raise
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

    `call` receives the ids of `jobs` as its arguments. `what` ends the message "the transaction committed, but its …", for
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
        except (JobNotFound, MoveRefused, PayloadTooLarge, ConfigError):
            self.done = True  # a refusal is final
            raise

    def may_repeat(self, error: StoreUnavailable) -> bool:
        """After a lost reply, a message would be posted twice. A full Redis has written nothing."""
        return error._out_of_memory

    def _losses(self) -> Iterator[str]:
        yield f"its {self._what}, for job {', '.join(self.jobs)}" if self.jobs else f"its {self._what}"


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
