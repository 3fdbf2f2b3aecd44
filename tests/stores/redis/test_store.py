"""Behaviour specific to Redis: the cleanup of keys, flushed scripts, layout versions and connections."""

from __future__ import annotations

import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from redis import Redis

from rota.errors import SchemaMismatch
from rota.model import (
    ClaimRequest,
    Completion,
    Edit,
    Failed,
    Failure,
    Report,
    State,
    Succeeded,
    TaskRow,
    TransferLock,
    Transition,
)
from rota.stores import open_store
from rota.stores.base import Store
from rota.stores.redis.connection import Connection
from rota.testing.contract.channel_helpers import SOON, next_result, notified, open_channel
from rota.testing.contract.helpers import LEASE, NOW, OUTCOMES, claim, finish, ids, join, new, put, queued, row, running, state
from support.redis_servers import RedisServer
from support.workers import eventually

LASTING = {"{rota}:version", "{rota}:tasks"}
"""Keys that stay when every job and every worker is gone."""


@pytest.fixture
def store_url(server: RedisServer, redis_client: Redis) -> str:
    """Where `store` is."""
    return server.url()


def left(redis_client: Redis) -> set[str]:
    return set(redis_client.scan_iter("*", count=1_000))


@pytest.mark.parametrize("outcome", ["succeeded", "failed", "cancelled"])
@pytest.mark.parametrize(
    "options",
    [
        {},
        {"key": "k"},
        {"key": "k", "key_waiting": True},
        {"context": '{"tenant":"7"}'},
        {"args": json.dumps([["x" * 5_000], {}])},
        {"priority": -2_000_000_000},
    ],
    ids=["plain", "with a key", "with a key while it waits", "with a context", "with long arguments", "with a priority"],
)
def test_a_job_that_is_not_kept_leaves_no_key(
    store: Store, redis_client: Redis, outcome: str, options: dict[str, object]
) -> None:
    store.declare([TaskRow("tests.task", queue="default", priority=0, max_attempts=5)])
    worker = join(store)
    job = running(store, worker, **options)
    store.heartbeat(worker, [Report(job.id, job.claim, json.dumps({"note": "y" * 5_000}))], now=NOW)
    finish(store, worker, job, OUTCOMES["again"])
    store.promote(10, now=NOW + LEASE)
    [again] = claim(store, worker, now=NOW + LEASE)
    assert finish(store, worker, again, OUTCOMES[outcome], keep=False)
    store.leave(worker, now=NOW)
    assert left(redis_client) == LASTING


def test_a_plain_job_that_is_not_kept_leaves_no_key(store: Store, redis_client: Redis) -> None:
    worker = join(store)
    assert finish(store, worker, running(store, worker), OUTCOMES["succeeded"], keep=False)
    store.leave(worker, now=NOW)
    assert left(redis_client) == {"{rota}:version"}


def test_workers_that_are_gone_leave_no_key(store: Store, redis_client: Redis) -> None:
    for _ in range(20):
        store.set_idle(join(store), True)
    for worker in store.workers()[:10]:
        store.leave(worker.id, now=NOW)
    store.rescue(100, now=NOW + LEASE)
    assert left(redis_client) == {"{rota}:version"}


def test_keys_of_another_prefix_are_left_alone(server: RedisServer, store: Store, redis_client: Redis) -> None:
    with closing(open_store(server.url(prefix="other"))) as other:
        theirs = queued(other)
        mine = queued(store)
        assert other.get([mine]) == store.get([theirs]) == []
        assert ids(claim(other, join(other))) == [theirs]
    assert {key.partition(":")[0] for key in left(redis_client)} == {"{rota}", "{other}"}


def test_scripts_are_reloaded_after_a_script_flush(store: Store, redis_client: Redis) -> None:
    worker = join(store)
    first = queued(store)
    redis_client.script_flush()
    assert ids(claim(store, worker)) == [first]
    redis_client.script_flush()
    assert len(put(store, *(new() for _ in range(3_000)))) == 3_000


