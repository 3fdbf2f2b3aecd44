"""A job that finishes in a transaction agrees with that transaction's effects, whenever its worker is killed."""

from __future__ import annotations

import json
import random
from collections import Counter

import pytest
from fleet import Fleet, Program, rescue, wait_until_joined

from rota import Rota
from rota.model import State
from support.effects import effects, prepare, transaction
from support.workers import eventually

SQL = pytest.mark.parametrize("shared_url", ["sqlite", "postgres"], indirect=True)
pytestmark = [pytest.mark.slow, SQL]

ACCOUNTS = 20
OPENING = 1_000
POINTS = ("before the effects", "before the finish", "before the commit", "after the commit")
"""Where a transfer may kill its own process: everything that it does lies between two of these."""
FROM_OUTSIDE = 2
"""Kills at whatever point a worker has reached."""
PER_KILL = 16
"""Transfers around each kill."""


def start(fleet: Fleet) -> Program:
    return fleet.program("fault_transfers", json.dumps({"poll": 0.5, "concurrency": 4}))


@pytest.mark.timeout(300)
@pytest.mark.full(unless="postgres")
def test_transfers_under_kills_are_each_made_once(app: Rota, url: str, fleet: Fleet) -> None:
    chance = random.Random(7)
    app.store.open()
    prepare(url)
    with transaction(url) as own:
        own.execute("create table accounts (number integer primary key, balance integer not null)")
        for number in range(ACCOUNTS):
            own.execute(f"insert into accounts values ({number}, {OPENING})")

    def made() -> int:
        return sum(count.jobs for count in app.stats().counts if count.state is State.SUCCEEDED)

    workers = [start(fleet), start(fleet)]
    calls, jobs, dead = [], [], []

    def is_done(deaths: int) -> bool:
        """Replace dead workers, and return whether so many have died and every transfer is made."""
        for index, worker in enumerate(workers):
            if not worker.alive:
                dead.append(worker)
                rescue(app, worker)
                workers[index] = start(fleet)
        return len(dead) >= deaths and made() == len(jobs)

    for point in (*POINTS, *[""] * FROM_OUTSIDE):
        wait_until_joined(workers)
        deaths = len(dead) + 1
        calls += [
            (*chance.sample(range(ACCOUNTS), 2), chance.randrange(1, 100), point if n == PER_KILL // 2 else "")
            for n in range(PER_KILL)
        ]
        jobs += app.named("transfer").using(max_attempts=100).enqueue_many(calls[-PER_KILL:])
        if not point:
            eventually(lambda jobs=jobs: made() > len(jobs) - PER_KILL)
            chance.choice(workers).kill()
        eventually(lambda deaths=deaths: is_done(deaths))
    assert {row.state for row in app.store.get([job.id for job in jobs])} == {State.SUCCEEDED}
    assert Counter(effects(url)) == Counter(job.id for job in jobs)
    expected = dict.fromkeys(range(ACCOUNTS), OPENING)
    for source, target, amount, _ in calls:
        expected[source] -= amount
        expected[target] += amount
    with transaction(url) as own:
        assert dict(own.execute("select number, balance from accounts").fetchall()) == expected
    assert sum(expected.values()) == ACCOUNTS * OPENING
