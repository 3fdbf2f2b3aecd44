"""`ResourceScope`: the per-job resources that an attempt, a step or a hook has opened."""

from __future__ import annotations

import threading
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, AbstractContextManager, suppress
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from rota._utils.threads import run_to_end
from rota.errors import ResourceError
from rota.model.control import is_continue, is_wait
from rota.tasks.current_job import attempt_of, running_job

if TYPE_CHECKING:
    import asyncio

_selected: ContextVar[ResourceScope | None] = ContextVar("rota_resource_scope", default=None)


class Openable(Protocol):
    """A `Resource`."""

    name: str
    manager: Callable[[], Any]


class Opened(NamedTuple):
    value: Any
    manager: Any
    is_async: bool


class ResourceScope:
    """Opens each resource at its first use, in the caller's thread and context, and closes them in reverse order.

    `owner` is the attempt. A scope is `blocking` if synchronous code closes it. It shares what is open in `outer`.
    """

    def __init__(self, owner: object, *, blocking: bool, outer: ResourceScope | None = None) -> None:
        self.owner = owner
        self.blocking = blocking
        self.outer = outer
        self.opened: dict[Openable, Opened] = {}
        self.shared: set[Openable] = set()
        """The resources of outer scopes that were asked for in this one."""
        self.kept: frozenset[Openable] = frozenset()
        """The resources that stay open until the last `close`, because hooks around the task have opened them."""
        self._is_closed = False
        self._lock = threading.RLock()
        self._opening: dict[Openable, asyncio.Lock] = {}

    def __enter__(self) -> None:
        """Make resources open in this scope during the block, as for a step or a hook."""
        self._token = _selected.set(self)

    def __exit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        if (failure := run_to_end(self._leave(error))) is not None:
            raise failure

    async def __aenter__(self) -> None:
        self.__enter__()

    async def __aexit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        if (failure := await self._leave(error)) is not None:
            raise failure

    def get(self, resource: Openable) -> Any:
        with self._lock:
            if (found := self._find(resource)) is None:
                if not isinstance(manager := resource.manager(), AbstractContextManager):
                    raise self._needs_await(resource)
                found = self.opened[resource] = Opened(manager.__enter__(), manager, is_async=False)
            return found.value

    async def aget(self, resource: Openable) -> Any:
        from asyncio import Lock

        async with self._opening.setdefault(resource, Lock()):
            if (found := self._find(resource)) is not None:
                return found.value
            manager = resource.manager()
            is_async = isinstance(manager, AbstractAsyncContextManager) and not self.blocking
            if not (is_async or isinstance(manager, AbstractContextManager)):
                raise self._needs_await(resource)
            value = await manager.__aenter__() if is_async else manager.__enter__()
            self.opened[resource] = Opened(value, manager, is_async)
            if self._is_closed:
                await self.close(error := _too_late(resource))
                raise error
            return value

    def enclosing(self) -> dict[Openable, Opened]:
        """Return the resources that are open in the outer scopes, and so outlast this one."""
        return {} if self.outer is None else self.outer.enclosing() | self.outer.opened

    async def close(self, error: BaseException | None, *, last: bool = True) -> BaseException | None:
        """Close the resources, which see `error` unless it is a wait or a continuation. Return an error that they raise.

        As in nested `with` blocks, that error replaces the first for the remaining resources. None can swallow an error.
        """
        if isinstance(error, GeneratorExit):  # the garbage collector is closing an abandoned coroutine, which cannot await
            return None
        self._is_closed |= last
        seen = None if error is None or is_wait(error) or is_continue(error) else error
        failure = None
        while resource := next((each for each in reversed(self.opened) if last or each not in self.kept), None):
            _, manager, is_async = self.opened.pop(resource)
            trace = None if seen is None else seen.__traceback__
            details = (None, None, None) if seen is None else (type(seen), seen, trace)
            try:
                await manager.__aexit__(*details) if is_async else manager.__exit__(*details)
            except BaseException as raised:  # noqa: BLE001  # returned
                if raised is not seen:
                    raised.add_note(f"raised while closing the resource {resource.name}")
                    seen = failure = raised
                    continue
            if seen is not None:
                seen.__traceback__ = trace
        return failure

    async def _leave(self, error: BaseException | None) -> BaseException | None:
        try:
            return await self.close(error)
        finally:
            with suppress(ValueError):  # the garbage collector closes an abandoned coroutine in another context
                _selected.reset(self._token)

    def _find(self, resource: Openable) -> Opened | None:
        if (found := self.opened.get(resource)) is not None:
            return found
        if self._is_closed:
            raise _too_late(resource)
        scope = self
        while (outer := scope.outer) is not None and found is None:
            scope.shared.add(resource)
            scope, found = outer, outer.opened.get(resource)
        return found

    def _needs_await(self, resource: Openable) -> ResourceError:
        where = "make the task, step or hook an async function, and " if self.blocking else ""
        return ResourceError(f"resource {resource.name} is async: {where}write `await ….aget()`")


def selected_scope(owner: object) -> ResourceScope | None:
    """Return the scope of the running step or hook. An eager job does not get that of the step which enqueued it."""
    scope = _selected.get()
    return scope if scope is not None and scope.owner is owner else None


def scope_for(resource: Openable) -> ResourceScope:
    """Return the scope in which a resource opens here. Raises `ResourceError` outside a job."""
    attempt: Any = None if (job := running_job()) is None else attempt_of(job)
    if (scope := selected_scope(attempt)) is not None:
        return scope
    if not hasattr(attempt, "resources"):
        raise ResourceError(
            f"resource {resource.name} opens for each job, and none is running here: use it in a task or a hook, and pass its "
            "value to any thread that you start. To call a task directly, use `with resource.override(value):`"
        )
    if attempt.ended is not None and attempt.resource_scope is None:
        raise _too_late(resource)
    own: ResourceScope = attempt.resources()
    return own


def _too_late(resource: Openable) -> ResourceError:
    return ResourceError(
        f"resource {resource.name} cannot open, because the attempt or step that asks for it has ended: wait for the threads "
        "and asyncio tasks that use it before you return"
    )
