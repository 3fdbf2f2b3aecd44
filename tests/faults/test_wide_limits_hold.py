"""A limit that is mostly far from full holds over workers that are killed, frozen and cut off, and nothing stalls.

The tasks' own log is the evidence.
"""

from __future__ import annotations

import json
import random
import signal
import time
from collections.abc import Container, Iterator, Sequence
from pathlib import Path

import pytest
from fleet import SHORT_LEASE, Fleet, Program, rescue, wait_until_joined

from rota import Rota
from rota.model import State
from support.execution_log import Line, account, lines, starts
from support.postgres_servers import PostgresServer
from support.stores import ready_url
from support.workers import eventually

pytestmark = pytest.mark.slow

PERMITS = 400
WORKERS = 3
FAULTS = ("cut", "kill", "cut all", "freeze", "cut", "kill")
Attempt = tuple[str, int]


@pytest.fixture
def url(postgres_server: PostgresServer) -> Iterator[str]:
    """A store whose connections can be cut."""
    with postgres_server.tables() as url:
        yield url


@pytest.fixture
def app(url: str) -> Iterator[Rota]:
    """The app as one who is not cut off has it."""
    with Rota(f"{url}&application_name=watcher") as app:
        yield app


def start(fleet: Fleet, number: int, lease: float = 60) -> Program:
    """The first has the slots for all slow jobs that may run at once; the others have few."""
    served = {"queues": ["slow"], "concurrency": PERMITS} if number == 0 else {"queues": ["default"], "concurrency": 60}
    return fleet.program("fault_wide_limit", json.dumps({"lease": lease, "poll": 0.5} | served))


@pytest.mark.timeout(300)
def test_a_wide_limit_holds_while_workers_are_killed_frozen_and_cut_off(
    app: Rota, fleet: Fleet, postgres_server: PostgresServer
) -> None:
    chance = random.Random(11)
    ids: list[str] = []
    workers = [start(fleet, number, SHORT_LEASE) for number in range(WORKERS)]
    killed: dict[int, int] = {}
    frozen: set[int] = set()
    wait_until_joined(workers)
    for turn, fault in enumerate(FAULTS):
        goal = starts(fleet.execution_log) + chance.randrange(200)
        ids += refill(app, chance)
        eventually(lambda goal=goal: starts(fleet.execution_log) > goal)
        victim = workers[number := turn // 2 % WORKERS]
        match fault:
            case "kill":
                killed[victim.pid] = time.time_ns() // 1000
                victim.kill()
                workers[number] = start(fleet, number, SHORT_LEASE)
            case "freeze":
                frozen.add(victim.pid)
                victim.send(signal.SIGSTOP)
                time.sleep(2.5 * SHORT_LEASE)
                victim.send(signal.SIGCONT)
            case "cut":
                cut(postgres_server, [chance.choice(connections(postgres_server) or [0])])
            case "cut all":
                cut(postgres_server, connections(postgres_server))
    while (most := most_of_all(app, fleet, ids, killed, frozen)) <= PERMITS * 3 // 4:
        ids += [job.id for job in app.named("slow").using(queue="slow", max_attempts=50).enqueue_many([()] * 600)]
    assert most <= PERMITS


class TestOtherStores:
    @pytest.fixture(params=["sqlite", "redis"])
    def url(self, request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
        with ready_url(request.param, request, tmp_path) as url:
            yield url

    @pytest.mark.timeout(300)
    @pytest.mark.full
    def test_a_wide_limit_holds_while_workers_are_killed(self, url: str, fleet: Fleet) -> None:
        chance = random.Random(11)
        ids: list[str] = []
        killed: dict[int, int] = {}
        with Rota(url) as app:
            workers = [start(fleet, number) for number in range(WORKERS)]
            while len(killed) < WORKERS or not lost(app, ids):
                victim = len(killed) % WORKERS
                ids += refill(app, chance)
                eventually(lambda: app.stats().states.get(State.RUNNING) or not unfinished(app))
                killed[workers[victim].pid] = time.time_ns() // 1000
                workers[victim].kill()
                rescue(app, workers[victim])
                workers[victim] = start(fleet, victim)
                eventually(lambda: unfinished(app) < 200, within=60)
            assert most_of_all(app, fleet, ids, killed) <= PERMITS


def unfinished(app: Rota) -> int:
    return sum(each.jobs for each in app.stats().counts if not each.state.final)


def refill(app: Rota, chance: random.Random) -> list[str]:
    """More jobs: mostly quick ones, and now and then enough slow ones to fill the limit."""
    quick, slow = (app.named(name).using(max_attempts=50) for name in ("quick", "slow"))
    jobs = [job for _ in range(6) for task, many in ((quick, 60), (slow, 8)) for job in task.enqueue_many([()] * many)]
    if chance.random() < 0.5:
        jobs += slow.using(queue="slow").enqueue_many([()] * chance.choice((20, 600)))
    return [job.id for job in jobs]


def most_of_all(app: Rota, fleet: Fleet, ids: Sequence[str], killed: dict[int, int], frozen: Container[int] = ()) -> int:
    """How many bodies ran at once, after all jobs have succeeded and given their places back."""
    eventually(lambda: not unfinished(app), within=60)
    done = account(app, ids, fleet.execution_log, frozen=frozen)
    assert set(done.states) == {State.SUCCEEDED}
    eventually(lambda: all(partition.running == 0 for partition in app.store.partitions()))
    return most_at_once(lines(fleet.execution_log), killed, lost(app, ids))


def connections(server: PostgresServer) -> list[int]:
    """The server's processes that work for the workers."""
    return sorted(pid for pid, activity in server.backends().items() if " rota: " in activity)


def cut(server: PostgresServer, pids: Sequence[int]) -> None:
    with server.connect() as admin:
        admin.execute("select pg_terminate_backend(pid) from pg_stat_activity where pid = any(%s)", [list(pids)])


def lost(app: Rota, ids: Sequence[str]) -> dict[Attempt, int]:
    """When attempts lost their lease, and with it their places, by the store's clock."""
    again = [row.id for step in range(0, len(ids), 500) for row in app.store.get(ids[step : step + 500]) if row.claim > 1]
    return {(id, note.claim): note.ended_at for id in again for note in app.store.attempts(id)}


def most_at_once(entries: Sequence[Line], killed: dict[int, int], lost: dict[Attempt, int]) -> int:
    """The largest number of bodies that ran at the same moment: each until it or its process ended, or its lease was taken."""
    ends = {(line.job, line.claim): line.wall for line in entries if line.word == "end"}
    moments: list[tuple[int, int]] = []
    for line in entries:
        attempt = (line.job, line.claim)
        until = min(known[key] for known, key in ((ends, attempt), (killed, line.pid), (lost, attempt)) if key in known)
        if line.word == "start" and until > line.wall:
            moments += [(line.wall, 1), (until, -1)]
    now = most = 0
    for _, change in sorted(moments):
        now += change
        most = max(most, now)
    return most
