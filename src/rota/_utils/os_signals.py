"""Signal handlers that forked children do not inherit, and whose exceptions are not lost.

A child that kept the worker's SIGTERM handler would survive `Process.terminate()`, and `with Pool():` would wait forever.
"""

from __future__ import annotations

import _thread
import math
import os
import signal
import socket
import sys
import threading
import time
from collections.abc import Callable, Collection, Iterator
from contextlib import ExitStack, contextmanager, suppress
from types import FrameType
from typing import Any, NoReturn

Handler = Callable[[int, FrameType | None], object]

TERMINATE: int = getattr(signal, "SIGBREAK", signal.SIGTERM)
"""The signal with which a process manager asks for a shutdown. Windows cannot deliver SIGTERM to another process."""

_installed: dict[int, tuple[Handler, Any]] = {}
"""For each signal, the handler installed here and the program's own."""
_job_checks: list[Callable[[], object]] = []
_forking = threading.local()
_unhandled: dict[int, object] = {}
"""The signals that are being repeated, each with the token of the thread that repeats it."""
_REPEAT_INTERVAL = 0.25
_POLL_INTERVAL = 0.1
_TERMINATED = {code for number in (signal.SIGTERM, signal.SIGINT) for code in (-number, 128 + number)}
_MAX_CAUSES = 10
SAME_REQUEST = 5.0
"""Seconds within which the SIGTERMs of one request to stop arrive."""


def install_handler(number: int, handler: Handler) -> Any:
    """Like `signal.signal`, except that a forked child gets the program's own handler back."""
    previous = signal.signal(number, handler)
    ours, original = _installed.get(number, (None, None))
    _installed[number] = (handler, original if previous is ours else previous)
    return previous


class StopRequests:
    """Tells a new request to stop from a copy of the first. A platform and a launcher such as `uv run` may each send one."""

    _first_at: float | None = None

    def accept(self, number: int) -> bool:
        """Note a signal, and return whether it is a new request. A signal handler may call this."""
        now = time.monotonic()
        if self._first_at is None:
            self._first_at = now
            return True
        if number in _unhandled:  # `unwind` repeats it, because the first had no effect
            return True
        return number != signal.SIGTERM or now - self._first_at >= SAME_REQUEST


class Stop:
    """Whether a signal has asked the program to stop. It takes no lock, which the interrupted code might hold."""

    is_requested = False

    def wait(self, seconds: float = math.inf) -> bool:
        """Return whether the request has come in this time. It polls: a signal to another thread interrupts no sleep."""
        until = time.monotonic() + seconds
        while not self.is_requested and (left := until - time.monotonic()) > 0:
            time.sleep(min(left, _POLL_INTERVAL))
        return self.is_requested


@contextmanager
def stop_on_terminate() -> Iterator[Stop]:
    """Turn SIGTERM into a request during the block, if this is the main thread."""
    stop = Stop()
    with ExitStack() as stack:
        if threading.current_thread() is threading.main_thread():
            previous = signal.signal(TERMINATE, lambda *_: setattr(stop, "is_requested", True))
            stack.callback(signal.signal, TERMINATE, previous or signal.SIG_DFL)
        yield stop


def interrupt(number: int, _frame: FrameType | None) -> NoReturn:
    unwind(KeyboardInterrupt(), number)


def unwind(error: BaseException, number: int) -> NoReturn:
    """End the program from the handler of signal `number` by raising `error`. Repeat the signal if Python discards the error.

    A handler runs wherever the main thread is. In a `__del__` method or a weak reference's callback, its error goes only to
    `sys.unraisablehook`, and the program would run on.
    """
    acknowledge(number)
    previous = sys.unraisablehook

    def hook(unraisable: sys.UnraisableHookArgs) -> None:
        if getattr(unraisable.exc_value, "_rota_repeat", None) is hook:
            sys.unraisablehook = previous
            repeat(number)
        else:
            previous(unraisable)

    vars(error)["_rota_repeat"] = hook  # a reference from the hook to the error would keep the program's frames alive
    sys.unraisablehook = hook
    raise error


def acknowledge(number: int) -> None:
    """Stop repeating a signal, because its handler has run."""
    _unhandled.pop(number, None)


def repeat(number: int) -> None:
    """Send a signal to this process until its handler acknowledges it. A handler that has replaced that one gets it once.

    Once is not enough: this thread often gets to run just as the main thread is about to block. A signal at that moment
    interrupts nothing, and its handler waits for the blocking call to return.
    """
    handler = signal.getsignal(number)
    _unhandled[number] = token = object()

    def send() -> None:
        time.sleep(_REPEAT_INTERVAL)
        while _unhandled.get(number) is token:
            if sys.platform == "win32":
                signal.raise_signal(number)
            else:
                os.kill(os.getpid(), number)
            if signal.getsignal(number) is not handler:
                return
            time.sleep(_REPEAT_INTERVAL)

    _thread.start_new_thread(send, ())  # `threading` takes locks that the interrupted code may hold


