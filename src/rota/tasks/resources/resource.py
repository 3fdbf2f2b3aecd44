"""`Resource`: a value that is opened and closed for a process or for each job, and that tasks ask for."""

from __future__ import annotations

import inspect
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager, asynccontextmanager, contextmanager
from typing import TYPE_CHECKING, Any, Generic, Literal, Protocol, TypeVar, get_args, overload

from rota._utils.celery_hints import hint_with
from rota._utils.lazy_modules import LazyModule
from rota._utils.signatures import read_signature
from rota._utils.threads import sleep
from rota.codec.values import brief
from rota.errors import ConfigError
from rota.rules.options import check_queues
from rota.tasks.declaration.origin import current_origin
from rota.tasks.resources.kept import busy_connections

if TYPE_CHECKING:
    from rota.tasks.resources import busy
    from rota.tasks.resources import scope as resource_scope
else:
    busy = LazyModule("rota.tasks.resources.busy")
    resource_scope = LazyModule("rota.tasks.resources.scope")

T = TypeVar("T")

Per = Literal["process", "job"]
ResourceFunction = Callable[[], AbstractAsyncContextManager[T] | AbstractContextManager[T] | AsyncIterator[T] | Iterator[T]]
POLL_INTERVAL = 0.05
"""Seconds between the checks of a caller that waits for resources to open or close."""


@hint_with("call its get() in the task, and Rota opens and closes it")
class Resource(Generic[T]):
    """Something that tasks use and Rota opens and closes, once in a process or for each job. Create one with `@app.resource`.

    >>> from rota import Rota
    >>> app = Rota("memory://")
    >>> @app.resource
    ... def prices():
    ...     yield {"tea": 3}
    >>> with prices.override({"tea": 0}):
    ...     prices.get()
    {'tea': 0}
    """

    is_transaction = False

    def __init__(
        self,
        function: ResourceFunction[T],
        find: Callable[[Resource[T]], T],
        per: Per = "process",
        queues: Sequence[str] | None = None,
        rolls_back: bool = True,
    ) -> None:
        if per not in get_args(Per):
            raise ConfigError(f"per={brief(per)}: pass 'job', or 'process' for a value that all jobs of a process share")
        if per == "job" and queues is not None:
            raise ConfigError("a resource with per='job' opens only in the jobs that ask for it: omit queues")
        self.per = per
        self.rolls_back = rolls_back
        """Whether closing a per-job resource may undo writes, so that no step may begin while it is open."""
        self.queues = check_queues(queues)
        """The queues whose workers open the resource at start-up, or `None` if every worker does."""
        self.manager = _manager_factory(function)
        """Returns a new context manager."""
        self.is_sync_class = inspect.isclass(function) and not issubclass(function, AbstractAsyncContextManager)
        """Whether the function is a class that needs no event loop. Its constructor may block."""
        self.is_sync = self.is_sync_class or inspect.isgeneratorfunction(inspect.unwrap(function))
        """Whether the function is known to need no event loop. A plain function may return either kind of context manager."""
        self.overrides: list[T] = []
        self.find = find
        self.opening: Callable[..., Iterable[None]] | None = None
        """`Runtime.opening` of the latest app that has this resource, if it has `queues`."""
        self.origin = current_origin()
        named: Any = getattr(function, "func", function)  # of a partial
        if not hasattr(named, "__qualname__"):
            named = type(named)
        self.module: str = "__main__" if named.__module__ == "__mp_main__" else named.__module__
        self.name = f"{self.module}.{named.__qualname__}"
        self.__doc__ = function.__doc__

    def get(self) -> T:
        """Return the value that the function provided. A per-job resource opens at the first call, which raises its errors.

        So does a resource of other queues. Raises `ResourceError` if the resource is not available here.
        """
        if self.overrides:
            return self.overrides[-1]
        if self.per != "job":
            found = self.find(self)
            if busy_connections:
                busy.wait_for_resource(found)
            return found
        value: T = resource_scope.scope_for(self).get(self)
        return value

    async def aget(self) -> T:
        """Async version of `get`, for a resource that may open at this call: one that is per job, or that has `queues`."""
        if self.opening is not None and not self.overrides:
            has_waited = False
            for _ in self.opening(self, blocking=False):
                has_waited = True
                await sleep(POLL_INTERVAL)
            if has_waited:
                await resource_scope.keep_rate_limits(blocking=False)
        if self.per != "job" or self.overrides:
            return self.get()
        value: T = await resource_scope.scope_for(self).aget(self)
        return value

    @contextmanager
    def override(self, value: T) -> Iterator[T]:
        """Make `get` return this value during a `with` block, in every thread of this process. For tests.

        Jobs that run in the block do not open the resource.
        """
        self.overrides.append(value)
        try:
            yield value
        finally:
            self.overrides.pop()

    def __repr__(self) -> str:
        return f"<Resource {self.name}>"


