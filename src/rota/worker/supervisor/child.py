"""The supervisor's view of a worker process, and the slot that the process fills."""

from __future__ import annotations

import math
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress

from msgspec import Struct

from rota._utils.clock import monotonic
from rota._utils.health import Health
from rota._utils.os_signals import describe_exit
from rota.worker.supervisor.config import STABLE_AFTER, restart_delay
from rota.worker.supervisor.pipe import QUIET_VARIABLE, REQUESTS_VARIABLE, VARIABLE

_END = b"\x04\n"
"""End marker for the reader thread. The supervisor writes it after the child's last message; no child sends it."""
_TERMINAL_SIGNALS = (getattr(signal, "SIGINT", None), getattr(signal, "SIGHUP", None))
_SYSTEMD = ("NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID")
"""Variables from the service manager that are meant only for the supervisor."""


class Received(Struct, frozen=True):
    """A child sent a message."""

    child: Child
    word: str
    rest: str


class Exited(Struct, frozen=True):
    """A child exited, and all its messages have been read."""

    child: Child


class Child:
    """A worker process, started by the constructor. Raises `OSError` if it cannot be started.

    Two threads post its events: one its messages, and the other its exit, which follows the last message.
    """

    def __init__(
        self,
        number: int,
        name: str | None,
        command: Sequence[str],
        folder: str,
        post: Callable[[Received | Exited], None],
        variables: Mapping[str, str] | None = None,
    ) -> None:
        self.number = number
        self._name = name
        self._post = post
        child_in, self._to_child, self._from_child, self._child_out = _pipes()
        try:
            self._process = _spawn(command, folder, (child_in, self._child_out), name, variables or {})
        except BaseException:
            for end in (self._to_child, self._from_child, self._child_out):
                os.close(end)
            raise
        finally:
            os.close(child_in)
        self.started_at = monotonic()
        self.joined_at: float | None = None
        self.workers: list[str] = []
        """The ids under which it joined the store."""
        self.jobs = 0
        """The number of jobs it has finished."""
        self.kill_at: float | None = None
        """When to kill it if it has not exited. Set once it has been asked to stop."""
        self.killed = False
        self.health = Health(True, "the app is loading")
        self.burst = "busy"
        """Its state in burst mode: `busy`, `idle` or `done`."""
        self.finishing = False
        """Whether it has been allowed to end its burst."""
        self.max_jobs: int | None = None
        self.max_memory: int | None = None
        self._last_seen: dict[str, float] = {}
        self._stalled_since = self.started_at
        self._reader = threading.Thread(target=self._read, name=f"rota-child-{self.pid}", daemon=True)
        self._waiter = threading.Thread(target=self._wait, name=f"rota-child-{self.pid}-end", daemon=True)
        try:
            self._reader.start()
            self._waiter.start()
        except RuntimeError as error:
            self._abort_start()
            raise OSError(str(error)) from error

    @property
    def pid(self) -> int:
        return self._process.pid

    @property
    def status(self) -> int | None:
        """Its exit status, the negated number of the signal that killed it, or `None` while it runs."""
        return self._process.returncode

    @property
    def loaded(self) -> bool:
        """Whether it has loaded the app. It sends liveness signals from then on."""
        return bool(self._last_seen)

    def __str__(self) -> str:
        return f"worker {self._name or self.number} (pid {self.pid})"

    def describe_exit(self) -> str:
        return describe_exit(self.status or 0)

    def receive(self, word: str, rest: str) -> None:
        """Record a message from the child."""
        now = monotonic()
        match word:
            case "joined":
                self.workers.append(rest)
                self.joined_at = self.joined_at or now
            case "ended" if rest.isdecimal():
                self.jobs += int(rest)
            case "live" | "failing":
                self.health = Health(word == "live", rest or None)
            case "burst":
                self.burst = rest
            case "alive" | "led" | "beat":
                self._last_seen[word] = now
            case _:  # a message from another version
                pass

    def reset_timers(self) -> None:
        """Disregard the silence so far, because the supervisor itself was suspended."""
        now = monotonic()
        self._last_seen = dict.fromkeys(self._last_seen, now)
        self._stalled_since = now
        if not self._last_seen:
            self.started_at = now

    def silent_for(self) -> float:
        """Return the seconds since the last liveness signal from any of its threads."""
        return monotonic() - max(self._last_seen.values(), default=self.started_at)

    def is_progressing(self, within: float) -> bool:
        """Return whether both its dispatcher and its heartbeat thread signalled in the last `within` seconds."""
        threads = [self._last_seen[word] for word in ("led", "beat") if word in self._last_seen]
        return len(threads) == 2 and monotonic() - min(threads) < within

    def stalled_for(self, others_progress: bool) -> float:
        """Return how many seconds it has been stalled while other workers made progress. Call it repeatedly.

        Returns zero until it has joined, because it may still be waiting for the store.
        """
        now = monotonic()
        if not others_progress or self.joined_at is None:
            self._stalled_since = now
        return now - self._stalled_since

    def send(self, *words: str) -> None:
        with suppress(OSError):  # it has exited, or its pipe is full
            os.write(self._to_child, " ".join(words).encode() + b"\n")

    def stop(self, word: str, within: float) -> None:
        """Send `stop` (graceful shutdown) or `now` (release all jobs), and schedule a kill in `within` seconds."""
        at = monotonic() + within
        self.kill_at = at if self.kill_at is None else min(self.kill_at, at)
        self.send(word)

    def drain(self) -> None:
        """Ask it to stop claiming and to exit when its running jobs have ended, however long they take."""
        self.stop("stop drain", math.inf)

    @property
    def draining(self) -> bool:
        return self.kill_at == math.inf

    def kill(self) -> None:
        self.killed = True
        with suppress(OSError):
            self._process.kill()

    def close(self) -> None:
        os.close(self._to_child)

    def _read(self) -> None:
        with os.fdopen(self._from_child, "rb", buffering=0) as pipe:
            for line in pipe:
                if line.endswith(_END):
                    return
                word, _, rest = line.decode(errors="replace").strip().partition(" ")
                self._post(Received(self, word, rest))

    def _wait(self) -> None:
        self._process.wait()
        self._end_reading()
        self._post(Exited(self))

    def _end_reading(self) -> None:
        """Read the remaining messages. End of file may never come: a process left by a job may hold the pipe open."""
        if sys.platform != "win32":
            os.set_blocking(self._child_out, True)  # the child made it non-blocking
        with suppress(OSError):  # the reader has ended
            os.write(self._child_out, _END)
        self._reader.join()
        os.close(self._child_out)

    def _abort_start(self) -> None:
        """Kill the process and close its pipes after one of its threads failed to start."""
        self._process.kill()
        self._process.wait()
        self.close()
        if self._reader.ident is not None:
            self._end_reading()
            return
        os.close(self._from_child)
        os.close(self._child_out)


