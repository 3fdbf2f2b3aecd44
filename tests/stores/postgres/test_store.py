"""Behaviour specific to Postgres: round trips, notifications, errors within a transaction, and health reports."""

from __future__ import annotations

import tempfile
import threading
from collections.abc import Iterator
from contextlib import ExitStack
from urllib.parse import quote, urlencode

import psycopg
import pytest

from rota._utils.clock import SECOND
from rota._utils.ids import new_id
from rota.errors import StoreError
from rota.model import ClaimRequest, Completion, Dependency, Failed, Failure, NewJob, State, Succeeded, Transition
from rota.model.workflows import Message
from rota.rules.messages import inbox_name
from rota.rules.steps.names import SIGNAL, stored_name
from rota.stores import open_store
from rota.stores.base import Store
from rota.stores.base.dialect import Row
from rota.stores.postgres import health, ranges
from rota.stores.postgres.pool import PlanMode
from rota.stores.sql.database import RunQuery, execute
from rota.testing.contract.channel_helpers import notified
from rota.testing.contract.helpers import NOW
from rota.testing.limit_cases import DeclaredLimits
from support.postgres_helpers import connection_of, database_of, job, worker
from support.postgres_servers import PostgresServer
from support.workers import eventually

pytestmark = pytest.mark.slow


@pytest.fixture
def store_url(postgres_server: PostgresServer) -> Iterator[str]:
    with postgres_server.tables() as url:
        yield url


def round_trips(store: Store, do: object, plans: PlanMode = "generic") -> int:
    """How often the store waited for the server: each Sync asks it to answer."""
    connection = connection_of(store, plans)
    with tempfile.TemporaryFile("w+") as log:
        connection.pgconn.trace(log.fileno())
        do()  # type: ignore[operator]
        connection.pgconn.untrace()
        log.seek(0)
        return sum(1 for line in log if "\tSync" in line)


def test_a_lone_insert_is_one_round_trip(store: Store) -> None:
    store.insert([job()])
    assert round_trips(store, lambda: store.insert([job()])) == 1


def test_a_claim_and_a_small_batch_are_one_round_trip(store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ranges, "_CHECK_INTERVAL", 3600)
    monkeypatch.setattr(ranges, "_SURVEY_INTERVAL", (3600, 3600))
    me = worker(store)
    store.queues()  # includes the periodic check for an old snapshot
    assert round_trips(store, lambda: store.insert([job() for _ in range(50)])) == 1
    assert round_trips(store, lambda: store.claim(ClaimRequest(me, ("q",), 10))) == 1


def test_a_claim_of_held_jobs_is_six_round_trips(store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ranges, "_CHECK_INTERVAL", 3600)
    monkeypatch.setattr(ranges, "_SURVEY_INTERVAL", (3600, 3600))
    request = ClaimRequest(worker(store), ("q",), limit=8, slots=8, starts=8)
    limits = DeclaredLimits({"t": {"rate": "1/s"}})
    store.insert(jobs := [NewJob(new_id(), task="t", queue="q", args="[[],{}]") for _ in range(3)], NOW)
    assert store.admit(request, limits, NOW).held == 2
    claimed = []
    assert round_trips(store, lambda: claimed.extend(store.admit(request, limits, NOW + SECOND).claimed)) == 6
    assert [each.id for each in claimed] == [jobs[1].id]


def test_a_statement_whose_rows_nobody_reads_takes_no_round_trip(store: Store) -> None:
    store.insert([parent := job(), NewJob(new_id(), task="t", queue="q", args="{}", sequence="s")])
    follower = NewJob(new_id(), task="t", queue="q", args="{}", after=(Dependency(parent.id, True),))
    in_sequence = NewJob(new_id(), task="t", queue="q", args="{}", sequence="s")
    assert round_trips(store, lambda: store.insert([follower]), "custom") == 5
    assert round_trips(store, lambda: store.insert([in_sequence]), "custom") == 7
    assert round_trips(store, lambda: store.signal(parent.id, stored_name("paid", SIGNAL), "1")) == 3
    assert round_trips(store, lambda: store.post(Message(parent.id, inbox_name("user"), "1", 10_000))) == 5


@pytest.mark.parametrize("count", [1, 15, 16, 40])
def test_commands_run_in_order_before_the_next_query(store: Store, count: int) -> None:
    store.insert(jobs := [job() for _ in range(count + 1)])

    def delete_all_but_one(run: RunQuery) -> list[Row]:
        for each in jobs[1:]:
            execute(run, "delete_waiting", {"ids": [each.id]})
        return run("unfinished_ids", {"ids": [each.id for each in jobs]})

    assert [str(id) for (id,) in database_of(store).transaction(delete_all_but_one)] == [jobs[0].id]


