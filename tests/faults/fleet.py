"""Real worker processes that tests kill, freeze and starve, and checks of their jobs and exits."""

from __future__ import annotations

import json
import os
import signal
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import psutil

from rota import Rota
from rota.model import JobRow
from support import warm
from support.freeze import freeze
from support.patience import PATIENCE
from support.workers import eventually

HERE = Path(__file__).parent
SHORT_LEASE = 1.5
"""Seconds, for a worker whose lease is under test. On a busy machine another worker may take its jobs while it lives."""


class Program:
    """A process that runs one of the modules beside this file; what it says goes to a log."""

    def __init__(
        self,
        log: Path,
        url: str,
        execution_log: Path,
        module: str,
        *arguments: str,
        before: Sequence[str] = (),
        packages: Sequence[Path] = (),
    ) -> None:
        self.url = url
        self._log = log
        environment = os.environ | {
            "FAULT_URL": url,
            "FAULT_LEDGER": str(execution_log),
            "PYTHONPATH": os.pathsep.join([*map(str, packages), str(HERE), str(HERE.parent)]),
        }
        with log.open("ab") as output:
            self._process = warm.Popen(
                [*before, sys.executable, "-m", module, *arguments], env=environment, stdout=output, stderr=output
            )

    @property
    def pid(self) -> int:
        return self._process.pid

    @property
    def name(self) -> str:
        return f"{self._log.stem} (process {self.pid})"

    @property
    def log(self) -> str:
        return self._log.read_text(errors="replace")

    @property
    def alive(self) -> bool:
        return self._process.poll() is None

    def send(self, number: signal.Signals) -> None:
        self._process.send_signal(number)

    def kill(self) -> None:
        self._process.kill()
        self._process.wait(PATIENCE)

    def wait(self, timeout: float = PATIENCE) -> int:
        """The exit status."""
        return self._process.wait(timeout)

    def memory(self) -> int:
        """How many bytes it has in memory."""
        return int(psutil.Process(self.pid).memory_info().rss)


class Fleet:
    """Starts programs on one store and ends them all at the end."""

    def __init__(self, folder: Path, url: str, execution_log: Path) -> None:
        self.url = url
        self.execution_log = execution_log
        self._folder = folder
        self._programs: list[Program] = []

    def worker(self, *, before: Sequence[str] = (), **options: Any) -> Program:
        """A worker; `options` are those of `Worker` and of `fault_worker`. Its default lease outlasts `PATIENCE`."""
        settings = {"poll": 0.5, "concurrency": 4, "shutdown_timeout": 10.0} | options
        return self.program("fault_worker", json.dumps(settings), before=before)

    def program(
        self, module: str, *arguments: str, before: Sequence[str] = (), packages: Sequence[Path] = (), url: str = ""
    ) -> Program:
        """Run a module beside this file, on the fleet's store or another, with these folders of packages before all others."""
        log = self._folder / f"{module}-{len(self._programs)}.log"
        started = Program(log, url or self.url, self.execution_log, module, *arguments, before=before, packages=packages)
        self._programs.append(started)
        return started

    def command(self, *arguments: str, app: str = "fault_app:app") -> None:
        """Run a command of `rota` on the programs' app, to its end; it must not fail."""
        settings = self.program("rota", *arguments, "--app", app)
        assert settings.wait() == 0, settings.log

    def freeze(self, program: Program) -> None:
        """Stop a program where it holds nobody else up."""
        freeze(program.pid, self.url)

    def close(self) -> None:
        for program in self._programs:
            if program.alive:
                program.send(signal.SIGCONT)
                program.kill()
        print(self.logs())  # shown where a test fails

    def logs(self) -> str:
        return "\n".join(f"-- {program.name}\n{program.log}" for program in self._programs)


def rows_of(app: Rota, ids: Sequence[str]) -> list[JobRow]:
    """Read in steps, for there may be many."""
    return [row for step in range(0, len(ids), 500) for row in app.store.get(ids[step : step + 500])]


def all_final(app: Rota, ids: Sequence[str]) -> bool:
    return all(row.state.final for row in rows_of(app, ids))


def wait_until_joined(workers: Sequence[Program]) -> None:
    """Wait until each worker is registered in its store. From then on it handles signals."""
    for worker in workers:
        with Rota(worker.url) as app:
            eventually(lambda app=app, pid=worker.pid: pid in [row.pid for row in app.store.workers()])


def rescue(app: Rota, dead: Program) -> None:
    """Expire a dead worker's lease and requeue its jobs, so that no worker needs a short lease."""

    def is_gone() -> bool:
        rows = [row for row in app.store.workers() if row.pid == dead.pid]
        for row in rows:
            app.store.expire(row.id)
            app.store.rescue(500)
        return not rows

    eventually(is_gone)  # the server may still be running the worker's last request


def ended(workers: Sequence[Program], *, have_joined: bool = False) -> bool:
    """Whether each of these stops well when it is told to."""
    if not have_joined:
        wait_until_joined(workers)
    for worker in workers:
        worker.send(signal.SIGTERM)
    return [worker.wait() for worker in workers] == [0] * len(workers)
