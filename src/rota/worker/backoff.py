"""Exponential backoff while the store is unavailable. A shutdown interrupts the wait."""

from __future__ import annotations

import logging
import random
import threading
from collections.abc import Callable

from rota._utils.clock import monotonic
from rota.codec import message_of
from rota.errors import StoreUnavailable

log = logging.getLogger("rota")
_MIN_DELAY = 0.1
_MAX_DELAY = 5.0
"""Shortest and longest delay in seconds, before jitter."""
FATAL_TRIES = 20
"""Consecutive unexpected errors after which the worker exits."""
LOGIN_TIMEOUT = 300.0
"""Seconds of rejected credentials after which the worker exits. Only a new process reads changed ones."""
_ALWAYS_LOGGED = 10
"""Consecutive tries that are all logged. Later ones are logged if the error is new, or the outage has doubled in length."""
_MAX_SILENCE = 3600.0
_MAX_REMEMBERED = 20
_STORE_RECOVERED = "the store is available again"


class Backoff:
    """One thread's retry delays. `reset` starts them over; setting `interrupt` ends a wait.

    If the store keeps rejecting the credentials, `log_and_wait` calls `fail`, or without one raises `StoreUnavailable`.
    """

    def __init__(
        self, interrupt: threading.Event, max_delay: float = _MAX_DELAY, fail: Callable[[str], None] | None = None
    ) -> None:
        self._fail = fail
        self._since = self._remind_at = 0.0
        self._rejected_since: float | None = None
        self._logged: set[str] = set()
        self._interrupt = interrupt
        self._max_delay = max_delay
        self._recovery = _STORE_RECOVERED
        self._tries = 0

    def log_and_wait(self, problem: str, error: BaseException | None, recovery: str = _STORE_RECOVERED) -> None:
        """Log the problem, then sleep until the next try or an interrupt. `reset` logs the first problem's `recovery`."""
        if not self._tries:
            self._recovery = recovery
        now = monotonic()
        self._check_login(error, now)
        detail = f": {message_of(error)}" if error is not None else ""
        early = self._tries < _ALWAYS_LOGGED
        wait = self._next_delay()
        if early or now >= self._remind_at or (detail not in self._logged and len(self._logged) < _MAX_REMEMBERED):
            lasted = now - self._since
            log.warning("%s; next try in %.1f s%s%s", problem, wait, detail, "" if early else f" (failing for {lasted:.0f} s)")
            if now >= self._remind_at:
                self._logged.clear()
            self._logged.add(detail)
            self._remind_at = now + min(lasted, _MAX_SILENCE)
        self._interrupt.wait(wait)

    def wait(self) -> None:
        """Sleep until the next try without logging."""
        self._interrupt.wait(self._next_delay())

    def reset(self) -> None:
        """Start the delays over after a successful call to the store."""
        if self._tries:
            log.info(self._recovery)
            self._tries = 0
            self._rejected_since = None

    @property
    def tries(self) -> int:
        """The number of consecutive failed tries."""
        return self._tries

    def _check_login(self, error: BaseException | None, now: float) -> None:
        if not (isinstance(error, StoreUnavailable) and error.login_rejected):
            self._rejected_since = None
        elif self._rejected_since is None:
            self._rejected_since = now
        elif now - self._rejected_since >= LOGIN_TIMEOUT:
            reason = (
                f"the store has rejected the credentials for {LOGIN_TIMEOUT:g} s, and only a restart reads new ones: {error}"
            )
            if self._fail is None:
                raise StoreUnavailable(reason) from error
            self._fail(f"the worker exits: {reason}")

    def _next_delay(self) -> float:
        if not self._tries:
            self._since = monotonic()
        wait: float = min(_MIN_DELAY * 2**self._tries, self._max_delay) * (0.75 + random.random() / 2)  # noqa: S311
        self._tries = min(self._tries + 1, _ALWAYS_LOGGED)
        return wait
