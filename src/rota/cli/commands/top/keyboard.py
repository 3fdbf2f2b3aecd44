"""Waiting for a key press on a terminal."""

from __future__ import annotations

import os
import select
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from rota._utils.clock import monotonic

WaitForKey = Callable[[float, str], bool]
"""Waits up to the given seconds for one of the given keys, and returns whether one was pressed."""

_WINDOWS_POLL_INTERVAL = 0.05
"""Seconds between keyboard polls on Windows, which has no blocking wait with a timeout."""


@contextmanager
def key_listener() -> Iterator[WaitForKey]:
    """Yield a function that waits for a key. Within the block, terminal input is unbuffered and not echoed."""
    if sys.stdin is None or not sys.stdin.isatty():
        yield _sleep
    elif sys.platform == "win32":
        yield _wait_windows
    else:
        import termios
        import tty

        terminal = sys.stdin.fileno()
        before = termios.tcgetattr(terminal)
        try:
            tty.setcbreak(terminal)  # Ctrl+C still interrupts
            yield _wait_posix
        finally:
            termios.tcsetattr(terminal, termios.TCSADRAIN, before)


def _sleep(seconds: float, _: str) -> bool:
    time.sleep(seconds)
    return False


def _wait_posix(seconds: float, keys: str) -> bool:
    deadline = monotonic() + seconds
    while (left := deadline - monotonic()) > 0:
        if select.select([sys.stdin], [], [], left)[0]:
            found = os.read(sys.stdin.fileno(), 64)
            if not found or any(key.encode() in found.lower() for key in keys):
                return True  # an empty read means that the terminal has closed
    return False


def _wait_windows(seconds: float, keys: str) -> bool:
    if sys.platform == "win32":
        import msvcrt

        deadline = monotonic() + seconds
        while monotonic() < deadline:
            while msvcrt.kbhit():
                if msvcrt.getwch().lower() in keys:
                    return True
            time.sleep(_WINDOWS_POLL_INTERVAL)
    return False
