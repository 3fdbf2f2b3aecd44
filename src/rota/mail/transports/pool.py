"""The SMTP transport: a per-process pool of connections to one server, which are reused and closed when idle."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING

from rota._utils.clock import monotonic
from rota._utils.fork import ForkGuard
from rota.mail.delivery import Delivery
from rota.mail.errors import DeliveryPutOff
from rota.mail.message.letter import RenderedMessage
from rota.mail.transports.url import Server

if TYPE_CHECKING:
    from rota.mail.transports.smtp import Session

_PING_AFTER = 1.0
"""Idle seconds after which a connection is checked with NOOP before reuse."""


class SMTPPool:
    """A thread-safe pool of at most `max_connections` connections. Senders wait when all are in use.

    A forked child opens its own connections.
    """

    def __init__(
        self, server: Server, *, max_connections: int, idle_timeout: float, step_timeout: float, total_timeout: float
    ) -> None:
        self._server = server
        self._max_connections = max_connections
        self._idle_timeout = idle_timeout
        self._step_timeout = step_timeout
        self._total_timeout = total_timeout
        self._changed = threading.Condition()
        self._in_use = 0
        self._idle: list[Session] = []
        """Idle connections, most recently used last."""
        self._timer: threading.Timer | None = None
        self._fork = ForkGuard(self._reset_after_fork)

    def send(self, rendered: RenderedMessage) -> Delivery:
        """Send the message. Raises `DeliveryFailed` or `DeliveryPutOff` for failures that are not specific to a recipient."""
        self._fork.check()
        with self._changed:
            if not self._changed.wait_for(lambda: self._in_use < self._max_connections, self._total_timeout):
                raise DeliveryPutOff(
                    f"{self._server.name}: none of {self._max_connections} connections was free in {self._total_timeout:g} s",
                    busy=True,
                )
            self._in_use += 1
        try:
            return self._send(rendered, monotonic() + self._total_timeout)
        finally:
            with self._changed:
                self._in_use -= 1
                self._changed.notify()

    def close(self) -> None:
        """Close the idle connections. Deliveries in progress are not interrupted, and the next message opens a new one."""
        self._fork.check()
        with self._changed:
            sessions, self._idle = self._idle, []
            timer, self._timer = self._timer, None
        if timer is not None:
            timer.cancel()
        for session in sessions:
            session.disconnect()

    def _reset_after_fork(self) -> None:
        """In a forked child, drop the parent's connections without sending anything on them."""
        inherited, self._idle = self._idle, []
        self._changed = threading.Condition()
        self._in_use = 0
        self._timer = None
        for session in inherited:
            session.close()

    def _send(self, rendered: RenderedMessage, deadline: float) -> Delivery:
        while (session := self._take_idle()) is not None:
            try:
                return self._deliver(session, rendered, deadline)
            except DeliveryPutOff:
                # The connection may have died while idle or reached the server's message limit, so try another.
                if session.sent:
                    raise
        return self._deliver(self._open(deadline), rendered, deadline)

    def _deliver(self, session: Session, rendered: RenderedMessage, deadline: float) -> Delivery:
        try:
            return session.deliver(rendered, deadline - monotonic())
        finally:
            self._release(session)

    def _open(self, deadline: float) -> Session:
        from rota.mail.transports.smtp import Session

        return Session(self._server, self._step_timeout, deadline - monotonic())

    def _take_idle(self) -> Session | None:
        """Return a live idle connection, if there is one."""
        while True:
            with self._changed:
                if not self._idle:
                    return None
                session = self._idle.pop()
            if monotonic() - session.idle_since < _PING_AFTER or session.alive():
                return session
            session.close()

    def _release(self, session: Session) -> None:
        if not session.reusable or not self._idle_timeout:
            session.disconnect()
            return
        session.idle_since = monotonic()
        with self._changed:
            if self._timer is not None or self._start_idle_timer(self._idle_timeout):
                self._idle.append(session)
                return
        session.disconnect()

    def _start_idle_timer(self, seconds: float) -> bool:
        """Schedule the closing of idle connections, and return whether the timer thread started."""
        self._timer = threading.Timer(seconds, self._close_idle)
        self._timer.name = "rota-mail-idle"
        self._timer.daemon = True
        try:
            self._timer.start()
        except RuntimeError:  # out of threads, or the interpreter is exiting; this must not fail a message that was sent
            self._timer = None
        return self._timer is not None

    def _close_idle(self) -> None:
        with self._changed:
            if threading.current_thread() is not self._timer:
                return  # the pool was closed, or the process forked
            now = monotonic()
            expired = [session for session in self._idle if now - session.idle_since >= self._idle_timeout]
            self._idle = [session for session in self._idle if session not in expired]
            self._timer = None
            if self._idle and not self._start_idle_timer(max(0.01, self._idle[0].idle_since + self._idle_timeout - now)):
                expired, self._idle = expired + self._idle, []
        for session in expired:
            session.disconnect()
