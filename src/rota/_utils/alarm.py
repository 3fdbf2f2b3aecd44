"""Raises an exception in the main thread after a delay, also out of a blocking call."""

from __future__ import annotations

import signal
import sys
import threading
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FrameType

AVAILABLE = hasattr(signal, "pthread_kill")
_REPEAT = 0.02
"""Seconds between signals until the exception has been raised."""
_FRAGILE = {
    ("logging", "handle"),
    ("multiprocessing.connection", "send"),
    ("multiprocessing.connection", "send_bytes"),
    ("rota.execution.isolation.main", "send"),
}
"""The modules and functions in which a log handler would swallow the exception, or it would leave half a message in a pipe."""


@contextmanager
def raising_after(seconds: float, error: Callable[[], BaseException]) -> Iterator[None]:
    """Raise `error()` once inside the block if it lasts longer than `seconds`. Does nothing outside the main thread.

    It uses SIGUSR1, which leaves `signal.alarm` to the code in the block.
    """
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    target = threading.get_ident()
    over = threading.Event()
    due = armed = False
    fragile: FrameType | None = None

    def on_signal(number: int, frame: FrameType | None) -> None:
        nonlocal fragile
        if not due and callable(previous):
            previous(number, frame)
        if not (due and armed) or frame is None or frame.f_globals.get("__name__") in (__name__, "contextlib"):
            return  # the block is being entered or left, and the signal is repeated
        if (fragile := _fragile_call(frame)) is None:
            interrupt()
        # A task that logs in a loop lets the alarm's thread run only while it writes, so every signal would arrive there.
        if sys.getprofile() is None:
            sys.setprofile(on_call_event)

    def on_call_event(frame: FrameType, event: str, _argument: object) -> None:
        if frame is fragile and event == "return":
            interrupt()

    def interrupt() -> None:
        disarm()
        raise error()

    def disarm() -> None:
        nonlocal armed, fragile
        armed, fragile = False, None
        if sys.getprofile() is on_call_event:
            sys.setprofile(None)

    def ring() -> None:
        nonlocal due
        due = not over.wait(seconds)
        while due and armed:
            signal.pthread_kill(target, signal.SIGUSR1)
            over.wait(_REPEAT)

    previous = signal.signal(signal.SIGUSR1, on_signal)
    thread = threading.Thread(target=ring, name="rota-alarm", daemon=True)
    armed = True
    try:
        thread.start()
        yield
    finally:
        disarm()
        over.set()
        if thread.ident is not None:
            thread.join()
        signal.signal(signal.SIGUSR1, signal.SIG_DFL if previous is None else previous)


def raise_from_handler(error: Callable[[], BaseException], frame: FrameType | None) -> None:
    """Raise `error()` in a signal handler. If that has interrupted a log record or a write to a pipe, raise it after those."""
    if frame is None or (fragile := _fragile_call(frame)) is None:
        raise error()

    def on_call_event(frame: FrameType, event: str, _argument: object) -> None:
        if frame is fragile and event == "return":
            raise error()  # which also removes this function

    sys.setprofile(on_call_event)


def _fragile_call(frame: FrameType) -> FrameType | None:
    """Return the outermost call that the exception must not interrupt."""
    calls = [
        each for each, _ in traceback.walk_stack(frame) if (each.f_globals.get("__name__"), each.f_code.co_name) in _FRAGILE
    ]
    return calls[-1] if calls else None
