"""The SIGTERM handler of a program that embeds a worker. On Windows it handles SIGBREAK instead."""

from __future__ import annotations

import _thread
import signal
import sys
from types import FrameType

from rota._utils.loops import running_loop
from rota._utils.os_signals import TERMINATE, StopRequests, acknowledge, repeat, unwind
from rota.tasks.current_job import running_job
from rota.worker.embedded.restarter import Restarter


class SigtermHandler:
    """Unwinds the program on SIGTERM, with the exit status that a shell reports for that signal.

    By default SIGTERM kills the process immediately. Its jobs would wait for the lease to expire and lose an attempt.
    """

    def __init__(self) -> None:
        self._users = 1
        self._requests = StopRequests()
        self._is_deferred = False
        self.on_programs_loop: dict[object, tuple[Restarter, float]] = {}
        """The restarter and the shutdown timeout of each worker whose async jobs run on the program's event loop."""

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
        loop = running_loop()
        if loop is not None and self.on_programs_loop and not self._is_deferred:
            self._is_deferred = True
            _thread.start_new_thread(self._stop_workers_first, (number,))  # `threading` takes locks that this thread may hold
        elif loop is not None and running_job() is not None:
            acknowledge(number)
            loop.call_soon_threadsafe(sys.exit, 128 + number)  # raised here, it would only fail the job
        else:
            unwind(SystemExit(128 + number), number)

    def _stop_workers_first(self, number: int) -> None:
        """Let running jobs end, and then send the signal again. An exit from `asyncio.run` would cancel them all at once."""
        workers = list(self.on_programs_loop.values())
        try:
            for restarter, timeout in workers:
                restarter.request_stop(timeout)
            for restarter, timeout in workers:
                restarter.stop(timeout)
        finally:
            repeat(number)

    def release(self) -> None:
        self._users -= 1
        if not self._users and not self._is_deferred:  # the default action would turn the repeated signal into a kill
            self.uninstall()

    def uninstall(self) -> None:
        if signal.getsignal(TERMINATE) is self:
            signal.signal(TERMINATE, signal.SIG_DFL)
