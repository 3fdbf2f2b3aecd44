"""SQLite reads jobs along an index in every hot query, whether or not someone ran `analyze`."""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Iterator
from contextlib import closing

import pytest

from rota._utils.ids import new_id
from rota.model import ClaimRequest, NewJob
from rota.stores import open_store
from rota.stores.sqlite.queries import bind, query_statements
from rota.testing.contract.helpers import join
from support.query_plans import HOT


@pytest.fixture(scope="module", params=["as it comes", "analyzed"])
def database(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[sqlite3.Connection]:
    """One for all, since plans are only looked at."""
    path = tmp_path_factory.mktemp("plans") / "jobs.db"
    store = open_store(f"sqlite:///{path}")
    delays = (0, 0, 0, 60_000_000)
    store.insert(NewJob(new_id(), "t", f"q{n % 20}", "[]", delay=delays[n % 4], priority=n % 3) for n in range(4_000))
    store.close()
    connection = sqlite3.connect(path)
    connection.execute("select count(*) from rota_queues").fetchall()  # so that all its files are open before a test looks
    if request.param == "analyzed":
        connection.execute("analyze")
    yield connection
    connection.close()


HOT_ON_SQLITE = {**HOT, "first_items": HOT["claim_items"], "claim_items": {**HOT["claim_items"], "rowids": [1, 2]}}


def test_no_hot_query_reads_a_whole_table(database: sqlite3.Connection) -> None:
    for query in HOT_ON_SQLITE:
        bound = {name: bind(name, value) for name, value in HOT_ON_SQLITE[query].items()}
        for statement in query_statements()[query]:
            steps = [row[3] for row in database.execute(f"explain query plan {statement}", bound)]
            pending = "SCAN rota_links USING INDEX rota_links_pending"  # a partial index, of which `exists` reads one entry
            assert not [step for step in steps if step.startswith("SCAN rota_") and step != pending], "\n".join([query, *steps])


@pytest.mark.parametrize(("query", "ranges"), [("merge_queues", 4), ("first_of_queue", 1)])
def test_a_claim_takes_each_queue_in_the_order_of_its_index(database: sqlite3.Connection, query: str, ranges: int) -> None:
    [statement] = query_statements()[query]
    found = database.execute(f"explain query plan {statement}", {"queues": '["q1", "q2"]', "queue": "q1", "limit": 100})
    plan = "\n".join(row[3] for row in found)
    assert plan.count("rota_jobs_ready (queue=?") == ranges, plan
    assert "TEMP B-TREE" not in plan
    assert "SCAN rota_" not in plan
    assert "SCAN j" not in plan


@pytest.mark.parametrize("query", ["next_available", "limits_pending", "plain_claim_status"])
def test_a_claim_does_not_read_every_key_of_a_limit(database: sqlite3.Connection, query: str) -> None:
    [statement] = query_statements()[query]
    found = database.execute(f"explain query plan {statement}", defaultdict(lambda: "[]"))
    plan = "\n".join(row[3] for row in found)
    assert "rota_rooms_opens" in plan, plan
    assert "rota_rooms_1 (name=?)" not in plan, plan


def test_the_insert_without_returning_is_otherwise_the_same() -> None:
    assert [f"{statement}\nreturning 1" for statement in query_statements()["insert_one_no_returning"]] == query_statements()[
        "insert_one"
    ]


def test_failed_jobs_are_found_newest_first_along_their_own_index(database: sqlite3.Connection) -> None:
    bound = dict.fromkeys(("before", "queue", "task", "key", "worker")) | {"limit": 50}
    [statement] = query_statements()["find_failed"]
    assert [row[3] for row in database.execute(f"explain query plan {statement}", bound)] == [
        "SEARCH rota_history USING INDEX rota_history_failed (id<?)"
    ]


def test_a_page_of_jobs_begins_where_the_previous_page_ended(database: sqlite3.Connection) -> None:
    for query in ("find", "scan", "scan_oldest", "scan_scheduled", "scan_owned", "dump_ids"):
        [statement] = query_statements()[query]
        steps = [row[3] for row in database.execute(f"explain query plan {statement}", defaultdict(lambda: "[]"))]
        assert not [step for step in steps if step.startswith(("SCAN rota_", "SCAN j "))], "\n".join([query, *steps])


def test_a_skipped_backlog_is_indexed_by_task_for_as_long_as_it_lasts(tmp_path) -> None:
    def plan() -> str:
        with closing(sqlite3.connect(tmp_path / "jobs.db")) as connection:
            [statement] = query_statements()["first_by_task"]
            return str(connection.execute(f"explain query plan {statement}", defaultdict(lambda: "[]")).fetchall())

    with closing(open_store(f"sqlite:///{tmp_path}/jobs.db")) as store:
        store.insert(NewJob(new_id(), task="paused", queue="q", args="[]") for _ in range(300))
        worker = join(store)
        assert store.claim(ClaimRequest(worker, ("q",), 5, skip_tasks={"q": ("paused",)})) == []
        store.prune({}, limit=1)
        assert plan().count("rota_jobs_ready_by_task (queue=?") == 3
        store.claim(ClaimRequest(worker, ("q",), 300))
        store.prune({}, limit=1)
        assert "by_task" not in plan()
