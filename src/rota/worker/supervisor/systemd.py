"""Reports the service's state to systemd with the `sd_notify(3)` protocol: lines in a datagram to a Unix socket.

The protocol is this small, and the package that wraps it has had no release for years.
"""

from __future__ import annotations

import os
import socket
import sys
from collections.abc import Callable
from contextlib import suppress

from rota._utils.clock import monotonic, monotonic_ns
from rota._utils.health import Health


class Notifier:
    """Sends notifications if a service manager is listening. Never raises or blocks."""

    def __init__(self) -> None:
        self._address = os.environ.get("NOTIFY_SOCKET", "") if hasattr(socket, "AF_UNIX") else ""
        self._fed_at = 0.0
        self._status = ""
        self.feed_every = _watchdog() / 2
        """Seconds between watchdog notifications. Infinite if there is no watchdog."""

    def ready(self, status: str) -> None:
        self.send("READY=1", f"STATUS={status}")

    def reloading(self, status: str) -> None:
        self.send("RELOADING=1", f"MONOTONIC_USEC={monotonic_ns() // 1000}", f"STATUS={status}")

    def stopping(self, status: str) -> None:
        self.send("STOPPING=1", f"STATUS={status}")

    def status(self, status: str) -> None:
        """Set the line that `systemctl status` shows."""
        if status != self._status:
            self._status = status
            self.send(f"STATUS={status}")

    def feed(self) -> None:
        """Notify the watchdog that the service is healthy. Calls are throttled."""
        now = monotonic()
        if self._address and now - self._fed_at >= self.feed_every:
            self._fed_at = now
            self.send("WATCHDOG=1")

    def send(self, *lines: str) -> None:
        if sys.platform == "win32" or not self._address:
            return
        # A leading @ marks an abstract socket, whose address starts with a zero byte.
        address = f"\0{self._address[1:]}" if self._address.startswith("@") else self._address
        with suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as to:
            to.setblocking(False)
            to.sendto("\n".join(lines).encode(), address)


def _watchdog() -> float:
    """Return the seconds without a notification after which systemd kills this process."""
    for_us = os.environ.get("WATCHDOG_PID", str(os.getpid())) == str(os.getpid())
    try:
        return int(os.environ["WATCHDOG_USEC"]) / 1_000_000 if for_us else float("inf")
    except (KeyError, ValueError):
        return float("inf")


class Announcer:
    """Implements `rota.worker.liveness.Liveness` for a worker that runs under systemd without a supervisor."""

    def __init__(self, notifier: Notifier, health: Callable[[], Health]) -> None:
        self._notifier = notifier
        self.every = min(5.0, notifier.feed_every / 2)
        self._health = health
        self._loaded = False

    def alive(self) -> None:
        if not self._loaded:
            self._loaded = True
            self._notifier.ready("waiting for the store")
        if self._health().live:
            self._notifier.feed()

    def led(self) -> None: ...

    def heartbeat(self) -> None: ...

    def joined(self, worker: str) -> None:
        self._notifier.status("working")

    def ended(self, jobs: int) -> None: ...

    def stopping(self) -> None:
        self._notifier.stopping("waiting for running jobs")
