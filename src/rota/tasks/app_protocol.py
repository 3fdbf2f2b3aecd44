"""What workers and the enqueue client need from an app."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Protocol, TypeVar

from rota._utils.clock import Clock, Micros
from rota.stores.base import Store
from rota.tasks.enqueuer import TaskCore
from rota.tasks.hooks.registry import Hook, Hooks
from rota.tasks.limits.registry import LimitRegistry
from rota.tasks.schedules.registry import Entry, ScheduleRegistry
from rota.tasks.task import Task

T = TypeVar("T")


class AppCore(TaskCore, Protocol):
    """The part of `rota.app.core.Core` that the layers below it use."""

    @property
    def limit_registry(self) -> LimitRegistry | None: ...
    @property
    def schedule_registry(self) -> ScheduleRegistry | None: ...
    @property
    def program(self) -> Callable[[], str]: ...
    @property
    def hooks(self) -> Hooks: ...
    @property
    def host(self) -> Any: ...
    def check_sends(self) -> None: ...
    async def in_thread(self, call: Callable[[], T], /) -> T: ...
    async def finish_waiting_calls(self) -> None: ...


class App(Protocol):
    """The part of `Rota` that the layers below it use."""

    clock: Clock | None
    eager: bool

    @property
    def _core(self) -> AppCore: ...
    @property
    def store(self) -> Store: ...
    @property
    def tasks(self) -> Mapping[str, Task[..., Any, Any]]: ...
    @property
    def max_payload(self) -> int: ...
    def _add_hook(self, hook: Hook) -> None: ...
    def _add_schedule(self, entry: Entry) -> None: ...
    def now(self) -> Micros | None: ...
    def close(self) -> None: ...