def test_a_command_that_fails_with_the_commit_rolls_the_transaction_back(store: Store) -> None:
    store.insert([kept := job()])

    def fail(run: RunQuery) -> None:
        execute(run, "delete_waiting", {"ids": [kept.id]})
        execute(run, "set_lock_timeout", {"timeout": "never"})

    with pytest.raises(StoreError, match="lock_timeout"):
        database_of(store).transaction(fail)
    assert len(store.get([kept.id])) == 1


def test_even_the_smallest_jobs_are_claimed_within_their_pages(store: Store) -> None:
    """A row that goes to another page needs new entries in the indexes."""
    pages = f"select id, (ctid::text::point)[0] from {database_of(store)._queries.table('rota_jobs')} order by id".encode()
    store.insert([job() for _ in range(1_000)])
    before = connection_of(store).execute(pages).fetchall()
    assert len(store.claim(ClaimRequest(worker(store), ("q",), 1_000))) == 1_000
    assert connection_of(store).execute(pages).fetchall() == before


def test_finishing_and_claiming_is_one_round_trip(store: Store) -> None:
    me = worker(store)
    store.insert([job() for _ in range(20)])
    claimed = store.claim(ClaimRequest(me, ("q",), 10))
    failure = Failed(Failure("E", "m"))
    completions = [Completion(each.id, each.claim, failure if n % 2 else Succeeded()) for n, each in enumerate(claimed)]
    assert round_trips(store, lambda: store.finish(me, completions, ClaimRequest(me, ("q",), 10))) == 1


def test_two_schemas_do_not_wake_each_other(postgres_server: PostgresServer, store: Store) -> None:
    store.set_idle(worker(store), True)
    channel = store.open_channel()
    with postgres_server.tables() as other_url:
        other = open_store(other_url)
        other.set_idle(worker(other), True)
        other.insert([job()])
        other.close()
    assert not notified(channel, 0.2)
    store.insert([job()])
    assert notified(channel, 5)
    channel.close()


def test_an_insert_notifies_only_while_a_worker_is_idle(store: Store) -> None:
    me = worker(store)
    channel = store.open_channel()
    store.insert([job()])
    store.insert([job() for _ in range(10)])
    store.insert([job() for _ in range(500)])
    assert not notified(channel, 0.2)
    store.set_idle(me, True)
    store.insert([job() for _ in range(500)])
    assert notified(channel, 5)
    channel.close()


def test_a_commit_that_the_server_refuses_is_reported_as_such(store: Store) -> None:
    """All statements were answered by then."""
    queries = database_of(store)._queries
    with connection_of(store).cursor() as cursor:
        cursor.execute(
            f"create function {queries.quoted}.refuse() returns trigger language plpgsql "
            "as $$begin raise exception 'not at this time'; end$$"
        )
        cursor.execute(
            f"create constraint trigger late after insert on {queries.table('rota_jobs')} initially deferred "
            f"for each row execute function {queries.quoted}.refuse()"
        )
    for _ in range(2):
        with pytest.raises(StoreError, match="not at this time"):
            store.insert([job()])
    assert not store.counts()


def test_null_bytes_in_a_failure_do_not_stop_a_batch(store: Store) -> None:
    me = worker(store)
    store.insert([job(), job()])
    one, two = store.claim(ClaimRequest(me, ("q",), 2))
    completions = [
        Completion(one.id, 1, Failed(Failure(type="E\0", message="m\0\ud800", trace="t\0"))),
        Completion(two.id, 1, Succeeded('"a\\u0000b"')),
    ]
    assert store.finish(me, completions).counted == {one.id, two.id}
    assert {row.id: row.result for row in store.get([one.id, two.id])} == {one.id: None, two.id: '"a\\u0000b"'}
    [attempt] = store.attempts(one.id)
    assert attempt.failure is not None
    assert "\0" not in attempt.failure.message


def test_an_id_that_is_not_a_uuid_matches_no_job(store: Store) -> None:
    assert store.get(["nonsense", new_id()]) == []
    assert store.attempts("nonsense") == []
    [changed] = store.change(Transition.RETRY, ["nonsense"])
    assert (changed.before, changed.after) == (None, None)


