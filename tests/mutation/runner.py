"""A pytest plugin that runs the collected tests once with probes, and then against each mutant.

Tests run in a forked child, which keeps its servers from one mutant to the next and is replaced when it hangs.
"""

from __future__ import annotations

import os
import signal
import traceback
from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from contextlib import suppress
from multiprocessing import Pipe
from multiprocessing.connection import Connection
from pathlib import Path
from time import monotonic
from types import SimpleNamespace
from typing import Any

import pytest

from mutation.mutants import Mutant
from mutation.planting import Mark, Planter

SLACK = 3.0
"""Seconds that a test may take beyond three times its usual duration before it counts as hung."""
START_UP = 10.0
"""Further seconds for a test that may have to start a server."""


class Runner:
    def __init__(
        self, package: Path, mutants: Sequence[Mutant], budget: float, report: Callable[[Mutant, str, str], None]
    ) -> None:
        self._package, self._mutants, self._budget, self._report = package, mutants, budget, report
        self._marks: dict[int, set[Mark]] = {}
        self._seconds: dict[int, float] = {}
        self._kills: dict[int, list[Mutant]] = defaultdict(list)
        self._child: tuple[int, Connection] | None = None
        self._on_failure: Callable[[], None] = lambda: None
        self._before_teardown: Callable[[pytest.Function], None] = lambda _: None
        self._failed = False
        self._started: set[str] = set()
        self.unusable: list[str] = []
        """The tests that fail without a mutant."""

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed and not self._failed:
            self._failed = True
            self._on_failure()

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_teardown(self, item: pytest.Function) -> None:
        """A test's own server, and its log, go with its fixtures."""
        self._before_teardown(item)

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        self._session = session
        self._planter = Planter(self._package, self._mutants)
        try:
            self._marks, self._seconds = self._ask(None).recv()
            self.unusable = [item.nodeid for test, item in enumerate(session.items) if test not in self._marks]
            self._stop()
            for number, mutant in enumerate(self._mutants):
                self._report(mutant, *self._judge(number))
        finally:
            self._stop()
        return True

    def _judge(self, number: int) -> tuple[str, str]:
        """Return the verdict on a mutant, and the test that killed it or the number of tests that did not."""
        mutant = self._mutants[number]
        child = self._ask(number)
        last = -1
        patience = START_UP
        try:
            while child.poll(patience):
                match child.recv():
                    case "running", int(last), float(patience):
                        pass
                    case "verdict", str(verdict), str(detail):
                        return verdict, detail
                    case ("failed",):
                        self._kills[last].append(mutant)
                        with suppress(EOFError):
                            if child.poll(min(patience, 1 + 3 * self._seconds[last])) and child.recv():
                                return "killed", self._session.items[last].nodeid
                        return self._after_restart(number, last, "killed")
        except EOFError:
            pass
        return self._after_restart(number, last, "hung")

    def _after_restart(self, number: int, test: int, verdict: str) -> tuple[str, str]:
        self._stop()
        self._planter.restore(self._mutants[number].path)
        return ("undecided", "it could not be planted") if test < 0 else (verdict, self._session.items[test].nodeid)

    def _ask(self, number: int | None) -> Connection:
        if self._child is None:
            ours, theirs = Pipe()
            if (pid := os.fork()) == 0:
                try:
                    os.setpgid(0, 0)
                    ours.close()
                    self._serve(theirs)
                except Exception:
                    (self._package.parents[1] / "crash.log").write_text(traceback.format_exc())
                finally:
                    os._exit(1)
            theirs.close()
            self._child = pid, ours
        self._child[1].send(number)
        return self._child[1]

    def _stop(self) -> None:
        """Kill the child and the processes of its tests. The servers have guards that remove them."""
        if self._child is not None:
            (pid, child), self._child = self._child, None
            os.killpg(pid, signal.SIGKILL)
            os.waitpid(pid, 0)
            child.close()

    def _serve(self, parent: Connection) -> None:
        while True:
            if (number := parent.recv()) is None:
                parent.send(self._survey())
            else:
                self._try(number, parent)

    def _survey(self) -> tuple[dict[int, set[Mark]], dict[int, float]]:
        config = self._session.config
        conftest: Any = config.pluginmanager.get_plugin(str(config.rootpath / "tests/conftest.py"))
        marks: set[Mark] = set()
        with self._planter.probing() as take:
            self._before_teardown = lambda item: marks.update(take(item.funcargs.values()))
            for test in range(len(self._session.items)):
                start = monotonic()
                passed = self._passes(test)
                marks |= take(conftest._servers)
                if passed:
                    self._marks[test], self._seconds[test] = marks.copy(), monotonic() - start
                marks.clear()
        return self._marks, self._seconds

    def _try(self, number: int, parent: Connection) -> None:
        mutant, spent = self._mutants[number], 0.0
        self._on_failure = lambda: parent.send(("failed",))
        with self._planter.planted(number) as marks:
            tests = self._ranked(mutant, marks)
            for done, test in enumerate(tests):
                if spent > self._budget:
                    parent.send(("verdict", "undecided", f"passed {done} of {len(tests)} tests"))
                    return
                parent.send(("running", test, SLACK + 3 * self._seconds[test] + START_UP * self._starts_server(test)))
                if not self._passes(test):
                    break
                spent += self._seconds[test]
            else:
                parent.send(("verdict", "survived", f"passed {len(tests)} tests"))
                return
        self._kills[test].append(mutant)
        self._on_failure = lambda: None
        parent.send(self._passes(test))  # if it fails without the mutant too, this process is damaged

    def _ranked(self, mutant: Mutant, marks: set[Mark]) -> list[int]:
        """Return the tests that could notice a mutant: the killers of its neighbours, then the fastest of each file."""
        tests = sorted((test for test, seen in self._marks.items() if seen & marks), key=self._seconds.__getitem__)
        turns = Counter[str]()
        order = {}
        for test in tests:
            file = self._session.items[test].location[0]
            turns[file] += 1
            distances = [abs(other.line - mutant.line) if other.path == mutant.path else 999 for other in self._kills[test]]
            order[test] = (min(distances, default=1000), turns[file] * self._seconds[test])
        return sorted(tests, key=order.__getitem__)

    def _starts_server(self, test: int) -> bool:
        kinds = {kind for kind in ("postgres", "redis") if kind in self._session.items[test].nodeid} - self._started
        self._started |= kinds
        return bool(kinds)

    def _passes(self, test: int) -> bool:
        item, self._failed = self._session.items[test], False
        keep_servers: Any = SimpleNamespace(listchain=lambda: [self._session])
        item.ihook.pytest_runtest_protocol(item=item, nextitem=keep_servers)
        return not self._failed
