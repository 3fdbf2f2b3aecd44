"""Deleting jobs in Redis leaves no keys behind."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence

import pytest
from redis import Redis

from rota.model import (
    FINAL,
    Completion,
    Edit,
    Report,
    State,
    Succeeded,
    TaskRow,
    Transition,
)
from rota.model.logs import LogRow
from rota.stores.base import Store
from rota.testing.contract.helpers import (
    LEASE,
    MINUTE,
    NOW,
    OUTCOMES,
    change,
    claim,
    claim_request,
    everything,
    finish,
    ids,
    join,
    new,
    put,
    running,
)
from stores.redis.many_jobs import LASTING, left, store_url

__all__ = ["store_url"]  # fixtures


def delete_each(store: Store, jobs: Sequence[str]) -> None:
    for id in jobs:
        change(store, Transition.DELETE, id)


def delete_all(store: Store, jobs: Sequence[str]) -> None:
    store.change(Transition.DELETE, jobs, now=NOW)


def cancel_and_prune(store: Store, jobs: Sequence[str]) -> None:
    store.change(Transition.CANCEL, jobs, now=NOW)
    while sum(store.prune(dict.fromkeys(FINAL, 0), 10, now=NOW + 1).values()):
        pass


def retry_and_delete(store: Store, jobs: Sequence[str]) -> None:
    store.change(Transition.RETRY, jobs, now=NOW)
    store.edit(Edit(queue="elsewhere", priority=9), jobs, now=NOW)
    store.edit(Edit(delay=MINUTE), jobs[::2], now=NOW)
    store.change(Transition.DELETE, jobs, now=NOW)


@pytest.mark.parametrize("remove", [delete_each, delete_all, cancel_and_prune, retry_and_delete])
def test_removing_the_last_job_leaves_no_job_keys(
    store: Store, redis_client: Redis, remove: Callable[[Store, Sequence[str]], None]
) -> None:
    long = json.dumps([["x" * 5_000], {}])
    store.declare([TaskRow("tests.task", queue="default", priority=0, max_attempts=5)])
    store.pause("mail", now=NOW)
    worker = join(store)
    for outcome in ("succeeded", "failed", "cancelled", "again", "snoozed", "released"):
        for options in (
            {},
            {"key": outcome},
            {"args": long, "context": long},
            {"priority": -5, "key": "", "key_waiting": True},
        ):
            job = running(store, worker, **options)
            store.heartbeat(worker, [Report(job.id, job.claim, long)], now=NOW)
            finish(store, worker, job, OUTCOMES[outcome])
            if outcome == "released":
                change(store, Transition.RETRY, job.id)
                store.edit(Edit(delay=MINUTE), [job.id], now=NOW)
    put(store, new(key="k1", priority=3), new(queue="mail", args=long), new(delay=MINUTE, key="k2"))
    jobs = ids(everything(store))
    assert len(jobs) == 27
    remove(store, jobs)
    store.leave(worker, now=NOW)
    assert (everything(store), store.counts(), store.queues()) == ([], [], [])
    assert left(redis_client) == LASTING


def test_a_rescued_job_leaves_no_key_once_it_is_deleted(store: Store, redis_client: Redis) -> None:
    worker = join(store)
    jobs = [running(store, worker, key=f"k{number}", max_attempts=1 + number % 2).id for number in range(6)]
    store.rescue(100, now=NOW + LEASE)
    assert {each.state for each in store.get(jobs)} == {State.QUEUED, State.FAILED}
    store.change(Transition.DELETE, jobs, now=NOW)
    assert left(redis_client) == {"{rota}:version"}


def test_a_thousand_succeeded_jobs_are_pruned_with_a_few_commands(
    store: Store, redis_client: Redis, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Pruning falls behind a busy worker if it needs more of the server's turns, or more of its time."""
    monkeypatch.setattr("rota.stores.redis.retention.store._MAINTENANCE_INTERVAL", 3600.0)
    worker = join(store)
    finish(store, worker, running(store, worker), OUTCOMES["released"])  # this one has an attempt record
    put(store, *(new() for _ in range(999)))
    claimed = store.claim(claim_request(worker, 1_000), now=NOW + MINUTE)
    store.finish(worker, [Completion(job.id, job.claim, Succeeded()) for job in claimed], None, now=NOW + MINUTE)
    store.prune({State.SUCCEEDED: MINUTE}, 1, now=NOW)  # loads the scripts, and checks for damage
    redis_client.config_resetstat()
    assert store.prune({State.SUCCEEDED: 0}, 1_000, now=NOW + 2 * MINUTE) == {State.SUCCEEDED: 1_000}
    calls = {name.removeprefix("cmdstat_"): each["calls"] for name, each in redis_client.info("commandstats").items()}
    assert calls["evalsha"] == 1
    assert sum(calls.values()) < 100
    store.leave(worker, now=NOW)
    assert (everything(store), store.counts()) == ([], [])
    assert left(redis_client) <= LASTING


def test_logs_leave_no_keys_even_if_an_earlier_release_deletes_their_job(store, redis_client: Redis) -> None:
    worker = join(store)
    jobs = pruned, deleted, discarded, orphaned = [running(store, worker) for _ in range(4)]
    store.save_logs(worker, [LogRow(job.id, claim=1, attempt=1, data="[]") for job in jobs])
    store.save_logs(worker, [LogRow(discarded.id, claim=1, attempt=1, data="")])
    for job in (pruned, deleted):
        finish(store, worker, job, Succeeded())
    change(store, Transition.DELETE, deleted.id)
    store.prune({State.SUCCEEDED: 0}, 10, NOW + MINUTE)
    assert redis_client.scard(*redis_client.keys("*:logged")) == 1
    redis_client.delete(*redis_client.keys(f"*:job:{orphaned.id.replace('-', '')}"))
    assert (store.sweep_logs(100), redis_client.keys("*:log*")) == (1, [])


def test_each_sweep_of_logs_resumes_where_the_last_one_ended(store, redis_client: Redis) -> None:
    worker = join(store)
    put(store, *(new() for _ in range(200)))  # Redis scans a set of up to 128 members in one call
    jobs = claim(store, worker, 200)
    store.save_logs(worker, [LogRow(job.id, claim=1, attempt=1, data="[]") for job in jobs])
    redis_client.delete(*redis_client.keys("*:job:*")[:100])
    assert sum(store.sweep_logs(20) for _ in range(30)) == 100


@pytest.mark.slow
def test_values_are_dumped_from_among_more_keys_than_one_scan_reads(store, redis_client: Redis) -> None:
    values = store.key_values()
    names = {str(number) for number in range(30)}
    for name in names:
        values.set(name, b"value", keep=None)
    others = [f"other:{number}" for number in range(3_000)]
    redis_client.mset(dict.fromkeys(others, ""))
    dumped = {name for name, _, _ in values.dump()}
    redis_client.delete(*others)
    assert dumped == names