def test_a_channel_gets_its_replies_in_order_after_a_script_flush(store: Store, redis_client: Redis) -> None:
    worker = join(store)
    jobs = [queued(store) for _ in range(4)]
    with open_channel(store) as channel:
        redis_client.script_flush()
        for _ in range(channel.ahead):
            channel.post(worker, [], ClaimRequest(worker, ("default",), 1))
        claimed = [next_result(channel).claimed[0] for _ in range(channel.ahead)]
        assert ids(claimed) == jobs[: channel.ahead]
        channel.post(worker, [Completion(each.id, each.claim, Succeeded()) for each in claimed])
        assert next_result(channel).counted == set(ids(claimed))


def test_replies_that_arrive_together_are_read_in_order(store: Store) -> None:
    worker = join(store)
    jobs = [queued(store) for _ in range(2)]
    with open_channel(store) as channel:
        for _ in range(2):
            channel.post(worker, [], ClaimRequest(worker, ("default",), 1))
        assert [next_result(channel).claimed[0].id for _ in range(2)] == jobs


def test_jobs_whose_keys_were_deleted_block_no_promotion_claim_or_rescue(store: Store, redis_client: Redis) -> None:
    worker = join(store)
    gone, late, there = queued(store), queued(store, delay=5), queued(store)
    for id in (gone, late):
        redis_client.delete(f"{{rota}}:job:{id.replace('-', '')}")
    assert store.promote(10, now=NOW + 5).count == 0
    assert ids(claim(store, worker, limit=1)) == [there]
    redis_client.delete(f"{{rota}}:job:{there.replace('-', '')}")
    assert store.rescue(10, now=NOW + LEASE).lost == []
    assert store.workers() == []


def test_a_flushed_store_works_as_an_empty_one(store: Store, redis_client: Redis) -> None:
    worker = join(store)
    job = running(store, worker)
    redis_client.flushall()
    assert not store.heartbeat(worker, [Report(job.id, job.claim)], now=NOW).alive
    assert not finish(store, worker, job, OUTCOMES["succeeded"])
    assert state(store, queued(store)) is State.QUEUED


def test_a_newer_layout_is_refused_only_if_it_is_incompatible(server: RedisServer, store: Store, redis_client: Redis) -> None:
    worker = join(store)
    redis_client.hset("{rota}:version", mapping={"version": 99, "needs": 1})
    with closing(open_store(server.url())) as other:
        other.open()
    redis_client.hset("{rota}:version", "needs", 99)
    with closing(open_store(server.url())) as other:
        for refused in (other.open, other.migrate, other.pending):
            with pytest.raises(SchemaMismatch, match=r"requires layout version 99, .* supports up to \d; install a newer Rota"):
                refused()
        assert other.exists()
    with pytest.raises(SchemaMismatch, match="install a newer Rota"):
        store.heartbeat(worker, [], now=NOW)


def test_a_missing_store_is_refused_if_migration_is_off(server: RedisServer, redis_client: Redis) -> None:
    with closing(open_store(server.url(), migrate=False)) as store:
        assert not store.exists()
        assert [each.name for each in store.pending()] == ["0001_layout"]
        with pytest.raises(SchemaMismatch, match="run `rota migrate`"):
            store.open()
        assert left(redis_client) == set()
        assert store.migrate() == ["0001_layout"]
        assert store.exists()
        store.open()


def test_the_printed_schema_is_a_command_that_creates_the_layout(server: RedisServer, redis_client: Redis) -> None:
    with closing(open_store(server.url(), migrate=False)) as store:
        [(_, text)] = store.schema()
        command, key, *fields = text.replace('"', "").split()
        redis_client.execute_command(command, key, *fields)
        store.open()


