"""The iterators that `Task.map` and `Task.amap` return."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Generator
from contextlib import aclosing, closing
from typing import TYPE_CHECKING, Any, Self, TypeVar

if TYPE_CHECKING:
    from rota.tasks.map.run import Map

R_co = TypeVar("R_co", covariant=True)


class MapResults(Generator[R_co, None, None]):
    """The results of `map`. The end of a `with` block, like `close`, cancels the jobs that are still waiting."""

    def __init__(self, call: Map) -> None:
        self._call = call
        self._pairs: Generator[tuple[Any, R_co], None, None] = call.pairs()

    def with_items(self) -> Generator[tuple[Any, R_co], None, None]:
        """Yield each item with its result. With several iterables, the item is a tuple of their values."""
        with closing(self._pairs):
            yield from self._pairs

    def send(self, value: None, /) -> R_co:
        return self._pairs.send(value)[1]

    def throw(self, *error: Any) -> R_co:
        return self._pairs.throw(*error)[1]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        self.close()
        if self._call.is_forgotten(has_failed=kind is not None):
            self._call.refuse_unless_empty(self._call.items.read())


class AsyncMapResults(AsyncGenerator[R_co, None]):
    """The results of `amap`. The end of an `async with` block, like `aclose`, cancels the jobs that are still waiting."""

    def __init__(self, call: Map) -> None:
        self._call = call
        self._pairs: AsyncGenerator[tuple[Any, R_co], None] = call.apairs()

    async def with_items(self) -> AsyncGenerator[tuple[Any, R_co], None]:
        """Yield each item with its result. With several iterables, the item is a tuple of their values."""
        async with aclosing(self._pairs):
            async for pair in self._pairs:
                yield pair

    async def asend(self, value: None, /) -> R_co:
        return (await self._pairs.asend(value))[1]

    async def athrow(self, *error: Any) -> R_co:
        return (await self._pairs.athrow(*error))[1]

    async def aclose(self) -> None:
        await self._pairs.aclose()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, kind: object, *_: object) -> None:
        await self.aclose()
        if self._call.is_forgotten(has_failed=kind is not None):
            self._call.refuse_unless_empty(await self._call.items.aread())
