"""An `Environment`: the event loop on which jobs run, and the resources that are open on it."""

from __future__ import annotations

import logging
import os
import threading
from collections.abc import Callable, Iterator, Sequence
from contextvars import Context, ContextVar
from itertools import groupby
from typing import TYPE_CHECKING, Any

from rota._utils.clock import monotonic
from rota._utils.contexts import inherited
from rota._utils.loops import EventLoop, running_loop
from rota.errors import ResourceError
from rota.tasks.resources import kept
from rota.tasks.resources.resource import POLL_INTERVAL, Resource

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop, Task

    from rota.tasks.resources.holder import ResourceHolder

log = logging.getLogger("rota")

CLOSE_TIMEOUT = 30.0
"""Seconds that resources have to close."""
_LOOP_CLOSE_TIMEOUT = 1.0
_JOB_GRACE = 1.0
"""Seconds that cancelled jobs have to end before the resources of an ending loop are closed."""

Serves = Callable[[str], bool]
"""Returns whether the jobs of a queue are about to run here."""

current: ContextVar[Environment | None] = ContextVar("rota_environment", default=None)
"""The environment of the running job or hook."""
waiting_loops: ContextVar[tuple[AbstractEventLoop, ...]] = ContextVar("rota_waiting_loops", default=())
"""The loops whose threads are blocked in a call that led here. Waiting for one of them would deadlock."""
_in_resource: ContextVar[tuple[Resource[Any], ...]] = ContextVar("rota_in_resource", default=())
"""In a resource's hook, the resources that open together with it."""


