"""An `Environment`: the event loop on which jobs run, and the resources that are open on it."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Sequence
from contextvars import Context, ContextVar
from typing import TYPE_CHECKING, Any

from rota._utils.clock import monotonic
from rota._utils.contexts import inherited
from rota._utils.loops import EventLoop, running_loop
from rota.errors import ResourceError
from rota.tasks.resources import Resource

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop, Task

    from rota.tasks.resource_holder import ResourceHolder

log = logging.getLogger("rota")

CLOSE_TIMEOUT = 30.0
"""Seconds that resources have to close."""
_LOOP_CLOSE_TIMEOUT = 1.0
_JOB_GRACE = 1.0
"""Seconds that cancelled jobs have to end before the resources of an ending loop are closed."""
_POLL_INTERVAL = 0.05

current: ContextVar[Environment | None] = ContextVar("rota_environment", default=None)
"""The environment of the running job or hook."""
waiting_loops: ContextVar[tuple[AbstractEventLoop, ...]] = ContextVar("rota_waiting_loops", default=())
"""The loops whose threads are blocked in a call that led here. Waiting for one of them would deadlock."""
_in_resource: ContextVar[bool] = ContextVar("rota_in_resource", default=False)


class Environment:
    """Shared by the workers and inline runs that use one loop. `Runtime` counts its users."""

    def __init__(self, events: EventLoop, resources: Sequence[Resource[Any]], *, borrowed: bool = False) -> None:
        self.events = events
        self.resources = resources
        """The app's own list, which grows as modules are imported. It also identifies the app."""
        self.borrowed = borrowed
        """Whether the loop is the program's."""
        self.values: dict[Resource[Any], Any] = {}
        self.users = 0
        self.blocked = False
        """Whether a worker has found the loop unresponsive."""
        self.jobs: set[Task[None]] = set()
        """The asyncio tasks of workers' jobs."""
        self.on_end: list[Callable[[], None]] = []
        """Called on the loop if its owner ends it while resources are open."""
        self.inherit(inherited())
        self._holders: list[ResourceHolder] = []
        self._opening = threading.Lock()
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
        """Whether the environment is closed, or the program is ending the loop that it lent."""
        loop = self.events.loop
        if self._closed or (loop is not None and loop.is_closed()):
            return True
        return self.borrowed and any(holder.cancelled for holder in self._holders)

    @property
    def would_deadlock(self) -> bool:
        """Whether the loop cannot run until the caller returns."""
        loop = self.events.loop
        return loop is not None and (loop is running_loop() or loop in waiting_loops.get())

    @property
    def is_open(self) -> bool:
        return not self._missing()

    def open(self, stopping: threading.Event | None = None, *, watch: bool = False) -> bool:
        """Open the resources that are not open yet. Return false if `stopping` was set first. Raises `ResourceError`.

        With `watch`, the end of a borrowed loop is noticed even if there are no resources.
        """
        if _in_resource.get():  # a start-up hook is running a job, which cannot wait for that hook
            return True
        with self._opening:
            missing = self._missing()
            if not missing and not (watch and self.borrowed and not self._holders):
                return True
            from rota.tasks.resource_holder import ResourceHolder

            context = self.context.copy()
            context.run(_in_resource.set, True)
            holder = ResourceHolder(self.events.get(), context, missing, self.values, self._loop_ends)
            self._holders.append(holder)
            try:
                while missing and not holder.settled.wait(_POLL_INTERVAL):
                    if (stopping is not None and stopping.is_set()) or self.ended:
                        holder.close()
                        return False
            except BaseException:
                holder.close()
                raise
            if holder.error is not None:
                self._holders.remove(holder)
                raise holder.error
            if self._missing(missing):
                raise ResourceError("the event loop ended while resources were starting")
            return True

    def close(self) -> None:
        """Close the resources, newest first, and the loop if it is Rota's. Does not wait for a loop that cannot run."""
        self._closed = True
        deadline = monotonic() + CLOSE_TIMEOUT
        for holder in reversed(self._holders):
            holder.close()
            while holder.resources and self._can_run() and monotonic() < deadline:
                if holder.closed.wait(_POLL_INTERVAL):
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
        resources = self.resources if among is None else among
        return [resource for resource in resources if resource not in self.values and not resource.overrides]

    async def _loop_ends(self) -> None:
        from asyncio import wait

        if self.values:
            for call in list(self.on_end):
                call()
            if self.jobs:
                await wait(self.jobs, timeout=_JOB_GRACE)
