"""A new job is handed to an idle worker: it is claimed as it is inserted, and sent with the notification."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from rota import Limit, Rota
from rota._utils.clock import SECOND, to_datetime
from rota._utils.wakeup import Wakeup
from rota.model import ClaimRequest, Completion, PlainOnly, State, Succeeded
from rota.stores import open_store
from rota.stores.base import Store, WorkerChannel
from rota.stores.redis.channel import RedisChannel
from rota.stores.redis.client import Client
from rota.testing.contract.channel_helpers import SOON, drain_notifications, next_result, notified, open_channel
from rota.testing.contract.helpers import LEASE, NOW, finish, join, new, put, queued, row, state
from support.patience import PATIENCE
from support.redis_servers import RedisServer
from support.stores import ready_url
from support.workers import eventually, working

AWHILE = 0.05
"""Seconds in which what is not to come would have come."""


@pytest.fixture
def url(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    with ready_url("redis", request, tmp_path) as url:
        yield url


@pytest.fixture
def store(url: str) -> Iterator[Store]:
    with closing(open_store(url)) as store:
        store.open()
        yield store


def sleeper(store: Store) -> str:
    worker = join(store)
    store.set_idle(worker, True)
    return worker


def offer(
    channel: WorkerChannel, worker: str, queues: tuple[str, ...] = ("default",), limit: int = 5, within: float = AWHILE
) -> bool:
    """Wait briefly with an offer to claim, and return whether a notification arrived."""
    with closing(Wakeup()) as wakeup:
        return channel.wait(within, wakeup, ClaimRequest(worker, queues, limit))


def queued_now(store: Store) -> str:
    """The id of a job that was just inserted by the server's clock."""
    job = new()
    store.insert([job])
    return job.id


def test_a_job_with_a_limit_is_not_delivered(store: Store) -> None:
    worker = sleeper(store)
    limited = new(task="limited", queue="other")
    plain = new()
    request = ClaimRequest(worker, ("default", "other"), 5, plain_only=PlainOnly(names=(), tasks=("limited",), by_key=False))
    with open_channel(store) as channel, closing(Wakeup()) as wakeup:
        channel.wait(AWHILE, wakeup, request)
        put(store, limited)
        put(store, plain)
        assert (state(store, limited.id), state(store, plain.id)) == (State.QUEUED, State.RUNNING)


def deliverable(worker: str, size: int = 2) -> ClaimRequest:
    return ClaimRequest(worker, ("default",), 5, plain_only=PlainOnly(("api",), ("call",), False, {"call": ("api", size)}))


def test_delivered_jobs_take_at_most_half_of_the_permits_and_hold_them_until_they_end(store: Store) -> None:
    worker = sleeper(store)
    first, second = (new(task="call") for _ in range(2))
    with open_channel(store) as channel, closing(Wakeup()) as wakeup:
        channel.wait(AWHILE, wakeup, deliverable(worker))
        put(store, first)
        assert channel.wait(SOON, wakeup, deliverable(worker))
        result = next_result(channel)
        assert ([job.id for job in result.claimed], result.permits) == ([first.id], {first.id: (("api", ""),)})
        assert [(each.name, each.running) for each in store.partitions()] == [("api", 1)]
        channel.wait(AWHILE, wakeup, deliverable(worker))
        put(store, second)
        assert state(store, second.id) is State.QUEUED
    assert finish(store, worker, result.claimed[0], Succeeded())
    assert (state(store, first.id), store.partitions()) == (State.SUCCEEDED, [])


@pytest.mark.parametrize("obstacle", [None, "override", "cooldown", "held"])
def test_a_job_is_delivered_only_if_its_limit_would_admit_it(url: str, store: Store, obstacle: str | None) -> None:
    app = Rota(url, clock=lambda: to_datetime(NOW))
    call = app.task(name="call", concurrency=Limit(1, name="api"))(lambda: None)
    worker = sleeper(store)
    busy = join(store)
    call.enqueue_many([()] * (2 if obstacle == "held" else 1))
    [running] = store.admit(ClaimRequest(busy, ("default",), 2, slots=2), app._core.limit_registry, NOW).claimed
    if obstacle == "override":
        app.set_limit("api", 3)
    elif obstacle == "cooldown":
        permits = (("api", ""),)
        store.finish(
            busy,
            [
                Completion(
                    running.id,
                    running.claim,
                    Succeeded(),
                    took=0,
                    keep=True,
                    permits=permits,
                    cooldowns=permits,
                    cooldown_for=60 * SECOND,
                )
            ],
            None,
            NOW,
        )
    with app, open_channel(store) as channel, closing(Wakeup()) as wakeup:
        channel.wait(AWHILE, wakeup, deliverable(worker, size=5))
        assert call.enqueue().status == ("running" if obstacle is None else "queued")


