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
from rota.tasks.resources.loans import loan_in_context
from rota.tasks.resources.resource import Resource

if TYPE_CHECKING:
    from rota.tasks.resources import scope as resource_scope
else:
    resource_scope = LazyModule("rota.tasks.resources.scope")

T = TypeVar("T")


def caller_left() -> bool:
    """Return whether the coroutine that lent its loop to this inline run has been cancelled."""
    loan, environment = loan_in_context.get(), current.get()
    return loan is not None and loan.ended and environment is not None and environment.events.loop is loan.events.loop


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
        """Return the environment for this loop of the program, or else for a loop in a thread. Pair it with `release`."""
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
        waiting = waiting_loops.set(waiting_loops.get() if loop is None else (*waiting_loops.get(), loop))
        environment = self._for_caller(serves, needs_loop)
        temporary = environment is None
        environment = environment or Environment(ThreadLoop("rota-inline-loop"), self.resources)
        selected = current.set(environment)
        copied = mutable.set(find_mutable())
        try:
            if self.resources:
                environment.open(serves)
            yield
        finally:
            mutable.reset(copied)
            current.reset(selected)
            waiting_loops.reset(waiting)
            if temporary:
                environment.close()

    def close(self) -> None:
        """Close the resources that inline runs opened, unless a worker still uses them.

        On behalf of a coroutine, it leaves those on another loop of the program, which close when that loop ends. That loop may
        be blocked until the coroutine returns, as a test's is while it leaves a web framework's test client.
        """
        self._fork.check()
        loan = loan_in_context.get()
        with self._lock:
            others = [] if loan is None else [each for each in self._kept if _is_on_another_loop(each, loan.events)]
            kept, self._kept = [each for each in self._kept if each not in others], others
        for environment in reversed(kept):
            self.release(environment)
        if kept and not others:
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
        """Return the first environment that the caller can wait for, or `None` if it is blocking all their loops."""
        for environment in self._candidates():
            if not environment.would_deadlock or (not needs_loop and environment.is_open(serves)):
                return environment
        return None

    def _candidates(self) -> Iterator[Environment]:
        """Yield the environments of the caller's loop, of embedded workers on the program's loops, and of Rota's own loop."""
        if (loan := loan_in_context.get()) is not None and not loan.ended:
            yield self._keep(loan.events) if self.resources else Environment(loan.events, self.resources, borrowed=True)
        for environment in list(self._environments):
            if environment.on_end and environment.borrowed and not environment.ended and environment.events.get().is_running():
                yield environment
        yield self._keep(None) if self.resources else self._without_resources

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
        environment = current.get()
        if environment is None or resource not in environment.values:
            was_open = self._holding(resource) is not None
            for _ in self.opening(resource, blocking=True):
                pass
            if resource.queues is not None and not was_open:
                run_to_end(resource_scope.keep_rate_limits(blocking=True))
            environment = self._holding(resource)
        try:
            value: T = ({} if environment is None else environment.values)[resource]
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
            if self._holding(resource) is not None:
                return
            environment = _nearest([each for each in self._environments if not each.ended])
        # `caller_loop` runs only now and then, for apps that had no resource when the job began.
        if environment is not None and environment.events is not caller_loop and environment.can_open(resource):
            yield from environment.opening(resource, blocking=blocking)

    def _holding(self, resource: Resource[Any]) -> Environment | None:
        """Return an environment in which the resource is open."""
        if (environment := current.get()) is not None and resource in environment.values:
            return environment
        # The caller is a request, a thread that a job started or another app's job.
        return _nearest([each for each in (*self._environments, *self._inherited) if resource in each.values])


def _nearest(environments: list[Environment]) -> Environment | None:
    loop = running_loop()
    return next((each for each in environments if each.events.loop is loop), next(iter(environments), None))
