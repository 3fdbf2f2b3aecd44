"""The deadline that every wait on a connection to a server goes through.

A proxy can keep a socket open and forward nothing. TCP keepalives do not detect that, because the proxy's kernel replies.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from enum import Enum, auto
from typing import Protocol

from rota._utils import lock_waits
from rota._utils.clock import monotonic

log = logging.getLogger("rota")

DEFAULT_TIMEOUT = 20.0
"""Seconds without a reply after which a connection is replaced. An idle connection is pinged after a quarter of that time."""

_UNKNOWN_TIMEOUTS = 15
"""The longest wait, as a multiple of the timeout, while probes cannot tell whether the server is working on the request."""


class Activity(Enum):
    """What a second connection finds out about a request that has no reply yet."""

    BUSY = auto()
    """The server is running the request, or waiting for a lock on its behalf."""
    IDLE = auto()
    """The server shows no sign of the request."""
    UNKNOWN = auto()
    """The server or its pooler is reachable, but has no connection to spare for the question."""
    HUNG = auto()
    """The second connection timed out too."""


class Probe(Protocol):
    """Reaches one connection's session on the server over another connection. Its methods take a bounded time."""

    def activity(self) -> Activity: ...

    def terminate(self) -> None:
        """End the session if possible, so that it holds no locks and runs no request that arrives late."""
        ...


class Deadline:
    """Decides when one connection counts as silent. It belongs to the thread that uses the connection.

    The connection calls `restart` when it begins to wait and whenever data moves, and calls `check` while no data moves.

    >>> deadline = Deadline(20.0, "the shop", TimeoutError)
    >>> 0 < deadline.check(arrived=lambda: False) <= deadline.interval
    True
    """

    def __init__(
        self, timeout: float, server: str | None, error: Callable[[str], Exception], probe: Probe | None = None
    ) -> None:
        """`server` is the name for the log, or `None` to log nothing. `error` creates the driver's error for a timeout."""
        self.timeout = timeout
        self.interval = timeout / 4
        """Seconds of quiet before an idle connection is pinged, and between probes."""
        self.expired: Exception | None = None
        """The error with which the connection was given up, if it was."""
        self._server = server
        self._error = error
        self._probe = probe
        now = monotonic()
        self._since = now
        """When the wait began, or data last moved."""
        self._checked_at = now
        """When `check` last looked into a request that had no reply."""
        self._busy_at = now
        """When a probe last found the server working on the request."""
        self._excused_at = now
        """When a probe last gave a reason to keep waiting. The timeout starts again from then."""
        self._warned_at = now
        """When `_excuse` last logged its warning."""

    def restart(self) -> None:
        self._since = monotonic()

    @property
    def ping_in(self) -> float:
        """Seconds until an idle connection that listens is due for a ping."""
        return self._since + self.interval - monotonic()

    @property
    def stale(self) -> bool:
        """Whether a pooled connection has been idle for so long that it must reply to a ping before it is used."""
        return monotonic() - self._since > 2 * self.interval

    def check(self, arrived: Callable[[], bool], request: str = "a request") -> float:
        """Return the seconds until the next check of a pending request. Raises the driver's error if the time is up.

        Once per `interval`, the probe asks the server about the request. The timeout starts again if the server is working on
        the request. A connection without a probe simply times out.

        `arrived` returns whether the wait is over. Data may have come in during a probe, or while this process was suspended.
        """
        now = monotonic()
        wait = max(self._since, self._checked_at) + self.interval - now
        if wait > 0:
            return wait
        if arrived():
            return 0.0
        self._checked_at = now
        lock_waits.run_callback()  # this wait has a deadline, so the thread is not hung
        activity = Activity.IDLE if self._probe is None else self._probe.activity()
        if activity is Activity.BUSY:
            self._busy_at = self._excused_at = now
        elif activity is Activity.UNKNOWN:
            self._excuse(now)
        overdue = now - max(self._since, self._excused_at) >= self.timeout
        is_silent = overdue or activity is Activity.HUNG
        if not is_silent or arrived():
            return max(0.0, now + self.interval - monotonic())
        if activity is Activity.HUNG:
            raise self.expire("no response on this connection, nor on a new one")
        if self._probe is not None:
            self._probe.terminate()
        raise self.expire(f"no reply to {request} within {self.timeout:g} s")

    def expire(self, reason: str) -> Exception:
        """Log that the connection is given up, and return the error to raise. The caller closes the connection."""
        if self._server is not None:
            log.warning("replacing a silent connection to %s: %s", self._server, reason)
        self.expired = self._error(reason)
        return self.expired

    def _excuse(self, now: float) -> None:
        """Extend the wait, up to a limit, after a probe that got no connection. Log one warning if the wait is long.

        The request may only be waiting for a lock: lock waits are a common reason why no connection is left for a probe. So the
        timeout starts again. The limit for the whole wait is `_UNKNOWN_TIMEOUTS` times the timeout.
        """
        alive_at = max(self._since, self._busy_at)  # the last sign of life
        limit = _UNKNOWN_TIMEOUTS * self.timeout
        # A full timeout follows the last restart, so stop restarting one timeout before the limit.
        if now - alive_at <= limit - self.timeout:
            self._excused_at = now
        # Warn only once after each sign of life.
        if now - alive_at >= self.timeout and self._warned_at <= alive_at:
            self._warned_at = now
            log.warning(
                "%s has not replied for %.0f s, and has no free connection to check whether the request waits for a lock: "
                "waiting for up to %g s",
                self._server,
                now - alive_at,
                limit,
            )
