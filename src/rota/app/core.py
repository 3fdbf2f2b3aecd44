"""The internal state of an app. Rota's other packages reach it as `app._core`, and use no other private member of an app."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from datetime import datetime, timedelta
from functools import cached_property
from typing import TYPE_CHECKING, Any, TypeVar

from rota._utils.clock import to_duration
from rota._utils.lazy_modules import LazyModule
from rota.app.client import Client
from rota.app.includes import Packages, after_imports
from rota.model import Rotation
from rota.rules.options import check_flag, check_queues
from rota.rules.settings import Settings
from rota.rules.times import timestamp_of
from rota.stores.base import Store
from rota.stores.lazy import LazyStore
from rota.tasks.app_protocol import App
from rota.tasks.declaration.origin import current_asgi_request
from rota.tasks.hooks.registry import Hooks
from rota.tasks.job import Job
from rota.tasks.limits.registry import LimitRegistry
from rota.tasks.propagation import ContextPropagator
from rota.tasks.resources.resource import Transaction
from rota.tasks.resources.runtime import Runtime
from rota.tasks.schedules.registry import ScheduleRegistry

if TYPE_CHECKING:
    from rota import admin
    from rota.admin.health import wait_limits
    from rota.admin.health.problems import kinds as health_rules
    from rota.admin.health.problems import tenants as tenant_problems
    from rota.app import schedule_names
    from rota.execution import host as hosts
    from rota.execution import inline
    from rota.stores import tenant_view as tenant_views
    from rota.stores.shared import series
    from rota.tasks.declaration import mistakes
    from rota.tasks.redaction import values as redaction
    from rota.tasks.schedules import stored as stored_schedules
else:
    admin = LazyModule("rota.admin")
    wait_limits = LazyModule("rota.admin.health.wait_limits")
    health_rules = LazyModule("rota.admin.health.problems.kinds")
    tenant_problems = LazyModule("rota.admin.health.problems.tenants")
    schedule_names = LazyModule("rota.app.schedule_names")
    hosts = LazyModule("rota.execution.host")
    inline = LazyModule("rota.execution.inline")
    tenant_views = LazyModule("rota.stores.tenant_view")
    series = LazyModule("rota.stores.shared.series")
    mistakes = LazyModule("rota.tasks.declaration.mistakes")
    redaction = LazyModule("rota.tasks.redaction.values")
    stored_schedules = LazyModule("rota.tasks.schedules.stored")

T = TypeVar("T")


class Core:
    """An app's settings, registries, store and client. The layers below `rota.app` know it as `app_protocol.AppCore`."""

    limit_registry: LimitRegistry | None = after_imports("packages")
    """The registry of concurrency and rate limits; `None` while no task has a limit."""
    schedule_registry: ScheduleRegistry | None = after_imports("packages")
    """The registry of schedules; `None` while no task has a schedule."""

    def __init__(
        self, app: App, settings: Settings, task_defaults: Any, propagator: ContextPropagator | None, lazy_store: LazyStore
    ) -> None:
        self._app = app
        self.settings = settings
        self.task_defaults = task_defaults
        self.load_propagator: Callable[[], ContextPropagator | None] = lambda: propagator
        """Returns the value of `propagator`. A framework that imports its context variables late replaces it."""
        self.lazy_store = lazy_store
        """The app's store, opened on first use."""
        self.packages = Packages()
        self.limit_registry = self.schedule_registry = None
        self.hooks = Hooks()
        self.program: Callable[[], str] = lambda: "rota"
        """Returns how the command line is started for this app. A host such as Django replaces it."""
        self.runtime = Runtime()
        self.creating_request = current_asgi_request()
        """The ASGI request that has called the app's factory, if any."""
        self.including_modules: list[str] = []
        """The modules whose import calls `include`. An isolated process that has no other way to the app imports them."""
        self.client = Client(app, self)

    @cached_property
    def propagator(self) -> ContextPropagator | None:
        """Propagates context variables to jobs; `None` if the app declares none."""
        return self.load_propagator()

    @cached_property
    def host(self) -> hosts.Host:
        """How jobs are run in this process. A framework may assign its own."""
        return hosts.Host()

    @property
    def admin_store(self) -> Store:
        """The store for a call that covers all tenants. Raises `ConfigError` if the caller is confined to one."""
        self.client.refuse_tenant()
        return self.whole_store

    @property
    def callers_store(self) -> Store:
        """The store in which to find the jobs that exist for the caller."""
        return tenant_views.tenant_view(self.whole_store, self.client.reach())

    @property
    def whole_store(self) -> Store:
        """The store with the jobs of all tenants. Under `fresh_store`, it sees the jobs of the test's open transaction."""
        if (test := self.client.test_transactions) is not None:
            test.join_only()
        return self._app.store

    def redactor(self) -> redaction.Redactor:
        return redaction.Redactor(self._app.tasks)

    def declared_queues(self) -> set[str]:
        return {task.options.queue for task in self._app.tasks.values()}

    def check_sends(self) -> None:
        """Raise `ConfigError` if a task sends before its transaction. Call this once the app has all its tasks and hooks."""
        tasks = list(self._app.tasks.values())  # imports the included packages, which may declare the transaction
        if Transaction.any_declared:
            for task in tasks:
                mistakes.check_sends(task)

    async def finish_waiting_calls(self) -> None:
        await self.client.batcher.drain()

    async def in_thread(self, call: Callable[[], T], /) -> T:
        """Make a blocking call on behalf of a coroutine."""
        return await self.client.as_caller(call)

    def check(
        self,
        max_wait: wait_limits.MaxWait,
        max_pause: float | timedelta | str | None,
        ignore: str | Iterable[str],
        jobs: bool,
        *,
        long_lived: bool,
        redactor: redaction.Redactor | None = None,
    ) -> list[admin.Problem]:
        """Return the store's problems; see `Rota.check`."""
        ignored = health_rules.ignored_names(ignore)
        waits = wait_limits.WaitLimits.parse(max_wait)
        pause = None if max_pause is None else to_duration(max_pause, "max_pause")
        store = series.as_permitted(self.admin_store)
        found = admin.check.check(store, waits, self._app.now(), pause, self.schedule_registry, ignored, long_lived=long_lived)
        if self.hooks.tenant is not None and health_rules.ProblemKind.SCHEDULE not in ignored:
            found += tenant_problems.paused_for_tenants(store, self.hooks.existing_tenants)
        if check_flag("jobs", jobs):
            found += admin.check.check_jobs(
                store,
                self._app.now(),
                ignored,
                tasks=self._app.tasks,
                ages=self.settings.ages,
                redactor=redactor or self.redactor(),
            )
        return found

    def run_schedule(self, task: str, name: str | None) -> tuple[Job[Any], bool]:
        """Enqueue a periodic job now. Return the job, and whether it is a waiting one whose arguments were replaced."""
        store = None if self._app.eager else self.whole_store
        name = name and schedule_names.stored_name(self.client, task, name)
        new = admin.extra_runs.extra_run(
            store, self.schedule_registry, task, name, self._app.now(), self._app.tasks, self.client.tenant()
        )
        [job] = self.client.enqueue([new])
        return job, job.existed and new.replace

    def inline_config(
        self, queues: Sequence[str] | None, now: datetime | str | None, schedules: bool | None = True
    ) -> inline.InlineConfig:
        """Return what `run_one` and `drain` need to run jobs in this process."""
        self.check_sends()
        app = self._app
        runs = schedules is None or check_flag("schedules", schedules)
        stored = stored_schedules.StoredSchedules(self.hooks, app.max_payload, app.tasks, self._clock_scan)
        in_test = self.client.test_transactions is not None or self.lazy_store.url.startswith("memory:")
        clocks = inline.Clocks(app.now, None if now is None else timestamp_of(now, "now"))
        restore = None if self.propagator is None else self.propagator.unpack
        served = check_queues(queues)
        store = app.store
        declares_fair = "limits" in store.capabilities and any(task.fair is not None for task in app.tasks.values())
        return inline.InlineConfig(
            store,
            app.tasks,
            served,
            self.settings.kept,
            self.settings.retention,
            clocks,
            self.hooks,
            self.runtime,
            inline.Turns(self.inline_rotation, declares_fair),
            self.limit_registry,
            restore,
            self.schedule_registry if runs else None,
            self.settings.history,
            unknown_task_remedy=self.host.unknown_task_remedy,
            stored_schedules=stored if runs else None,
            warns_of_schedules=schedules is None and in_test and app.clock is None,
        )

    @cached_property
    def inline_rotation(self) -> Rotation:
        return Rotation()

    @cached_property
    def _clock_scan(self) -> stored_schedules.ClockScan:
        return stored_schedules.ClockScan()
