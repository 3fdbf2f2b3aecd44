"""Behaviour specific to SQLite: the file, its locks, its write-ahead log, and the processes that share it."""

from __future__ import annotations

import gc
import os
import sqlite3
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path
from types import SimpleNamespace

import pytest

from rota import Rota
from rota._utils.clock import SECOND
from rota._utils.ids import new_id
from rota.errors import ConfigError, SchemaMismatch, StoreError, StoreUnavailable
from rota.model import ClaimRequest, Completion, NewJob, State, Succeeded, TransferLock, WorkerRow
from rota.stores import open_store
from rota.stores.base import Store
from rota.stores.base.dialect import Params, Row
from rota.stores.sql import queries
from rota.stores.sql.database import RunQuery
from rota.stores.sql.store import SqlStore
from rota.stores.sqlite import filesystem, transfer_lock
from rota.stores.sqlite.database import SqliteDatabase
from rota.stores.sqlite.engine import FileEngine
from rota.stores.sqlite.memory import MemoryEngine
from rota.testing.contract.channel_helpers import notified
from support import warm
from support.workers import eventually, working


def job(**fields: object) -> NewJob:
    return NewJob(new_id(), task="t", queue="q", args="[]", **fields)  # type: ignore[arg-type]


def worker(store: Store) -> str:
    row = WorkerRow(new_id(), name="w", host="h", pid=1, queues=None, tasks=[], concurrency=1, lease=60 * SECOND, version="1")
    store.join(row)
    return row.id


def engine_of(store: Store) -> FileEngine:
    assert isinstance(store, SqlStore)
    assert isinstance(store._database, SqliteDatabase)
    assert isinstance(store._database._engine, FileEngine)
    return store._database._engine


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "jobs.db"


@pytest.fixture
def url(path: Path) -> str:
    return f"sqlite:///{path}"


@pytest.fixture
def store(url: str) -> Iterator[Store]:
    store = open_store(url)
    store.open()
    yield store
    store.close()


def test_a_missing_directory_is_named(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match=r"there is no directory .*nowhere"):
        open_store(f"sqlite:///{tmp_path}/nowhere/jobs.db")


def test_a_path_to_a_directory_is_refused(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match="is a directory"):
        open_store(f"sqlite:///{tmp_path}")


def test_a_file_that_is_not_a_database_is_reported(path: Path, url: str) -> None:
    path.write_bytes(b"not a database, but long enough to be looked at" * 100)
    store = open_store(url)
    with pytest.raises(StoreError, match=r"jobs\.db is corrupt or not a SQLite file"):
        store.open()
    assert path.read_bytes().startswith(b"not a database")


def test_tables_of_a_newer_rota_are_refused(path: Path, url: str, store: Store) -> None:
    store.close()
    connection = sqlite3.connect(path)
    connection.execute("insert into rota_migrations values (999, 'later', 1, 999)")
    connection.commit()
    connection.close()
    with pytest.raises(SchemaMismatch, match="version 999"):
        open_store(url).open()


@pytest.mark.parametrize(("point", "kind"), [("/mnt/share", "nfs4"), ("/mnt", "fuse.sshfs"), ("/", "ext4")])
def test_the_file_system_is_that_of_the_nearest_mount(monkeypatch: pytest.MonkeyPatch, point: str, kind: str) -> None:
    table = [("/", "rootfs"), (point, kind), ("/mnt/shared", "xfs")]
    mounts = [SimpleNamespace(mountpoint=mountpoint, fstype=fstype) for mountpoint, fstype in table]
    monkeypatch.setattr("psutil.disk_partitions", lambda **_: mounts)
    assert filesystem.file_system(Path("/mnt/share/jobs.db")) == kind


