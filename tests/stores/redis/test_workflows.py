"""Behaviour of dependencies and steps that is specific to Redis."""

from contextlib import closing

import pytest

from rota.model import State, Succeeded, Transition, Waiting
from rota.model.workflows import Appended
from rota.stores import open_store
from rota.stores.redis.records import compact_id
from rota.testing.contract.dependencies.helpers import after, parked, run_all, settle
from rota.testing.contract.helpers import NOW, change, finish, join, new, queued, row, running, state


@pytest.fixture
def store(server, redis_client):
    with closing(open_store(server.url())) as store:
        yield store


def test_a_parent_whose_key_was_deleted_does_not_leave_its_followers_waiting(store, redis_client):
    parent = queued(store, sequence="s")
    follower, successor = queued(store, after=after(parent)), queued(store, sequence="s")
    redis_client.delete(f"{{rota}}:job:{compact_id(parent)}")
    settle(store)
    assert row(store, follower).reason == f"dependency {parent} was cancelled: deleted"
    assert state(store, successor) is State.QUEUED


def test_children_beyond_one_script_are_added_once(store):
    worker = join(store)
    job = running(store, worker)
    first = [new() for _ in range(2_000)]
    others = [new() for _ in range(3_000)]
    for children in (first, first, others):
        assert store.append_step(worker, job.id, job.claim, (), "parts", None, children, NOW) is Appended.SAVED
    assert row(store, job.id).waits == 2_000
    assert store.waiting([job.id]) == {job.id: Waiting(total=2_000, succeeded=0, failed=0, open=2_000)}
    assert sum(count.jobs for count in store.counts()) == 2_001


def test_no_key_of_a_workflow_outlives_its_jobs(store, redis_client):
    worker = join(store)
    job, _ = parked(store, worker, 2)
    queued(store, after=after(job.id), sequence="s")
    change(store, Transition.DELETE, queued(store, after=after(job.id), sequence="s"))
    run_all(store, worker)
    store.prune({State.SUCCEEDED: 0}, 100, NOW + 1)
    assert [
        key for key in redis_client.scan_iter() if any(word in key for word in ("link", "follow", "await", "sequence", "kept"))
    ] == []


def test_followers_share_a_large_result(store, redis_client):
    worker = join(store)
    parent = running(store, worker)
    result = f'"{"x" * 100_000}"'
    followers = [queued(store, after=after(parent.id, output=True)) for _ in range(10)]
    finish(store, worker, parent, Succeeded(result), keep=False)
    assert {store.links(id, 1)[0].result for id in followers} == {result}
    copies = sum(redis_client.memory_usage(key, samples=0) for key in redis_client.scan_iter()) // len(result)
    assert copies < 10
    store.change(Transition.DELETE, followers, NOW)
    assert list(redis_client.scan_iter("*kept*")) == []
