"""A SQLite database, its directory or its write-ahead log is deleted or replaced while processes use it."""

from __future__ import annotations

import os
import shutil
import sqlite3
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from rota import Rota, StoreUnavailable
from support import warm
from support.workers import eventually, working

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform == "win32", reason="open files cannot be deleted")]
linux = pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")


@pytest.fixture
def path(tmp_path: Path) -> Path:
    (tmp_path / "data").mkdir()
    return tmp_path / "data" / "jobs.db"


@pytest.fixture
def web(path: Path) -> Iterator[Rota]:
    with Rota(f"sqlite:///{path}") as app:
        app.send("old")
        yield app


def in_process(code: str, *arguments: object) -> subprocess.CompletedProcess[str]:
    return warm.run([sys.executable, "-c", code, *map(str, arguments)], capture_output=True, text=True, check=False)


def send_from_new_process(path: Path, task: str) -> subprocess.CompletedProcess[str]:
    """Exits without closing, so that the job stays in the write-ahead log."""
    return in_process("import os, sys, rota; rota.Rota(sys.argv[1]).send(sys.argv[2]); os._exit(0)", f"sqlite:///{path}", task)


def tasks_in(path: Path) -> list[str]:
    with closing(sqlite3.connect(path)) as connection:
        assert connection.execute("pragma integrity_check").fetchall() == [("ok",)]
    with Rota(f"sqlite:///{path}", journal="kept") as app:
        return sorted(job.task for job in app.jobs())


def delete(path: Path, *suffixes: str) -> None:
    for suffix in suffixes or ("", "-wal", "-shm"):
        Path(f"{path}{suffix}").unlink()


def backup_with(path: Path, task: str, journal: str = "wal") -> Path:
    backup = path.with_name("backup.db")
    with Rota(f"sqlite:///{backup}", journal=journal) as app:
        app.send(task)
    return backup


@pytest.mark.parametrize("whole_directory", [False, True])
def test_enqueue_raises_until_a_deleted_database_is_back(web: Rota, path: Path, whole_directory: bool) -> None:
    shutil.rmtree(path.parent) if whole_directory else delete(path)
    for _ in range(2):
        with pytest.raises(StoreUnavailable, match=r"jobs\.db was deleted while in use"):
            web.send("refused")
    path.parent.mkdir(exist_ok=True)
    send_from_new_process(path, "new")
    web.send("later")
    web.close()
    assert tasks_in(path) == ["later", "new"]


@pytest.mark.parametrize("journal", ["wal", "delete"])
def test_a_restore_by_rename_is_not_mixed_with_the_old_log(path: Path, journal: str, caplog: pytest.LogCaptureFixture) -> None:
    with Rota(f"sqlite:///{path}", journal=journal) as web:
        web.send("old")
        backup_with(path, "restored", journal).replace(path)
        web.send("later")
    assert tasks_in(path) == ["later", "restored"]
    assert "jobs.db was deleted or replaced" in caplog.text


def test_a_database_that_is_moved_aside_keeps_its_jobs(web: Rota, path: Path) -> None:
    aside = path.rename(path.with_name("aside.db"))
    web.close()
    assert tasks_in(aside) == ["old"]


@pytest.mark.parametrize("suffixes", [("-wal",), ("-shm",), ("-wal", "-shm")])
def test_no_job_is_lost_with_a_deleted_log(web: Rota, path: Path, suffixes: tuple[str, ...]) -> None:
    with Path(f"{path}-shm").open("rb") as old_index:  # held open, so that its inode is not reused
        delete(path, *suffixes)
        web.send("later")
        assert not os.path.samestat(os.fstat(old_index.fileno()), Path(f"{path}-shm").stat())
    assert send_from_new_process(path, "new").stderr == ""
    web.close()
    assert tasks_in(path) == ["later", "new", "old"]


@pytest.mark.parametrize(("suffixes", "left"), [((), ["new"]), (("-shm",), ["new", "old"])])
def test_closing_a_stale_connection_spares_the_new_log(
    web: Rota, path: Path, suffixes: tuple[str, ...], left: list[str]
) -> None:
    delete(path, *suffixes)
    assert send_from_new_process(path, "new").stderr == ""
    web.close()
    assert tasks_in(path) == left


@linux
@pytest.mark.parametrize("restore", [True, False])
def test_a_new_process_refuses_to_pair_a_database_with_the_wrong_log(web: Rota, path: Path, restore: bool) -> None:
    backup_with(path, "restored").replace(path) if restore else delete(path, "-wal", "-shm")
    assert "cannot be opened safely" in send_from_new_process(path, "refused").stderr
    web.close()
    assert tasks_in(path) == ["restored" if restore else "old"]


OPENER = """
import os, sys, rota
from rota.stores.sqlite.engine import FileEngine
path, step, *suffixes = sys.argv[1:]
original = getattr(FileEngine, step)

def then_delete(*args):
    result = original(*args)
    setattr(FileEngine, step, original)
    for suffix in suffixes:
        os.unlink(path + suffix)
    return result

setattr(FileEngine, step, then_delete)
app = rota.Rota(f"sqlite:///{path}")
try:
    print(app.send("opener").task, flush=True)
except rota.StoreUnavailable:
    pass
os._exit(0)
"""


@linux
@pytest.mark.parametrize("step", ["_check_pairing", "_connect", "_prepare"])
@pytest.mark.parametrize("suffixes", [("-wal",), ("-wal", "-shm")])
def test_no_accepted_job_is_lost_with_a_log_that_is_deleted_while_a_process_opens_it(
    web: Rota, path: Path, step: str, suffixes: tuple[str, ...]
) -> None:
    opener = in_process(OPENER, path, step, *suffixes)
    assert opener.stderr == ""
    web.send("later")
    web.close()
    assert {"old", "later", *opener.stdout.split()} <= set(tasks_in(path))


