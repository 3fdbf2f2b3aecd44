"""Carries Celery's events to monitors such as Flower, as numbered batches in the store's expiring values.

A monitor announces itself under `MONITOR`. Without one, nothing is written. Events may be lost, and never delay a task.
"""

from __future__ import annotations

import atexit
import os
import threading
import time
from collections import deque
from collections.abc import Callable
from functools import cache
from typing import Any

from kombu.utils import json

from rota import RotaError
from rota._utils.clock import monotonic
from rota.celery.store_errors import tolerating
from rota.celery.values import values_at

Event = dict[str, Any]

MONITOR = "monitor"
INTERVAL = 0.25
"""Seconds between a sender's writes, and between the reads of a monitor that has had all events."""
_RENEW_INTERVAL = 2.0
_MONITOR_KEPT = 15.0
_BATCH_KEPT = 60.0
_MAX_BUFFERED = 20_000
_BATCH_SIZE = 500
_PAGE = 50


class Sender:
    """Buffers this process's events. Its thread exists only while there are some."""

    def __init__(self, url: str) -> None:
        self._url = url
        self.relay: Callable[[str], bool] = lambda _: False
        """In a pool process, passes an event to the main process, which keeps those of a task in order."""
        self._reset()
        atexit.register(self.flush)
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(after_in_child=self._reset)

    def _reset(self) -> None:
        self._buffer: deque[str] = deque(maxlen=_MAX_BUFFERED)
        self._starting, self._flushing = threading.Lock(), threading.Lock()
        self._has_thread = False

    def send(self, event: Event) -> None:
        if not self.relay(text := json.dumps(event)):
            self.add(text)

    def add(self, text: str) -> None:
        with self._starting:
            self._buffer.append(text)
            if not self._has_thread:
                threading.Thread(target=self._serve, name="rota-celery-events", daemon=True).start()
                self._has_thread = True

    def flush(self) -> None:
        with self._flushing, tolerating("monitors miss events", kind=RotaError):
            texts = [self._buffer.popleft() for _ in range(len(self._buffer))]
            if texts and values_at(self._url).get([MONITOR]) != [None]:
                for at in range(0, len(texts), _BATCH_SIZE):
                    _append(self._url, texts[at : at + _BATCH_SIZE])

    def _serve(self) -> None:
        while True:
            time.sleep(INTERVAL)
            with self._starting:
                if not self._buffer:
                    self._has_thread = False
                    return
            self.flush()


@cache
def sender_at(url: str) -> Sender:
    return Sender(url)


class Reader:
    """Reads the events that are sent from now on."""

    def __init__(self, url: str) -> None:
        self._url = url
        self._events: deque[Event] = deque()
        self._announce()
        self._cursor = self._settled = self._own

    def next(self) -> Event | None:
        while not self._events and self._read():
            pass
        return self._events.popleft() if self._events else None

    def _announce(self) -> None:
        """Also take a number. By the next announcement, a batch with a lower one has been written, or is lost."""
        values_at(self._url).set(MONITOR, b"yes", _MONITOR_KEPT)
        self._own, self._announced_at = _append(self._url, []), monotonic()

    def _read(self) -> bool:
        """Return whether the cursor has moved."""
        if monotonic() >= self._announced_at + _RENEW_INTERVAL:
            self._settled = self._own
            self._announce()
            if self._own <= self._cursor:  # the store has lost its count
                self._cursor = self._settled = self._own
        before = self._cursor
        for batch in values_at(self._url).get([f"events:{before + n}" for n in range(1, _PAGE + 1)]):
            if batch is None and self._cursor >= self._settled:
                break
            self._events.extend(json.loads(batch) if batch else ())
            self._cursor += 1
        return self._cursor > before


def _append(url: str, texts: list[str]) -> int:
    values = values_at(url)
    number = values.increment("events:count")
    values.set(f"events:{number}", f"[{','.join(texts)}]".encode(), _BATCH_KEPT)
    return number
