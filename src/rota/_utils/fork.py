"""Fork handling: resets inherited state in a child process before the child uses it."""

from __future__ import annotations

import logging
import os
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import NoReturn
from weakref import WeakMethod

log = logging.getLogger("rota")


def in_child(method: Callable[[], object]) -> None:
    """Call a bound method in every child that is forked while the method's object is alive.

    A child inherits the parent's objects but not its threads, so a lock that another thread held would never be released.
    """
    weak = WeakMethod(method)

    def call() -> None:
        if (found := weak()) is not None:
            found()

    in_every_child(call)


class ForkGuard:
    """Calls a bound method once in each forked child, also after a fork in C (uWSGI's), which runs none of Python's hooks.

    Its owner calls `check` before it uses a thread or a connection that it keeps.
    """

    def __init__(self, reset: Callable[[], object]) -> None:
        self._reset = WeakMethod(reset)
        self._pid = os.getpid()
        self._locks: dict[int, threading.Lock] = {}
        in_child(self.check)

    def check(self) -> None:
        """Call the method if this is a child in which it has not run yet."""
        if (pid := os.getpid()) == self._pid:
            return
        with self._locks.setdefault(pid, threading.Lock()):  # one per process: the parent's may have been copied while held
            if pid != self._pid:
                if (reset := self._reset()) is not None:
                    reset()
                self._pid = pid


def in_every_child(call: Callable[[], object]) -> None:
    """Call a function in every child that is forked from now on. Use it for module-level state."""
    if hasattr(os, "register_at_fork"):  # otherwise the platform cannot fork
        os.register_at_fork(after_in_child=call)


def around_fork(before: Callable[[], object], after: Callable[[], object]) -> None:
    """Call these bound methods before and after each fork while their object is alive. `after` runs in parent and child.

    This lets the object keep other threads out of operations that the child could not recover from.
    """
    if not hasattr(os, "register_at_fork"):
        return
    weak_before, weak_after = WeakMethod(before), WeakMethod(after)

    def begin() -> None:
        if (found := weak_before()) is not None:
            found()

    def end() -> None:
        if (found := weak_after()) is not None:
            found()

    os.register_at_fork(before=begin, after_in_parent=end, after_in_child=end)


def exit_forked_child(task: str, job: str, succeeded: bool) -> NoReturn:
    """Exit a process that a task function forked and that returned from that function.

    The child shares the worker's pipes and event loops. If it kept running, it would consume events meant for its parent.
    """
    with suppress(Exception):
        log.warning(
            "%s (job %s) forked, and the child returned from the task and now exits: call os._exit there, or use subprocess",
            task,
            job,
        )
    for stream in (sys.stdout, sys.stderr):
        with suppress(Exception):
            stream.flush()
    os._exit(0 if succeeded else 1)


def load_fork_hooks() -> None:
    """Import the standard module that registers fork hooks on first use, as in `asyncio.to_thread`.

    If one job imports it while another is forking, only its second hook runs, and releases a lock that it never acquired.
    """
    import concurrent.futures.thread  # noqa: F401
