"""Limits hold across processes that are killed, and nothing stalls, as the task functions' own logs show."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations, pairwise
from pathlib import Path

import pytest
from fleet import Fleet, Program, rescue, wait_until_joined

from rota import Rota
from rota._utils.clock import SECOND
from rota.model import JobRow, State
from support.execution_log import Line, account, lines
from support.stores import only_full, ready_url
from support.workers import eventually

pytestmark = pytest.mark.slow

STORES = ("sqlite", "postgres", "redis")
WORKERS = 2
SLOTS = 6
PER_SECOND = 8
TENANTS = "abcdefgh"
TASKS = ("pair", "shared one", "shared two", "spaced", "tenant")
LIMITS = {("pair",): 2, ("shared one", "shared two"): 3, ("tenant",): 4}
"""How many jobs of these tasks may run at once."""


@pytest.mark.timeout(300)
@pytest.mark.parametrize(
    ("stores", "kills"),
    [(STORES, 2), only_full(STORES, 30)],
    ids=["short", "long"],
)
def test_limits_hold_while_workers_are_killed(
    request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, stores: Sequence[str], kills: int
) -> None:
    monkeypatch.setenv("FAULT_NAP", "0.1")
    for kind in stores:
        print(f"on {kind}:")  # shown where the test fails
        (tmp_path / kind).mkdir()
        with ready_url(kind, request, tmp_path / kind) as url, Trial(tmp_path / kind, url) as trial:
            trial.saturate()
            for _ in range(kills):
                trial.kill()
                trial.saturate()
            trial.drain()
            trial.judge()


class Trial:
    """The workers on one store: what they are given to do, and who of them was killed when."""

    def __init__(self, folder: Path, url: str) -> None:
        self.app = Rota(url)
        self.execution_log = folder / "ledger"
        self.fleet = Fleet(folder, url, self.execution_log)
        self.ids: dict[str, str] = {}
        """The task of each job."""
        self.killed: dict[int, int] = {}
        self.workers: list[Program] = []

    def __enter__(self) -> Trial:
        self.workers += [self.start() for _ in range(WORKERS)]
        return self

    def __exit__(self, *_: object) -> None:
        self.fleet.close()
        self.app.close()

    def start(self) -> Program:
        # A job that misses its start time gives it back but keeps it as `claimed_at`, so `judge` needs workers that miss none.
        return self.fleet.program("fault_limited", json.dumps({"poll": 0.5, "concurrency": SLOTS, "patient": True}))

    def fill(self) -> None:
        """Keep some jobs of every task waiting, so that a stall is a stall."""
        waiting = self.app.stats().counts
        for task in TASKS:
            there = sum(count.jobs for count in waiting if count.task == task and not count.state.final)
            calls: Sequence[tuple[str, ...]] = [(name,) if task == "tenant" else () for name in TENANTS]
            if there <= len(calls):
                added = self.app.named(task).using(max_attempts=50).enqueue_many(calls)
                self.ids.update({job.id: task for job in added})

    def saturate(self) -> None:
        """Add jobs until each task has run again and each limit has been full again. A leaked permit would prevent that."""
        wait_until_joined(self.workers)
        earlier = {(line.job, line.claim) for line in lines(self.execution_log)}

        def is_saturated() -> bool:
            self.fill()
            new = [line for line in lines(self.execution_log) if (line.job, line.claim) not in earlier]
            are_full = all(self.most_of(tasks, new) >= size for tasks, size in LIMITS.items())
            return are_full and {self.ids[line.job] for line in new} == set(TASKS)

        eventually(is_saturated)

    def most_of(self, tasks: Sequence[str], entries: Sequence[Line]) -> int:
        return most_at_once([line for line in entries if self.ids[line.job] in tasks], self.killed)

    def kill(self) -> None:
        """Kill and replace the worker that last started a job under a concurrency limit."""
        *_, last = (line for line in lines(self.execution_log) if line.word == "start" and self.ids[line.job] != "spaced")
        [victim] = [worker for worker in self.workers if worker.pid == last.pid]
        victim.kill()
        self.killed[victim.pid] = time.monotonic_ns()
        rescue(self.app, victim)
        self.workers[self.workers.index(victim)] = self.start()

    def drain(self) -> None:
        eventually(lambda: all(not count.jobs for count in self.app.stats().counts if not count.state.final), within=90)

    def judge(self) -> None:
        ids, store = self.ids, self.app.store
        done = account(self.app, list(ids), self.execution_log)
        assert set(done.states) == {State.SUCCEEDED}
        assert done.overlaps == []
        entries = lines(self.execution_log)
        rows = {row.id: row for step in range(0, len(ids), 500) for row in store.get(list(ids)[step : step + 500])}
        assert {tasks: self.most_of(tasks, entries) for tasks in LIMITS} == LIMITS
        for name in TENANTS:
            of = [line for line in entries if ids[line.job] == "tenant" and json.loads(rows[line.job].args)["*"] == [name]]
            assert most_at_once(of, self.killed) == 1, name
        for earlier, later in pairwise(sorted(claim_times([rows[job] for job, task in ids.items() if task == "spaced"]))):
            assert later - earlier >= SECOND // PER_SECOND
        # The same without the store's word: who began within a stretch was claimed in it, or had a slot at its beginning.
        began = sorted(line.monotonic / 1e9 for line in entries if line.word == "start" and ids[line.job] == "spaced")
        for (one, since), (other, until) in combinations(enumerate(began), 2):
            assert other - one <= (until - since) * PER_SECOND + WORKERS * SLOTS


def claim_times(rows: Sequence[JobRow]) -> Iterator[int]:
    for row in rows:
        if row.claimed_at is not None:
            yield row.claimed_at


def most_at_once(entries: Sequence[Line], killed: Mapping[int, int]) -> int:
    """The largest number of bodies that ran at the same moment; one without an end ends with its process."""
    ended = {(line.job, line.claim) for line in entries if line.word == "end"}
    moments = [(line.monotonic, 1 if line.word == "start" else -1) for line in entries]
    moments += [(killed[line.pid], -1) for line in entries if line.pid in killed and (line.job, line.claim) not in ended]
    now = most = 0
    for _, change in sorted(moments):
        now += change
        most = max(most, now)
    return most
