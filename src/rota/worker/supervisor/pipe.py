"""A worker's end of the two pipes to its supervisor: one carries liveness signals, the other commands.

Pipes work on every platform, and end of file shows a child that its supervisor is gone, whatever the cause. Each message is a
line. From the child: `alive`, `led`, `beat`, `joined ID`, `ended N`, `live [PROBLEM]`, `failing PROBLEM`, `burst STATE`,
`request REQUEST`, `seen TIME`. To the child: `stop [drain]`, `now`, `dead ID`, `finish`, `quiet`, `resume`, `seen TIME`.
`led` is the dispatcher's liveness signal, and `beat` is the heartbeat thread's.
"""

from __future__ import annotations

import logging
import math
import os
import signal
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Protocol

from rota._utils.clock import monotonic
from rota._utils.health import Health
from rota._utils.os_signals import install_handler

log = logging.getLogger("rota")
VARIABLE = "ROTA_SUPERVISED"
"""The environment variable that marks `rota worker` as supervised: its two pipe ends and its name, comma-separated."""
QUIET_VARIABLE = "ROTA_SUPERVISED_QUIET"
"""Set if the worker replaces a quiet one. A command on the pipe could arrive after its first claim."""
REQUESTS_VARIABLE = "ROTA_SUPERVISED_REQUESTS"
"""`SupervisorPipe.seen`, which may be empty, and the supervisor's name, comma-separated."""
_INTERVAL = 1.0
"""Minimum seconds between two liveness signals of the same kind."""


class Stoppable(Protocol):
    """The part of a worker that is needed to stop it."""

    shutdown_timeout: float

    def request_stop(self, handback_in: float) -> None: ...


class Burst(Protocol):
    """The part of `rota.worker.burst.Burst` that a supervisor coordinates."""

    may_exit: bool
    report: Callable[[str], None]