def test_a_file_on_a_network_file_system_is_warned_of_or_refused(
    path: Path, url: str, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(filesystem, "file_system", lambda path: "nfs4")
    with pytest.raises(ConfigError, match=r"jobs\.db is on a network or shared file system \(nfs4\).*move it"):
        open_store(url, network="refuse")
    with Rota(url) as app:
        [warned] = [problem.text for problem in app.check()]
        assert "(nfs4)" in warned
        with working(app):
            eventually(lambda: warned in caplog.text)


@pytest.mark.parametrize("kind", ["fakeowner", "ceph", "lustre"])
def test_docker_desktop_bind_mounts_and_cluster_file_systems_cause_a_warning(path: Path, monkeypatch, kind: str) -> None:
    monkeypatch.setattr(filesystem, "file_system", lambda path: kind)
    assert f"({kind})" in filesystem.warning(path)


def test_the_store_works_without_a_write_ahead_log(path: Path, url: str) -> None:
    store = open_store(url, journal="delete")
    [added] = store.insert([job()])
    assert [claimed.id for claimed in store.claim(ClaimRequest(worker(store), ("q",), 1))] == [added.id]
    assert store.health().facts["journal"] == "delete"
    assert not Path(f"{path}-wal").exists()
    store.close()


CREATE = """
import sys
from rota import Rota

print(flush=True)
sys.stdin.read()
with Rota(sys.argv[1]) as app:
    app.send("t")
"""


@pytest.mark.slow
def test_ten_processes_can_create_the_file_at_once(url: str, store: Store) -> None:
    store.close()
    path = Path(url.removeprefix("sqlite:///"))
    for file in path.parent.glob("jobs.db*"):
        file.unlink()
    with ExitStack() as stack:
        command = [sys.executable, "-c", CREATE, url]
        makers = [stack.enter_context(warm.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)) for _ in range(10)]
        for maker in makers:
            maker.stdout.readline()
        for maker in makers:
            maker.stdin.close()
    assert [maker.returncode for maker in makers] == [0] * 10
    assert [count.jobs for count in store.counts()] == [10]


def test_a_lock_held_for_too_long_is_reported(path: Path, url: str, store: Store) -> None:
    hurried = open_store(url, patience=0.05)
    hurried.open()
    other = sqlite3.connect(path, isolation_level=None)
    other.execute("begin immediate")
    with pytest.raises(StoreUnavailable, match=r"locked by another connection for 0\.05 s: .*enqueue through its connection"):
        hurried.insert([job()])
    assert hurried.claim(ClaimRequest("w", ("q",), 1)) == []  # looking takes no lock
    other.close()
    hurried.insert([job()])
    hurried.close()


def test_an_idle_claim_and_promotion_write_nothing(store: Store) -> None:
    me = worker(store)
    channel = store.open_channel()
    notified(channel, 0)
    assert store.claim(ClaimRequest(me, ("q",), 10)) == []
    assert store.promote(10).count == 0
    assert store.rescue(10).lost == []
    store.set_idle(me, True)
    assert not notified(channel, 0)
    channel.close()


def test_a_full_disk_refuses_clearly_and_loses_nothing(store: Store) -> None:
    me = worker(store)
    store.insert([job() for _ in range(10)])
    claimed = store.claim(ClaimRequest(me, ("q",), 10))
    writer = engine_of(store)._writer
    assert writer is not None
    [pages] = writer.execute("pragma page_count").fetchone()
    writer.execute(f"pragma max_page_count = {pages}")
    with pytest.raises(StoreUnavailable, match=r"the disk is full.*jobs\.db"):
        store.insert([job(), NewJob(new_id(), "t", "q", "[" + "1," * 500_000 + "1]")])
    assert [count.state for count in store.counts()] == [State.RUNNING]
    writer.execute("pragma max_page_count = 1000000")
    completions = [Completion(each.id, each.claim, Succeeded()) for each in claimed]
    assert len(store.finish(me, completions).counted) == 10


@pytest.mark.slow
def test_the_write_ahead_log_shrinks_after_a_long_reader_closes(path: Path, store: Store) -> None:
    reader = sqlite3.connect(path, isolation_level=None)
    reader.execute("begin")
    reader.execute("select count(*) from rota_jobs").fetchone()
    store.insert(NewJob(new_id(), "t", "q", "x" * 50_000) for _ in range(2_400))
    log = Path(f"{path}-wal")
    assert log.stat().st_size > 100 << 20
    reader.close()
    for _ in range(3):
        store.insert([job()])
    assert log.stat().st_size <= 64 << 20


