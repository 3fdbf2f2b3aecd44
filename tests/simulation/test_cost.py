"""What a job costs its worker, counted without a clock, and how claims adapt to the store's round trip.

A feature must not ask every job a question. If a count grows, decide the matter once for each task or claim instead.
"""

from __future__ import annotations

import sys
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

import rota
from rota import Rota, current_job
from rota._utils.lazy_modules import load_lazy_modules
from rota.execution.history.recorder import HistoryRecorder
from rota.worker import Worker
from rota.worker.dispatch.completer import Completer
from simulation.kernel import Kernel
from simulation.network import Link, Weather
from simulation.world import RemoteApp

SOURCE = str(Path(rota.__file__).parent)
INSTRUCTIONS = {"backlog": 1_154, "alone": 17_665, "one step": 8_346, "five steps": 28_314}
"""Rota's own bytecode instructions for each job, as measured on Python 3.11. Lower them when they fall."""
TOLERANCE = 0.02
"""By how much a count may differ, as it does between environments."""


def double(number: int) -> int:
    return 2 * number


@dataclass
class Site:
    """A worker of 8 slots, whose app also has a limit, and the calls that it makes to its store."""

    kernel: Kernel
    producer: Rota
    seconds: float = 0.0
    """How long a job takes."""
    steps: str = ""
    """The names of the steps that a job takes."""
    calls: Counter[str] = field(default_factory=Counter)
    started: list[int] = field(default_factory=list)

    def start(self, latency: float = 0.0005, **options: Any) -> None:
        link = Link(self.kernel, "worker", self.producer.store, 60, self._call, Counter())
        link.weather, link.ahead = Weather(latency), 2
        app = RemoteApp("memory://", history=False)
        app.link = link
        app.task(name="plain", **options)(self._run)
        app.task(name="limited", concurrency=50)(self._run)
        self.kernel.spawn(link.process, Worker(app, concurrency=8, lease=60, poll=1).start)

    def enqueue(self, jobs: int, **options: Any) -> None:
        self.producer.task(lambda number: None, name="plain", **options).enqueue_many((number,) for number in range(jobs))

    def wait_for(self, jobs: int) -> None:
        until = self.kernel.now + 60
        while len(self.started) < jobs:
            assert self.kernel.now < until
            self.kernel.sleep(0.001)

    def _run(self, number: int) -> None:
        self.started.append(number)
        for name in self.steps:
            current_job().step(name, double, number)
        if self.seconds:
            self.kernel.sleep(self.seconds)

    def _call(self, link: Link, name: str, method: Callable[..., Any], args: tuple[Any, ...]) -> Any:
        self.calls[name] += 1
        return method(*args)


