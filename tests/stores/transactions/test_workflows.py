"""Dependencies and sequences in the caller's transaction, and parents that finish in their own."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import psycopg
import pytest

from rota import current_job
from rota._utils.ids import new_id
from rota.errors import ConfigError, JobNotFound, StoreUnavailable
from rota.metrics import exposition
from rota.model import Completion, State, Succeeded
from rota.stores.sql.transactional import finish_queries
from rota.stores.transactions import run_queries, sync_adapter
from rota.stores.transactions.enqueue import insert
from rota.testing.contract.dependencies.helpers import after, is_waiting, run_all, settle
from rota.testing.contract.helpers import MINUTE, NOW, claim, finish, ids, join, new, queued, running, state
from stores.transactions.conftest import Shop, argument
from stores.transactions.drivers import Own, Undone, on_drivers
from support.stores import MAIN_DRIVERS

pytestmark = MAIN_DRIVERS


@pytest.mark.slow
@on_drivers("sqlite3", "aiosqlite", "psycopg", "asyncpg", "SQLAlchemy Connection, psycopg", "SQLAlchemy Connection, pg8000")
def test_links_commit_and_roll_back_with_the_transaction(shop: Shop, on: Callable[..., None]) -> None:
    first = shop.send_receipt.using(priority=0).enqueue(1)

    async def use(own: Own) -> None:
        task = shop.send_receipt.using(connection=own.connection)
        with suppress(Undone):
            async with own.transaction():
                await own.enqueue(task.using(after=first, sequence="s"), 0)
                raise Undone
        async with own.transaction():
            await own.run(shop.order(7))
            await own.enqueue(task.using(after=first, sequence="s"), 2)
            with pytest.raises(JobNotFound):
                await own.enqueue(task.using(after=[first, new_id()], sequence="s"), 0)
            await own.enqueue_many(task.using(sequence="s", priority=9), [(3,), (4,)])

    on(use)
    assert shop.found() == ([7], [1, 2, 3, 4])
    for number in (1, 2, 3, 4):
        assert [argument(job) for job in shop.app.jobs() if job.status is State.QUEUED] == [number]
        shop.app.run_one()


@pytest.mark.slow
def test_links_are_stored_if_only_a_late_job_of_a_generator_has_any(postgres_shop: Shop) -> None:
    store = postgres_shop.app.store
    parent = new(task="z", key="z", expires=MINUTE)
    follower = new(task="a", after=after(parent.id))
    jobs = [parent, *(new(queue="other") for _ in range(2_100)), follower]
    with psycopg.connect(postgres_shop.url) as connection:
        assert ids(insert(connection, iter(jobs), lambda: store, lambda: NOW)) == [job.id for job in jobs]
    assert run_all(store, join(store)) == [[parent.id], [follower.id]]


@pytest.mark.parametrize("ends", ["before the commit", "after it and is not kept", "before it and is pruned after it"])
def test_an_open_transaction_does_not_delay_the_parent(postgres_shop: Shop, ends: str) -> None:
    store = postgres_shop.app.store
    worker = join(store)
    parent = running(store, worker)
    follower = new(after=after(parent.id, output=True))
    with psycopg.connect(postgres_shop.url) as connection:
        insert(connection, [follower], lambda: store, lambda: NOW)
        if ends.startswith("before"):
            assert finish(store, worker, parent, Succeeded("7"))
    if "not kept" in ends:
        assert finish(store, worker, parent, Succeeded("7"), keep=False)
    if "pruned" in ends:
        assert store.prune({State.SUCCEEDED: 0}, 10, NOW + MINUTE) == {State.SUCCEEDED: 1}
    assert run_all(store, worker) == [[follower.id]]
    assert store.links(follower.id, 1)[0].result == "7"  # type: ignore[attr-defined]


@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.slow
def test_a_parent_that_finishes_in_an_open_transaction_delays_no_other_operation(postgres_shop: Shop, commits: bool) -> None:
    store = postgres_shop.app.store
    worker = join(store)
    parent, sibling = running(store, worker), running(store, worker)
    early = queued(store, after=after(parent.id, sibling.id))
    with psycopg.connect(postgres_shop.url) as connection:
        steps = finish_queries(worker, Completion(parent.id, parent.claim, Succeeded()), None, NOW)
        run_queries(store, sync_adapter(connection, "finish_within"), steps)
        late = queued(store, after=after(parent.id))
        assert finish(store, worker, sibling, Succeeded())
        assert [store.promote(10, NOW).settled for _ in range(2)] == [1, 0]
        assert claim(store, worker) == []
        if not commits:
            connection.rollback()
    settle(store)
    assert {state(store, early), state(store, late)} == {State.QUEUED if commits else State.SCHEDULED}


@pytest.mark.slow
def test_an_older_snapshot_cannot_finish_a_parent_without_its_links(postgres_shop: Shop) -> None:
    store = postgres_shop.app.store
    worker = join(store)
    parent = running(store, worker)
    queued(store, after=after(parent.id))
    with psycopg.connect(postgres_shop.url) as connection:
        connection.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
        connection.execute("select count(*) from orders")
        follower = queued(store, after=after(parent.id))
        steps = finish_queries(worker, Completion(parent.id, parent.claim, Succeeded()), None, NOW)
        with pytest.raises(StoreUnavailable, match="roll it back"):
            run_queries(store, sync_adapter(connection, "finish_within"), steps)
    assert is_waiting(store, follower)


@pytest.mark.slow
def test_finishing_within_a_transaction_releases_the_followers(postgres_shop: Shop) -> None:
    shop = postgres_shop

    @shop.app.task(name="pay")
    def pay() -> None:
        with psycopg.connect(shop.url) as connection:
            current_job().finish_within(connection)

    follower = shop.send_receipt.using(after=pay.enqueue()).enqueue(1)
    shop.app.run_one()
    assert follower.refresh().status is State.QUEUED


@pytest.mark.parametrize(
    "level", [psycopg.IsolationLevel.REPEATABLE_READ, psycopg.IsolationLevel.SERIALIZABLE], ids=["rr", "s"]
)
@pytest.mark.slow
def test_a_sequence_needs_read_committed(postgres_shop: Shop, level: psycopg.IsolationLevel) -> None:
    shop = postgres_shop
    with psycopg.connect(shop.url) as connection:
        connection.isolation_level = level
        task = shop.send_receipt.using(connection=connection)
        with pytest.raises(ConfigError, match="use read committed"):
            task.using(sequence="s").enqueue(1)
        task.using(after=task.enqueue(2)).enqueue(3)
    assert shop.found() == ([], [2, 3])


@pytest.mark.slow
def test_an_open_transaction_delays_only_its_own_sequence(postgres_shop: Shop) -> None:
    shop = postgres_shop
    with psycopg.connect(shop.url) as first, psycopg.connect(shop.url, options="-c lock_timeout=100ms") as second:
        shop.send_receipt.using(connection=first, sequence="a").enqueue(1)
        shop.send_receipt.using(sequence="b").enqueue(2)
        with pytest.raises(StoreUnavailable, match="lock"):
            shop.send_receipt.using(connection=second, sequence="a").enqueue(3)
    assert shop.found() == ([], [1, 2])


@pytest.mark.slow
def test_a_deadlock_between_sequences_names_its_cause(postgres_shop: Shop) -> None:
    shop = postgres_shop
    options = "-c deadlock_timeout=50ms"
    with psycopg.connect(shop.url, options=options) as first, psycopg.connect(shop.url, options=options) as second:

        def enqueue(connection: psycopg.Connection, sequence: str) -> str:
            try:
                shop.send_receipt.using(connection=connection, sequence=sequence).enqueue(1)
            except StoreUnavailable as error:
                connection.rollback()
                return str(error)
            return ""

        assert enqueue(first, "a") == enqueue(second, "b") == ""
        with ThreadPoolExecutor(2) as pool:
            [message] = filter(None, pool.map(enqueue, (first, second), "ba"))
    assert "deadlocked waiting for the sequence" in message
    assert "sorted(sequence_names)" in message


@pytest.mark.slow
def test_a_job_whose_predecessor_ended_before_the_commit_needs_a_worker(postgres_shop: Shop) -> None:
    shop = postgres_shop
    task = shop.send_receipt.using(sequence="s", queue="mail")
    task.enqueue(1)
    with psycopg.connect(shop.url) as connection:
        task.using(connection=connection).enqueue(2)
        task.using(connection=connection).enqueue(3)
        shop.app.drain()
    assert b'rota_queue_demand{queue="mail"} 1.0' in exposition(shop.app)[0]
    assert "unserved-queue" in [problem.name for problem in shop.app.check()]
    assert shop.app.stats().oldest_wait is not None
    assert [queue.name for queue in shop.app.queues() if queue.oldest] == ["mail"]
