"""Ends an isolated process together with the processes that its tasks started."""

from __future__ import annotations

import os
import signal
import sys
import threading
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

import psutil


def kill_tree(pid: int, known: Collection[int] = ()) -> None:
    """Kill the process group that `pid` leads, and the descendants that left the group.

    `known` are its recent `members`. One that has left the session cannot be found once its parent has exited.
    """
    if sys.platform == "win32":
        taskkill = Path(os.environ.get("SYSTEMROOT", r"C:\Windows"), "System32", "taskkill.exe")
        import subprocess  # slow to import, and needed only on Windows

        with suppress(OSError, subprocess.TimeoutExpired):
            subprocess.run([taskkill, "/F", "/T", "/PID", str(pid)], capture_output=True, check=False, timeout=10)
    elif hasattr(os, "killpg"):
        others = members(pid).union(known) - {pid}
        # The leader goes first, or its task could see a program end, carry on and report success.
        targets = [*others, -pid] if pid == os.getpid() else [pid, -pid, *others]
        for target in targets:
            with suppress(OSError):  # it has exited, or belongs to another user
                os.kill(target, signal.SIGKILL)


def terminate_programs(pid: int, known: Collection[int]) -> None:
    """Send SIGTERM to these `members` of the tree that `pid` leads, or to its group if they could not be listed."""
    targets = set(known) - {pid} if known else {-pid}
    for target in targets:
        with suppress(OSError):  # it has exited, or belongs to another user
            os.kill(target, signal.SIGTERM)


def lead_tree() -> None:
    """Make this process, started by `multiprocessing`, the root of a tree that is killed if its parent dies.

    It starts a session, not only a group: a program in a background group is suspended when it touches the terminal.
    """
    import multiprocessing

    parent = multiprocessing.parent_process()
    assert parent is not None
    if hasattr(os, "setsid"):
        os.setsid()
        _kill_group_on_close(parent.sentinel)
    threading.Thread(target=_watch, args=(parent.sentinel, parent.pid), name="rota-parent-watch", daemon=True).start()


def _kill_group_on_close(pipe: int) -> None:
    """Have the kernel kill this group when the pipe's other end closes. That works even while a task holds the GIL."""
    if sys.platform == "linux":
        import fcntl

        with suppress(OSError):
            fcntl.fcntl(pipe, fcntl.F_SETOWN, -os.getpid())
            fcntl.fcntl(pipe, fcntl.F_SETSIG, signal.SIGKILL)
            fcntl.fcntl(pipe, fcntl.F_SETFL, fcntl.fcntl(pipe, fcntl.F_GETFL) | os.O_ASYNC)


def _watch(sentinel: int, parent: int | None) -> None:
    from multiprocessing.connection import wait

    # A fork of the parent keeps the sentinel open, so check for a new parent too.
    while not wait([sentinel], 1.0) and (sys.platform == "win32" or os.getppid() == parent):
        pass
    kill_tree(os.getpid())
    os._exit(1)


def members(leader: int) -> set[int]:
    """Return the processes of this leader's session and their descendants. Empty on Windows, which has no sessions."""
    children: dict[int, list[int]] = {}
    pending: list[int] = []
    if sys.platform != "win32":
        with suppress(OSError):  # file descriptors may be exhausted
            for pid in psutil.pids():
                with suppress(psutil.Error, OSError):  # it has exited
                    children.setdefault(psutil.Process(pid).ppid(), []).append(pid)
                    if pid and os.getsid(pid) == leader:  # macOS lists a process 0, which `getsid` takes for the caller
                        pending.append(pid)
    found: set[int] = set()
    while pending:
        found.add(pid := pending.pop())
        pending += children.pop(pid, [])
    return found
