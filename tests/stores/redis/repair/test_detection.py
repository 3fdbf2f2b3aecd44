"""Deleted keys are detected, and the store keeps working until it is repaired."""

from __future__ import annotations

import pytest
from redis import Redis

from rota.model import Completion, Filter, Report, State, Succeeded, Transition
from rota.stores.base import Store
from rota.testing.contract.helpers import MINUTE, NOW, OUTCOMES, finish, ids, join, new, put, queued, running, state
from rota.testing.contract.limits.helpers import admit, admit_all, completion_of, job, join_worker, mail, running_and_held
from stores.redis.repair.damage import (
    DAY,
    LONG,
    TENANTS,
    add_jobs_in_every_state,
    ask_all,
    damage_warnings,
    everything,
    found,
    job_counts,
    job_key,
    repair_fully,
    run_repair,
)
from support.redis_servers import RedisServer

pytestmark = pytest.mark.slow


def test_an_undamaged_store_is_not_changed_or_reported(server: RedisServer, store: Store, redis_client: Redis) -> None:
    add_jobs_in_every_state(store)
    before = everything(server)
    run_repair(store)
    assert everything(server) == before
    assert damage_warnings(store) == []
    assert not redis_client.exists("{rota}:damage")


def test_operations_keep_working_when_half_of_the_job_keys_are_deleted(store: Store, redis_client: Redis) -> None:
    """The operations run before any repair."""
    worker = add_jobs_in_every_state(store)
    rows = store.find(Filter(), 1_000)
    for row in rows[::2]:
        redis_client.delete(job_key(row.id))
    there = {row.id for row in rows[1::2]}
    assert {row.id for row in store.find(Filter(), 1_000)} == there
    for each in State:
        assert {row.id for row in store.find(Filter((each,)), 1_000)} <= there
        if each.final:
            assert {row.id for row in store.latest(each, 100)} <= there
    store.counts()
    store.unfinished()
    store.flow(DAY, now=NOW)
    store.heartbeat(worker, [Report(row.id, row.claim) for row in rows if row.state is State.RUNNING], now=NOW)
    assert {job.id for job in store.claim(ask_all(worker, 100), now=NOW)} <= there
    assert {job.id for job in admit(store, worker, TENANTS, queues=("q0", "q1"), slots=20).claimed} <= there
    store.promote(100, now=NOW + MINUTE)
    changed = store.change(Transition.CANCEL, [row.id for row in rows], now=NOW)
    assert {each.id for each in changed if each.before is not None} == there
    store.leave(worker, now=NOW)
    store.prune(dict.fromkeys((State.SUCCEEDED, State.FAILED, State.CANCELLED), 0), 1_000, now=NOW + DAY)
    for _ in range(3):
        run_repair(store, NOW + DAY)
    assert job_counts(store) == found(store)


def test_the_unique_key_of_a_deleted_job_is_free(store: Store, redis_client: Redis) -> None:
    gone = queued(store, key="k")
    redis_client.delete(job_key(gone))
    other = new(key="k")
    [inserted] = put(store, other)
    assert (inserted.id, inserted.existed) == (other.id, False)
    [again] = put(store, new(key="k"))
    assert (again.id, again.existed) == (other.id, True)


def test_a_running_job_whose_key_was_deleted_is_reported_lost_at_the_next_heartbeat(store: Store, redis_client: Redis) -> None:
    worker = join(store)
    gone = running(store, worker, key="k", args=LONG)
    redis_client.delete(job_key(gone.id))
    other = queued(store, key="k")
    assert store.heartbeat(worker, [Report(gone.id, 1)], now=NOW).lost == {gone.id}
    assert job_counts(store) == {("default", "tests.task", "queued"): 1}
    assert ids(put(store, new(key="k"))) == [other]
    assert not finish(store, worker, gone, OUTCOMES["succeeded"])
    assert not redis_client.exists(f"{{rota}}:running:{worker}")
    assert damage_warnings(store) == []


def test_a_running_job_whose_key_was_deleted_releases_its_permits(store: Store, redis_client: Redis) -> None:
    worker = join_worker(store)
    put(store, *(job() for _ in range(4)))
    [first, second] = admit_all(store, worker, mail(concurrency=2))
    redis_client.delete(job_key(first.id))
    store.heartbeat(worker, [Report(first.id, 1), Report(second.id, 1)], now=NOW)
    assert running_and_held(store, "concurrency of mail") == (1, 2)
    assert len(admit_all(store, worker, mail(concurrency=2))) == 1


def test_the_success_of_a_plain_job_whose_key_was_deleted_is_recorded(store: Store, redis_client: Redis) -> None:
    worker = join(store)
    job = running(store, worker)
    redis_client.delete(job_key(job.id))
    assert store.finish(worker, [Completion(job.id, 1, Succeeded("7"))], now=NOW).counted == {job.id}
    assert state(store, job.id) is State.SUCCEEDED
    run_repair(store)
    assert job_counts(store) == found(store) == {("default", "tests.task", "succeeded"): 1}


@pytest.mark.parametrize("wanted", [State.QUEUED, State.HELD])
def test_jobs_behind_many_whose_keys_were_deleted_are_claimed_at_once(store: Store, redis_client: Redis, wanted: State) -> None:
    worker = join_worker(store)
    jobs = [job() for _ in range(2_000)]
    put(store, *jobs)
    two = mail(concurrency=2)
    claims = admit_all(store, worker, two) if wanted is State.HELD else []
    waiting = [each.id for each in jobs[len(claims) :]]
    assert wanted is State.QUEUED or running_and_held(store, "concurrency of mail") == (2, 1_998)
    redis_client.delete(*map(job_key, waiting[:1_500]))
    store.finish(worker, [completion_of(each) for each in claims], now=NOW)
    found = admit(store, worker, two, slots=2)
    assert ids(found.claimed) == waiting[1_500:1_502]


def test_deleted_counts_are_detected_with_hundreds_of_queues(store: Store, redis_client: Redis) -> None:
    put(store, *(new("post", f"q{number}") for number in range(700)))
    redis_client.delete("{rota}:counts")
    assert repair_fully(store)[-1].done
    assert job_counts(store) == found(store)
