"""`ResourceScope`: the per-job resources that an attempt, a step or a hook has opened."""

from __future__ import annotations

import threading
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, AbstractContextManager, suppress
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from rota._utils.threads import current_flow, run_to_end
from rota.errors import ResourceError
from rota.model.control import is_continue, is_wait
from rota.stores.transactions.inspection import Aborted, check_not_aborted, watch_for_close
from rota.tasks.current_job import attempt_of, running_job

if TYPE_CHECKING:
    import asyncio

_OTHER_FLOW = (
    "It was opened in another asyncio task or thread, as under gather or wait_for. If its hook cannot close elsewhere, ask for "
    "it first in the task function or step itself."
)
_selected: ContextVar[ResourceScope | None] = ContextVar("rota_resource_scope", default=None)


class Openable(Protocol):
    """A `Resource`."""

    name: str
    manager: Callable[[], Any]


class Opened(NamedTuple):
    value: Any
    manager: Any
    is_async: bool
    flow: object
    """The asyncio task or thread that opened it."""
    was_closed: Callable[[], bool] | None

    @staticmethod
    def here(value: object, manager: object, *, is_async: bool) -> Opened:
        return Opened(value, manager, is_async, current_flow(), watch_for_close(value))


class ResourceScope:
    """Opens each resource at its first use, in the caller's thread and context, and closes them in reverse order.

    `owner` is the attempt. A scope is `blocking` if synchronous code closes it. It shares what is open in `outer`.
    `veto` returns an error if the block of a step has outlived its attempt, so that its resources must not commit.
    """

    def __init__(
        self,
        owner: object,
        *,
        blocking: bool,
        outer: ResourceScope | None = None,
        veto: Callable[[], BaseException | None] | None = None,
    ) -> None:
        self.owner = owner
        self.blocking = blocking
        self.outer = outer
        self.opened: dict[Openable, Opened] = {}
        self.shared: set[Openable] = set()
        """The resources of outer scopes that were asked for in this one."""
        self.kept: frozenset[Openable] = frozenset()
        """The resources that stay open until the last `close`, because hooks around the task have opened them."""
        self._veto = veto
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
                found = self.opened[resource] = Opened.here(manager.__enter__(), manager, is_async=False)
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
            self.opened[resource] = Opened.here(value, manager, is_async=is_async)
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
            opened = self.opened.pop(resource)
            if seen is None:
                seen = failure = await self._why_commit_is_void(resource, opened)
            trace = None if seen is None else seen.__traceback__
            details = (None, None, None) if seen is None else (type(seen), seen, trace)
            try:
                await opened.manager.__aexit__(*details) if opened.is_async else opened.manager.__exit__(*details)
            except BaseException as raised:  # noqa: BLE001  # returned
                if raised is not seen:
                    raised.add_note(f"raised while closing the resource {resource.name}")
                    if opened.flow is not current_flow():
                        raised.add_note(_OTHER_FLOW)
                    seen = failure = raised
                    continue
            if seen is not None:
                seen.__traceback__ = trace
        return failure

    async def _why_commit_is_void(self, resource: Openable, opened: Opened) -> BaseException | None:
        """Return an error if the resource would close without one, although its writes are lost."""
        if opened.was_closed is not None and opened.was_closed():
            return ResourceError(
                f"the session of the resource {resource.name} was closed before its commit, which discarded its writes: use "
                "it without `with` or close(), because the resource closes it"
            )
        try:
            await check_not_aborted(opened.value, blocking=self.blocking)
        except Aborted:
            return ResourceError(
                f"the transaction of the resource {resource.name} cannot commit, because a statement has failed in it and the "
                "error was caught: put that statement in a savepoint, such as `with session.begin_nested():`, or let the error "
                "propagate"
            )
        except BaseException as interruption:  # noqa: BLE001  # the resource must still close
            return interruption
        return None

    async def _leave(self, error: BaseException | None) -> BaseException | None:
        try:
            veto = self._veto() if error is None and self._veto is not None and self.opened else None
            return await self.close(veto or error) or veto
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
    if (scope := _selected.get() if job is None else selected_scope(attempt)) is not None:  # a step may run in any thread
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