def test_long_texts_are_preserved_through_every_outcome(store: Store) -> None:
    worker = join(store)
    long = {name: json.dumps([name * 2_000]) for name in ("args", "context", "progress", "result", "reason")}
    id = queued(store, args=long["args"], context=long["context"])
    [first] = claim(store, worker)
    assert (first.args, first.context) == (long["args"], long["context"])
    store.heartbeat(worker, [Report(id, 1, long["progress"])], now=NOW)
    finish(store, worker, first, OUTCOMES["released"])
    [second] = claim(store, worker)
    assert (second.args, second.context, row(store, id).progress) == (long["args"], long["context"], long["progress"])
    assert finish(store, worker, second, Failed(Failure("E", long["reason"])))
    kept = row(store, id)
    assert (kept.args, kept.context, kept.progress, kept.reason) == (
        long["args"],
        long["context"],
        long["progress"],
        long["reason"],
    )
    other = running(store, worker)
    assert finish(store, worker, other, Succeeded(long["result"]))
    assert row(store, other.id).result == long["result"]


def test_a_time_at_the_end_of_the_calendar_is_kept_to_the_microsecond(store: Store) -> None:
    last = 253_402_300_799_999_999
    near, far = queued(store, run_at=last - 1), queued(store)
    [changed] = store.edit(Edit(run_at=last), [far], now=NOW)
    assert changed.after is State.SCHEDULED
    assert (row(store, near).due, row(store, far).due) == (last - 1, last)
    wholes = store.dump(after=None, limit=10)
    store.change(Transition.DELETE, [near, far], now=NOW)
    lock = TransferLock("a move", source="there", target="here", at=NOW, leaving=False)
    store.acquire_transfer_lock(lock)
    assert store.load(lock.id, wholes, now=NOW) == 2
    store.release_transfer_lock(lock)
    assert (row(store, near).due, row(store, far).due) == (last - 1, last)
    store.edit(Edit(run_at=5), [near, far], now=NOW)
    assert [each.due for each in claim(store, join(store))] == [5, 5]


def test_a_success_clears_the_reason_of_an_earlier_attempt(store: Store) -> None:
    worker = join(store)
    job = running(store, worker)
    finish(store, worker, job, OUTCOMES["again"])
    store.promote(1, now=NOW + LEASE)
    [again] = claim(store, worker, now=NOW + LEASE)
    assert row(store, job.id).reason == "it broke"
    finish(store, worker, again, OUTCOMES["succeeded"])
    assert (row(store, job.id).reason, row(store, job.id).claim) == (None, 2)


def test_no_more_connections_are_open_than_allowed(server: RedisServer, redis_client: Redis) -> None:
    before = len(server.clients())
    with closing(open_store(server.url(), max_size=2)) as store, ThreadPoolExecutor(16) as threads:
        list(threads.map(lambda _: put(store, new()), range(500)))
        assert 1 <= len(server.clients()) - before <= 2


def test_a_bulk_insert_has_a_longer_timeout_than_a_single_insert(store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    request, hurried = Connection.request, []

    def hurry_the_commit(connection: Connection, payload: bytes, extra_timeout: float = 0.0) -> object:
        if payload.endswith(b"\r\nEXEC\r\n"):
            hurried.append(payload)
            connection.deadline.timeout = 0.001
            connection._set_timeout(0.001)
        return request(connection, payload, extra_timeout)

    monkeypatch.setattr(Connection, "request", hurry_the_commit)
    monkeypatch.setattr("rota.stores.redis.jobs.insert.SECONDS_PER_JOB", 0.01)
    assert len(store.insert(new() for _ in range(5_000))) == 5_000
    assert hurried


def test_a_store_that_is_closed_leaves_no_connection(server: RedisServer, redis_client: Redis) -> None:
    before = server.clients()
    with closing(open_store(server.url())) as store:
        queued(store)
        with open_channel(store):
            assert len(server.clients()) == len(before) + 3
    eventually(lambda: server.clients().keys() <= before.keys())


@pytest.mark.slow
def test_a_notification_on_a_channel_of_another_prefix_wakes_no_worker(server: RedisServer, store: Store) -> None:
    with closing(open_store(server.url(prefix="other"))) as other:
        other.set_idle(join(other), True)
        store.set_idle(join(store), True)
        with open_channel(store) as channel:
            queued(other)
            assert not notified(channel, 0.01)
            queued(store)
            assert notified(channel, SOON)
