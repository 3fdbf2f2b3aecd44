"""`StreamItem`, and the reader behind `Job.stream`."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, Generic, Self, TypeVar

import msgspec

from rota.codec.typed import value_decoder
from rota.codec.values import brief
from rota.errors import ArgumentsError, ConfigError, JobNotFound, ResultError
from rota.model import Link
from rota.rules.options import MAX_INT32, check_name
from rota.rules.steps.names import STREAM, stored_name
from rota.stores.base import WorkflowStore

T = TypeVar("T")

_PAGE = 200
_POLL = 0.04
"""Seconds between reads while the store does not watch the job."""
_READ_EVERY = 25
"""After this many such intervals, the reader polls even though it was not woken."""


class StoredItem(msgspec.Struct, array_like=True, frozen=True, gc=False):
    """The result of a stream's link."""

    claim: int
    step: str | None
    total: int
    """The size of all the job's items up to this one."""
    value: msgspec.Raw
    call: int = 0
    """How often that run had called the step's function."""


decode_item = msgspec.json.Decoder(StoredItem).decode


class StreamItem(tuple[int, T], Generic[T]):
    """An item of a stream, as yielded by `Job.stream`. It unpacks as `n, value`."""

    claim: int
    """Which run of the job emitted it."""
    step: str | None
    """The innermost step in which it was emitted."""
    try_id: str
    """Which call of the step's function emitted it. When a step's items arrive with another, discard its earlier ones."""

    def __new__(cls, pair: tuple[int, T], claim: int = 1, step: str | None = None, call: int = 0) -> Self:
        item = super().__new__(cls, pair)
        item.claim, item.step, item.try_id = claim, step, f"{claim}.{call}"
        return item

    @property
    def n(self) -> int:
        """Its number in the stream, from 1 up. Pass it as `after` to resume."""
        return self[0]

    @property
    def value(self) -> T:
        return self[1]


class StreamReader:
    """Reads one stream in pages."""

    def __init__(self, store: Callable[[], WorkflowStore], job: str, name: str, kind: object, after: int) -> None:
        if isinstance(after, bool) or not isinstance(after, int) or not 0 <= after <= MAX_INT32:
            raise ConfigError(f"after={brief(after)}: pass the number of the last item that you have, or 0")
        self._store = store
        self._job = job
        self._name = check_name("stream", name)
        self._decode = value_decoder(kind, f"an item of the stream {name!r}")
        self._after = after
        self._last: Link | None = None
        self._pauses = 0
        self.more = False
        """Whether the last page was full."""
        self.has_begun = False

    def read(self) -> Iterator[StreamItem[Any]]:
        """Read the next page now, and return its items, which are decoded one by one. Consume them before the next."""
        name = stored_name(self._name, STREAM)
        links = self._store().links(self._job, _PAGE, name, (name, self._after))
        if links and self._last is not None:
            self._check_unchanged(self._last)
        self.more, self.has_begun = len(links) == _PAGE, True
        return self._items(links)

    def cut_off(self) -> JobNotFound:
        """Return the error for a job that was deleted after the first read."""
        return JobNotFound(
            f"job {self._job} was deleted while its stream {self._name!r} was read, so any items after number {self._after} "
            "are lost: keep finished jobs until their readers are done (see the keep_ settings)"
        )

    def pauses(self) -> Iterator[tuple[float, bool]]:
        """Yield the seconds of each sleep, and whether a read must follow it in any case."""
        while True:
            self._pauses += 1
            yield _POLL, self._pauses <= 2 or self._pauses % _READ_EVERY == 0  # at first, the store may not be watching yet

    def _check_unchanged(self, last: Link) -> None:
        """A run that continues after a failover gives new items the numbers of the lost ones."""
        for link in self._store().links(self._job, 1, last.name, (last.name, last.n - 1)):
            if link.n == last.n and link.result not in (None, last.result):
                raise ResultError(
                    f"job {self._job}: the store has lost items of the stream {self._name!r} that were already read, as after "
                    "a crash or failover, and others have their numbers: read the stream again from its start"
                )

    def _items(self, links: list[Link]) -> Iterator[StreamItem[Any]]:
        """The numbers have no gaps, except before a link without a value: that is the last item that a retry has deleted."""
        for link in links:
            expected, self._after, self._last = self._after + 1, link.n, link
            if link.result is None:
                continue
            if link.n != expected:
                raise ResultError(
                    f"job {self._job}: the store has lost items {expected} to {link.n - 1} of the stream {self._name!r}, "
                    f"as after a crash or failover: pass after={link.n - 1} to read the rest"
                )
            yield self._item(link.n, link.result)

    def _item(self, n: int, text: str) -> StreamItem[Any]:
        stored = decode_item(text)
        try:
            return StreamItem((n, self._decode(bytes(stored.value).decode())), stored.claim, stored.step, stored.call)
        except ArgumentsError as error:
            raise ResultError(f"job {self._job}, item {n}: {error}") from None
