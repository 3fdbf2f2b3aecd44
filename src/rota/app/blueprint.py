"""`Blueprint`: tasks that are declared without an app, and included in one later."""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache, partial
from typing import Any
from weakref import WeakKeyDictionary

from msgspec.structs import replace

from rota._utils.celery_hints import hint_keywords
from rota.app.app import Rota, TrialApp, task_factory
from rota.app.includes import Includable, including_apps, preferred_apps
from rota.errors import ConfigError
from rota.stores.base import Store
from rota.stores.lazy import LazyStore
from rota.tasks.enqueuer import Enqueuer
from rota.tasks.hooks.registry import Hook
from rota.tasks.resources.environment import current
from rota.tasks.resources.resource import Resource
from rota.tasks.schedules.registry import Entry
from rota.tasks.task import Task, TaskDefaults


class Blueprint(Includable):
    """Collects tasks, their schedules, hooks and resources until an app includes them with `Rota.include`.

    Its decorators are those of `Rota`, and its hooks apply only to its own tasks. A task can always be called directly.
    Enqueueing it before it is included raises `ConfigError`.

    `defaults` has options for each of its tasks that does not set them. They win over the `defaults` of the app.

    >>> tasks = Blueprint(defaults={"queue": "mail"})
    >>> @tasks.task
    ... def greet(name: str) -> None:
    ...     print("hello,", name)
    >>> app = Rota("memory://")
    >>> app.include(tasks)
    >>> job = greet.enqueue("Ada")
    >>> _ = app.drain()
    hello, Ada
    >>> app.close()
    """

    @hint_keywords("blueprint")
    def __init__(self, *, defaults: TaskDefaults | None = None) -> None:
        self._collector = collector = _Collector(self, defaults)
        self.task = collector.task
        self.batch = collector.batch
        self.on_enqueue = collector.on_enqueue
        self.on_start = collector.on_start
        self.around = collector.around
        self.on_success = collector.on_success
        self.on_failure = collector.on_failure
        self.resource = collector.resource
        self.transaction = collector.transaction
        self._declarations: list[Callable[[Rota], None]] = []
        self._apps: WeakKeyDictionary[Rota, int] = WeakKeyDictionary()
        """How many of the declarations each app has, the latest app last."""
        super().__init__()

    def _include_in(self, app: Rota) -> None:
        self._apps[app] = self._apps.pop(app, 0)
        self._update(app)
        for task in self._collector.tasks.values():
            _bind(task, app)

    def _declare(self, declaration: Callable[[Rota], None], module: str | None = None) -> None:
        """Record a declaration, and repeat it in the apps that already include this blueprint or the declaring module."""
        self._declarations.append(declaration)
        for app in list(self._apps):
            self._update(app)
        if module is not None and module not in self._modules:
            self._modules.add(module)
            for app in including_apps(module):
                if app not in self._apps:
                    self._include_in(app)

    def _preferred_client(self) -> Enqueuer | None:
        """Return the client of the including app whose job is running, or else of the latest preferred one."""
        # `keyrefs` is a copy, because another thread may be calling a factory.
        apps = [app for reference in self._apps.keyrefs() if (app := reference()) is not None]
        if (environment := current.get()) is not None:
            for app in apps:
                if app._core.runtime.resources is environment.resources:
                    return app._core.client
        return next((app._core.client for app in reversed(apps) if app in preferred_apps), None)

    def _update(self, app: Rota) -> None:
        for declaration in self._declarations[self._apps[app] :]:
            declaration(app)
            self._apps[app] += 1


def _bind(task: Task[..., Any, Any], app: Rota) -> None:
    """Send the task's enqueues to this app. The app that had them keeps a copy, with which it runs its own jobs."""
    previous = task._client.app
    if isinstance(previous, Rota) and not isinstance(previous, _Collector):
        with previous._core.packages.deferred():
            if previous.tasks.get(task.name) is task:
                previous.tasks[task.name] = task._copy_for(previous._core.client)
    task._apply_defaults(app._core.task_defaults)
    task.client, task.hooks = app._core.client, app._core.hooks
    with app._core.packages.deferred():
        app.tasks[task.name] = task


class _Collector(TrialApp):
    """An app without a store, which validates a blueprint's declarations and passes them on."""

    def __init__(self, blueprint: Blueprint, defaults: TaskDefaults | None) -> None:
        super().__init__("memory://")
        self._core.lazy_store = _NoStore("memory://", {})
        self._blueprint = blueprint
        self._own_defaults = task_factory.checked_defaults(defaults)

    def _new_task(self, function: Callable[..., Any], given: dict[str, Any]) -> Task[..., Any, Any]:
        make = partial(task_factory.new_task, self._core.client, function, given, self._own_defaults)
        task = make()
        task._share(lru_cache(maxsize=8)(make))
        return task

    def _register(self, task: Task[..., Any, Any]) -> None:
        def declare(app: Rota) -> None:
            app._register(copy := task._copy_for(app._core.client))
            task.second_import = copy.second_import
            if not task.second_import:
                _bind(task, app)

        super()._register(task)
        task.preferred_client = self._blueprint._preferred_client
        self._blueprint._declare(declare, task.origin.module)

    def _add_hook(self, hook: Hook) -> None:
        super()._add_hook(hook)
        self._blueprint._declare(lambda app: app._add_hook(replace(hook, among=self.tasks)))

    def _add_schedule(self, entry: Entry) -> None:
        def declare(app: Rota) -> None:
            app._add_schedule(entry if entry.job_for is None else replace(entry, job=entry.job_for(app._core.client)))

        super()._add_schedule(entry)
        self._blueprint._declare(declare)

    def _add_resource(self, resource: Resource[Any]) -> None:
        super()._add_resource(resource)
        self._blueprint._declare(lambda app: app._add_resource(resource))


class _NoStore(LazyStore):
    """Refuses to open, except in an isolated process that has not loaded the app and is given its worker's store."""

    def unopened(self) -> Store:
        if self.url == "memory://":
            raise ConfigError("this task belongs to a Blueprint that no app includes: call app.include(blueprint) first")
        return super().unopened()
