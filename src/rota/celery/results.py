"""Celery's result backend in Rota's store."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterable, Sequence
from contextvars import ContextVar
from functools import partial
from itertools import islice
from typing import Any, NamedTuple

from celery import exceptions, states
from celery.backends.base import KeyValueStoreBackend
from celery.result import ResultSet
from kombu.utils.encoding import bytes_to_str, ensure_bytes

from rota import StoreUnavailable
from rota.celery.publisher import persist
from rota.celery.values import values_at
from rota.stores import open_store
from rota.stores.base.key_values import KeyValues

_OnMessage = Callable[[dict[str, Any]], object]
_OnInterval = Callable[[], object] | None


class _Part(NamedTuple):
    """A part of a chord that has been counted, and that Celery is now told of."""

    counter: bytes
    number: int
    is_last: bool


_part: ContextVar[_Part | None] = ContextVar("rota_chord_part", default=None)


class Backend(KeyValueStoreBackend):  # type: ignore[misc]
    """Keeps results for `result_expires`, and counts the finished parts of chords."""

    supports_autoexpire = supports_native_join = implements_incr = True

    def __init__(self, url: str | None = None, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, url=url, **kwargs)

    def __reduce__(self, args: tuple[Any, ...] = (), kwargs: dict[str, Any] | None = None) -> Any:
        return super().__reduce__(args, {**(kwargs or {}), "url": self.url, "expires": self.expires})

    def as_uri(self, include_password: bool = False) -> str:
        try:
            return str(super().as_uri(include_password))
        except ValueError:  # Celery cannot parse several hosts with ports
            return open_store(self.url).url

    def get(self, key: bytes) -> bytes | None:
        return self.mget([key])[0]

    def mget(self, keys: Sequence[bytes]) -> list[bytes | None]:
        return self._values.get([bytes_to_str(key) for key in keys])

    def set(self, key: bytes, value: bytes | str) -> None:
        self._write(key, ensure_bytes(value), self.expires)

    def delete(self, key: bytes) -> None:
        self._values.delete(bytes_to_str(key))

    def incr(self, key: bytes) -> int:
        if (part := _part.get()) and part.counter == key:
            return part.number
        return persist(partial(self._values.increment, bytes_to_str(key)))

    def expire(self, key: bytes, value: float | None) -> None:
        if value:
            self._values.expire(bytes_to_str(key), value)

    def wait_for(
        self, task_id: str, timeout: Any = None, interval: float = 0.5, no_ack: bool = True, on_interval: _OnInterval = None
    ) -> Any:
        """Poll five more times within the first `interval`, with pauses that double, so that a quick result is not late."""
        limit = timeout or math.inf  # Celery decides what 0 means
        waited = 0.0

        def pause() -> None:
            nonlocal waited
            if on_interval is not None:
                on_interval()
            if waited >= limit:
                raise exceptions.TimeoutError("The operation timed out.")
            seconds = min(waited or interval / 32, interval)
            time.sleep(min(seconds, limit - waited))
            waited += seconds

        return super().wait_for(task_id, timeout, 0, no_ack, pause)

    def wait_for_pending(self, result: Any, *args: Any, on_message: _OnMessage | None = None, **options: Any) -> Any:
        if on_message is not None:
            waits: dict[str, Any] = {name: options[name] for name in ("timeout", "interval") if name in options}
            waits["on_interval"] = self._watching([result.id], on_message, options.get("on_interval"))
            on_message(self.wait_for(result.id, *args, **waits))
        return super().wait_for_pending(result, *args, **options)

    def get_many(self, task_ids: Iterable[str], *args: Any, **options: Any) -> Any:
        """End with the last result. Before Celery 5.7, the loop would pause once more.

        It does not poll early: a caller that waits for a chord's header could then forget the results before the body has them.
        """
        ids = set(task_ids)
        on_interval = options.get("on_interval")
        if (on_message := options.get("on_message")) is not None:
            options["on_interval"] = self._watching(list(ids), on_message, on_interval)
        yield from islice(super().get_many(ids, *args, **options), len(ids))
        if on_interval is not None:
            on_interval()

    def _watching(self, ids: Sequence[str], on_message: _OnMessage, then: _OnInterval) -> Callable[[], None]:
        """Return a function that passes each new state of an unfinished task to `on_message`."""
        seen: dict[str, bytes] = {}

        def poll() -> None:
            for id, value in zip(ids, self.mget([self.get_key_for_task(id) for id in ids]), strict=True):
                if value is not None and value != seen.get(id):
                    seen[id] = value
                    if (meta := self.decode_result(value))["status"] not in states.READY_STATES:
                        on_message(meta)
            if then is not None:
                then()

        return poll

    def _apply_chord_incr(self, header_result_args: Any, body: Any, **kwargs: Any) -> None:
        """Count the tasks of nested groups too. Each reports its own end, but Celery expects one report for such a group."""
        group, results = header_result_args
        self._save_size(group, _size(results))
        super()._apply_chord_incr(header_result_args, body, **kwargs)

    def on_chord_part_return(self, request: Any, state: str, result: Any, **kwargs: Any) -> None:
        if request.id and self.get_state(request.id) != state:
            self.store_result(request.id, result, state, request=request)  # the body needs it despite `ignore_result`
        if not request.group:
            return
        size_key, ends_key = (self.get_key_for_chord(request.group, suffix) for suffix in (".size", ".ends"))
        saved_size, saved_ends = self.mget([size_key, ends_key])
        if saved_size is None:
            if saved_ends is None:  # otherwise the part has run again after its chord had ended
                super().on_chord_part_return(request, state, result, **kwargs)
            return
        size = request.chord["chord_size"] = int(saved_size)
        ends = int(saved_ends or 0)  # how often the chord has ended: it can be sent again with the same ids
        # Celery loads the ids of all parts before it counts one. Counting first shows whether it will need them.
        number, is_repeat = self._count(request, size, ends)
        # The last part may have died before it sent the body. Celery deletes the group once it has sent that.
        if not is_repeat or (number == size and self.get(self.get_key_for_group(request.group)) is not None):
            token = _part.set(_Part(self.get_key_for_chord(request.group), number, is_last=number >= size))
            try:
                super().on_chord_part_return(request, state, result, **kwargs)
            finally:
                _part.reset(token)
        if number == size:
            self._write(ends_key, b"%d" % (ends + 1), self._chord_kept)
            self.delete(size_key)

    def _count(self, request: Any, size: int, ends: int) -> tuple[int, bool]:
        """Return a part's number among the finished parts of its chord, and whether an earlier run has got that number."""
        key = self.get_key_for_chord(request.group, f".{ends}.{request.group_index}.{request.id}")
        if request.id and (saved := self.get(key)) is not None:
            return int(saved), True
        self._save_size(request.group, size)  # it must last as long as the count
        number = self.incr(self.get_key_for_chord(request.group))
        self._write(key, b"%d" % number, self._chord_kept)
        return number, False

    def restore_group(self, group_id: str, cache: bool = True) -> Any:
        if (part := _part.get()) and not part.is_last:
            return self.app.GroupResult(group_id)  # without results, so that a join would fail
        return super().restore_group(group_id, cache)

    def _save_size(self, group: str, size: int) -> None:
        self._write(self.get_key_for_chord(group, ".size"), b"%d" % size, self._chord_kept)

    def _write(self, key: bytes, value: bytes, keep: float | None) -> None:
        persist(partial(self._values.set, bytes_to_str(key), value, keep or None))

    @property
    def _chord_kept(self) -> Any:
        return getattr(self, "chord_expires", self.expires)  # new in Celery 5.7

    def exception_safe_to_retry(self, exc: Exception) -> bool:
        return isinstance(exc, StoreUnavailable)

    @property
    def _values(self) -> KeyValues:
        return values_at(self.url or "")


def _size(results: Any) -> int:
    return sum(_size(each.results) if isinstance(each, ResultSet) else 1 for each in results)
