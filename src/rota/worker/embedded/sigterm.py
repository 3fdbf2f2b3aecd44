"""The SIGTERM handler of a program that embeds a worker. On Windows it handles SIGBREAK instead."""

from __future__ import annotations

import _thread
import signal
import sys
import time
from collections.abc import Collection
from contextlib import suppress
from contextvars import Context
from types import FrameType
from typing import TYPE_CHECKING, NamedTuple

from rota._utils.clock import monotonic
from rota._utils.loops import running_loop
from rota._utils.os_signals import TERMINATE, StopRequests, acknowledge, repeat, unwind
from rota.tasks.current_job import running_job
from rota.worker.embedded.restarter import Restarter

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

_POLL_INTERVAL = 0.02
_RELEASE_GRACE = 3.0
"""Seconds beyond the shutdown timeout in which a worker releases its jobs."""


class LoopWorker(NamedTuple):
    """A worker whose async jobs run on the program's event loop."""

    restarter: Restarter
    shutdown_timeout: float
    jobs: Collection[object]
    """The asyncio tasks of the jobs that are running on that loop."""


class SigtermHandler:
    """Unwinds the program on SIGTERM, with the exit status that a shell reports for that signal.

    By default SIGTERM kills the process immediately. Its jobs would wait for the lease to expire and lose an attempt.
    """

    def __init__(self) -> None:
        self._users = 1
        self._requests = StopRequests()
        self._has_deferred = False
        self._is_exit_due = False
        self.on_programs_loop: dict[object, LoopWorker] = {}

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
        has_async_jobs = any(worker.jobs for worker in self.on_programs_loop.values())
        if loop is None or not has_async_jobs or self._has_deferred:
            self._exit()
            return
        self._has_deferred = self._is_exit_due = True
        loop.call_soon_threadsafe(self._exit_with_loop, loop, context=Context())  # the signal may have interrupted a job
        _thread.start_new_thread(self._stop_workers_first, (loop,))  # `threading` takes locks that this thread may hold

    def _stop_workers_first(self, loop: AbstractEventLoop) -> None:
        """Let the async jobs end, and then exit. An exit from `asyncio.run` would cancel them all at once.

        The exit does not wait for sync jobs, which may need the program's cleanup in order to end.
        """
        workers = list(self.on_programs_loop.values())
        began = monotonic()
        try:
            for worker in workers:
                worker.restarter.request_stop(worker.shutdown_timeout)
            for worker in workers:
                while worker.jobs and monotonic() < began + worker.shutdown_timeout + _RELEASE_GRACE:
                    time.sleep(_POLL_INTERVAL)
        finally:
            repeat(TERMINATE)  # only a signal reaches a loop that is blocked or closed
            if not self._is_exit_due:  # checked afterwards, because the main thread may exit at any moment
                acknowledge(TERMINATE)
            with suppress(RuntimeError):
                loop.call_soon_threadsafe(self._exit_if_due)

    def _exit_with_loop(self, loop: AbstractEventLoop) -> None:
        """Exit even if the main coroutine returns first. `asyncio.run` then cancels all tasks, which get to clean up.

        This starts no task of its own, because the program may await all tasks.
        """
        import asyncio

        at_signal = asyncio.all_tasks(loop)

        def exit_after_tasks(_ended: object = None) -> None:
            for task in asyncio.all_tasks(loop):
                if task in at_signal or task.cancelling():
                    task.add_done_callback(exit_after_tasks)
                    return
            self._exit_if_due()

        exit_after_tasks()

    def _exit_if_due(self) -> None:
        if self._is_exit_due:
            self._exit()

    def _exit(self) -> None:
        self._is_exit_due = False
        if (loop := running_loop()) is not None and running_job() is not None:
            acknowledge(TERMINATE)
            loop.call_soon_threadsafe(sys.exit, 128 + TERMINATE)  # raised here, it would only fail the job
        else:
            unwind(SystemExit(128 + TERMINATE), TERMINATE)

    def release(self) -> None:
        """Note that a worker has stopped. Raises `SystemExit` if SIGTERM has waited only for that."""
        self._users -= 1
        try:
            if not self.on_programs_loop:
                self._exit_if_due()
        finally:
            if not self._users:
                self.uninstall()

    def uninstall(self) -> None:
        if signal.getsignal(TERMINATE) is self:
            signal.signal(TERMINATE, signal.SIG_DFL)
