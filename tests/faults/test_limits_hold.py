"""Limits hold over six processes that are killed at random, and nothing stalls: judged by what the bodies wrote down."""

from __future__ import annotations

import json
import random
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack
from itertools import combinations, pairwise
from pathlib import Path
from statistics import median

import pytest
from fleet import Fleet, Program

from rota import Rota
from rota._utils.clock import SECOND
from rota.model import JobRow, State
from support.execution_log import Line, account, lines
from support.stores import fresh_url, only_full
from support.workers import eventually

pytestmark = pytest.mark.slow

STORES = ("sqlite", "postgres", "redis")
LEASE = 1.5
WORKERS = 6
SLOTS = 4
PER_SECOND = 8
TENANTS = "abcdefgh"
TASKS = ("pair", "shared one", "shared two", "spaced", "tenant")


@pytest.mark.timeout(300)
@pytest.mark.parametrize(
    ("stores", "seconds"),
    [(STORES, 20.0), only_full(STORES, 60.0)],
    ids=["short", "long"],
)
def test_limits_hold_while_workers_are_killed(
    request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, stores: Sequence[str], seconds: float
) -> None:
    """The stores run at the same time: what matters is the number of kills, not the number of jobs."""
    monkeypatch.setenv("FAULT_NAP", "0.1")
    chance = random.Random(5)
    with ExitStack() as ends:
        trials = []
        for kind in stores:
            (tmp_path / kind).mkdir()
            url = ends.enter_context(fresh_url(kind, request, tmp_path / kind))
            trials.append(ends.enter_context(Trial(tmp_path / kind, url)))
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            for trial in trials:
                trial.fill()
            time.sleep(chance.uniform(0.1, 0.7))
            chance.choice(trials).kill(chance.randrange(WORKERS))
        for trial in trials:
            trial.drain()
        for trial in trials:
            print(f"on {trial.app.url}:")  # shown where the test fails
            trial.judge()


class Trial:
    """Six workers on one store: what they are given to do, and who of them began and was killed when."""

    def __init__(self, folder: Path, url: str) -> None:
        self.app = Rota(url)
        self.ledger = folder / "ledger"
        self.fleet = Fleet(folder, url, self.ledger)
        self.ids: dict[str, str] = {}
        """The task of each job."""
        self.started: dict[int, int] = {}
        self.killed: dict[int, int] = {}
        self.workers: list[Program] = []

    def __enter__(self) -> Trial:
        self.workers += [self.start() for _ in range(WORKERS)]
        return self

    def __exit__(self, *_: object) -> None:
        self.fleet.close()
        self.app.close()

    def start(self) -> Program:
        worker = self.fleet.program("fault_limited", json.dumps({"lease": LEASE, "poll": 0.5, "concurrency": SLOTS}))
        self.started[worker.pid] = time.monotonic_ns()
        return worker

    def fill(self) -> None:
        """Keep some jobs of every task waiting, so that a stall is a stall."""
        waiting = self.app.stats().counts
        for task in TASKS:
            there = sum(count.jobs for count in waiting if count.task == task and not count.state.final)
            calls: Sequence[tuple[str, ...]] = [(TENANTS[n % 8],) if task == "tenant" else () for n in range(60)]
            if there < 60:
                added = self.app.named(task).using(max_attempts=50).enqueue_many(calls)
                self.ids.update({job.id: task for job in added})

    def kill(self, victim: int) -> None:
        """Kill a worker, and have another in its place."""
        self.killed[self.workers[victim].pid] = time.monotonic_ns()
        self.workers[victim].kill()
        self.workers[victim] = self.start()

    def drain(self) -> None:
        """Wait until all is done, or cancelled where there would be too much to wait for."""
        eventually(lambda: sum(line.word == "start" and self.ids[line.job] == "spaced" for line in lines(self.ledger)) > 1)
        for job, task in self.ids.items():
            if task == "spaced" and self.app.get(job).status in (State.QUEUED, State.HELD):
                self.app.get(job).cancel()  # eight a second would take too long to end
        eventually(lambda: all(not count.jobs for count in self.app.stats().counts if not count.state.final), within=90)

    def judge(self) -> None:
        ids, store = self.ids, self.app.store
        done = account(self.app, list(ids), self.ledger)
        assert set(done.states) <= {State.SUCCEEDED, State.CANCELLED}
        assert done.overlaps == []
        told = lines(self.ledger)
        rows = {row.id: row for step in range(0, len(ids), 500) for row in store.get(list(ids)[step : step + 500])}
        tasks = {"pair": ["pair"], "shared": ["shared one", "shared two"], "tenant": ["tenant"]}
        for limit, size in (("pair", 2), ("shared", 3), ("tenant", 4)):
            of = [line for line in told if ids[line.job] in tasks[limit]]
            assert most_at_once(of, self.killed) == size, limit
        for name in TENANTS:
            of = [line for line in told if ids[line.job] == "tenant" and json.loads(rows[line.job].args)["*"] == [name]]
            assert most_at_once(of, self.killed) == 1, name
        for earlier, later in pairwise(sorted(claim_times([rows[job] for job, task in ids.items() if task == "spaced"]))):
            assert later - earlier >= SECOND // PER_SECOND
        # The same without the store's word: who began within a stretch was claimed in it, or had a slot at its beginning.
        began = sorted(line.monotonic / 1e9 for line in told if line.word == "start" and ids[line.job] == "spaced")
        for (one, since), (other, until) in combinations(enumerate(began), 2):
            assert other - one <= (until - since) * PER_SECOND + WORKERS * SLOTS
        # What a killed worker held comes back when its lease ends, so no task rests for longer than that and a little: as long
        # as a few workers take from their start to their first job, one after the other.
        first: dict[int, int] = {}
        for line in told:
            first.setdefault(line.pid, line.monotonic)
        takes = median(first[pid] - at for pid, at in self.started.items() if pid in first) / 1e9
        for task in TASKS:
            moments = sorted(line.monotonic for line in told if line.word == "start" and ids[line.job] == task)
            longest = max(later - earlier for earlier, later in pairwise(moments)) / 1e9
            assert longest < 3 * LEASE + 1.0 + 4 * takes, (
                f"{task} rested for {longest:.1f} s although jobs waited; workers took {takes:.1f} s to start"
            )


def claim_times(rows: Sequence[JobRow]) -> Iterator[int]:
    for row in rows:
        if row.claimed_at is not None:
            yield row.claimed_at


def most_at_once(told: Sequence[Line], killed: Mapping[int, int]) -> int:
    """The largest number of bodies that ran at the same moment; one without an end ended with its process."""
    ended = {(line.job, line.claim) for line in told if line.word == "end"}
    moments = [(line.monotonic, 1 if line.word == "start" else -1) for line in told]
    moments += [(killed[line.pid], -1) for line in told if line.word == "start" and (line.job, line.claim) not in ended]
    now = most = 0
    for _, change in sorted(moments):
        now += change
        most = max(most, now)
    return most
