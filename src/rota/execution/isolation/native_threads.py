"""Finds the threads that native libraries have started. A fork lacks them, and waits for ever when it gives them work."""

from __future__ import annotations

import os
import signal
import threading
import time
from contextlib import suppress
from pathlib import Path

_FORK_SAFE = {"jemalloc_bg_thd"}
"""Threads that keep running in the parent, and whose library does without them in a fork."""
_EXIT_CHECKS = 50
"""How often to look, 10 ms apart: the kernel still lists a thread for a moment after it was joined."""


def unsafe_to_fork() -> list[str]:
    """Return the names of the native threads whose library does not stop them for a fork, as NumPy's OpenBLAS does.

    If there are native threads, this forks once to find out. It works only on Linux.
    """
    if not _names():
        return []
    if not (pid := os.fork()):
        os._exit(0)
    with suppress(ProcessLookupError, ChildProcessError):  # the app may ignore SIGCHLD
        os.kill(pid, signal.SIGKILL)  # a fork hook may hang
        os.waitpid(pid, 0)
    for _ in range(_EXIT_CHECKS):
        if not (names := _names()):
            break
        time.sleep(0.01)
    return names


def _names() -> list[str]:
    pythons = {os.getpid(), *(each.native_id for each in threading.enumerate())}
    names = set()
    for task in Path("/proc/self/task").glob("*"):
        if int(task.name) not in pythons:
            with suppress(OSError):  # it has exited
                names.add((task / "comm").read_text("utf-8", "replace").strip())
    return sorted(names - _FORK_SAFE)
