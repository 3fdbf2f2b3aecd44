"""Loads a task in an isolated process the way its worker did: the app first, then the task, its store and its hooks."""

from __future__ import annotations

import importlib
import logging
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from msgspec import Struct

from rota._utils.lazy_modules import LazyModule
from rota.errors import ConfigError
from rota.tasks.app_protocol import App
from rota.tasks.hooks.registry import OBSERVERS, WRAP_JOBS
from rota.tasks.task import Task

if TYPE_CHECKING:
    from rota.execution.isolation import task_defaults
else:
    task_defaults = LazyModule("rota.execution.isolation.task_defaults")

log = logging.getLogger("rota")


class TaskSource(Struct, frozen=True):
    """What another process needs to load a task and to enqueue into the same store."""

    module: str
    qualname: str
    name: str
    hooks: Sequence[tuple[str, str]]
    loader: Callable[[], App] | None
    store: tuple[str, bytes | None]
    eager: bool
    resources: Sequence[str] = ()
    """The modules that declare the app's resources."""
    includers: Sequence[str] = ()
    """The modules that include blueprints in the app."""
    defaults: Mapping[str, bytes] = {}
    """The app's defaults, pickled."""


def source_of(task: Task[..., Any, Any]) -> TaskSource:
    """Describe the task and the current configuration of its app."""
    app = task.client.app
    hooks = [hook.location for hook in task.hooks.before_hooks(task.name)]
    resources = [resource.module for resource in app._core.runtime.resources]
    store = app._core.lazy_store.export()
    loader, includers = app._core.lazy_store.loader, app._core.including_modules
    exported = task_defaults.export(app._core.task_defaults)
    return TaskSource(
        task.__module__, task.__qualname__, task.name, hooks, loader, store, app.eager, resources, includers, exported
    )


class TaskLoader:
    """Loads the tasks of one process."""

    def __init__(self) -> None:
        self.app: App | None = None
        """The app that this process has loaded or inherited. A factory runs once, however many jobs follow."""

    def load(self, source: TaskSource) -> Task[..., Any, Any]:
        """Load the app and return the task. Raises whatever the app's modules or its factory raise."""
        if source.loader is not None and self.app is None:
            self.app = source.loader()
        if self.app is not None and source.name not in self.app.tasks:
            importlib.import_module(source.module)  # it may declare the task without binding it to a name, as Django's do
        task = None if self.app is None else self.app.tasks.get(source.name)
        if task is None:
            task = _find(source.module, source.qualname, source.name, source.store)
            for module in source.includers:
                with suppress(ImportError, ValueError):  # not a module, as a notebook; the blueprint then stands in for the app
                    importlib.import_module(module)
            if task._remake is not None:
                _adopt_defaults(task.client.app, source.defaults)
        for module in source.resources:
            importlib.import_module(module)
        app = task.client.app
        if app._core.lazy_store.url != source.store[0] or app._core.lazy_store.export() != source.store:
            app._core.lazy_store.adopt(*source.store)
        app.eager = source.eager
        return task


def _adopt_defaults(app: Any, exported: Mapping[str, bytes]) -> None:
    """Give the worker's defaults to a blueprint's tasks, which this process may have loaded with another app or none."""
    if (adopted := task_defaults.adopt(exported, app._core.task_defaults)) is not app._core.task_defaults:
        for task in app.tasks.values():
            task._apply_defaults(adopted)
        app._core.task_defaults = adopted


def _find(module: str, qualname: str, name: str, store: tuple[str, bytes | None]) -> Task[..., Any, Any]:
    """Find the task by its function's qualified name, or else by task name at the top level of the module.

    If the function is a task of several apps, prefer that of the worker's store: the job's process redirects that app.
    """
    imported = importlib.import_module(module)
    found: Any = imported
    for part in qualname.split("."):
        found = getattr(found, part, None)
    # Names are not compared for the first: the main module has another name in this process.
    tasks = [found] if isinstance(found, Task) else []
    tasks += (task for value in list(vars(imported).values()) for task in _tasks_in(value) if task.name == name)
    if tasks:
        return next((task for task in tasks if task.client.app._core.lazy_store.export() == store), tasks[0])
    raise ConfigError(
        f"task {name} is isolated, but its own process finds no such task in module {module}: define it at the top"
    )


def _tasks_in(value: Any) -> Iterator[Task[..., Any, Any]]:
    """Yield the value or its items if they are tasks, and the tasks that stacked decorators have wrapped in them."""
    items: Iterable[Any]
    if type(value) is dict:
        items = value.values()
    elif type(value) in (list, tuple):
        items = value
    else:
        items = [value]
    for item in items:
        task = item
        while issubclass(type(task), Task):  # `isinstance` would evaluate a lazy object
            yield task
            task = task.function


def load_hooks(task: Task[..., Any, Any], locations: Sequence[tuple[str, str]]) -> None:
    """Import the modules of the worker's hooks so that they register themselves.

    Raises `ConfigError` if a hook is still missing, unless it only observes.
    """
    for module in dict.fromkeys(module for module, _ in locations):
        importlib.import_module(module)
    registered = Counter(hook.location for hook in task.hooks.before_hooks(task.name))
    for module, name in locations:
        if name == WRAP_JOBS and registered[module, name] < locations.count((module, name)):
            raise ConfigError(
                f"task {task.name} is isolated, and importing module {module} in its own process does not call wrap_jobs: "
                "call the app's factory at the top of a module, or run the task with `rota worker --app`"
            )
        if (module, name) not in registered:
            problem = (
                f"task {task.name} is isolated, and importing module {module} in its own process does not register the hook "
                f"{name}: register hooks at the top of a module"
            )
            if module not in OBSERVERS:
                raise ConfigError(problem)
            log.error("%s", problem)