@pytest.fixture(autouse=True)
def imported(monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise the first worker of a process would count its imports, and a step would look for an earlier test's session."""
    load_lazy_modules()
    monkeypatch.delitem(sys.modules, "flask_sqlalchemy", raising=False)


@pytest.fixture(autouse=True)
def no_line_per_job(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("WARNING", "rota")


def simulate(scenario: Callable[[Site], object]) -> None:
    kernel = Kernel(0)
    with Rota("memory://", history=False) as producer, kernel.installed():
        history = HistoryRecorder.of(producer.store, True, producer.now, resends=False)
        # The history's thread does not run in the simulation, but the completer's part counts.
        with patch("rota.worker.dispatch.dispatcher.Completer", lambda *parts: Completer(*parts[:-1], history)):
            kernel.run(lambda: scenario(Site(kernel, producer)))


@contextmanager
def counting() -> Iterator[Counter[str]]:
    """Count the instructions in Rota's functions that are called during the block."""
    counts: Counter[str] = Counter()
    totals: dict[str, int] = defaultdict(int)  # a Counter's items take twice as long to set

    def trace(frame: Any, _event: str, _: object) -> Any:
        if not frame.f_code.co_filename.startswith(SOURCE):
            return None
        frame.f_trace_opcodes, frame.f_trace_lines = True, False
        name = frame.f_code.co_qualname

        def count(_frame: Any, event: str, _: object) -> Any:
            totals[name] += event == "opcode"
            return count

        return count

    before = sys.gettrace()
    sys.settrace(trace)
    try:
        yield counts
    finally:
        sys.settrace(before)
        counts.update(totals)


def check_instructions(case: str, counts: Counter[str], jobs: int) -> None:
    each = {name: round(count / jobs) for name, count in counts.most_common(25)}
    if sys.version_info[:2] == (3, 11):  # each version has other instructions
        assert counts.total() // jobs == pytest.approx(INSTRUCTIONS[case], rel=TOLERANCE), each


def test_a_job_in_a_backlog_costs_no_more_than_it_did() -> None:
    def scenario(site: Site) -> None:
        site.enqueue(jobs=3_000)
        with counting() as counts:
            site.start()
            site.wait_for(3_000)
        check_instructions("backlog", counts, 3_000)
        assert site.calls.total() <= 28, site.calls

    simulate(scenario)


@pytest.mark.slow(unless="one step")
@pytest.mark.parametrize(("case", "steps"), [("one step", "a"), ("five steps", "abcde")])
def test_a_job_with_steps_costs_no_more_than_it_did(case: str, steps: str) -> None:
    def scenario(site: Site) -> None:
        site.steps = steps
        site.enqueue(jobs=200)
        with counting() as counts:
            site.start()
            while site.producer.jobs(status=["queued", "running"], limit=1):
                site.kernel.sleep(0.1)
        check_instructions(case, counts, 200)
        assert site.calls.total() <= 200 * len(steps) + 100, site.calls

    simulate(scenario)


def test_each_job_of_a_sequence_costs_one_round_trip() -> None:
    def scenario(site: Site) -> None:
        site.enqueue(jobs=100, sequence=lambda number: "s")
        site.start()
        site.wait_for(100)
        assert site.started == list(range(100))
        assert site.calls.total() <= 140, site.calls

    simulate(scenario)


def test_a_job_that_arrives_alone_costs_no_more_than_it_did() -> None:
    def scenario(site: Site) -> None:
        site.start()
        task = site.producer.task(lambda number: None, name="plain")
        task.enqueue(0)  # fills the caches, so that the count does not depend on earlier tests
        site.kernel.sleep(2)
        site.started.clear()
        site.calls.clear()
        with counting() as counts:
            for number in range(100):
                task.enqueue(number)
                site.kernel.sleep(0.02)
        assert len(site.started) == 100
        check_instructions("alone", counts, 100)
        assert site.calls.total() <= 420, site.calls

    simulate(scenario)


@pytest.mark.parametrize("latency", [0.0005, 0.02])
@pytest.mark.slow(unless="0.02")
def test_slots_stay_busy_with_a_distant_store(latency: float) -> None:
    def scenario(site: Site) -> None:
        site.seconds = 0.004
        site.enqueue(jobs=4_000)
        site.start(latency)
        site.wait_for(2_000)
        since = site.kernel.now
        site.wait_for(3_500)
        assert site.kernel.now - since < 1.1 * 1_500 * site.seconds / 8

    simulate(scenario)


def test_slow_jobs_are_not_prefetched_from_a_distant_store() -> None:
    def scenario(site: Site) -> None:
        site.seconds = 2
        site.enqueue(jobs=100)
        site.start(latency=0.1)
        site.wait_for(40)
        assert len(site.producer.jobs(status="running")) == 8

    simulate(scenario)


def test_an_urgent_job_overtakes_a_backlog_in_a_distant_store() -> None:
    def scenario(site: Site) -> None:
        site.seconds = 0.004
        site.enqueue(jobs=4_000)
        site.start(latency=0.02)
        site.wait_for(2_000)
        since = site.kernel.now
        site.producer.tasks["plain"].using(priority=1).enqueue(-1)
        while -1 not in site.started:
            site.kernel.sleep(0.01)
        assert site.kernel.now - since < 0.3

    simulate(scenario)


def test_jobs_that_start_together_share_the_record_of_their_starts() -> None:
    def scenario(site: Site) -> None:
        site.enqueue(jobs=800, max_attempts=1)
        site.start(max_attempts=1)
        site.wait_for(800)
        assert 100 <= site.calls["record_starts"] <= 400

    simulate(scenario)
