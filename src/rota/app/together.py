"""The scope that `app.together()` returns: it collects jobs and inserts them atomically."""

from __future__ import annotations

import threading
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, Protocol

from rota.errors import ConfigError
from rota.model import NewJob
from rota.tasks.app_protocol import App
from rota.tasks.current_job import running_job
from rota.tasks.hooks.enqueue import in_enqueue_hook
from rota.tasks.job import Job, JobClient, adopt
from rota.tasks.store_boundary import two_stores

_scopes: ContextVar[tuple[Together, ...]] = ContextVar("rota_together", default=())


class Inserter(JobClient, Protocol):
    """The client that owns a scope."""

    app: App

    def joined_connection(self, connection: object) -> object: ...
    def insert_now(self, jobs: Iterable[NewJob], connection: object) -> list[Job[Any]]: ...
    async def ainsert_now(self, jobs: Iterable[NewJob], connection: object) -> list[Job[Any]]: ...


class WaitingStep(Protocol):
    """A step that has enqueued jobs in a scope. The step is saved after the scope's insert, on the same connection."""

    def save(self, connection: object) -> None: ...
    async def asave(self, connection: object) -> None: ...


class Together:
    """While open, collects an app's enqueues in this context and in contexts copied from it. Exiting inserts them."""

    def __init__(self, owner: Inserter) -> None:
        self._owner = owner
        self._outer: Together | None = None
        self._open = False
        self._lock = threading.Lock()
        self._jobs: dict[str, tuple[NewJob, Job[Any]]] = {}
        self._connection: object = None
        self._steps: list[WaitingStep] = []

    def __enter__(self) -> None:
        if self._open:
            raise ConfigError("this scope is already open: call app.together() for each `with` block")
        self._outer = Together.of(self._owner)
        self._open = True
        self._steps = []
        _scopes.set((*_scopes.get(), self))

    def __exit__(self, failed: type[BaseException] | None, *_: object) -> None:
        if jobs := self._close(failed):
            _adopt_all(jobs, self._owner.insert_now([job for job, _ in jobs], self._connection))
            for step in self._steps:
                step.save(self._connection)

    async def __aenter__(self) -> None:
        self.__enter__()

    async def __aexit__(self, failed: type[BaseException] | None, *_: object) -> None:
        if jobs := self._close(failed):
            _adopt_all(jobs, await self._owner.ainsert_now([job for job, _ in jobs], self._connection))
            for step in self._steps:
                await step.asave(self._connection)

    @staticmethod
    def of(owner: object) -> Together | None:
        """Return this owner's innermost open scope in the current context."""
        for scope in _scopes.get()[::-1]:  # runs on every enqueue, usually with no scopes
            if scope._owner is owner and scope._open:
                return scope
        return None

    @staticmethod
    def around(client: Inserter, connection: object) -> list[Together]:
        """Return the open scopes of other apps around an enqueue, for `check_store`. The client has no open scope itself.

        No scope applies to a hook's enqueue, or to an enqueue that commits or rolls back with the caller's transaction.
        """
        if not (scopes := _scopes.get()) or in_enqueue_hook() or client.joined_connection(connection) is not None:
            return []
        return [scope for scope in scopes if scope._open]

    def check_store(self, client: Inserter) -> None:
        """Raise `ConfigError` if this client enqueues into another store than the scope's. May access both stores."""
        if names := two_stores(self._owner.app, client.app):
            raise ConfigError(
                f"this app.together() block enqueues in the store {names[0]}, so it cannot include a job in the store "
                f"{names[1]}: enqueue that job outside the block, or inside a together() block of its own app"
            )

    @staticmethod
    @contextmanager
    def none() -> Iterator[None]:
        """Suspend all scopes, for jobs that run in this context."""
        before = _scopes.get()
        _scopes.set(())
        try:
            yield
        finally:
            _scopes.set(before)

    def add(self, jobs: Iterable[NewJob], connection: object) -> list[Job[Any]]:
        """Collect the jobs of one call, all or none, and return their handles."""
        added = [(job, Job[Any](self._owner, job.id)) for job in jobs]
        for parents in {id(job.after): job.after for job, _ in added}.values():  # the jobs of one call usually share them
            for link in parents:
                if (parent := self.collected(link.parent)) is not None and parent.key is not None:
                    raise ConfigError(
                        f"a job of {parent.task} with a key cannot be a parent inside app.together(), because an existing job "
                        "may take its place: enqueue it before the block"
                    )
        self._extend(added, connection)
        return [handle for _, handle in added]

    @property
    def size(self) -> int:
        """The number of jobs that this scope has collected."""
        return len(self._jobs)

    def add_step(self, step: WaitingStep) -> None:
        self._steps.append(step)

    def collected(self, id: str) -> NewJob | None:
        """Return the job with this id if this scope or one around it has collected it."""
        if id in self._jobs:
            return self._jobs[id][0]
        return None if self._outer is None else self._outer.collected(id)

    def _extend(self, jobs: Sequence[tuple[NewJob, Job[Any]]], connection: object) -> None:
        with self._lock:
            if not self._open:
                raise ConfigError("the app.together() block ended during this enqueue: finish the call inside the block")
            if jobs and self._jobs and connection is not self._connection:
                raise ConfigError(
                    "the jobs of one app.together() block must use the same connection: put the block inside "
                    "`with app.within(connection):`"
                )
            if jobs:
                self._connection = connection
                self._jobs.update((job.id, (job, handle)) for job, handle in jobs)

    def _close(self, failed: type[BaseException] | None) -> list[tuple[NewJob, Job[Any]]]:
        """Return the jobs to insert. An inner scope passes its jobs to the outer one instead."""
        with self._lock:
            self._open = False
            jobs, self._jobs = list(self._jobs.values()), {}
        _scopes.set(tuple(scope for scope in _scopes.get() if scope is not self))
        if failed is not None:
            return []
        if self._outer is not None and self._outer._open:
            self._outer._extend(jobs, self._connection)
            self._outer._steps += self._steps
            return []
        return jobs


def parents_together(jobs: Iterable[NewJob]) -> Iterable[NewJob]:
    """Return the jobs, raising `ConfigError` for one whose parent could succeed and be deleted before it is inserted.

    This applies to an app that keeps no succeeded jobs. A parent is safe if it is in the same insert, or is the running job.
    """

    def checked() -> Iterator[NewJob]:
        running = running_job()
        safe = set() if running is None else {running.id}
        for job in jobs:
            if any(link.parent not in safe for link in job.after):
                raise ConfigError(
                    f"with keep_succeeded=0, a job that {job.task} waits for may be gone before it is enqueued: enqueue both "
                    "inside `with app.together():`, or keep succeeded jobs for a while"
                )
            if isinstance(jobs, list):  # the jobs of a generator are one task's, and cannot refer to each other
                safe.add(job.id)
            yield job

    return list(checked()) if isinstance(jobs, list) else checked()


def _adopt_all(collected: Sequence[tuple[NewJob, Job[Any]]], stored: Sequence[Job[Any]]) -> None:
    for (_, handle), job in zip(collected, stored, strict=True):
        adopt(handle, job)
