"""Reads the items of a `map` from its iterables."""

from __future__ import annotations

from collections.abc import AsyncIterable, AsyncIterator, Iterable, Iterator, Sequence, Sized
from contextlib import contextmanager
from functools import cached_property
from typing import Any

from rota.errors import ConfigError
from rota.tasks.row_calls import TableRow

Item = tuple[Any, ...]
"""A value from each iterable."""


class Items:
    """`read` and `aread` return `None` at the end, and also if an iterable raises."""

    def __init__(self, task: str, iterables: Sequence[Any]) -> None:
        if not iterables or any(isinstance(each, str | bytes) for each in iterables):
            raise ConfigError(f"{task}.map needs an iterable of arguments, such as a list")
        self._iterables = [_rows_of(each) for each in iterables]
        self.total = min(map(len, iterables)) if all(isinstance(each, Sized) for each in iterables) else None
        self.has_ended = False
        self.error: Exception | None = None
        """What an iterable raised."""

    def read(self) -> Item | None:
        with self._reading():
            return next(self._zipped)
        return None

    async def aread(self) -> Item | None:
        with self._reading():
            values = []
            for each in self._iterators:
                values.append(await anext(each) if isinstance(each, AsyncIterator) else next(each))  # noqa: PERF401
            return tuple(values)
        return None

    @contextmanager
    def _reading(self) -> Iterator[None]:
        try:
            yield
        except (StopIteration, StopAsyncIteration):
            self.has_ended = True
        except Exception as error:  # noqa: BLE001  # raised after the earlier results
            self.has_ended, self.error = True, error

    @cached_property
    def _zipped(self) -> Iterator[Item]:
        return zip(*self._iterables, strict=False)

    @cached_property
    def _iterators(self) -> list[Any]:
        return [aiter(each) if isinstance(each, AsyncIterable) else iter(each) for each in self._iterables]


def _rows_of(table: Any) -> Iterable[Any]:
    """Return the rows of a pandas or Polars DataFrame, which itself iterates over its columns, or else the iterable."""
    index: dict[Any, Iterable[Any]] = {}
    if hasattr(type(table), "itertuples"):
        rows = table.itertuples(index=False, name=None)
        index = _named_index(table)
    elif hasattr(type(table), "iter_rows") and hasattr(type(table), "to_dict"):
        rows = table.iter_rows()
    elif hasattr(type(table), "columns") and hasattr(table, "to_dict"):
        raise ConfigError('this table iterates over its columns: pass its rows to map, such as to_dict("records")')
    else:
        return table  # type: ignore[no-any-return]
    columns = [*table.columns, *index]
    if len(set(columns)) < len(columns):
        raise ConfigError("the DataFrame has several columns of one name: rename or drop them")
    return (TableRow(zip(columns, (*row, *labels), strict=True)) for row, *labels in zip(rows, *index.values(), strict=True))


def _named_index(table: Any) -> dict[Any, Iterable[Any]]:
    """Return the values of each level of a pandas index that has a name, unless a column has that name too."""
    names = enumerate(getattr(table.index, "names", ()))
    return {name: table.index.get_level_values(at) for at, name in names if name is not None and name not in table.columns}
