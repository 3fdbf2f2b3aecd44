"""An event loop for Windows that supports both subprocesses and async psycopg.

Neither of asyncio's loops does. psycopg refuses `ProactorEventLoop`, which lacks `add_reader` and `add_writer`, and
`SelectorEventLoop` has no subprocesses and fails beyond 512 sockets.
"""

from __future__ import annotations

import asyncio
import socket
import threading
from asyncio.proactor_events import BaseProactorEventLoop
from collections.abc import Callable
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from select import select
from typing import Any

_READ, _WRITE = 0, 1
_BATCH = 500
"""The sockets per call of `select`, which takes at most 512."""
_BATCH_WAIT = 0.01
"""Seconds between checks of the sockets beyond the first batch."""

_asyncio: Any = asyncio  # its Windows classes are unknown to type checkers elsewhere
_Sockets = list[list[int]]
"""The sockets to read from, and those to write to."""


class WindowsLoop(BaseProactorEventLoop):
    """A proactor loop with `add_reader` and `add_writer`, for which a thread waits in `select`."""

    _make_subprocess_transport = _asyncio.ProactorEventLoop._make_subprocess_transport
    create_pipe_connection = _asyncio.ProactorEventLoop.create_pipe_connection
    start_serving_pipe = _asyncio.ProactorEventLoop.start_serving_pipe

    def __init__(self) -> None:
        self._watcher: _Watcher | None = None
        super().__init__(_asyncio.IocpProactor())
        self.call_soon(self._loop_self_reading)  # type: ignore[attr-defined]  # lets other threads wake the loop

    def add_reader(self, fd: Any, callback: Callable[..., Any], *args: Any) -> None:  # type: ignore[override]
        self._watch(_READ, fd, partial(callback, *args))

    def add_writer(self, fd: Any, callback: Callable[..., Any], *args: Any) -> None:  # type: ignore[override]
        self._watch(_WRITE, fd, partial(callback, *args))

    def remove_reader(self, fd: Any) -> bool:
        return self._watcher is not None and self._watcher.remove(_READ, _number(fd))

    def remove_writer(self, fd: Any) -> bool:
        return self._watcher is not None and self._watcher.remove(_WRITE, _number(fd))

    def close(self) -> None:
        super().close()
        if self._watcher is not None:
            self._watcher.close()

    def _watch(self, direction: int, fd: Any, callback: Callable[[], object]) -> None:
        if self._watcher is None:
            self._watcher = _Watcher(self)
        self._watcher.add(direction, _number(fd), partial(copy_context().run, callback))


class _Watcher:
    """Calls back on the loop while a socket is ready. Its thread only reports that one may be; the loop checks which."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._callbacks: tuple[dict[int, Callable[[], object]], ...] = ({}, {})
        self._checked = threading.Event()
        self._woken, self._waker = socket.socketpair()
        self._waker.setblocking(False)
        self._thread = threading.Thread(target=self._run, name="rota-select", daemon=True)
        self._thread.start()

    def add(self, direction: int, number: int, callback: Callable[[], object]) -> None:
        self._callbacks[direction][number] = callback
        self._wake()

    def remove(self, direction: int, number: int) -> bool:
        self._wake()
        return self._callbacks[direction].pop(number, None) is not None

    def close(self) -> None:
        self._wake()
        self._checked.set()
        self._thread.join()
        self._woken.close()
        self._waker.close()

    def _wake(self) -> None:
        with suppress(OSError):  # full or closed
            self._waker.send(b"\0")

    def _sockets(self) -> _Sockets:
        return [list(callbacks.copy()) for callbacks in self._callbacks]

    def _run(self) -> None:
        woken = self._woken.fileno()
        while not self._loop.is_closed():
            readers, writers = self._sockets()
            partly = max(len(readers), len(writers)) > _BATCH
            with suppress(OSError):  # a socket was closed meanwhile
                ready = select([woken, *readers[:_BATCH]], writers[:_BATCH], writers[:_BATCH], _BATCH_WAIT if partly else None)
                if woken in ready[0]:
                    self._woken.recv(65536)
                if ready == ([woken], [], []) and not partly:
                    continue
            self._checked.clear()
            try:
                self._loop.call_soon_threadsafe(self._check)
            except RuntimeError:  # the loop is closed
                return
            self._checked.wait()

    def _check(self) -> None:
        try:
            for direction, numbers in enumerate(self._sockets()):
                for start in range(0, len(numbers), _BATCH):
                    for number in self._ready(direction, numbers[start : start + _BATCH]):
                        self._loop.call_soon(self._call, direction, number, self._callbacks[direction][number])
        finally:
            self._loop.call_soon(self._checked.set)  # after the callbacks, which may drain their sockets

    def _call(self, direction: int, number: int, callback: Callable[[], object]) -> None:
        if self._callbacks[direction].get(number) is callback:
            callback()

    def _ready(self, direction: int, numbers: list[int]) -> set[int]:
        try:
            # Windows reports a failed connection in the third list.
            readers, writers = (numbers, []) if direction == _READ else ([], numbers)
            found = select(readers, writers, writers, 0)
        except OSError:
            if len(numbers) > 1:
                return {ready for number in numbers for ready in self._ready(direction, [number])}
            self._loop.call_soon(self._callbacks[direction].pop(numbers[0]))  # closed: its owner finds out on the next use
            return set()
        return {number for each in found for number in each}


def _number(fd: Any) -> int:
    return fd if isinstance(fd, int) else int(fd.fileno())