def _pipes() -> tuple[int, int, int, int]:
    """Return the read and write ends of two pipes. On `OSError`, none is left open."""
    down = os.pipe()
    try:
        up = os.pipe()
    except OSError:
        for end in down:
            os.close(end)
        raise
    if sys.platform != "win32":
        os.set_blocking(down[1], False)  # a hung child that reads nothing must not block the supervisor
    return *down, *up


def _spawn(
    command: Sequence[str], folder: str, ends: tuple[int, int], name: str | None, variables: Mapping[str, str]
) -> subprocess.Popen[bytes]:
    """Start the command in a new process that inherits these two pipe ends and no other open file."""
    environment = {key: value for key, value in os.environ.items() if key not in _SYSTEMD} | dict(variables)
    if sys.platform == "win32":
        import msvcrt

        handles = [msvcrt.get_osfhandle(end) for end in ends]
        for handle in handles:
            os.set_handle_inheritable(handle, True)
        environment[VARIABLE] = f"{handles[0]},{handles[1]},{name or ''}"
        startup = subprocess.STARTUPINFO(lpAttributeList={"handle_list": handles})
        return subprocess.Popen(command, cwd=folder, env=environment, startupinfo=startup)
    environment[VARIABLE] = f"{ends[0]},{ends[1]},{name or ''}"
    # Terminal signals go to the whole process group. Block them in the child until it has its own handlers.
    held = signal.pthread_sigmask(signal.SIG_BLOCK, [each for each in _TERMINAL_SIGNALS if each is not None])
    try:
        return subprocess.Popen(command, cwd=folder, env=environment, pass_fds=ends)
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, held)


class Slot:
    """A position for one worker process and, during a replacement, its successor."""

    def __init__(self, number: int, name: str | None, start_at: float) -> None:
        self.number = number
        self.name = name
        self.child: Child | None = None
        self.replacement: Child | None = None
        self.start_at: float | None = start_at
        """When to start a process. `None` if one is running or none is wanted."""
        self.deaths = 0
        """The number of consecutive processes that died soon after starting."""
        self.no_recycle_until = 0.0
        """After a failed replacement, the process is not recycled for its job count or memory until this time."""
        self.dead: list[str] = []
        """Ids of dead workers that have not been reported to a live process."""
        self.quiet = False
        """Whether an operator has asked its worker to be quiet. Its next process then starts quiet."""
        self.seen = ""
        """See `SupervisorPipe.seen`. Empty until a worker of the supervisor has reached the store."""

    def variables(self, supervisor: str) -> dict[str, str]:
        """Return the environment variables that tell its next process about requests."""
        return {REQUESTS_VARIABLE: f"{self.seen},{supervisor}", **({QUIET_VARIABLE: "1"} if self.quiet else {})}

    @property
    def children(self) -> list[Child]:
        return [child for child in (self.child, self.replacement) if child is not None]

    def died(self, child: Child) -> float:
        """Record that a process of this slot died, and return the seconds until the next start."""
        now = monotonic()
        stable = child.joined_at is not None and now - child.joined_at >= STABLE_AFTER
        self.deaths = 1 if stable else self.deaths + 1
        return restart_delay(self.deaths)