def stop_signals() -> list[int]:
    """Return the signals that stop a worker: SIGTERM, SIGINT, and SIGHUP or SIGBREAK if it would kill the process."""
    others = [getattr(signal, name) for name in ("SIGHUP", "SIGBREAK") if hasattr(signal, name)]
    return [signal.SIGTERM, signal.SIGINT, *(each for each in others if signal.getsignal(each) is signal.SIG_DFL)]


def is_terminated(error: BaseException | None) -> bool:
    """Return whether an exception, or its cause, has the `returncode` of a program that SIGTERM or SIGINT has ended."""
    for _ in range(_MAX_CAUSES):
        if error is None:
            break
        if type(code := vars(error).get("returncode")) is int and code in _TERMINATED:
            return True
        error = error.__cause__ or error.__context__
    return False


class _Arrivals:
    """Reads the numbers that the interpreter writes to its wake-up socket as soon as a signal arrives."""

    def __init__(self, numbers: Collection[int], reader: socket.socket) -> None:
        self._numbers = frozenset(numbers)
        self._reader = reader
        self._lock = threading.Lock()
        self._seen_at = -math.inf

    def age(self) -> float:
        """Return the seconds since the latest of the signals was first seen, or infinity."""
        if hasattr(signal, "pthread_sigmask"):  # unblocking delivers a signal whose thread has not been scheduled yet
            signal.pthread_sigmask(signal.SIG_SETMASK, signal.pthread_sigmask(signal.SIG_BLOCK, self._numbers))
        with self._lock, suppress(OSError):  # nothing has arrived
            if not self._numbers.isdisjoint(self._reader.recv(4096)):
                self._seen_at = time.monotonic()
        return time.monotonic() - self._seen_at


_arrivals: list[_Arrivals] = []


@contextmanager
def noting_arrivals(numbers: Collection[int]) -> Iterator[None]:
    """Let any thread see these signals before their handler has run, which waits for the main thread to get the GIL."""
    reader, writer = socket.socketpair()
    with reader, writer:
        reader.setblocking(False)
        writer.setblocking(False)
        if (earlier := signal.set_wakeup_fd(writer.fileno(), warn_on_full_buffer=False)) != -1:
            signal.set_wakeup_fd(earlier)  # an event loop needs it
        else:
            _arrivals.append(_Arrivals(numbers, reader))
        try:
            yield
        finally:
            _stop_noting()


def arrived_within(seconds: float) -> bool:
    """Return whether a signal of `noting_arrivals` was first seen that recently."""
    return any(each.age() < seconds for each in _arrivals)


def _stop_noting() -> None:
    if _arrivals:
        _arrivals.clear()
        signal.set_wakeup_fd(-1)


def reset_sigterm_in_forks(in_job: Callable[[], object]) -> None:
    """Give SIGTERM its default action in children forked while `in_job()` is true, if a server's handler is installed."""
    _job_checks[:] = [in_job]


def _block() -> None:
    """Hold signals across the fork: Python discards those that reach a child before its fork hooks have run."""
    numbers = set(_installed)
    if _job_checks:
        numbers.add(signal.SIGTERM)
    if numbers:
        already_blocked = signal.pthread_sigmask(signal.SIG_BLOCK, numbers)
        numbers.difference_update(already_blocked)
    _forking.blocked = numbers


def _unblock() -> None:
    if blocked := vars(_forking).pop("blocked", None):
        signal.pthread_sigmask(signal.SIG_UNBLOCK, blocked)


def _reset() -> None:
    """Give a forked child the program's own signal handlers back."""
    try:
        _stop_noting()  # or the parent would take the child's signals for its own
        if any(in_job() for in_job in _job_checks):
            signal.set_wakeup_fd(-1)  # or the server's event loop would take the child's signals for its own
            if callable(signal.getsignal(signal.SIGTERM)):
                signal.signal(signal.SIGTERM, signal.SIG_DFL)
        for number, (ours, original) in _installed.items():
            if signal.getsignal(number) is ours:
                signal.signal(number, signal.SIG_DFL if original is None else original)
        _installed.clear()
        _job_checks.clear()
    finally:
        _unblock()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_block, after_in_parent=_unblock, after_in_child=_reset)


def describe_exit(code: int | None) -> str:
    if code is None:
        return "is gone"
    if code >= 0:
        return f"exited with status {code}"
    try:
        return f"was killed by {signal.Signals(-code).name}"
    except ValueError:
        return f"was killed by signal {-code}"
