"""The hand-over of a key's unread messages has no statement or write for each message."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from pathlib import Path

from rota.model import Succeeded
from rota.stores import open_store
from rota.stores.base import Store
from rota.stores.sql.store import SqlStore
from rota.stores.sqlite.database import SqliteDatabase
from rota.stores.sqlite.engine import FileEngine
from rota.testing.contract.dependencies.helpers import settle
from rota.testing.contract.helpers import claim, finish, join
from rota.testing.contract.messages.envelopes import send
from rota.testing.contract.messages.inbox import unread
from support.redis_servers import serving

SHORT, LONG = 3, 40


def hand_over(store: Store, backlog: int, count: Callable[[], int]) -> int:
    """Return by how much `count` rises when a job ends without having read any of its messages."""
    worker, key = join(store), str(backlog)
    for value in range(backlog):
        send(store, value, str(value), key=key, queue=key)
    [job] = claim(store, worker, queues=(key,))
    before = count()
    finish(store, worker, job, Succeeded())
    settle(store)
    work = count() - before
    [successor] = claim(store, worker, queues=(key,))
    assert unread(store, successor.id)[:2] == ["1", "2"]
    return work


def test_sqlite_moves_a_backlog_with_a_fixed_number_of_statements(tmp_path: Path) -> None:
    with closing(open_store(f"sqlite:///{tmp_path / 'jobs.db'}")) as store:
        join(store)
        assert isinstance(store, SqlStore)
        assert isinstance(store._database, SqliteDatabase)
        assert isinstance(store._database._engine, FileEngine)
        assert store._database._engine._writer is not None
        statements: list[str] = []
        store._database._engine._writer.set_trace_callback(statements.append)
        short, long = (hand_over(store, backlog, lambda: len(statements)) for backlog in (SHORT, LONG))
    assert long < short + LONG - SHORT


def test_redis_moves_a_backlog_without_writing_it_again() -> None:
    """The append-only file has every write of a script. Without fsync, the server writes the file before it replies."""
    with (
        serving(appendonly="yes", appendfsync="no") as server,
        server.client() as client,
        closing(open_store(server.url())) as store,
    ):
        short, long = (hand_over(store, backlog, lambda: client.info()["aof_current_size"]) for backlog in (SHORT, LONG))
    assert long < 2 * short
