"""The scheduler thread, which enqueues periodic jobs. It uses no slot and never delays a heartbeat."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable

from rota._utils.clock import SECOND, Micros
from rota.codec import kind_and_message
from rota.errors import StoreUnavailable
from rota.stores.base import Store
from rota.tasks.schedules import ScheduleRegistry
from rota.worker.backoff import FATAL_TRIES, Backoff
from rota.worker.registration import Registration

log = logging.getLogger("rota")
_MAX_SLEEP = 30.0
"""Maximum seconds between checks: a cron expression or the store's clock may have changed."""
_STOP_TIMEOUT = 5.0
"""Seconds that a stop waits for a scheduled run that is being enqueued."""


class Scheduler:
    """Sleeps until the next scheduled run by the store's clock, so the local time of day does not matter."""

    def __init__(
        self,
        schedules: ScheduleRegistry,
        store: Store,
        registration: Registration,
        now: Callable[[], Micros | None],
        poll: float,
        fail: Callable[[str], None],
    ) -> None:
        self._schedules = schedules
        self._store = store
        self._registration = registration
        self._now = now
        self._poll = poll
        self._fail = fail
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._serve, name="rota-scheduler", daemon=True)
        self.caught_up = False
        """Whether it has enqueued the runs that were due when it started."""

    def start(self) -> None:
        self._thread.start()

    def stop(self) -> None:
        self._stopping.set()
        if self._thread.is_alive():
            self._thread.join(_STOP_TIMEOUT)

    def _serve(self) -> None:
        try:
            self._loop()
        except BaseException as error:  # noqa: BLE001  # a worker that kept running would silently skip its schedules
            self._fail(f"periodic jobs cannot be enqueued, so the worker ends: {kind_and_message(error)}")

    def _loop(self) -> None:
        backoff, errors = Backoff(self._stopping), 0
        while not self._stopping.is_set():
            try:
                wait = self._step()
            except StoreUnavailable as error:
                backoff.log_and_wait("the scheduler cannot reach the store", error)
            except Exception:
                errors += 1
                if errors == FATAL_TRIES:
                    raise
                log.exception("unexpected error in the scheduler; retrying")
                backoff.wait()
            else:
                errors = 0
                self.caught_up = self.caught_up or wait > 0
                backoff.reset()
                self._stopping.wait(wait)

    def _step(self) -> float:
        """Enqueue the runs that are due, and return the seconds to sleep."""
        now = self._now()
        longest = _MAX_SLEEP if now is None else self._poll  # a custom clock may be moved at any time
        wait = self._schedules.step(self._store, self._registration.id, now)
        return longest if wait is None else min(wait / SECOND, longest)
