"""Lets a thread sleep until another thread notifies it or a file descriptor becomes readable."""

from __future__ import annotations

import select
from collections.abc import Collection
from contextlib import suppress
from typing import TYPE_CHECKING

from rota._utils.clock import MAX_TIMEOUT
from rota._utils.lazy_modules import LazyModule

if TYPE_CHECKING:
    import socket
else:
    socket = LazyModule("socket")


class Wakeup:
    """A wake-up signal. Notifications are not counted: one `wait` consumes all earlier ones.

    Any thread may call `notify`. The other methods belong to the thread that waits.
    """

    def __init__(self) -> None:
        self._sockets: tuple[socket.socket, socket.socket] | None = None
        self._notified = False
        self._waiting = False

    def notify(self) -> None:
        """End the current or the next `wait`. Makes no system call if already notified or if no thread is waiting."""
        if not self._notified:
            self._notified = True
            if self._waiting and (sockets := self._sockets) is not None:
                with suppress(OSError):  # the socket buffer is full, or the socket was closed
                    sockets[1].send(b".")

    def wait(self, timeout: float, *files: int) -> bool:
        """Sleep until notified or a file descriptor is readable, at most `timeout` seconds. Return whether it was notified."""
        reader = self._reader()
        self._waiting = True  # set before the check, so that a later `notify` writes to the socket
        try:
            if not self._notified and reader.fileno() in ready([reader.fileno(), *files], timeout=max(0.0, timeout))[0]:
                reader.recv(64)
        finally:
            self._waiting = False
        notified, self._notified = self._notified, False
        return notified

    def close(self) -> None:
        """Close the sockets that `wait` opened. Calling `notify` afterwards is safe."""
        sockets, self._sockets = self._sockets, None
        for end in sockets or ():
            end.close()

    def _reader(self) -> socket.socket:
        if self._sockets is None:
            self._sockets = socket.socketpair()
            for end in self._sockets:
                end.setblocking(False)
        return self._sockets[0]


def ready(reading: Collection[int], writing: Collection[int] = (), timeout: float | None = None) -> tuple[list[int], list[int]]:
    """Wait up to `timeout` seconds and return the file descriptors that are readable and those that are writable."""
    if timeout is not None:
        timeout = min(timeout, MAX_TIMEOUT)
    if not hasattr(select, "poll"):
        return select.select(reading, writing, [], timeout)[:2]  # Windows, where select accepts any socket number
    poll = select.poll()
    for file in {*reading, *writing}:
        poll.register(file, (select.POLLIN if file in reading else 0) | (select.POLLOUT if file in writing else 0))
    found = poll.poll(None if timeout is None else timeout * 1000)
    # An error or a hang-up counts as both, so the next read or write reports it.
    return (
        [file for file, events in found if file in reading and events & ~select.POLLOUT],
        [file for file, events in found if file in writing and events & ~select.POLLIN],
    )