class SupervisorPipe:
    """Implements `rota.worker.liveness.Liveness` for a supervised worker. Created before the app is loaded.

    A background thread reads the supervisor's commands, which stop the worker or report dead workers to it.
    """

    every = _INTERVAL

    def __init__(self, reads: int, writes: int, name: str | None) -> None:
        self.name = name
        self._reads = reads
        self._writes = writes
        self._sent_at: dict[bytes, float] = {}
        self._ended = 0
        self._lock = threading.Lock()
        self._worker: Stoppable | None = None
        self._expire_worker: Callable[[str], None] | None = None
        self._dead: list[str] = []
        self._quiet = os.environ.pop(QUIET_VARIABLE, None) is not None
        seen, _, supervisor = os.environ.pop(REQUESTS_VARIABLE, "").partition(",")
        self.supervisor = supervisor or None
        """The supervisor's name."""
        self.seen = int(seen) if seen else None
        """The time of the last stored request that the worker's slot has dealt with."""
        self._set_quiet: Callable[[bool], None] = lambda _quiet: None
        self._burst: Burst | None = None
        self._health: Callable[[], Health] | None = None
        self._sent_health: Health | None = None

    @classmethod
    def inherited(cls) -> SupervisorPipe | None:
        """Return this process's pipe if a supervisor started it. Programs that its jobs start do not inherit the pipe."""
        value = os.environ.pop(VARIABLE, None)
        if value is None:
            return None
        reads, writes, name = value.split(",", 2)
        pipe = cls(_descriptor(int(reads), os.O_RDONLY), _descriptor(int(writes), os.O_WRONLY), name or None)
        _leave_signals_to_the_supervisor()
        threading.Thread(target=pipe._listen, name="supervisor-pipe", daemon=True).start()
        return pipe

    def attach(self, worker: Stoppable, expire_worker: Callable[[str], None]) -> None:
        """Forward commands to this worker from now on. Before this call, a stop command ends the process immediately."""
        with self._lock:
            self._worker, self._expire_worker = worker, expire_worker
            dead, self._dead = self._dead, []
        for each in dead:
            expire_worker(each)

    def share_quiet(self, set_quiet: Callable[[bool], None]) -> None:
        """Report, now and with each change, whether the worker that this one replaces is quiet."""
        with self._lock:
            self._set_quiet = set_quiet
            set_quiet(self._quiet)

    def requested(self, request: str) -> None:
        """Tell the supervisor of an operator's request."""
        self._send(b"request " + request.encode())

    def note_seen(self, at: int) -> None:
        self.seen = at
        self._send(b"seen %d" % at)

    def report(self, health: Callable[[], Health], burst: Burst | None) -> None:
        """Send changes of the worker's health and burst state, and let the supervisor decide when the burst may end."""
        self._health, self._burst = health, burst
        if burst is not None:
            burst.may_exit = False
            burst.report = lambda state: self._send(b"burst " + state.encode())

    @property
    def label(self) -> str:
        """The name of this process in log lines, as its supervisor also shows it: its name or its process id."""
        return self.name or str(os.getpid())

    def alive(self) -> None:
        self._send_throttled(b"alive")
        if self._health is not None and (health := self._health()) != self._sent_health:
            self._sent_health = health
            self._send(f"{'live' if health.live else 'failing'} {health.problem or ''}".encode())

    def led(self) -> None:
        self._send_throttled(b"led")

    def heartbeat(self) -> None:
        self._send_throttled(b"beat")

    def joined(self, worker: str) -> None:
        self._send(b"joined " + worker.encode())

    def ended(self, jobs: int) -> None:
        self._ended += jobs  # no lock: only the dispatcher thread updates and sends this

    def stopping(self) -> None: ...

    def _send_throttled(self, word: bytes) -> None:
        now = monotonic()
        if now - self._sent_at.get(word, 0.0) < _INTERVAL:
            return
        self._sent_at[word] = now
        self._send(word)
        if word == b"led" and self._ended:
            jobs, self._ended = self._ended, 0
            self._send(b"ended %d" % jobs)

    def _send(self, line: bytes) -> None:
        with suppress(OSError):  # the supervisor is gone or the pipe is full: keep working
            os.write(self._writes, line + b"\n")

    def _listen(self) -> None:
        with os.fdopen(self._reads, "rb", buffering=0) as commands:
            for line in commands:
                word, _, rest = line.decode().strip().partition(" ")
                match word:
                    case "stop":
                        self._stop(math.inf if rest == "drain" else None)
                    case "now":
                        self._stop(0.0)
                    case "finish" if self._burst is not None:
                        self._burst.may_exit = True
                    case "quiet" | "resume":
                        with self._lock:
                            self._quiet = word == "quiet"
                            self._set_quiet(self._quiet)
                    case "seen" if self.seen is None:
                        self.seen = int(rest)
                    case "dead":
                        self._report_dead(rest)
                    case _:  # a command from a newer supervisor
                        pass
        if self._worker is not None:
            log.warning("the supervisor is gone: this worker stops")
        self._stop(None)

    def _stop(self, handback_in: float | None) -> None:
        with self._lock:
            worker = self._worker
        if worker is None:
            os._exit(0)  # the app is still loading, so nothing was claimed
        worker.request_stop(worker.shutdown_timeout if handback_in is None else handback_in)

    def _report_dead(self, dead: str) -> None:
        with self._lock:
            expire_worker = self._expire_worker
            if expire_worker is None:
                self._dead.append(dead)
        if expire_worker is not None:
            expire_worker(dead)


def _leave_signals_to_the_supervisor() -> None:
    """Ignore Ctrl+C and hang-up, which a terminal sends to every process: the supervisor decides what they mean.

    This installs no-op handlers, because programs that jobs start would inherit `SIG_IGN`.
    """
    for name in ("SIGINT", "SIGHUP", "SIGBREAK"):
        if hasattr(signal, name):
            install_handler(getattr(signal, name), lambda _number, _frame: None)


def _descriptor(number: int, flags: int) -> int:
    """Return the file descriptor of an inherited pipe end (a handle on Windows). Subprocesses do not inherit it."""
    if sys.platform == "win32":
        import msvcrt

        return msvcrt.open_osfhandle(number, flags)
    os.set_inheritable(number, False)
    if flags == os.O_WRONLY:
        os.set_blocking(number, False)
    return number
