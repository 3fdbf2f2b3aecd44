"""The method of `Rota` that declares start-up and shutdown hooks."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from typing import Any, TypeVar, overload

from rota.app.base import BaseApp
from rota.tasks.resources import Resource

T = TypeVar("T")


class ResourceMethods(BaseApp):
    """The part of `Rota` that declares resources."""

    @overload
    def resource(self, function: Callable[[], AbstractAsyncContextManager[T]], /) -> Resource[T]: ...
    @overload
    def resource(self, function: Callable[[], AbstractContextManager[T]], /) -> Resource[T]: ...
    @overload
    def resource(self, function: Callable[[], AsyncIterator[T]], /) -> Resource[T]: ...
    @overload
    def resource(self, function: Callable[[], Iterator[T]], /) -> Resource[T]: ...
    def resource(self, function: Callable[[], Any], /) -> Resource[Any]:
        """Register a start-up and shutdown hook. Tasks call `get()` on the returned `Resource` for the value that it yields.

        The hook is a generator function with one `yield`, or a function that returns a context manager; sync or async. Each
        process that runs jobs enters it before the first job and exits it after the last. An async hook runs on the tasks'
        event loop. If it raises at start-up, no job is claimed and `ResourceError` is raised.

        >>> from rota import Rota
        >>> app = Rota("memory://")
        >>> @app.resource
        ... def prices():
        ...     print("loading")
        ...     yield {"tea": 3}
        ...     print("unloading")
        >>> @app.task
        ... def quote(item: str) -> None:
        ...     print(prices.get()[item])
        >>> job = quote.enqueue("tea")
        >>> _ = app.drain()
        loading
        3
        >>> app.close()
        unloading
        """
        return self.runtime.add(function)
