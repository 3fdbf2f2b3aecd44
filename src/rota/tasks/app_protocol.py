"""What workers and the enqueue client need from an app."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Protocol

from rota._utils.clock import Clock, Micros
from rota.rules.settings import Settings
from rota.stores.base import Store
from rota.stores.lazy import LazyStore
from rota.tasks.hooks.registry import Hook, Hooks
from rota.tasks.limits.registry import LimitRegistry
from rota.tasks.propagation import ContextPropagator
from rota.tasks.resources.runtime import Runtime
from rota.tasks.schedules.registry import Entry, ScheduleRegistry
from rota.tasks.task import Task


class App(Protocol):
    """The part of `Rota` that the layers below it use."""

    clock: Clock | None
    eager: bool
    _including_modules: list[str]
    _task_defaults: Any

    @property
    def store(self) -> Store: ...
    @property
    def _lazy_store(self) -> LazyStore: ...
    @property
    def tasks(self) -> Mapping[str, Task[..., Any, Any]]: ...
    @property
    def _settings(self) -> Settings: ...
    @property
    def max_payload(self) -> int: ...
    @property
    def _limit_registry(self) -> LimitRegistry | None: ...
    @property
    def _schedule_registry(self) -> ScheduleRegistry | None: ...
    @property
    def _propagator(self) -> ContextPropagator | None: ...
    @property
    def _program(self) -> Callable[[], str]: ...
    @property
    def _hooks(self) -> Hooks: ...
    @property
    def _runtime(self) -> Runtime: ...
    def _redactor(self) -> Any: ...
    def _add_hook(self, hook: Hook) -> None: ...
    def _add_schedule(self, entry: Entry) -> None: ...
    def now(self) -> Micros | None: ...
    def close(self) -> None: ...