@linux
def test_a_leftover_descriptor_of_a_log_that_was_removed_normally_is_no_conflict(web: Rota, path: Path) -> None:
    """A forked process has one if its parent had a connection of its own open."""
    with Path(f"{path}-wal").open("rb"):
        web.close()
        web.send("later")
        assert send_from_new_process(path, "new").stderr == ""
    web.close()
    assert tasks_in(path) == ["later", "new", "old"]


@linux
def test_two_apps_of_one_process_both_reopen(web: Rota, path: Path) -> None:
    with Rota(web.url) as other:
        other.send("other")
        delete(path, "-wal", "-shm")
        web.send("first")
        other.send("second")
    web.close()
    assert tasks_in(path) == ["first", "old", "other", "second"]


def test_enqueue_raises_if_the_file_is_deleted_during_its_transaction(web: Rota, path: Path) -> None:
    @web.task
    def count(n: int) -> None: ...

    def arguments() -> Iterator[tuple[int]]:
        yield from ((n,) for n in range(12_000))
        delete(path)

    with pytest.raises(StoreUnavailable, match="during a write"):
        count.enqueue_many(arguments())


@linux
def test_the_callers_connection_to_a_deleted_file_is_refused(web: Rota, path: Path) -> None:
    with closing(sqlite3.connect(path, isolation_level=None)) as stale:
        web.named("before").using(connection=stale).enqueue()
        delete(path)
        send_from_new_process(path, "new")
        with pytest.raises(StoreUnavailable, match="still uses the old one"):
            web.named("refused").using(connection=stale).enqueue()
    with closing(sqlite3.connect(path, isolation_level=None)) as fresh:
        web.named("later").using(connection=fresh).enqueue()
    assert tasks_in(path) == ["later", "new"]


@linux
def test_the_callers_connection_to_a_renamed_file_is_refused(web: Rota, path: Path) -> None:
    backup = backup_with(path, "restored")
    with closing(sqlite3.connect(path, isolation_level=None)) as stale:
        web.named("before").using(connection=stale).enqueue()
        path.rename(path.with_name("old.db"))
        backup.rename(path)
        with pytest.raises(StoreUnavailable, match="still uses the old one"):
            web.named("refused").using(connection=stale).enqueue()
    with closing(sqlite3.connect(path, isolation_level=None)) as fresh:
        web.named("later").using(connection=fresh).enqueue()
    assert tasks_in(path) == ["later", "restored"]


WRITER = """
import sys, rota
with rota.Rota(sys.argv[1]) as app:
    print(app.send("task").id, flush=True)
    input()
    accepted = 1
    while accepted < 300:
        try:
            print(app.send("task").id, flush=True)
            accepted += 1
        except rota.StoreUnavailable:
            pass
"""


@linux
@pytest.mark.slow
@pytest.mark.parametrize("suffixes", [("-wal",), ("-shm",), ("-wal", "-shm")])
def test_busy_writers_recover_from_a_deleted_log(web: Rota, path: Path, suffixes: tuple[str, ...]) -> None:
    command = [sys.executable, "-c", WRITER, web.url]
    writers = [warm.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) for _ in range(3)]
    try:
        accepted = [writer.stdout.readline().strip() for writer in writers]  # each has the files open
        for writer in writers:
            writer.stdin.write("go\n")
            writer.stdin.flush()
        eventually(lambda: len(web.jobs(limit=100)) == 100)
        delete(path, *suffixes)
        accepted += [id for writer in writers for id in writer.communicate(timeout=60)[0].split()]
    finally:
        for writer in writers:
            writer.kill()
    assert len(web.store.get(accepted)) == 900


def test_a_worker_logs_the_deletion_and_serves_the_new_file(path: Path, caplog: pytest.LogCaptureFixture) -> None:
    with Rota(f"sqlite:///{path}") as app:
        ran = threading.Event()
        app.task(name="new", queue="default", priority=7)(ran.set)
        with working(app):
            eventually(app.workers)
            delete(path)
            eventually(lambda: "was deleted or replaced" in caplog.text)
            send_from_new_process(path, "new")
            assert ran.wait(30)
            assert eventually(lambda: app.store.declared("new")).priority == 7


@pytest.mark.slow
def test_a_job_that_a_restored_backup_shows_as_running_is_run_again(path: Path) -> None:
    backup = path.with_name("backup.db")
    runs = []
    with Rota(f"sqlite:///{path}") as app:

        @app.task
        def snapshot() -> None:
            runs.append(1)
            if len(runs) == 1:
                with closing(sqlite3.connect(path)) as source, closing(sqlite3.connect(backup)) as target:
                    source.backup(target)

        later = app.task(name="later")(lambda: None)
        with working(app):
            snapshot.enqueue().wait(30)
            later.enqueue().wait(30)  # or the worker may still be in the first outcome's write, and repeat it in the backup
            backup.replace(path)
            eventually(lambda: len(runs) == 2, 30)


@pytest.mark.parametrize(("journal", "synchronous"), [("wal", 2), ("delete", 3)])
def test_an_enqueue_is_fully_synced_in_every_journal_mode(path: Path, journal: str, synchronous: int) -> None:
    with Rota(f"sqlite:///{path}", journal=journal) as app:
        task = app.task(name="task")(lambda: None)
        for _ in range(2):  # the claim in between lowers the setting
            task.enqueue()
            writer = app.store._database._engine._writer  # type: ignore[attr-defined]
            assert writer.execute("pragma synchronous").fetchone() == (synchronous,)
            assert writer.execute("pragma fullfsync").fetchone() == (1,)
            app.run_one()