def test_a_job_is_claimed_on_insert_and_sent_with_the_notification(store: Store) -> None:
    worker = sleeper(store)
    with open_channel(store) as channel:
        assert not offer(channel, worker)
        job = queued(store, args='[["é"],{}]', priority=7)
        assert (row(store, job).state, row(store, job).worker) == (State.RUNNING, worker)
        assert offer(channel, worker, within=SOON)
        [claimed] = next_result(channel).claimed
        assert (claimed.id, claimed.claim, claimed.args, claimed.priority) == (job, 1, '[["é"],{}]', 7)
        assert finish(store, worker, claimed, Succeeded())
        assert state(store, job) is State.SUCCEEDED


def test_each_idle_worker_is_handed_one_job_per_offer(store: Store) -> None:
    one, two = sleeper(store), sleeper(store)
    with open_channel(store) as first, open_channel(store) as second:
        assert not offer(first, one)
        assert not offer(second, two)
        jobs = [queued(store), queued(store)]
        assert {row(store, job).worker for job in jobs} == {one, two}
        third = queued(store)
        assert state(store, third) is State.QUEUED, "nobody offered to run it"


def test_an_offer_applies_only_to_the_requested_queues(store: Store) -> None:
    worker = sleeper(store)
    with open_channel(store) as channel:
        assert not offer(channel, worker, queues=("mail", "it's %s"))
        assert state(store, queued(store, queue="default")) is State.QUEUED
        assert state(store, queued(store, queue="it's %s")) is State.RUNNING


def test_a_job_is_not_handed_over_ahead_of_queued_jobs(store: Store) -> None:
    worker = sleeper(store)
    with open_channel(store) as channel:
        assert not offer(channel, worker)
        put(store, new(), new())
        assert state(store, queued(store, priority=9)) is State.QUEUED


@pytest.mark.parametrize(
    "options", [{"key": "k"}, {"context": "{}"}, {"delay": 1_000_000}, {"args": '["' + "x" * 5_000 + '"]'}]
)
def test_a_job_with_a_key_context_delay_or_large_arguments_is_not_handed_over(store: Store, options: dict[str, Any]) -> None:
    worker = sleeper(store)
    with open_channel(store) as channel:
        assert not offer(channel, worker)
        job = queued(store, **options)
        assert state(store, job) is (State.SCHEDULED if "delay" in options else State.QUEUED)
        assert notified(channel, SOON)


def test_jobs_inserted_together_are_queued_and_then_claimed(store: Store) -> None:
    worker = sleeper(store)
    with open_channel(store) as channel:
        assert not offer(channel, worker)
        jobs = [each.id for each in put(store, new(), new())]
        assert {state(store, job) for job in jobs} == {State.QUEUED}
        assert offer(channel, worker, within=SOON)
        assert {claimed.id for claimed in next_result(channel).claimed} == set(jobs)


def test_a_dead_worker_is_handed_nothing(store: Store) -> None:
    worker = sleeper(store)
    with open_channel(store) as channel:
        assert not offer(channel, worker)
    job = queued(store)
    assert state(store, job) is State.QUEUED


def test_a_worker_with_an_expired_lease_is_handed_no_job(store: Store) -> None:
    worker = sleeper(store)
    with open_channel(store) as channel:
        assert not offer(channel, worker)
        job = queued(store, now=NOW + LEASE)
        assert state(store, job) is State.QUEUED


def test_a_worker_with_a_stale_offer_is_handed_nothing(store: Store, redis_server: RedisServer) -> None:
    worker = sleeper(store)
    store.expire(worker)
    store.heartbeat(worker, [])
    with open_channel(store) as channel:
        assert not offer(channel, worker)
        with redis_server.client() as client:
            [offers] = client.scan_iter("*:offers")
            seconds, micros = client.time()
            old = (seconds - 11) * 1_000_000 + micros
            client.eval(
                "redis.call('HSET', KEYS[1], ARGV[1], cmsgpack.pack({'default'}, tonumber(ARGV[2])))", 1, offers, worker, old
            )
            assert state(store, queued_now(store)) is State.QUEUED
            now = seconds * 1_000_000 + micros
            store.claim(ClaimRequest(sleeper(store), ("default",), 1))
            client.eval(
                "redis.call('HSET', KEYS[1], ARGV[1], cmsgpack.pack({'default'}, tonumber(ARGV[2])))", 1, offers, worker, now
            )
            assert state(store, queued_now(store)) is State.RUNNING


