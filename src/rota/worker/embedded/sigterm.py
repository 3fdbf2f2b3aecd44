"""The SIGTERM handler of a program that embeds a worker. On Windows it handles SIGBREAK instead."""

from __future__ import annotations

import signal
import sys
from types import FrameType

from rota._utils.loops import running_loop
from rota._utils.os_signals import TERMINATE, StopRequests, acknowledge, unwind
from rota.tasks.current_job import running_job


class SigtermHandler:
    """Unwinds the program on SIGTERM, with the exit status that a shell reports for that signal.

    By default SIGTERM kills the process immediately. Its jobs would wait for the lease to expire and lose an attempt.
    """

    def __init__(self) -> None:
        self._users = 1
        self._requests = StopRequests()

    @staticmethod
    def acquire() -> SigtermHandler | None:
        """Return the installed handler, or install one if SIGTERM has its default. Call it in the main thread."""
        now = signal.getsignal(TERMINATE)
        if isinstance(now, SigtermHandler):
            now._users += 1
            return now
        if now is not signal.SIG_DFL:
            return None  # the program or its server has its own handler
        handler = SigtermHandler()
        signal.signal(TERMINATE, handler)
        return handler

    def __call__(self, number: int, _frame: FrameType | None) -> None:
        if not self._requests.accept(number):
            return
        if (loop := running_loop()) is not None and running_job() is not None:
            acknowledge(number)
            loop.call_soon_threadsafe(sys.exit, 128 + number)  # raised here, it would only fail the job
        else:
            unwind(SystemExit(128 + number), number)

    def release(self) -> None:
        self._users -= 1
        if not self._users:
            self.uninstall()

    def uninstall(self) -> None:
        if signal.getsignal(TERMINATE) is self:
            signal.signal(TERMINATE, signal.SIG_DFL)
