"""The iterators that `Task.map` and `Task.amap` return."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Generator
from contextlib import aclosing, closing
from typing import Any, Self, TypeVar

R_co = TypeVar("R_co", covariant=True)


class MapResults(Generator[R_co, None, None]):
    """The results of `map`. The end of a `with` block, like `close`, cancels the jobs that are still waiting."""

    def __init__(self, pairs: Generator[tuple[Any, R_co], None, None]) -> None:
        self._pairs = pairs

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

    def __exit__(self, *_: object) -> None:
        self.close()


class AsyncMapResults(AsyncGenerator[R_co, None]):
    """The results of `amap`. The end of an `async with` block, like `aclose`, cancels the jobs that are still waiting."""

    def __init__(self, pairs: AsyncGenerator[tuple[Any, R_co], None]) -> None:
        self._pairs = pairs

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

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()
