"""`Resource`: a start-up and shutdown hook, and the value that it provides to tasks."""

from __future__ import annotations

import inspect
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import AbstractAsyncContextManager, AbstractContextManager, asynccontextmanager, contextmanager
from typing import Any, Generic, TypeVar

from rota._utils.signatures import read_signature
from rota.codec.values import brief
from rota.errors import ConfigError
from rota.tasks.origin import current_origin

T = TypeVar("T")

ResourceFunction = Callable[[], AbstractAsyncContextManager[T] | AbstractContextManager[T] | AsyncIterator[T] | Iterator[T]]


class Resource(Generic[T]):
    """Something that is opened before a process's first job and closed after its last. Create one with `@app.resource`.

    >>> from rota import Rota
    >>> app = Rota("memory://")
    >>> @app.resource
    ... def prices():
    ...     yield {"tea": 3}
    >>> with prices.override({"tea": 0}):
    ...     prices.get()
    {'tea': 0}
    """

    def __init__(self, function: ResourceFunction[T], find: Callable[[Resource[T]], T]) -> None:
        self.manager = _manager_factory(function)
        """Returns a new context manager."""
        self.is_sync_class = inspect.isclass(function) and not issubclass(function, AbstractAsyncContextManager)
        """Whether the hook is a class that needs no event loop. Its constructor may block."""
        self.overrides: list[T] = []
        self.find = find
        self.origin = current_origin()
        named: Any = getattr(function, "func", function)  # of a partial
        named = named if hasattr(named, "__qualname__") else type(named)
        self.module: str = "__main__" if named.__module__ == "__mp_main__" else named.__module__
        self.name = f"{self.module}.{named.__qualname__}"
        self.__doc__ = function.__doc__

    def get(self) -> T:
        """Return the value that the hook provided. Raises `ResourceError` if the resource is not open in this process."""
        return self.overrides[-1] if self.overrides else self.find(self)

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


def _manager_factory(function: Any) -> Callable[[], Any]:
    """Return a function that creates the hook's context manager. Raises `ConfigError` if it cannot be a resource."""
    if not callable(function):
        raise ConfigError(f"{brief(function)} is not a function: apply @app.resource to a function that yields the resource")
    if inspect.iscoroutinefunction(function):
        raise ConfigError(f"{brief(function)} never yields, which a resource requires: write `yield` instead of `return`")
    try:
        read_signature(function).bind()
    except TypeError as error:
        raise ConfigError(f"{brief(function)} must take no arguments to be a resource: {error}") from None
    except ValueError:  # a built-in without a signature
        pass

    def create() -> Any:
        made = function()
        if inspect.isasyncgen(made):
            return asynccontextmanager(lambda: made)()
        if inspect.isgenerator(made):
            return contextmanager(lambda: made)()
        if not isinstance(made, AbstractAsyncContextManager | AbstractContextManager):
            raise TypeError(f"it returned {type(made).__name__}, which is not a context manager: write `yield`, not `return`")
        return made

    return create