def test_a_copied_batch_may_be_sent_again_in_every_state(store: Store) -> None:
    me = worker(store)
    jobs = [job() for _ in range(1_000)]
    store.insert(jobs)
    claimed = store.claim(ClaimRequest(me, ("q",), 100))
    store.finish(me, [Completion(each.id, each.claim, Succeeded()) for each in claimed[:50]])
    more = [job() for _ in range(1_000)]
    assert [added.existed for added in store.insert([*jobs, *more])] == [False] * 2_000
    assert {count.state: count.jobs for count in store.counts()} == {
        State.SUCCEEDED: 50,
        State.RUNNING: 50,
        State.QUEUED: 1_900,
    }
    done = [each.id for each in claimed[:50]]
    store.insert([NewJob(id, task="t", queue="q", args="[]") for id in done] + [job() for _ in range(200)])
    assert {row.state for row in store.get(done)} == {State.SUCCEEDED}


def test_a_batch_that_fails_half_way_adds_nothing(store: Store) -> None:
    def jobs() -> Iterator[NewJob]:
        yield from (job() for _ in range(10_000))
        raise RuntimeError("the caller's own generator broke")

    with pytest.raises(RuntimeError):
        store.insert(jobs())
    assert store.counts() == []
    store.insert([job()])


@pytest.mark.parametrize("count", [300, 2_100])
@pytest.mark.full(unless="300")
def test_batches_with_the_same_keys_in_other_orders_do_not_deadlock(store: Store, count: int) -> None:
    keys = [f"k{n}" for n in range(count)]
    barrier = threading.Barrier(4)
    inserted_ids: list[set[str]] = []

    def insert(order: list[str]) -> None:
        barrier.wait()
        inserted_ids.append({added.id for added in store.insert([job(key=key) for key in order])})

    orders = (keys, keys[::-1], keys[count // 2 :] + keys[: count // 2], keys)
    threads = [threading.Thread(target=insert, args=(order,)) for order in orders]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(inserted_ids) == 4
    assert inserted_ids[0] == inserted_ids[1] == inserted_ids[2] == inserted_ids[3]
    assert [found.jobs for found in store.counts()] == [count]


def test_a_transaction_is_retried_after_a_deadlock(store: Store) -> None:
    """Two transactions lock the same two jobs in opposite orders; the store's is the one that Postgres ends."""
    ids = sorted(added.id for added in store.insert([job(), job()]))
    table = database_of(store)._queries.table("rota_jobs")
    connection_of(store).execute("set deadlock_timeout = '10ms'")
    with psycopg.connect(database_of(store)._pool._url.conninfo) as other:
        other.execute("set deadlock_timeout = '60s'")
        other.execute(f"select 1 from {table} where id = %s for update", [ids[1]])
        changing = threading.Thread(target=store.change, args=(Transition.CANCEL, ids))
        changing.start()
        while not other.execute("select 1 from pg_stat_activity where wait_event_type = 'Lock'").fetchone():
            other.execute("select pg_stat_clear_snapshot()")
        other.execute(f"select 1 from {table} where id = %s for update", [ids[0]])
        other.rollback()
        changing.join()
    assert {row.state for row in store.get(ids)} == {State.CANCELLED}


def test_the_health_facts_have_location_and_size(store: Store, store_url: str) -> None:
    health = store.health()
    assert health.facts["store"] == "postgres"
    assert health.facts["schema"] == database_of(store)._queries.schema
    assert health.now > 1_700_000_000 * SECOND


def test_a_server_that_may_lose_jobs_causes_a_warning(store_url: str) -> None:
    store = open_store(f"{store_url}&{urlencode({'options': '-c synchronous_commit=off'}, quote_via=quote)}")
    assert any("synchronous_commit is off" in warning for warning in store.health().warnings)
    store.close()


def test_a_server_near_max_connections_causes_a_warning(store: Store, postgres_server: PostgresServer) -> None:
    def warned() -> bool:
        return any("connections are in use" in warning for warning in store.health().warnings)

    with ExitStack() as clients:
        first = clients.enter_context(postgres_server.connect())
        most = int(str(first.execute("show max_connections").fetchone()[0]))  # type: ignore[index]
        assert not warned()
        for _ in range(most * 9 // 10 - len(postgres_server.backends())):
            clients.enter_context(postgres_server.connect())
        assert warned()
    eventually(lambda: not warned())


def test_a_transaction_that_holds_back_vacuum_is_reported(
    store_url: str, store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(health, "_LONG_TRANSACTION", "0 seconds")
    with psycopg.connect(store_url.split("&schema=")[0], application_name="report") as other:
        other.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
        other.execute("select 1")
        [warning] = [warning for warning in store.health().warnings if "a transaction of" in warning]
        assert f"(report, process {other.info.backend_pid})" in warning
    assert not [warning for warning in store.health().warnings if "report" in warning]
