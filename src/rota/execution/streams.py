"""Buffers the items that an attempt emits, and writes them in batches from a thread."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress

import msgspec

from rota._utils.clock import monotonic
from rota.errors import PayloadTooLarge, StoreError
from rota.model import Claimed, Link, State
from rota.rules.steps import STREAM, stored_name
from rota.tasks.streams import StoredItem, decode_item

MAX_PAYLOADS = 10
"""A job's streams may be this many times as large as `max_payload`."""
_ITEM_SIZE = 100
"""The bytes that an item counts besides its value."""
_MAX_BATCH = 1_000
_INTERVAL = 0.025
"""Seconds between writes. The first item after a pause is written at once."""
_RETRY_DELAY = 0.25
_IDLE_TIMEOUT = 5.0
"""Seconds without an item after which the thread ends."""


class StreamWriter:
    """Numbers the items itself, so that repeating a write changes nothing. Thread-safe."""

    def __init__(self, job: Claimed, last: Sequence[Link], limit: int, write: Callable[[Sequence[Link]], bool]) -> None:
        """`last` has the last stored item of each stream. `write` returns whether the attempt still owns the job."""
        self._job = job
        self._limit = limit
        self._write = write
        self._numbers = {link.name: link.n for link in last}
        self._total = max((decode_item(link.result).total for link in last if link.result is not None), default=0)
        self._buffer: list[Link] = []
        self._written = 0
        self._changed = threading.Condition()
        self._writing = threading.Lock()
        self._has_thread = self._closed = False
        self.refused = False
        """Whether the store has refused a write, because the job is no longer this attempt's."""

    def add(self, name: str, text: str, step: str | None) -> None:
        value, stream = text.encode(), stored_name(name, STREAM)
        with self._changed:
            total = self._total + len(value) + len(name) + len(step or "") + _ITEM_SIZE
            if total > self._limit:
                raise PayloadTooLarge(
                    f"the stream {name!r} cannot take this item: the streams of job {self._job.id} would exceed "
                    f"{self._limit:,} bytes; emit less, or fewer and larger items, or raise max_payload"
                )
            self._total, self._numbers[stream] = total, self._numbers.get(stream, 0) + 1
            item = msgspec.json.encode(StoredItem(self._job.claim, step, total, msgspec.Raw(value))).decode()
            self._buffer.append(Link(self._job.id, stream, self._numbers[stream], outcome=State.SUCCEEDED, result=item))
            if not self._has_thread:
                with suppress(RuntimeError):  # without a thread, the next flush writes it
                    threading.Thread(target=self._run, name="rota-stream", daemon=True).start()
                    self._has_thread = True
            self._changed.notify_all()

    def flush(self) -> bool:
        """Write the items that were added before this call. Return whether the attempt still owns the job."""
        with self._changed:
            end = self._written + len(self._buffer)
        while self._written < end and not self.refused:
            with self._writing:
                batch = self._buffer[:_MAX_BATCH]
                self.refused = self.refused or (bool(batch) and not self._write(batch))
                with self._changed:
                    del self._buffer[: len(batch)]
                    self._written += len(batch)
        return not self.refused

    def unwritten(self) -> list[Link]:
        with self._changed:
            return list(self._buffer)

    def close(self) -> None:
        with self._changed:
            self._closed = True
            self._changed.notify_all()

    def _run(self) -> None:
        while self._is_needed():
            next_at = monotonic() + _INTERVAL
            try:
                self.flush()
            except StoreError:  # the task's own flush reports it
                next_at = monotonic() + _RETRY_DELAY
            time.sleep(max(0.0, next_at - monotonic()))

    def _is_needed(self) -> bool:
        """Wait for an item. If this returns false, the next one starts another thread."""
        with self._changed:
            self._changed.wait_for(lambda: self._buffer or self._closed, _IDLE_TIMEOUT)
            self._has_thread = bool(self._buffer) and not (self._closed or self.refused)
            return self._has_thread
