"""Starts contenders' adapter scripts and real worker commands, and ends them."""

from __future__ import annotations

import json
import os
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

import psutil

from bench.adapters.tally import ARRIVED, FIRST, STARTED, open_slots
from bench.contenders import ADAPTERS, Contender
from bench.environments import inherited_variables, programs
from bench.stores import Place

PATIENCE = 60.0
"""Seconds after which a run that makes no headway is given up."""

Workers = list[subprocess.Popen[bytes]]


class Broken(Exception):
    """A contender's program failed, or did not get on."""


@dataclass
class Run:
    """A contender at work on one fresh place."""

    contender: Contender
    place: Place
    folder: Path
    """Where its worker processes keep their tallies."""
    _tallies: dict[Path, memoryview] = field(default_factory=dict)

    def environ(self, **more: str) -> dict[str, str]:
        mine = {"BENCH_URL": self.place.url, "BENCH_TALLY": str(self.folder), "PYTHONPATH": str(ADAPTERS)}
        return inherited_variables() | mine | {"PYTHONWARNINGS": "ignore", **self.contender.variables} | more

    def python(self) -> str:
        return str(programs(self.contender) / "python")

    def start(self, command: str, *arguments: int, **environ: str) -> subprocess.Popen[str]:
        """Start a sub-command of the adapter."""
        return subprocess.Popen(
            [self.python(), str(ADAPTERS / "script.py"), self.contender.adapter, command, *map(str, arguments)],
            env=self.environ(**environ),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def answers(self, command: str, *arguments: int, **environ: str) -> list[dict[str, float]]:
        """Run a sub-command to its end and return what it answered. Raises `Broken`."""
        return collect(self.start(command, *arguments, **environ), command)

    @contextmanager
    def workers(self, n: int = 1, gate: bool = False, **variables: str) -> Iterator[Workers]:
        """`n` worker commands, ended on the way out. With the gate, their first bodies wait for `open_gate`."""
        bin_ = str(programs(self.contender))
        command = [part.replace("{bin}", bin_) for part in self.contender.worker]
        environ = self.environ(**variables) | ({"BENCH_GATE": "1"} if gate else {})
        log = (self.folder / "worker.log").open("ab")
        processes = [
            subprocess.Popen(command, env=environ, cwd=self.folder, stdout=log, stderr=log, start_new_session=True)
            for _ in range(n)
        ]
        try:
            yield processes
        finally:
            end(processes)
            log.close()

    def tallies(self) -> list[memoryview]:
        """Return the counters of every process that has started a job so far."""
        for path in self.folder.glob("*.tally"):
            if path not in self._tallies:
                self._tallies[path] = open_slots(path)
        return list(self._tallies.values())

    def forget_tallies(self) -> None:
        """Count from zero again. No worker may be running."""
        self._tallies.clear()
        for path in self.folder.glob("*.tally"):
            path.unlink()

    def started(self) -> int:
        """Return the number of jobs that the task functions have counted."""
        return sum(slots[STARTED] for slots in self.tallies())

    def wait_until(self, condition: Callable[[], bool], processes: Workers, pause: float = 0.01) -> None:
        """Wait for a condition. Raises `Broken` if a worker exits or the wait is too long."""
        for _ in self._patiently(processes, pause):
            if condition():
                return

    def wait_for_jobs(self, jobs: int, processes: Workers, pause: float = 0.01) -> int:
        """Wait until at least `jobs` jobs are counted, and return the count."""
        self.wait_until(lambda: self.started() >= jobs, processes, pause)
        return self.started()

    def first_start(self, processes: Workers) -> int:
        """Wait for the first body and return the moment it began, in monotonic nanoseconds."""
        for _ in self._patiently(processes, pause=0.002):
            if firsts := [slots[FIRST] for slots in self.tallies() if slots[FIRST]]:
                return min(firsts)
        raise AssertionError

    def open_gate(self, processes: Workers) -> None:
        """Wait until each worker has its first body in hand, then let them all go."""
        for _ in self._patiently(processes, pause=0.002):
            if sum(slots[ARRIVED] for slots in self.tallies()) == len(processes):
                (self.folder / "go").touch()
                return

    def last_finish(self, jobs: int, processes: Workers) -> int:
        """Wait until the store has no unfinished job and return that moment.

        The store is left in peace until all but a few bodies have started, or none has for a while.
        """
        nearly = jobs - max(16, jobs // 100)
        before, since = -1, time.monotonic()
        for _ in self._patiently(processes, pause=0.002):
            started = self.started()
            if started >= nearly:
                break
            if started != before:
                before, since = started, time.monotonic()
            elif time.monotonic() - since > PATIENCE / 3:
                left = "some" if self.place.ask(self.contender.unfinished) else "none"
                raise Broken(
                    f"{self.contender.name} stopped at {started} of {jobs} bodies, {left} unfinished{self.last_words()}"
                )
        for _ in self._patiently(processes, pause=0.002):
            asked = time.monotonic_ns()
            unfinished = self.place.ask(self.contender.unfinished)
            now = time.monotonic_ns()
            started = self.started()
            if not unfinished and started >= nearly:
                return now
            # A question that takes long, for the dead rows it walks over, is asked less often.
            time.sleep(3 * (now - asked) / 1e9)
        raise AssertionError

    def last_words(self) -> str:
        log = self.folder / "worker.log"
        lines = log.read_text(errors="replace").strip().splitlines()[-15:] if log.exists() else []
        return "".join(f"\n    {line}" for line in lines)

    def _patiently(self, processes: Workers, pause: float) -> Iterator[None]:
        """Yield repeatedly. Raises `Broken` if a worker exits, or if no job runs for `PATIENCE` seconds."""
        deadline, started = time.monotonic() + PATIENCE, self.started()
        while True:
            if time.monotonic() > deadline:
                if started == self.started():
                    break
                deadline, started = time.monotonic() + PATIENCE, self.started()
            yield
            if any(process.poll() is not None for process in processes):
                raise Broken(f"a worker of {self.contender.name} ended{self.last_words()}")
            time.sleep(pause)
        raise Broken(f"{self.contender.name} made no progress in {PATIENCE:.0f} s{self.last_words()}")


@contextmanager
def prepared(contender: Contender, place: Place) -> Iterator[Run]:
    """A run of the contender on the place, its tables made."""
    folder = Path(tempfile.mkdtemp(prefix="bench-"))
    try:
        run = Run(contender, place, folder)
        run.answers("setup")
        yield run
    finally:
        shutil.rmtree(folder, ignore_errors=True)


def collect(process: subprocess.Popen[str], command: str) -> list[dict[str, float]]:
    """Let the adapter pass its gate, wait for its end and return its answers. Raises `Broken`."""
    try:
        out, err = process.communicate("\n", timeout=PATIENCE)
    except subprocess.TimeoutExpired:
        process.kill()
        process.communicate()
        raise Broken(f"{command} did not end in {PATIENCE:.0f} s") from None
    if process.returncode:
        raise Broken(f"{command} failed: " + "\n    ".join(err.strip().splitlines()[-8:]))
    answers = [json.loads(line) for line in out.splitlines() if line.startswith("{")]
    return [answer for answer in answers if "ready" not in answer]


def end(processes: Workers) -> None:
    """Stop the workers' process groups, with SIGKILL after two seconds."""
    for process in processes:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGTERM)
    deadline = time.monotonic() + 2
    for process in processes:
        with suppress(subprocess.TimeoutExpired):
            process.wait(max(0, deadline - time.monotonic()))
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(process.pid, signal.SIGKILL)  # also the children of a worker that has exited
        process.wait()


def family(process: subprocess.Popen[bytes]) -> list[psutil.Process]:
    """The process and all its descendants."""
    parent = psutil.Process(process.pid)
    return [parent, *parent.children(recursive=True)]