def test_large_jobs_are_claimed_alongside_small_ones(store: Store) -> None:
    me = worker(store)
    sizes = [10, 70_000, 65_530, 2_000_000, 5]
    store.insert([NewJob(new_id(), "t", "q", '"' + "é" * size + '"') for size in sizes])
    assert [len(claimed.args) - 2 for claimed in store.claim(ClaimRequest(me, ("q",), 10))] == sizes


@pytest.mark.slow
def test_a_forked_child_reopens_the_file(url: str) -> None:
    code = f"""if True:
        import os
        from rota._utils.ids import new_id
        from rota.model import NewJob
        from rota.stores import open_store
        store = open_store({url!r})
        store.insert([NewJob(new_id(), "t", "q", "[]")])
        child = os.fork()
        store.insert([NewJob(new_id(), "t", "q", "[]")])
        if not child:
            os._exit(0)
        assert os.waitpid(child, 0)[1] == 0
        store.insert([NewJob(new_id(), "t", "q", "[]")])
        print([count.jobs for count in store.counts()])
    """
    done = warm.run([sys.executable, "-c", code], capture_output=True, text=True, check=False)
    assert done.stdout.strip() == "[4]", done.stderr


def test_a_copy_of_a_store_works_after_the_original_is_closed(url: str) -> None:
    store = open_store(url)
    clone = store.clone()
    clone.open()
    store.close()
    clone.insert([job()])
    clone.close()
    assert not [fd for fd in Path("/proc/self/fd").iterdir() if os.path.realpath(fd).startswith(url.removeprefix("sqlite:///"))]


def test_the_printed_schema_leaves_no_migration_pending(path: Path) -> None:
    store = open_store(f"sqlite:///{path}")
    with closing(sqlite3.connect(path)) as connection:
        for _name, text in store.schema():
            connection.executescript(text)
    assert store.migrate() == []
    store.close()


def test_a_store_in_memory_has_the_tables_indexes_and_triggers_of_a_file(path: Path, store: Store) -> None:
    def contents(connection: sqlite3.Connection) -> list[object]:
        schema = connection.execute("select type, name, sql from sqlite_master order by name").fetchall()
        return schema + connection.execute("select version, name, needs from rota_migrations").fetchall()

    with closing(sqlite3.connect(path)) as file, closing(MemoryEngine()) as memory:
        assert memory.ready(auto_migrate=True) == [name for _, name, _ in queries.migrations("sqlite")]
        assert memory.read_transaction(lambda cursor: contents(cursor._connection)) == contents(file)


def test_migrate_also_reports_the_migrations_that_ran_on_opening(path: Path) -> None:
    store = open_store(f"sqlite:///{path}")
    assert store.migrate() == [name for _, name, _ in queries.migrations("sqlite")]
    assert store.migrate() == []
    store.close()


def test_checking_whether_the_file_exists_does_not_create_it(path: Path) -> None:
    store = open_store(f"sqlite:///{path}")
    assert not store.exists()
    assert not path.exists()
    store.open()
    assert store.exists()
    store.close()


def test_reading_a_transfer_lock_does_not_fail_if_it_is_released_meanwhile(
    path: Path, url: str, store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It is taken off just when the look knows that it is there, and has not read it."""
    lock = TransferLock("a move", source=url, target="sqlite:////there.db", at=1, leaving=True)
    store.acquire_transfer_lock(lock)
    look = transfer_lock.current

    def meanwhile(run: RunQuery) -> TransferLock | None:
        def between(query: str, params: Params) -> list[Row]:
            found = run(query, params)
            if query == "has_transfer_lock":
                other.execute("drop table rota_seal")
            return found

        monkeypatch.undo()
        return look(between)

    with closing(sqlite3.connect(path)) as other:
        monkeypatch.setattr(transfer_lock, "current", meanwhile)
        assert store.transfer_lock() in (lock, None)
        assert store.transfer_lock() is None


@pytest.mark.parametrize("url", ["memory://", "sqlite:///jobs.db"])
def test_an_app_that_is_dropped_unclosed_gives_no_warning(url: str, tmp_path: Path, monkeypatch, recwarn) -> None:
    monkeypatch.chdir(tmp_path)
    Rota(url).send("report")
    gc.collect()
    assert [str(warning.message) for warning in recwarn] == []
