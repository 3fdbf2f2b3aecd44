"""Fixtures and helpers of `test_search` and `test_cleanup`."""

from __future__ import annotations

from typing import Any

import pytest
from redis import Redis

from rota.model import (
    Completion,
    Failed,
    Filter,
    JobRow,
    NewJob,
    Outcome,
    State,
    Succeeded,
    Transition,
)
from rota.stores.base import Store
from rota.testing.contract.helpers import (
    BROKEN,
    MINUTE,
    NOW,
    claim,
    everything,
    ids,
    join,
    new,
    put,
)
from support.redis_servers import RedisServer

STEP = 1_000
"""Jobs that one script may look at."""
LASTING = {"{rota}:version", "{rota}:tasks", "{rota}:pauses"}
"""Keys that stay when every job and every worker is gone."""
LAST = "ffffffff-ffff-7fff-bfff-ffffffffffff"
"""No job sorts after it: a page that begins here is one of which it is not known how many jobs are on it."""


@pytest.fixture
def store_url(server: RedisServer, redis_client: Redis) -> str:
    """Where `store` is."""
    return server.url()


def crowded(store: Store) -> dict[str, JobRow]:
    """Thousands of jobs in every state, more than one step looks at, of a few tasks on a few queues; one task is rare."""
    workers = [join(store), join(store)]
    work(store, workers[0], 1_300, Succeeded())
    work(store, workers[1], 30, Failed(BROKEN))
    put(store, *(kind(number, delay=MINUTE + number % 7) for number in range(1_200)))
    store.change(Transition.CANCEL, ids(store.find(Filter((State.SCHEDULED,)), 20)), now=NOW)
    put(store, new(task="rare", queue="mail"), new(task="rare", queue="bills", delay=9 * MINUTE))
    put(store, *(kind(number, priority=number % 3, run_at=NOW - number % 11) for number in range(1_250)))
    for worker in workers:
        claim(store, worker, 40, ("mail", "bills"))
    return {each.id: each for each in everything(store)}


def left(redis_client: Redis) -> set[str]:
    return set(redis_client.scan_iter("*", count=1_000))


def kind(number: int, **options: Any) -> NewJob:
    """Jobs that differ in their tasks and queues as their numbers do."""
    return new(task=f"shop.task{number % 5}", queue=("mail", "bills")[number % 2], **options)


def work(store: Store, worker: str, many: int, outcome: Outcome) -> None:
    """Have so many jobs come in and end."""
    put(store, *(kind(number) for number in range(many)))
    while claims := claim(store, worker, 500, ("mail", "bills")):
        store.finish(worker, [Completion(each.id, each.claim, outcome) for each in claims], now=NOW)


def matching(rows: dict[str, JobRow], which: Filter) -> list[str]:
    return [
        id
        for id in sorted(rows, reverse=True)
        if (not which.states or rows[id].state in which.states)
        and which.queue in (None, rows[id].queue)
        and which.task in (None, rows[id].task)
        and which.worker in (None, rows[id].worker)
    ]
