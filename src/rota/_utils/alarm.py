"""Raises an exception in the main thread after a delay, also out of a blocking call."""

from __future__ import annotations

import signal
import threading
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FrameType

AVAILABLE = hasattr(signal, "pthread_kill")
_REPEAT = 0.02
"""Seconds between signals until one arrives where the exception can be raised."""


@contextmanager
def raising_after(seconds: float, error: Callable[[], BaseException]) -> Iterator[None]:
    """Raise `error()` once inside the block if it lasts longer than `seconds`. Does nothing outside the main thread.

    It uses SIGUSR1, which leaves `signal.alarm` to the code in the block.
    """
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    target, over = threading.get_ident(), threading.Event()
    due = armed = False

    def on_signal(number: int, frame: FrameType | None) -> None:
        nonlocal armed
        if due and armed and not _is_fragile(frame):
            armed = False
            raise error()
        if not due and callable(previous):
            previous(number, frame)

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
        armed = False
        over.set()
        if thread.ident is not None:
            thread.join()
        signal.signal(signal.SIGUSR1, signal.SIG_DFL if previous is None else previous)


def _is_fragile(frame: FrameType | None) -> bool:
    """Return whether a log handler would swallow the exception here, or it would leave half a message in a pipe."""
    if frame is None or frame.f_globals.get("__name__") in (__name__, "contextlib"):  # the block is being entered or left
        return True
    places = ((each.f_globals.get("__name__"), each.f_code.co_name) for each, _ in traceback.walk_stack(frame))
    return any(place in (("logging", "handle"), ("multiprocessing.connection", "_send_bytes")) for place in places)