def test_a_worker_that_left_is_handed_nothing(store: Store) -> None:
    worker = sleeper(store)
    with open_channel(store) as channel:
        assert not offer(channel, worker)
        store.leave(worker, now=NOW)
        assert state(store, queued(store)) is State.QUEUED


def test_a_claim_withdraws_the_workers_offer(store: Store) -> None:
    worker = sleeper(store)
    with open_channel(store) as channel:
        assert not offer(channel, worker)
        channel.post(worker, [], ClaimRequest(worker, ("other",), 1))
        assert next_result(channel).claimed == []
        assert state(store, queued(store)) is State.QUEUED


def test_a_pause_withdraws_all_offers(store: Store) -> None:
    worker = sleeper(store)
    with open_channel(store) as channel:
        assert not offer(channel, worker)
        store.pause("default")
        assert state(store, queued(store)) is State.QUEUED


def test_a_worker_that_stops_claiming_withdraws_its_offer(store: Store) -> None:
    """A stopped worker does this while its running jobs finish."""
    worker = sleeper(store)
    with open_channel(store) as channel:
        assert not offer(channel, worker)
        assert not notified(channel, AWHILE)
        assert state(store, queued(store)) is State.QUEUED


def test_a_job_handed_to_a_worker_that_stopped_claiming_is_released(store: Store) -> None:
    worker = sleeper(store)
    with open_channel(store) as channel:
        assert not offer(channel, worker)
        job = queued(store)
        eventually(lambda: not notified(channel, AWHILE) and state(store, job) is State.QUEUED)
        assert row(store, job).excused == 1


def test_a_job_handed_over_just_before_the_offer_is_withdrawn_is_released(store: Store, monkeypatch) -> None:
    worker = sleeper(store)
    jobs = []
    run = Client.run

    def enqueue_first(*args: Any, **options: Any) -> Any:
        monkeypatch.setattr(Client, "run", run)
        jobs.append(queued(store))
        eventually(lambda: channel._subscriber.ready)
        return run(*args, **options)

    with open_channel(store) as channel, closing(Wakeup()) as wakeup:
        assert not offer(channel, worker)
        monkeypatch.setattr(Client, "run", enqueue_first)
        channel.wait(0, wakeup)
        assert (state(store, *jobs), row(store, *jobs).excused) == (State.QUEUED, 1)


def test_a_worker_withdraws_its_offer_before_it_reconciles(url: str, monkeypatch) -> None:
    """Otherwise a job that is handed over meanwhile would be requeued as an orphan, and then run twice."""
    states = []
    with Rota(url) as app:
        task = app.task(lambda: None, name="task")
        reconcile = type(app.store).reconcile

        def enqueue_first(*args: Any) -> int:
            states.append(task.enqueue().refresh().status)
            return reconcile(*args)

        monkeypatch.setattr(type(app.store), "reconcile", enqueue_first)
        with working(app, queues=["default"]) as worker:
            eventually(lambda: worker._dispatcher._channel._offered)
            worker._dispatcher._reconciler.again_at = 0.0  # as if its last step had lasted for the whole delay
            eventually(lambda: states)
    assert states[0] is State.QUEUED


def test_an_unread_handoff_is_requeued_when_its_worker_leaves(store: Store) -> None:
    worker = sleeper(store)
    with open_channel(store) as channel:
        assert not offer(channel, worker)
        job = queued(store)
        store.leave(worker)
        assert (state(store, job), row(store, job).excused) == (State.QUEUED, 1)


def test_a_job_handed_to_a_workers_earlier_registration_is_not_run(store: Store) -> None:
    former, worker = sleeper(store), sleeper(store)
    with open_channel(store) as channel:
        assert not offer(channel, former)
        queued(store)
        assert offer(channel, worker, within=SOON)
        assert next_result(channel).claimed == []