class Transaction(Resource[T]):
    """A database transaction for each task run, step or call of a batch. Create one with `@app.transaction`.

    `get` and `aget` open the transaction, and return the same connection or session for the rest of that work.
    """

    is_transaction = True
    any_declared = False
    """Whether this process has a transaction. A blueprint's task may use that of any app."""

    def __init__(self, function: ResourceFunction[T], find: Callable[[Resource[T]], T]) -> None:
        super().__init__(function, find, "job")
        Transaction.any_declared = True
        self.is_elsewhere = False
        """Whether the latest transaction was in another database than the store."""
        self.announced: set[str] = set()
        """The guarantees that this process has logged."""
        self.needs_shield: dict[str, bool] = {}
        """By task name, whether Rota's own writes can conflict with the transaction. A missing task counts as true."""

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> object:
            raise AttributeError(f"a transaction has no attribute {name!r}: its get() returns the connection or session")

    def __repr__(self) -> str:
        return f"<Transaction {self.name}>"


def _manager_factory(function: Any) -> Callable[[], Any]:
    """Return a function that creates the function's context manager. Raises `ConfigError` if it cannot be a resource."""
    if not callable(function):
        raise ConfigError(f"{brief(function)} is not a function: apply @app.resource to a function that yields the resource")
    if inspect.iscoroutinefunction(function):
        raise ConfigError(f"{brief(function)} never yields, which a resource requires: write `yield` instead of `return`")
    try:
        read_signature(function).bind()
    except TypeError as error:
        raise ConfigError(
            f"{brief(function)} must take no arguments to be a resource or a transaction ({error}): decorate a function that "
            "yields the connection or other value, and call its get() in the task"
        ) from None
    except ValueError:  # a built-in without a signature
        pass
    return lambda: as_context_manager(function())


_manager_of = contextmanager(lambda generator: generator)
_async_manager_of = asynccontextmanager(lambda generator: generator)


def as_context_manager(made: object) -> Any:
    """Return a sync or async context manager for what a function has returned, which may be a generator."""
    if inspect.isasyncgen(made):
        return _async_manager_of(made)
    if inspect.isgenerator(made):
        return _manager_of(made)
    if not isinstance(made, AbstractAsyncContextManager | AbstractContextManager):
        raise TypeError(f"it returned {type(made).__name__}, which is not a context manager: write `yield`, not `return`")
    return made


class ResourceDecorator(Protocol):
    """What `@app.resource(…)` returns."""

    @overload
    def __call__(self, function: Callable[[], AbstractAsyncContextManager[T]], /) -> Resource[T]: ...
    @overload
    def __call__(self, function: Callable[[], AbstractContextManager[T]], /) -> Resource[T]: ...
    @overload
    def __call__(self, function: Callable[[], AsyncIterator[T]], /) -> Resource[T]: ...
    @overload
    def __call__(self, function: Callable[[], Iterator[T]], /) -> Resource[T]: ...
