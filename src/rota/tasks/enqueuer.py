"""The interface between a task and its app's client."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, Protocol, TypeVar

from rota._utils.clock import Micros
from rota.model import Completion, NewJob
from rota.rules.cron import Cron
from rota.rules.options import Options
from rota.stores.lazy import LazyStore
from rota.tasks.hooks import Hooks
from rota.tasks.job import Job
from rota.tasks.runtime import Runtime
from rota.tasks.schedules import ScheduleRegistry

R = TypeVar("R")
Batch = tuple[str, Options]
"""The task name and options that all jobs of an `enqueue_many` call share."""


class TaskApp(Protocol):
    """The settings of a task's app that the task reads, or that an isolated process copies from its worker."""

    eager: bool

    def now(self) -> Micros | None: ...

    @property
    def holding(self) -> LazyStore: ...
    @property
    def timetable(self) -> ScheduleRegistry | None: ...
    @property
    def runtime(self) -> Runtime: ...


class Enqueuer(Protocol):
    """The operations that a task needs from its app's client."""

    max_payload: int
    hooks: Hooks

    @property
    def app(self) -> TaskApp: ...
    def enqueue(self, jobs: Iterable[NewJob], connection: object = None, batch: Batch | None = None) -> list[Job[Any]]: ...
    async def aenqueue(self, job: NewJob, connection: object = None) -> Job[Any]: ...
    async def aenqueue_many(
        self, jobs: Iterable[NewJob], connection: object = None, batch: Batch | None = None
    ) -> list[Job[Any]]: ...
    def schedule(self, when: str | Cron, job: NewJob) -> None: ...
    def defaults(self, name: str, connection: object = None) -> Options: ...
    async def adefaults(self, name: str, connection: object = None) -> Options: ...
    async def in_thread(self, call: Callable[[], R]) -> R: ...
    def capture_context(self, args: str) -> str | None: ...
    def restore_context(self, context: str) -> None: ...
    def finish_within(self, connection: object, worker: str, end: Completion, progress: str | None) -> None: ...
    async def afinish_within(self, connection: object, worker: str, end: Completion, progress: str | None) -> None: ...
