"""Forks isolated processes from a copy of the worker that has loaded the app, so that they share its memory."""

from __future__ import annotations

import gc
import multiprocessing
import os
import pickle
import signal
import socket
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from multiprocessing.connection import Connection, wait
from multiprocessing.process import BaseProcess
from typing import Any, NoReturn

from rota._utils.lazy_modules import load_lazy_modules
from rota._utils.wakeup import ready
from rota.execution.isolation.inheritance import Inheritance, flush_streams

AVAILABLE = sys.platform == "linux"
"""Windows cannot fork, and the system libraries of macOS may crash in a fork."""
_IGNORED = ("SIGINT", "SIGTERM", "SIGQUIT", "SIGHUP", "SIGUSR1", "SIGUSR2")
"""Meant for the worker, although a terminal or a service manager sends them to all its processes."""
_REAP_INTERVAL = 0.5
"""Seconds between checks for a process whose own forks keep its sentinel open."""
_LOST = 255


class ForkServer:
    """A copy of the worker's process that forks isolated processes on request. It exits with the worker.

    Create it before the worker starts a thread or opens a connection, because forked processes could not use those.
    """

    def __init__(self, prepare: Callable[[], object] = lambda: None) -> None:
        """`prepare` is called once in the server."""
        load_lazy_modules()
        self._socket, theirs = socket.socketpair()
        self._lock = threading.Lock()
        flush_streams()  # otherwise every process would print what is buffered
        inheritance = Inheritance()
        gc.freeze()  # a collection would write to every object, and so copy the shared pages
        self._pid = os.fork()
        if not self._pid:
            self._socket.close()
            _run(theirs, prepare, inheritance)
        theirs.close()

    def start(self, target: Callable[..., object], pipe: Connection[Any, Any], *args: object) -> ForkedProcess:
        """Call `target(pipe, *args)` in a new process. Raises `EOFError` if the server is gone, or the fork's `OSError`."""
        status, theirs = multiprocessing.Pipe()
        try:
            with theirs, self._lock:
                socket.send_fds(self._socket, [b"\0"], [pipe.fileno(), theirs.fileno()])
            status.send((target, args))
            reply = status.recv()
        except (EOFError, ConnectionError):
            status.close()
            raise EOFError("the fork server has exited") from None
        if isinstance(reply, OSError):
            status.close()
            raise reply
        return ForkedProcess(reply, status)

    def has_crashed(self) -> bool:
        """Return whether the server has exited by itself. After `close`, this returns `False`."""
        with suppress(OSError, ValueError):  # `close` has closed this end
            # The server sends nothing on this socket, so it is readable only once the server's end is closed.
            return bool(wait([self._socket], 0))
        return False

    def close(self) -> None:
        """Any process that is left is killed."""
        if self._socket.fileno() >= 0:
            with suppress(OSError):
                self._socket.shutdown(socket.SHUT_RDWR)  # another fork of the worker may hold it open
            self._socket.close()
            with suppress(ChildProcessError):
                os.waitpid(self._pid, 0)


class ForkedProcess:
    """The part of `multiprocessing.Process` that `Child` uses."""

    def __init__(self, pid: int, status: Connection[Any, Any]) -> None:
        self.pid = pid
        self.exitcode: int | None = None
        self._status = status

    def is_alive(self) -> bool:
        if self.exitcode is None and ready([self._status.fileno()], timeout=0)[0]:
            self.join()
        return self.exitcode is None

    def join(self) -> None:
        if self.exitcode is None:
            try:
                self.exitcode = self._status.recv()
            except (EOFError, ConnectionError):  # the server has died, and its processes end with it
                self.exitcode = _LOST

    def kill(self) -> None:
        if self.is_alive():
            with suppress(ProcessLookupError):
                os.kill(self.pid, signal.SIGKILL)

    def close(self) -> None:
        self._status.close()


def _run(requests: socket.socket, prepare: Callable[[], object], inheritance: Inheritance) -> NoReturn:
    try:
        signal.set_wakeup_fd(-1)
        for name in _IGNORED:
            signal.signal(signal.Signals[name], signal.SIG_IGN)
        multiprocessing.current_process().daemon = False  # a daemon may not have children
        prepare()
        _serve(requests, inheritance)
    finally:
        os._exit(0)


def _serve(requests: socket.socket, inheritance: Inheritance) -> None:
    children: dict[BaseProcess, Connection[Any, Any]] = {}
    while True:
        is_asked = requests in wait([requests, *(each.sentinel for each in children)], _REAP_INTERVAL if children else None)
        for child in [each for each in children if not each.is_alive()]:
            with children.pop(child) as reader, suppress(OSError):
                reader.send(child.exitcode)
            child.close()
        if is_asked:
            _message, descriptors, _flags, _address = socket.recv_fds(requests, bufsize=1, maxfds=2)
            if not descriptors:  # the worker has closed its end
                return
            connections: list[Connection[Any, Any]] = [Connection(each) for each in descriptors]
            pipe, status = connections
            with pipe, suppress(EOFError, ConnectionError):
                main = partial(_main, status.recv_bytes(), pipe, [requests, status, *children.values()])
                child = multiprocessing.get_context("fork").Process(target=inheritance.run, name="rota-isolated", args=(main,))
                try:
                    child.start()
                except OSError as error:
                    with status:
                        status.send(error)
                else:
                    children[child] = status
                    status.send(child.pid)


def _main(request: bytes, pipe: Connection[Any, Any], others: list[socket.socket | Connection[Any, Any]]) -> None:
    for each in others:
        each.close()
    os.set_inheritable(pipe.fileno(), False)
    for name in _IGNORED:
        signal.signal(signal.Signals[name], signal.SIG_DFL)
    target, args = pickle.loads(request)  # noqa: S301  # it comes from the worker
    target(pipe, *args)
