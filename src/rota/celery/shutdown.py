"""Celery's warm, soft and cold shutdowns, for a Rota worker."""

from __future__ import annotations

import logging
import math
import os
import signal
import threading
from collections import deque
from typing import Any, Self

from celery import signals
from celery.platforms import EX_FAILURE, EX_OK
from celery.worker import state

from rota._utils.os_signals import StopRequests, reset_sigterm_in_forks
from rota.worker import Worker

log = logging.getLogger("rota")


class Shutdown:
    """Handles SIGTERM, SIGINT and SIGQUIT while it is entered. Celery's own handlers stay for SIGHUP, SIGUSR1 and SIGUSR2."""

    def __init__(self, controller: Any, worker: Worker) -> None:
        self._controller = controller
        self._worker = worker
        self._received: deque[str] = deque()
        self._previous: dict[int, Any] = {}
        self._sigterms = StopRequests()
        self._interrupted = False
        self._requested = False
        self.is_cold = False
        self.exitcode: int | None = None

    def __enter__(self) -> Self:
        if threading.current_thread() is threading.main_thread():
            for number in (each for each in signal.Signals if each.name in ("SIGTERM", "SIGINT", "SIGQUIT")):
                self._previous[number] = signal.signal(number, lambda got, _: self._received.append(signal.Signals(got).name))
            reset_sigterm_in_forks(lambda: self._previous)
        return self

    def __exit__(self, *_: object) -> None:
        while self._previous:
            signal.signal(*self._previous.popitem())

    def request(self) -> None:
        """Ask for a warm shutdown, from any thread."""
        self._requested = True

    def step(self) -> None:
        """Act on the signals that have arrived, and on the flags by which Celery's own code stops a worker."""
        while self._received:
            self._handle(self._received.popleft())
        if self._requested and self.exitcode is None:
            log.warning("Got shutdown from remote")
            self.stop(cold=False, exitcode=EX_OK)
        for flag, cold in ((state.should_stop, False), (state.should_terminate, True)):
            if flag is not None and flag is not False and (self.exitcode is None or cold > self.is_cold):
                self.stop(cold=cold, exitcode=int(flag))

    def end(self) -> None:
        """Stop a worker that is still running, because an error has ended the wait for it."""
        if not self._worker.wait(0):
            self._worker.request_stop(0.0)

    def _handle(self, name: str) -> None:
        is_remapped = name == "SIGTERM" and os.environ.get("REMAP_SIGTERM") == "SIGQUIT"
        if is_remapped and not self._sigterms.accept(signal.SIGTERM):  # a repeated warm shutdown shortens nothing
            return
        cold = name == "SIGQUIT" or is_remapped or (name == "SIGINT" and (self._interrupted or self.is_cold))
        self._interrupted |= name == "SIGINT"
        exitcode = EX_FAILURE if cold or name == "SIGINT" else EX_OK
        how = "Cold" if cold else "Warm"
        if not (cold or self.is_cold):
            self.stop(cold=False, exitcode=exitcode)
        signals.worker_shutting_down.send(sender=self._controller.hostname, sig=name, how=how, exitcode=exitcode)
        if cold:  # after the handlers, which may look for the running tasks
            self.stop(cold=True, exitcode=exitcode)

    def stop(self, *, cold: bool, exitcode: int) -> None:
        """A cold shutdown gives running tasks the soft timeout, and a second one gives them nothing."""
        soft = 0.0 if self.is_cold else float(self._controller.app.conf.get("worker_soft_shutdown_timeout") or 0)
        self._worker.request_stop(soft if cold else math.inf)
        self.is_cold, self.exitcode = cold, exitcode