class Environment:
    """One event loop and its open resources, shared by workers and inline runs. `Runtime` counts the users."""

    def __init__(self, events: EventLoop, resources: Sequence[Resource[Any]], *, borrowed: bool = False) -> None:
        self.events = events
        self.resources = resources
        """The app's own list of resources, which grows as modules are imported. The list also identifies the app."""
        self.borrowed = borrowed
        """Whether the loop is the program's."""
        self.values: dict[Resource[Any], Any] = {}
        kept.register(self)
        self.users = 0
        self.blocked = False
        """Whether a worker has found the loop unresponsive."""
        self.jobs: set[Task[None]] = set()
        """The asyncio tasks of workers' jobs."""
        self.on_end: list[Callable[[], None]] = []
        """Called on the loop if its owner ends it while resources are open."""
        self.on_thread_end: Callable[[], None] = lambda: None
        """Called last in a thread that has opened and closed synchronous resources."""
        self.inherit(inherited())
        self._holders: list[ResourceHolder] = []
        """The holders close in reverse order. The list is replaced, never changed, so that any thread may read it."""
        self._on_demand: dict[Resource[Any], ResourceHolder] = {}
        self._opening = threading.Lock()
        self._lock = threading.Lock()
        """Guards the holders and `_closed`. Unlike `_opening`, this lock is not held while a hook runs."""
        self._loop_waits = False
        """Whether a job blocks the loop until a resource is open."""
        self._pid = os.getpid()
        self._closed = False

    def inherit(self, context: Context) -> None:
        """Give these variables of the program to the jobs and resources that start from now on."""
        context = context.copy()
        context.run(self.select)
        self.context = context
        """Copied for each job of a worker."""

    def select(self) -> None:
        """Make this the environment of the current context."""
        current.set(self)

    @property
    def ended(self) -> bool:
        """Whether the environment is closed, or the program is ending the borrowed loop."""
        loop = self.events.loop
        if self._closed or (loop is not None and loop.is_closed()):
            return True
        return self.borrowed and any(holder.cancelled for holder in self._holders)

    @property
    def would_deadlock(self) -> bool:
        """Whether the loop cannot run until the caller returns."""
        loop = self.events.loop
        return loop is not None and (loop is running_loop() or loop in waiting_loops.get())

    def is_open(self, serves: Serves) -> bool:
        return not any(_is_needed(resource, serves) for resource in self._missing())

    def open(self, serves: Serves, stopping: threading.Event | None = None, *, watch: bool = False) -> bool:
        """Open the resources of these queues that are not open yet. Return false if `stopping` was set first.

        With `watch`, the end of a borrowed loop is noticed even if there are no resources. Raises `ResourceError`.
        """
        watch = watch and self.borrowed
        # A start-up hook may run a job, which cannot wait for that hook.
        if _in_resource.get() or (not watch and self.is_open(serves)):
            return True
        for for_all_queues, group in groupby(self._missing(), lambda resource: resource.queues is None):
            if for_all_queues:
                if not self._open_together(list(group), stopping):
                    return False
            elif not self._open_each_needed(list(group), serves, stopping):
                return False
        if watch and all(holder.on_demand for holder in self._holders):
            self._start_holder([])
        return True

    def can_open(self, resource: Resource[Any]) -> bool:
        """Return whether the caller may open this resource on demand. A hook may not wait for itself or a later one."""
        if resource not in self.resources or self.ended or self._pid != os.getpid():
            return False
        return not any(self._missing([each]) and each not in self._declared_after(resource) for each in _in_resource.get())

    def opening(self, resource: Resource[Any], *, blocking: bool) -> Iterator[None]:
        """Open a resource that has `queues`, once for all callers, and yield until it is open. Raises `ResourceError`.

        If `blocking`, this generator sleeps between the yields. Otherwise the caller must. The resource continues to open if
        the caller stops iterating.
        """
        if resource in self.values:
            return
        blocks_loop = self.would_deadlock if blocking else self.events.loop in waiting_loops.get()
        if blocks_loop and not resource.is_sync:
            raise _needs_loop(resource)
        with self._lock:
            holder = self._on_demand.get(resource)
            if holder is None or (holder.settled.is_set() and resource not in self.values):
                self._holders = [each for each in self._holders if each is not holder]
                holder = self._on_demand[resource] = self._start_holder_locked([resource])
        if blocks_loop:
            self._loop_waits = True
        try:
            while not holder.settled.wait(POLL_INTERVAL if blocking else 0):
                yield
                if self.ended:
                    break
                if self._loop_waits and _in_resource.get() and not resource.is_sync:  # the loop may be waiting for this hook
                    raise _needs_loop(resource)
        finally:
            if blocks_loop:
                self._loop_waits = False
        if holder.error is not None:
            raise ResourceError(*holder.error.args) from holder.error.__cause__  # each attempt gets its own traceback
        if resource not in self.values:
            raise ResourceError(f"the worker or its event loop ended while resource {resource.name} was starting")

    def _should_stop(self, stopping: threading.Event | None) -> bool:
        return (stopping is not None and stopping.is_set()) or self.ended

    def _open_each_needed(self, resources: Sequence[Resource[Any]], serves: Serves, stopping: threading.Event | None) -> bool:
        """Open the resources whose queues are served, one at a time. Return false if a stop came first."""
        for resource in resources:
            if not _is_needed(resource, serves):
                continue
            for _ in self.opening(resource, blocking=True):
                if self._should_stop(stopping):
                    return False
        return True

    def _open_together(self, resources: Sequence[Resource[Any]], stopping: threading.Event | None) -> bool:
        """Open the resources with one holder. Return false if a stop came first."""
        with self._opening:
            if not (missing := self._missing(resources)):
                return True
            holder = self._start_holder(missing)
            try:
                while not holder.settled.wait(POLL_INTERVAL):
                    if self._should_stop(stopping):
                        holder.close()
                        return False
            except BaseException:
                holder.close()
                raise
            if holder.error is not None:
                with self._lock:
                    self._holders = [each for each in self._holders if each is not holder]
                raise holder.error
            if self._missing(missing):
                raise ResourceError("the event loop ended while resources were starting")
            return True

    def _start_holder(self, resources: Sequence[Resource[Any]]) -> ResourceHolder:
        with self._lock:
            return self._start_holder_locked(resources)

    def _start_holder_locked(self, resources: Sequence[Resource[Any]]) -> ResourceHolder:
        """Start opening these resources. The caller holds `_lock`."""
        from rota.tasks.resources.holder import ResourceHolder

        if self._closed:
            raise ResourceError("resources cannot open, because their worker has stopped or their app is closed")
        context = self.context.copy()
        context.run(_in_resource.set, tuple(resources))
        holder = ResourceHolder(self.events.get(), context, resources, self.values, self._loop_ends, self.on_thread_end)
        at = self._holder_position(resources)
        self._holders = [*self._holders[:at], holder, *self._holders[at:]]
        return holder

    def _holder_position(self, resources: Sequence[Resource[Any]]) -> int:
        """Return the index in `_holders` for a new holder of these resources.

        Resources that were declared later may depend on these resources, and so must close first.
        """
        if resources:
            later = set(self._declared_after(resources[-1]))
            for at, holder in enumerate(self._holders):
                if later.intersection(holder.resources):
                    return at
        return len(self._holders)

    def _declared_after(self, resource: Resource[Any]) -> Sequence[Resource[Any]]:
        if resource not in self.resources:
            return ()
        return self.resources[self.resources.index(resource) + 1 :]

    def close(self) -> None:
        """Close the resources, last first, and the loop if it is Rota's. Does not wait for a loop that cannot run."""
        with self._lock:
            self._closed = True
        deadline = monotonic() + CLOSE_TIMEOUT
        for holder in reversed(self._holders):
            holder.close()
            while holder.resources and self._can_run() and monotonic() < deadline:
                if holder.closed.wait(POLL_INTERVAL):
                    break
        late = monotonic() >= deadline
        if self.values and not self.would_deadlock:
            cause = f"they took over {CLOSE_TIMEOUT:g} s" if late else "their event loop is blocked or has stopped"
            log.error("resources were not closed because %s: %s", cause, ", ".join(each.name for each in list(self.values)))
        if self.would_deadlock and not self.borrowed and self._holders:
            # Closing the loop now would cancel the shutdown hooks.
            threading.Thread(target=self.close, name="rota-resources-close", daemon=True).start()
        else:
            self.events.close(0.0 if self.blocked else _LOOP_CLOSE_TIMEOUT)

    def _can_run(self) -> bool:
        return not self.blocked and not self.would_deadlock and self.events.get().is_running()

    def _missing(self, among: Sequence[Resource[Any]] | None = None) -> list[Resource[Any]]:
        """Return the resources that are neither open nor overridden."""
        resources = self.resources if among is None else among
        return [resource for resource in resources if resource not in self.values and not resource.overrides]

    async def _loop_ends(self) -> None:
        """Before a holder closes on an ending loop, call `on_end`, and wait for the jobs and the later holders."""
        from asyncio import current_task, wait

        if self.values:
            for call in list(self.on_end):
                call()
            if self.jobs:
                await wait(self.jobs, timeout=_JOB_GRACE)
        ending = [holder.task for holder in self._holders if holder.task is not None and holder.cancelled]
        own = current_task()
        if own not in ending:
            return
        if later := ending[ending.index(own) + 1 :]:
            await wait(later)


def _is_needed(resource: Resource[Any], serves: Serves) -> bool:
    return resource.queues is None or any(serves(queue) for queue in resource.queues)


def _needs_loop(resource: Resource[Any]) -> ResourceError:
    return ResourceError(
        f"resource {resource.name} is not open here yet, and needs the event loop that this job blocks: in an async task, "
        "write `await ….aget()`"
    )
