"""Starts the demo's worker processes, restarts those that die and collects their logs."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import threading
from collections import Counter, deque
from dataclasses import dataclass, field
from typing import IO, Any

import msgspec

from rota._utils.clock import monotonic
from rota._utils.os_signals import describe_exit

_RESTART_AFTER = 0.3


@dataclass
class WorkerProcess:
    """One worker: its current process and its number of restarts."""

    name: str
    options: tuple[str, ...]
    process: subprocess.Popen[bytes] | None = None
    restarts: int = 0
    died_at: float | None = None
    exit_reason: str = ""
    """How the last process ended."""


WORKERS = (
    ("front", ("--queues", "demo-mail,demo-photos", "--concurrency", "12", "--lease", "10s")),
    ("office", ("--queues", "demo-office,demo-mail", "--concurrency", "8", "--lease", "10s")),
    # Tasks that can crash their process get their own worker, so that no other job dies with them.
    ("risky", ("--queues", "demo-risky", "--concurrency", "1", "--lease", "1.5s")),
)


@dataclass
class Workers:
    """The demo's three workers, as a context manager that stops them on exit."""

    environment: dict[str, str]
    processes: list[WorkerProcess] = field(default_factory=lambda: [WorkerProcess(name, options) for name, options in WORKERS])
    logs: deque[dict[str, Any]] = field(default_factory=lambda: deque(maxlen=20_000))
    """Unread JSON log records, oldest first."""
    event_counts: Counter[str] = field(default_factory=Counter)
    """Number of logged events of each kind."""

    def __enter__(self) -> Workers:
        for worker in self.processes:
            self._start(worker)
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def poll(self) -> list[WorkerProcess]:
        """Detect dead processes, restart those whose delay has passed, and return the workers that changed."""
        changed = []
        now = monotonic()
        for worker in self.processes:
            if worker.died_at is None and worker.process is not None and worker.process.poll() is not None:
                worker.died_at = now
                worker.exit_reason = describe_exit(worker.process.returncode)
                changed.append(worker)
            elif worker.died_at is not None and now - worker.died_at >= _RESTART_AFTER:
                worker.died_at = None
                worker.restarts += 1
                self._start(worker)
                changed.append(worker)
        return changed

    def stop(self) -> None:
        """Shut the workers down gracefully, and kill those that do not exit in time."""
        processes = [worker.process for worker in self.processes if worker.process is not None]
        for process in processes:
            if process.poll() is None:
                process.send_signal(signal.SIGTERM)
        deadline = monotonic() + 5
        for process in processes:
            try:
                process.wait(max(0.1, deadline - monotonic()))
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()

    def _start(self, worker: WorkerProcess) -> None:
        command = [sys.executable, "-m", "rota", "worker", "--app", "rota.cli.demo.tasks:app", "--name", worker.name]
        command += [*worker.options, "--poll", "1s", "--shutdown-timeout", "2s", "--log-format", "json"]
        environment = {name: value for name, value in os.environ.items() if name != "ROTA_APP"} | self.environment
        worker.process = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE)
        assert worker.process.stderr is not None
        threading.Thread(
            target=self._read_logs, args=(worker.name, worker.process.stderr), name="demo-listener", daemon=True
        ).start()

    def _read_logs(self, name: str, lines: IO[bytes]) -> None:
        with lines:
            for line in lines:
                try:
                    record = msgspec.json.decode(line)
                except msgspec.DecodeError:
                    record = {"level": "error", "message": line.decode(errors="backslashreplace").rstrip()}
                record["worker"] = name
                if "event" in record:
                    self.event_counts[record["event"]] += 1
                self.logs.append(record)
