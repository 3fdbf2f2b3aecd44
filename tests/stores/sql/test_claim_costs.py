"""The cost of a claim does not grow with the number of jobs that are finished, scheduled, running or in other queues.

The databases count what is read, so nothing here depends on how fast the machine is.
"""

from __future__ import annotations

from pathlib import Path

import psycopg
import pytest

from rota import Rota
from rota._utils.ids import new_id
from rota.model import ClaimRequest, Completion, NewJob, Succeeded, WorkerRow
from rota.stores import open_store
from rota.stores.base import Store
from rota.stores.sql.store import SqlStore
from rota.stores.sqlite.database import SqliteDatabase
from rota.stores.sqlite.engine import FileEngine
from rota.testing.limit_cases import DeclaredLimits
from support.postgres_servers import PostgresServer
from support.workers import eventually, working

pytestmark = pytest.mark.slow

WAITING, SCHEDULED, DONE, RUNNING = 20_000, 10_000, 3_000, 1_000
QUEUES = [f"q{n}" for n in range(50)]
QUEUE_SETS = {"one queue": QUEUES[:1], "several": QUEUES[:5], "all": QUEUES, "one that is empty": ["nothing here"]}
CLAIM_SIZE = 10
BACKLOG = 1_000


def fill(store: Store) -> str:
    """Insert many jobs in every state, with priorities and keys, and return the id of a worker."""
    worker = WorkerRow(
        new_id(), name="w", host="h", pid=1, queues=None, tasks=[], concurrency=1, lease=600_000_000, version="1"
    )
    store.join(worker)
    for queue, number in (("done", DONE), ("busy", RUNNING)):
        store.insert(NewJob(new_id(), "t", queue, "[[],{}]") for _ in range(number))
        claimed = store.claim(ClaimRequest(worker.id, (queue,), number))
        assert len(claimed) == number
        if queue == "done":
            store.finish(worker.id, [Completion(each.id, each.claim, Succeeded()) for each in claimed])
    store.insert(NewJob(new_id(), "t", QUEUES[n % 50], "[[],{}]", priority=n % 3) for n in range(WAITING))
    store.insert(NewJob(new_id(), "t", QUEUES[n % 50], "[[],{}]", delay=600_000_000) for n in range(SCHEDULED))
    store.insert(NewJob(new_id(), "t", queue, "[[],{}]", key=queue) for queue in QUEUES)
    return worker.id


def test_a_claim_from_postgres_reads_few_rows_beyond_its_jobs(postgres_server: PostgresServer) -> None:
    with postgres_server.schema() as url:
        store = open_store(url)
        worker = fill(store)
        schema = str(store.health().facts["schema"])
        store.close()
        for name, queues in QUEUE_SETS.items():
            before = rows_read(postgres_server, schema)
            claimed = store.claim(ClaimRequest(worker, tuple(queues), CLAIM_SIZE))
            store.close()
            read = rows_read(postgres_server, schema) - before
            assert len(claimed) == (CLAIM_SIZE if "q0" in queues else 0), name
            assert len(claimed) <= read <= 15 * CLAIM_SIZE + 2 * len(queues), name


def test_a_claim_under_limits_reads_few_rows_beyond_its_jobs(postgres_server: PostgresServer) -> None:
    """The bound holds with 1,000 held jobs, and 1,000 running ones under the same limit."""
    with postgres_server.schema() as url:
        store = open_store(url)
        worker = fill(store)
        schema = str(store.health().facts["schema"])
        full = DeclaredLimits({"mail": {"concurrency": 1_000}})
        store.insert(NewJob(new_id(), task="mail", queue="mail", args="[[],{}]") for _ in range(2_000))
        while len(store.admit(ClaimRequest(worker, ("mail",), limit=500, slots=500), full).claimed):
            pass
        assert [(partition.running, partition.held) for partition in store.partitions()] == [(1_000, 1_000)]
        limits = DeclaredLimits({"t": {"concurrency": 100_000}, "mail": {"concurrency": 1_000}})
        store.close()
        for name, queues in QUEUE_SETS.items():
            before = rows_read(postgres_server, schema)
            claimed = store.admit(ClaimRequest(worker, tuple(queues), CLAIM_SIZE, CLAIM_SIZE), limits).claimed
            store.close()
            read = rows_read(postgres_server, schema) - before
            assert len(claimed) == (CLAIM_SIZE if "q0" in queues else 0), name
            assert len(claimed) <= read <= 20 * CLAIM_SIZE + 2 * len(queues), name


def rows_read(server: PostgresServer, schema: str) -> int:
    """Return how many rows of `rota_jobs` have been read, by index or by sequential scan."""
    by_index = index_entries_read(server, schema)
    with server.connect() as admin:
        [(by_scan,)] = admin.execute(
            "select seq_tup_read from pg_stat_user_tables where schemaname = %s and relname = 'rota_jobs'", [schema]
        ).fetchall()
    return by_index + int(str(by_scan))


def test_a_claim_from_sqlite_takes_few_steps(tmp_path: Path) -> None:
    store = open_store(f"sqlite:///{tmp_path / 'jobs.db'}")
    worker = fill(store)
    for name, queues in QUEUE_SETS.items():
        claimed, steps = claim_counting_steps(store, ClaimRequest(worker, tuple(queues), CLAIM_SIZE))
        assert len(claimed) == (CLAIM_SIZE if "q0" in queues else 0), name
        assert steps <= 800 * CLAIM_SIZE + 100 * len(queues), name
    store.close()


def claim_counting_steps(store: Store, request: ClaimRequest) -> tuple[list[object], int]:
    """Return the claimed jobs, and about how many instructions SQLite's virtual machine ran for the claim."""
    assert isinstance(store, SqlStore)
    assert isinstance(store._database, SqliteDatabase)
    assert isinstance(store._database._engine, FileEngine)
    writer = store._database._engine._writer
    assert writer is not None
    steps: list[None] = []
    writer.set_progress_handler(lambda: steps.append(None), 100)
    claimed = store.claim(request)
    writer.set_progress_handler(None, 0)
    return list(claimed), 100 * len(steps)


def test_claims_read_few_of_the_dead_index_entries_that_an_old_transaction_keeps(
    postgres_server: PostgresServer,
) -> None:
    """Each claim resumes where the last one ended. From the start of the queue, it would pass every finished job.

    Claims of one job make that difference large beside the rescans, of which a slow machine makes more.
    """
    with postgres_server.schema() as url, Rota(url) as app, psycopg.connect(url.split("&schema=")[0]) as old:
        ran = []
        app.task(name="t")(lambda: ran.append(1))
        schema = str(app.stats().facts["schema"])
        old.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
        old.execute("select 1")
        app.named("t").enqueue_many([()] * BACKLOG)
        app.close()
        before = index_entries_read(postgres_server, schema)
        with working(app, concurrency=1, prefetch=0):
            eventually(lambda: len(ran) == BACKLOG, within=60)  # polling `stats` would read the index that is measured
        app.close()
        assert index_entries_read(postgres_server, schema) - before < 40 * BACKLOG


def index_entries_read(server: PostgresServer, schema: str) -> int:
    """Return how many entries have been read from the indexes of `rota_jobs`, dead ones included.

    A session reports its statistics when it ends, so this waits until the store has no session.
    """
    eventually(lambda: not [backend for backend in server.backends().values() if " rota: " in backend])
    with server.connect() as admin:
        [(read,)] = admin.execute(
            "select sum(idx_tup_read) from pg_stat_user_indexes where schemaname = %s and relname = 'rota_jobs'", [schema]
        ).fetchall()
    return int(str(read))
