"""Decides on which event loop an app's jobs run in this process, and when its resources are opened and closed."""

from __future__ import annotations

import atexit
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, TypeVar

from rota._utils.contexts import find_mutable, mutable
from rota._utils.fork import ForkGuard
from rota._utils.lazy_modules import LazyModule
from rota._utils.loops import EventLoop, ThreadLoop, caller_loop, running_loop
from rota._utils.threads import run_to_end
from rota.errors import ResourceError
from rota.tasks.resources.environment import Environment, Serves, current, waiting_loops
from rota.tasks.resources.resource import Resource
from rota.tasks.resources.shared_loop import shared_loop

if TYPE_CHECKING:
    from rota.tasks.resources import scope as resource_scope
else:
    resource_scope = LazyModule("rota.tasks.resources.scope")

T = TypeVar("T")


def caller_left() -> bool:
    """Return whether the coroutine on whose event loop this inline run executes has been cancelled."""
    shared = shared_loop.get()
    environment = current.get()
    if shared is None or environment is None:
        return False
    return shared.ended and environment.events.loop is shared.events.loop


def _is_on_another_loop(environment: Environment, events: EventLoop) -> bool:
    return environment.borrowed and environment.events.loop is not events.loop


class Runtime:
    """An app's resources and environments: one for each loop of the program that runs jobs, and one with Rota's own loop."""

    _kept: list[Environment]
    _lock: threading.RLock

    def __init__(self) -> None:
        self.resources: list[Resource[Any]] = []
        self._inherited: list[Environment] = []
        self._environments: list[Environment] = []
        self._reset()
        self._fork = ForkGuard(self._reset)

    def add(self, resource: Resource[Any]) -> None:
        """Add a resource, or replace the same one from an earlier run of its code."""
        resource.find = self.value_of
        resource.opening = None if resource.queues is None else self.opening
        for at, other in enumerate(self.resources):
            if other.name == resource.name and "<" not in other.name and resource.origin.reruns(other.origin):
                self.resources[at] = resource
                return
        self.resources.append(resource)

    def acquire(self, borrowed: EventLoop | None = None) -> Environment:
        """Return the environment for this loop of the program, or else for a loop in a thread. Call `release` later."""
        self._fork.check()
        with self._lock:
            environment = self._find(borrowed)
            if environment is None:
                environment = Environment(borrowed or ThreadLoop("rota-loop"), self.resources, borrowed=borrowed is not None)
                self._environments.append(environment)
            environment.users += 1
            return environment

    def is_blocked(self, loop: object) -> bool:
        """Return whether a worker has found this loop blocked, and runs no jobs on it."""
        return any(each.blocked and each.events.loop is loop for each in list(self._environments))

    def release(self, environment: Environment) -> None:
        """Close the environment if this was its last user."""
        self._fork.check()
        with self._lock:
            environment.users -= 1
            if environment.users or environment not in self._environments:
                return
            self._environments.remove(environment)
        environment.close()

    @contextmanager
    def inline(self, serves: Serves, *, needs_loop: bool = True) -> Iterator[None]:
        """Select and open the environment for jobs that run in the caller. Raises `ResourceError`."""
        self._fork.check()
        loop = running_loop()
        blocked_loops = waiting_loops.get()
        if loop is not None:
            blocked_loops = (*blocked_loops, loop)
        waiting_token = waiting_loops.set(blocked_loops)
        environment = self._for_caller(serves, needs_loop)
        temporary = environment is None
        if environment is None:
            environment = Environment(ThreadLoop("rota-inline-loop"), self.resources)
        current_token = current.set(environment)
        mutable_token = mutable.set(find_mutable())
        try:
            if self.resources:
                environment.open(serves)
            yield
        finally:
            mutable.reset(mutable_token)
            current.reset(current_token)
            waiting_loops.reset(waiting_token)
            if temporary:
                environment.close()

    def close(self) -> None:
        """Close the resources that inline runs opened, unless a worker still uses them.

        A call on behalf of a coroutine skips the resources on other loops of the program, which close when their loop ends.
        Such a loop may be blocked until the coroutine returns, as when a test exits a web framework's test client.
        """
        self._fork.check()
        shared = shared_loop.get()
        with self._lock:
            skipped = []
            if shared is not None:
                skipped = [each for each in self._kept if _is_on_another_loop(each, shared.events)]
            closing = [each for each in self._kept if each not in skipped]
            self._kept = skipped
        for environment in reversed(closing):
            self.release(environment)
        if closing and not skipped:
            atexit.unregister(self.close)

    def _reset(self) -> None:
        self._inherited += self._environments  # a forked child must not finalize what its parent still uses
        self._environments = []
        self._kept = []
        self._without_resources = Environment(caller_loop, self.resources)
        self._lock = threading.RLock()

    def _find(self, borrowed: EventLoop | None) -> Environment | None:
        live = (each for each in self._environments if not each.ended)
        if borrowed is not None:
            return next((each for each in live if each.events.loop is borrowed.loop), None)
        # Without resources there is nothing to share, and a job that blocks one worker's loop spares the other workers.
        return next((each for each in live if not each.borrowed and self.resources), None)

    def _for_caller(self, serves: Serves, needs_loop: bool) -> Environment | None:
        """Return the first environment that the caller can wait for, or `None` if the caller blocks every loop."""
        for environment in self._candidates():
            if not environment.would_deadlock or (not needs_loop and environment.is_open(serves)):
                return environment
        return None

    def _candidates(self) -> Iterator[Environment]:
        """Yield the environments of the caller's loop, of embedded workers on the program's loops, and of Rota's own loop."""
        shared = shared_loop.get()
        if shared is not None and not shared.ended:
            if self.resources:
                yield self._keep(shared.events)
            else:
                yield Environment(shared.events, self.resources, borrowed=True)
        for environment in list(self._environments):
            if environment.on_end and environment.borrowed and not environment.ended and environment.events.get().is_running():
                yield environment
        if self.resources:
            yield self._keep(None)
        else:
            yield self._without_resources

    def _keep(self, borrowed: EventLoop | None) -> Environment:
        """Return an environment that stays open until the app is closed, its loop ends or the program exits."""
        with self._lock:
            environment = self._find(borrowed)
            if environment is not None and environment in self._kept:
                return environment
            for ended in [each for each in self._kept if each.ended]:
                self._kept.remove(ended)
                ended.users -= 1
                if not ended.users:
                    self._environments.remove(ended)
            environment = self.acquire(borrowed)
            self._kept.append(environment)
            atexit.unregister(self.close)
            atexit.register(self.close)
            return environment

    def value_of(self, resource: Resource[T]) -> T:
        """Return a resource's value, and first open a resource that has `queues`. Raises `ResourceError`."""
        environment = current.get()
        if environment is None or resource not in environment.values:
            was_open = self._environment_with(resource) is not None
            for _ in self.opening(resource, blocking=True):
                pass
            if resource.queues is not None and not was_open:
                run_to_end(resource_scope.keep_rate_limits(blocking=True))
            environment = self._environment_with(resource)
        values = {} if environment is None else environment.values
        try:
            value: T = values[resource]
        except KeyError:
            raise ResourceError(
                f"resource {resource.name} is not open: it is available while a worker, drain or eager mode runs jobs in this "
                "process, and to resources declared after it. To call a task directly, use `with resource.override(value):`"
            ) from None
        return value

    def opening(self, resource: Resource[Any], *, blocking: bool) -> Iterator[None]:
        """Open a resource that has `queues`, if the caller needs that; see `Environment.opening`."""
        if resource.queues is None:
            return
        environment = current.get()
        if environment is None or resource not in environment.resources:
            if self._environment_with(resource) is not None:
                return
            environment = _nearest([each for each in self._environments if not each.ended])
        # `caller_loop` runs only now and then, for apps that had no resource when the job began.
        if environment is not None and environment.events is not caller_loop and environment.can_open(resource):
            yield from environment.opening(resource, blocking=blocking)

    def _environment_with(self, resource: Resource[Any]) -> Environment | None:
        """Return an environment in which the resource is open."""
        if (environment := current.get()) is not None and resource in environment.values:
            return environment
        # The caller is a request, a thread that a job started or another app's job.
        return _nearest([each for each in (*self._environments, *self._inherited) if resource in each.values])


def _nearest(environments: list[Environment]) -> Environment | None:
    """Return the environment on the running loop, or else the first environment."""
    loop = running_loop()
    for environment in environments:
        if environment.events.loop is loop:
            return environment
    return environments[0] if environments else None