def test_the_offers_key_is_deleted_when_the_only_worker_leaves(store: Store, redis_server: RedisServer) -> None:
    worker = sleeper(store)
    with open_channel(store) as channel:
        assert not offer(channel, worker)
        store.leave(worker)
        with redis_server.client() as client:
            assert not list(client.scan_iter("*:offers"))


def test_a_job_that_arrives_alone_takes_two_scripts(store: Store, redis_server: RedisServer) -> None:
    worker = sleeper(store)
    request = ClaimRequest(worker, ("default",), 5)
    with open_channel(store) as channel, redis_server.client() as client:
        assert isinstance(channel, RedisChannel)
        assert not offer(channel, worker)
        queued(store)  # loads the script
        assert offer(channel, worker, within=SOON)
        client.config_resetstat()
        for _ in range(10):
            [job] = next_result(channel).claimed
            channel.post_idle([Completion(job.id, job.claim, Succeeded())], request)
            assert next_result(channel).counted == {job.id}
            assert not offer(channel, worker, within=0)
            queued(store)
            assert offer(channel, worker, within=SOON)
        calls = {name.removeprefix("cmdstat_"): each["calls"] for name, each in client.info("commandstats").items()}
    assert 20 <= calls["evalsha"] <= 22  # on a slow machine, an offer is renewed
    assert sum(calls.values()) <= 10 * 30


def test_a_worker_offers_once_for_each_job(store: Store, redis_server: RedisServer, monkeypatch: pytest.MonkeyPatch) -> None:
    scripts: list[str] = []
    encode_call = Client.encode_call
    monkeypatch.setattr(
        Client, "encode_call", lambda self, name, *args, **kw: scripts.append(name) or encode_call(self, name, *args, **kw)
    )
    with Rota(store.url) as app, redis_server.client() as client:

        def wait_for_offer() -> None:
            eventually(lambda: list(client.scan_iter("*:offers")))

        task = app.task(name="outlast_the_next_offer")(wait_for_offer)
        with working(app):
            for _ in range(20):
                wait_for_offer()
                job = task.enqueue()
                eventually(lambda id=job.id: state(store, id) is State.SUCCEEDED)
    assert scripts.count("offer") <= 30


def test_an_outcome_keeps_the_workers_existing_offer(store: Store) -> None:
    worker = sleeper(store)
    with open_channel(store) as channel:
        assert isinstance(channel, RedisChannel)
        queued(store)
        [job] = store.claim(ClaimRequest(worker, ("default",), 1))
        drain_notifications(channel)
        assert not offer(channel, worker)
        channel.post_idle([Completion(job.id, job.claim, Succeeded())], ClaimRequest(worker, ("default",), 6))
        assert next_result(channel).counted == {job.id}
        assert [state(store, queued(store)) for _ in range(2)] == [State.RUNNING, State.QUEUED]


def test_an_outcome_makes_no_offer_for_a_paused_queue(store: Store) -> None:
    worker = sleeper(store)
    with open_channel(store) as channel:
        assert isinstance(channel, RedisChannel)
        assert not offer(channel, worker)
        queued(store)
        assert offer(channel, worker, within=SOON)
        [job] = next_result(channel).claimed
        store.pause("default")
        channel.post_idle([Completion(job.id, job.claim, Succeeded())], ClaimRequest(worker, ("default",), 5, skip_paused=True))
        assert next_result(channel).counted == {job.id}
        assert state(store, queued(store)) is State.QUEUED


def test_a_delivered_job_does_not_wait_for_the_reply_to_an_outcome(url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    is_late, has_started = threading.Event(), threading.Event()
    post_idle, answered = RedisChannel.post_idle, RedisChannel.answered

    def post_with_late_reply(channel: RedisChannel, *args: Any) -> None:
        post_idle(channel, *args)
        if channel._offered is not None:
            is_late.set()

    def answer(channel: RedisChannel) -> Any:
        return None if is_late.is_set() and not has_started.is_set() else answered(channel)

    monkeypatch.setattr(RedisChannel, "post_idle", post_with_late_reply)
    monkeypatch.setattr(RedisChannel, "answered", answer)
    with Rota(url) as app:
        first, second = app.task(lambda: None, name="first"), app.task(lambda: has_started.set(), name="second")
        with working(app):
            eventually(lambda: first.enqueue().wait(PATIENCE) and is_late.wait(AWHILE))
            second.enqueue()
            assert has_started.wait(PATIENCE)
