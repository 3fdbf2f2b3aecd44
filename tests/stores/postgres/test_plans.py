"""Postgres reads jobs along an index in every hot query, on analyzed tables and on tables that grew since.

Plans that are made at each run are looked at as they are then; plans that are kept, also as they are made on empty tables.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import closing
from itertools import islice

import psycopg
import pytest

from rota import Rota
from rota._utils.ids import new_id
from rota.model import ClaimRequest, Completion, Filter, NewJob, State, Succeeded, WorkerRow
from rota.stores import open_store
from rota.stores.postgres.database import PostgresDatabase
from rota.stores.postgres.jit import SIMPLE_QUERIES
from rota.stores.postgres.session import Session
from rota.stores.previews import previews
from rota.stores.sql.store import SqlStore
from rota.testing.contract.helpers import join
from support.postgres_servers import PostgresServer
from support.query_plans import HOT_ON_POSTGRES
from support.workers import eventually

pytestmark = pytest.mark.slow


def database_of(store: object) -> PostgresDatabase:
    assert isinstance(store, SqlStore)
    assert isinstance(store._database, PostgresDatabase)
    return store._database


def old_id() -> str:
    """An id from about a minute ago. If every job were new, a sequential scan would be the right way to count new jobs."""
    new = new_id()
    return f"{int(new[:8], 16) - 1:08x}{new[8:]}"


@pytest.fixture(scope="module", params=["postgres_server", pytest.param("stock_postgres_server", marks=pytest.mark.full)])
def planner(request: pytest.FixtureRequest) -> PostgresServer:
    """The wheel's server, and a distribution's with default settings and JIT."""
    return request.getfixturevalue(request.param)


@pytest.fixture(scope="module", params=["empty", "vacuumed empty"])
def empty(request: pytest.FixtureRequest, planner: PostgresServer) -> Iterator[Session]:
    """A session that keeps plans, on a store without jobs."""
    with planner.schema() as url:
        store = open_store(url, max_size=1)
        store.open()
        database = database_of(store)
        with database._pool.session(database._queries, "generic") as session:
            if request.param == "vacuumed empty":
                for table in ("rota_jobs", "rota_history", "rota_attempts"):
                    session.driver().execute(f"vacuum analyze {database._queries.table(table)}")
            yield session
        store.close()


@pytest.fixture(scope="module", params=["never analyzed", "vacuumed empty, then filled", "analyzed"])
def session(request: pytest.FixtureRequest, planner: PostgresServer) -> Iterator[Session]:
    """A session on a store with many jobs, each of its statements prepared while the tables were empty."""
    with planner.schema() as url:
        store = open_store(url, max_size=1)
        store.open()
        database = database_of(store)
        with database._pool.session(database._queries) as session:
            if request.param == "vacuumed empty, then filled":
                session.driver().execute(f"vacuum analyze {database._queries.table('rota_jobs')}")
                session.driver().execute(f"vacuum analyze {database._queries.table('rota_history')}")
        worker = WorkerRow(
            new_id(), name="w", host="h", pid=1, queues=None, tasks=[], concurrency=1, lease=600_000_000, version="1"
        )
        store.join(worker)
        for _ in range(10):  # more often than it takes to prepare a statement
            store.insert([NewJob(new_id(), task="t", queue="q1", args="[]")])
            [claimed] = store.claim(ClaimRequest(worker.id, ("q1",), 1))
            store.finish(worker.id, [Completion(claimed.id, claimed.claim, Succeeded())], ClaimRequest(worker.id, ("q1",), 1))
        delays = (0, 0, 0, 60_000_000)
        store.insert(NewJob(old_id(), "t", f"q{n % 20}", "[]", delay=delays[n % 4], priority=n % 3) for n in range(30_000))
        with database._pool.session(database._queries) as session:
            if request.param == "analyzed":
                session.driver().execute(f"analyze {database._queries.table('rota_jobs')}")
            yield session
        store.close()


def plan(session: Session, query: str) -> str:
    which = session.queries[query]
    values = which.values({"durable": True, "shielded": False, **HOT_ON_POSTGRES[query]})
    result = session.driver().pgconn.exec_params(b"explain " + which.text, values, param_formats=which.formats)
    assert not result.error_message, result.error_message
    return "\n".join((result.get_value(row, 0) or b"").decode() for row in range(result.ntuples))


def kept_plan(session: Session, query: str) -> str:
    """The plan that serves whatever the parameters are."""
    which = session.queries[query]
    connection = session.driver()
    # EXPLAIN (GENERIC_PLAN) needs Postgres 16. This session plans prepared statements generically on any version.
    connection.execute(b"prepare explained as " + which.text)
    try:
        arguments = f"({', '.join(['null'] * len(which.names))})" if which.names else ""
        return "\n".join(str(row[0]) for row in connection.execute(f"explain execute explained {arguments}".encode()))
    finally:
        connection.execute("deallocate explained")


def test_no_hot_query_reads_the_whole_live_table(session: Session) -> None:
    for query in HOT_ON_POSTGRES:
        steps = plan(session, query)
        assert "Seq Scan on rota_jobs" not in steps, f"{query}:\n{steps}"
        assert "JIT:" not in steps, f"{query}:\n{steps}"


def test_queries_that_leave_jit_on_cost_far_less_than_its_threshold(session: Session) -> None:
    for query in sorted(SIMPLE_QUERIES - {"isolation_level"}):  # `show` has no plan
        steps = kept_plan(session, query)
        assert float(re.search(r"\.\.([\d.]+) ", steps)[1]) < 1_000, f"{query}:\n{steps}"  # jit_above_cost is 100,000


def test_no_plan_cached_on_an_empty_store_reads_a_whole_table(empty: Session) -> None:
    for query in HOT_ON_POSTGRES:
        steps = kept_plan(empty, query)
        for table in ("jobs", "history", "partition_stats", "places"):
            assert f"Seq Scan on rota_{table}" not in steps, f"{query}:\n{steps}"
        assert "JIT:" not in steps, f"{query}:\n{steps}"


def test_a_claim_with_a_cached_plan_takes_each_queue_in_the_order_of_its_index(empty: Session) -> None:
    steps = kept_plan(empty, "claim")
    inner = steps[steps.rindex("Nested Loop", 0, steps.index("LockRows", steps.index("Sort"))) :]
    assert "Index Scan using rota_jobs_ready" in inner, steps
    assert "Sort" not in inner, steps


def test_a_claim_takes_each_queue_in_the_order_of_its_index(session: Session) -> None:
    steps = plan(session, "claim")
    inner = steps[steps.rindex("Nested Loop", 0, steps.index("LockRows", steps.index("Sort"))) :]
    assert "Index Scan using rota_jobs_ready" in inner, steps
    assert "Sort" not in inner, steps


def test_held_jobs_are_taken_in_the_order_of_their_index_although_all_have_an_expiry(planner: PostgresServer) -> None:
    with planner.schema() as url, closing(open_store(url)) as store:
        store.insert(NewJob(new_id(), task="t", queue="q1", args="[]", expires_at=n + 1, fair=str(n % 9)) for n in range(5_000))
        database = database_of(store)
        table = database._queries.table("rota_jobs")
        with database._pool.session(database._queries, "generic") as session:
            session.driver().execute(f"update {table} set state = 'held', held_limit = 'mail', held_key = ''")
            session.driver().execute(f"analyze {table}")
            for query in ("release_held", "first_held_jobs", "hand_over"):
                steps = kept_plan(session, query)
                assert re.search(r"using rota_jobs_held .*\n.*Index Cond.*\n.*Filter: .*expires_at", steps), steps
                assert not re.search(r"Sort Key: rota_jobs\w*\.priority", steps), steps


def test_sessions_force_custom_plans(session: Session) -> None:
    assert session.driver().execute("show plan_cache_mode").fetchone() == ("force_custom_plan",)


def test_pruning_reads_only_its_batch_although_the_table_was_never_analyzed(planner: PostgresServer) -> None:
    with planner.schema() as url:
        store = open_store(url)
        store.open()
        database = database_of(store)
        table = database._queries.table("rota_history")

        def run(statement: str) -> list[tuple[object, ...]]:
            with database._pool.session(database._queries) as session:
                cursor = session.driver().execute(statement)
                return cursor.fetchall() if cursor.description else []

        run(f"alter table {table} set (autovacuum_enabled = false)")
        worker = WorkerRow(
            new_id(), name="w", host="h", pid=1, queues=None, tasks=[], concurrency=1, lease=600_000_000, version="1"
        )
        store.join(worker)
        store.insert(NewJob(new_id(), task="t", queue="q", args="[]") for _ in range(10_000))
        claimed = store.claim(ClaimRequest(worker.id, ("q",), 10_000))
        store.finish(worker.id, [Completion(job.id, job.claim, Succeeded()) for job in claimed], None)
        assert store.prune({State.SUCCEEDED: 0}, 1_000) == {State.SUCCEEDED: 1_000}
        store.close()  # a backend reports its counts when it exits
        counts = f"select seq_tup_read + idx_tup_fetch from pg_stat_user_tables where relid = '{table}'::regclass"
        [(rows_read,)] = eventually(lambda: run(f"{counts} and n_tup_del > 0"))
        store.close()
    assert rows_read < 4_000  # the batch is read three times: to select it, to keep its outcomes and to delete it


@pytest.mark.parametrize(
    ("listing", "analyzed"), [("find", True), ("previews", False), ("finished", False), ("scan", True), ("scan_oldest", False)]
)
def test_the_pages_of_a_listing_read_each_job_about_twice(
    planner: PostgresServer, listing: str, analyzed: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rota.stores.sql.search.scans._FIRST_STEP", 100)
    which = Filter() if listing == "finished" else Filter((State.QUEUED,), "q", "t")
    with planner.schema() as url, closing(open_store(url)) as store:
        assert isinstance(store, SqlStore)
        database = database_of(store)
        table = database._queries.table("rota_history" if listing == "finished" else "rota_jobs")

        def run(statement: str) -> list[tuple[object, ...]]:
            with database._pool.session(database._queries) as session:
                cursor = session.driver().execute(statement)
                return cursor.fetchall() if cursor.description else []

        def page(before: str | None) -> list[str]:
            if listing.startswith("scan"):
                return [id for id, _ in islice(store.scan_from(which, before, oldest_first=listing == "scan_oldest"), 100)]
            return [row.id for row in (previews(store) if listing == "previews" else store).find(which, 100, before)]

        store.open()
        run(f"alter table {table} set (autovacuum_enabled = false)")
        store.insert(NewJob(new_id(), task="t", queue="q", args="[]") for _ in range(2_000))
        if listing == "finished":
            worker = join(store)
            claimed = store.claim(ClaimRequest(worker, ("q",), 2_000))
            store.finish(worker, [Completion(job.id, job.claim, Succeeded()) for job in claimed], None)
        if analyzed:
            run(f"analyze {table}")
        ids = page(None)
        while more := page(ids[-1]):
            ids += more
        assert len(ids) == 2_000
        store.close()  # a backend reports its counts when it exits
        counts = f"select seq_tup_read + idx_tup_fetch from pg_stat_user_tables where relid = '{table}'::regclass"
        [(rows_read,)] = eventually(lambda: run(f"{counts} and seq_tup_read + idx_tup_fetch >= 2000"))
    assert rows_read < 5_000  # the first page may read the whole table


def test_monitoring_reads_no_row_of_an_idle_job(empty: Session) -> None:
    for query in ("retrying", "retrying_of", "version_counts", "signal_waits"):
        assert "rota_jobs_begun" in kept_plan(empty, query), query
    assert "Index Only Scan using rota_jobs_scheduled_counts" in kept_plan(empty, "unfinished_counts")


def test_an_ordered_job_does_not_read_all_links_after_a_vacuum_that_saw_none(planner: PostgresServer) -> None:
    """The statistics then say that the table is empty, so a scan of a whole partial index seems as cheap as a lookup."""
    with planner.database(tables=True) as url, Rota(url) as app, psycopg.connect(url) as connection:
        task = app.named("a").using(sequence="s", connection=connection)
        task.enqueue_many([()] * 2_000)
        with psycopg.connect(url, autocommit=True) as admin:
            admin.execute("vacuum analyze rota_links")
        read = "select pg_stat_get_xact_numscans('rota_links_parent'::regclass)"
        before = connection.execute(read).fetchall()
        task.enqueue()
        assert connection.execute(read).fetchall() == before
