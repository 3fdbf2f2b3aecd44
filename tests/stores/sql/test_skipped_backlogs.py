"""What a claim reads does not grow with the backlog of a task that it skips. The databases count, so speed does not matter."""

from __future__ import annotations

import math
import sqlite3
from collections.abc import Callable
from contextlib import closing
from typing import Any

import pytest

from rota import Limit
from rota.model import Claimed, ClaimRequest, Completion, Rotation, Succeeded
from rota.stores import open_store
from rota.stores.postgres import ranges
from rota.stores.sql.limits import key_spans
from rota.testing.contract.helpers import NOW, put
from rota.testing.contract.limits.helpers import NONE, admit_all, job, join_worker, succeed
from rota.testing.limit_cases import DeclaredLimits

pytestmark = pytest.mark.slow

BACKLOG = 3_000
SHARED = DeclaredLimits({task: {"concurrency": Limit(1, name="shared")} for task in ("mail", "post")})
CASES = pytest.mark.parametrize(("held", "keyed"), [(True, False), (True, True), (False, True)], ids=["held", "both", "keyed"])


@pytest.fixture(autouse=True)
def no_rescans(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(key_spans, "RESCAN_INTERVAL", math.inf)
    monkeypatch.setattr(ranges, "_FULL_SURVEY_INTERVAL", math.inf)


def run_next(store: Any, request: ClaimRequest, limits: DeclaredLimits) -> Claimed:
    found = store.admit(request, limits, NOW)
    [each] = found.claimed
    store.finish(
        request.worker, [Completion(each.id, each.claim, Succeeded(), permits=found.permits.get(each.id, ()))], now=NOW
    )
    return each


def prepare(store: Any, held: bool, keyed: bool) -> Callable[[], str | None]:
    """Store a skipped backlog. Return a function that runs the next job and returns its key."""
    worker = join_worker(store)
    limits = SHARED if held else NONE
    if keyed:
        put(store, *(job(fair="a") for _ in range(20)))
    put(store, *(job("post", fair=("b", f"k{n}")[n % 2] if keyed else None) for n in range(BACKLOG)))
    put(store, *(job(fair="b" if keyed else None) for _ in range(20)))
    if held:
        succeed(store, worker, *admit_all(store, worker, limits))
    rotation = Rotation(by_key=True) if keyed else None
    request = ClaimRequest(worker, ("default",), limit=1, slots=1, skip_tasks={"default": ("post",)}, rotation=rotation)

    def run() -> str | None:
        each = run_next(store, request, limits)
        assert each.task == "mail"
        return each.fair

    for _ in range(4):
        run()
    return run


@CASES
def test_a_claim_on_postgres_reads_few_rows_of_a_skipped_backlog(postgres_server, held: bool, keyed: bool) -> None:
    def rows_read() -> int:
        with store._database._pool.session(store._database._queries) as session:
            session.driver().execute("select pg_stat_force_next_flush()")
            counts = "select seq_tup_read + idx_tup_fetch from pg_stat_user_tables where relid = %s::regclass"
            [(rows,)] = session.driver().execute(counts, [store._database._queries.table("rota_jobs")])
        return rows

    with postgres_server.schema() as url, closing(open_store(url, max_size=1)) as store:
        run = prepare(store, held, keyed)
        before = rows_read()
        assert {run(), run()} == ({"a", "b"} if keyed else {None})
        assert 0 < rows_read() - before < BACKLOG / 4


@CASES
def test_a_claim_on_sqlite_takes_few_steps_despite_a_skipped_backlog(tmp_path, held: bool, keyed: bool) -> None:
    with closing(open_store(f"sqlite:///{tmp_path}/jobs.db")) as store:
        run = prepare(store, held, keyed)
        steps: list[None] = []
        store._database._engine._writer.set_progress_handler(lambda: steps.append(None), 1)
        assert {run(), run()} == ({"a", "b"} if keyed else {None})
        assert 0 < len(steps) < 8 * BACKLOG


def test_sqlite_indexes_held_jobs_by_task_only_while_they_are_many(tmp_path) -> None:
    path = tmp_path / "jobs.db"
    with closing(open_store(f"sqlite:///{path}")) as store, closing(sqlite3.connect(path, isolation_level=None)) as other:
        index = "select 1 from sqlite_master where name = 'rota_jobs_held_by_task'"
        prepare(store, held=True, keyed=False)
        store.prune({}, limit=1)
        assert other.execute(index).fetchall()
        other.execute("update rota_jobs set state = 'queued'")
        store.prune({}, limit=1)
        assert not other.execute(index).fetchall()


def test_a_released_job_has_its_turn_among_older_and_skipped_jobs(store_url: str) -> None:
    with closing(open_store(store_url)) as store:
        worker = join_worker(store)
        put(store, *(job(fair="b") for _ in range(9)), now=NOW - 1)
        succeed(store, worker, *admit_all(store, worker, SHARED))
        put(store, *(job("other", fair="a") for _ in range(20)), now=NOW - 2)
        put(store, *(job("post", fair="c") for _ in range(300)))
        request = ClaimRequest(
            worker, ("default",), limit=1, slots=1, skip_tasks={"default": ("post",)}, rotation=Rotation(by_key=True)
        )
        assert "".join(str(run_next(store, request, SHARED).fair) for _ in range(8)) == "abababab"


def test_sqlite_takes_few_steps_for_the_first_claim_of_a_worker(tmp_path) -> None:
    """Each `run_one` is a new worker."""
    with closing(open_store(f"sqlite:///{tmp_path}/jobs.db")) as store:
        prepare(store, held=False, keyed=False)
        request = ClaimRequest(join_worker(store), ("default",), limit=1, slots=1, skip_tasks={"default": ("post",)})
        steps: list[None] = []
        for connection in (store._database._engine._writer, store._database._engine._reader):
            connection.set_progress_handler(lambda: steps.append(None), 1)
        run_next(store, request, SHARED)
        assert 0 < len(steps) < 2 * BACKLOG
        store.leave(request.worker)
        assert request.worker not in store._skipped_by
