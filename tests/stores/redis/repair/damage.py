"""Helpers that fill a Redis store, inspect it and repair it."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Callable
from contextlib import closing
from itertools import islice

from rota.model import ClaimRequest, Filter, RepairProgress, State
from rota.rules.limits import Limit
from rota.stores import open_store
from rota.stores.base import Store
from rota.testing.contract.helpers import MINUTE, NOW, OUTCOMES, finish, new, put, running
from rota.testing.contract.limits.helpers import admit, job, join_worker, mail
from support.redis_servers import RedisServer

DAY = 24 * 60 * MINUTE
MANY = 1_200
TENANTS = mail(concurrency=[Limit(2, key=lambda tenant: tenant, name="tenant"), Limit(5, name="all")])
LONG = json.dumps([["x" * 2_000], {}])
HOUR = 60 * MINUTE
FEW = 7
"""Jobs of a step, where there are to be many steps."""


def job_key(id: str) -> str:
    return "{rota}:job:" + id.replace("-", "")


def run_repair(store: Store, now: int = NOW) -> None:
    store.prune({}, limit=1, now=now)


def damage_warnings(store: Store) -> list[str]:
    return [warning for warning in store.health().warnings if "keys of this store were deleted" in warning]


def job_counts(store: Store) -> dict[tuple[str, str, str], int]:
    """Return the store's counters of jobs, by queue, task and state."""
    return {(count.queue, count.task, count.state.value): count.jobs for count in store.counts()}


def found(store: Store) -> dict[tuple[str, str, str], int]:
    """Return what `job_counts` should return, by counting the jobs themselves."""
    return dict(Counter((row.queue, row.task, row.state.value) for row in store.find(Filter(), 100_000)))


def everything(server: RedisServer) -> dict[bytes, object]:
    """All keys with what is in them, but for moments that depend on when partitions are to be looked at."""
    with server.client(decode_responses=False) as redis_client:
        kinds: dict[bytes, Callable[[bytes], object]] = {
            b"string": redis_client.get,
            b"hash": redis_client.hgetall,
            b"set": redis_client.smembers,
            b"zset": lambda key: redis_client.zrange(key, 0, -1, withscores=b":looks:" not in key),
            b"list": lambda key: redis_client.lrange(key, 0, -1),
        }
        there = [key for key in redis_client.scan_iter(count=1_000) if not key.endswith(b":damage")]
        return {key: kinds[redis_client.type(key)](key) for key in there}


def add_jobs_in_every_state(store: Store) -> str:
    """Add jobs of two queues and tasks, with keys, long arguments and limits. Return the worker that runs some of them."""
    worker = join_worker(store, "mail", "post", lease=100 * MINUTE)
    for outcome in ("succeeded", "failed", "cancelled"):
        for number in range(3):
            finish(store, worker, running(store, worker, task="post", key=f"{outcome} {number}"), OUTCOMES[outcome])
    put(store, *(job(arguments={"tenant": number % 3}, queue=f"q{number % 2}") for number in range(30)))
    admit(store, worker, TENANTS, queues=("q0", "q1"), slots=20)
    put(store, *(new("post", f"q{number % 2}", priority=number % 3, key=f"k{number}") for number in range(6)))
    put(store, *(new("post", "q0", LONG, delay=MINUTE, key=f"late {number}") for number in range(4)))
    put(store, *(new("post", "q1") for _ in range(5)))
    store.claim(ask_all(worker), now=NOW)
    put(store, *(new("post", f"q{number % 2}", priority=-number) for number in range(4)))
    assert {row.state for row in store.find(Filter(), 1_000)} == set(State)
    return worker


def ask_all(worker: str, limit: int = 5) -> ClaimRequest:
    return ClaimRequest(worker, ("q1",), limit)


def repair_fully(store: Store, now: int = NOW) -> list[RepairProgress]:
    """Run a whole repair, and return its progress reports."""
    with closing(store.repair(now)) as steps:
        return list(steps)


def repair_partly(store: Store, steps: int, now: int = NOW) -> list[RepairProgress]:
    """Interrupt a repair after this many steps, and return its progress reports."""
    with closing(store.repair(now)) as all_steps:
        return list(islice(all_steps, steps))


def clone_of(server: RedisServer) -> Store:
    """The store as another process has it."""
    return open_store(server.url())
