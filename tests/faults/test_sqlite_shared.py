"""One SQLite file, many processes, other writers, and a disk that fills up."""

from __future__ import annotations

import json
import resource
import sqlite3
import threading
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path

import pytest
from fleet import Fleet, wait_until_joined

from rota import Rota
from rota.errors import StoreUnavailable
from rota.model import State
from support.capabilities import small_disk
from support.execution_log import account, starts
from support.patience import PATIENCE
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    return tmp_path


@pytest.fixture
def url(folder: Path) -> str:
    return f"sqlite:///{folder / 'jobs.db'}"


def test_many_processes_and_a_slow_writer_share_a_file_without_an_error(app: Rota, fleet: Fleet, execution_log: Path) -> None:
    app.store.open()
    wait_until_joined([fleet.worker() for _ in range(2)])
    writer = fleet.program("fault_writer", "2.0")
    eventually(lambda: "locked" in writer.log)
    enqueuers = [fleet.program("fault_enqueuer", "2.0") for _ in range(2)]
    for enqueuer in enqueuers:
        assert enqueuer.wait(240) == 0, enqueuer.log
    reports = [json.loads(enqueuer.log.splitlines()[-1]) for enqueuer in enqueuers]
    ids = [job for each in reports for job in each["ids"]]
    assert writer.alive, writer.log
    writer.kill()
    eventually(lambda: app.stats().states[State.SUCCEEDED] >= len(ids), within=PATIENCE)
    done = account(app, ids, execution_log)
    assert (done.states, done.repeated) == ({State.SUCCEEDED: len(ids)}, {})
    assert "Traceback" not in fleet.logs()
    assert "the store is unavailable" not in fleet.logs()


@pytest.mark.parametrize("lock", ["immediate", "exclusive", "deferred"])
def test_creating_the_tables_waits_for_another_programs_lock(folder: Path, url: str, lock: str) -> None:
    """The first connection changes the journal's mode, for which SQLite itself does not wait."""
    with closing(sqlite3.connect(folder / "jobs.db", isolation_level=None, check_same_thread=False)) as other:
        other.execute("create table own (x integer)")
        other.execute(f"begin {lock}")
        other.execute("select * from own" if lock == "deferred" else "insert into own values (1)").fetchall()
        ending = threading.Timer(0.3, lambda: other.execute("commit"))
        ending.start()
        with Rota(url) as app:
            assert app.send("quick").refresh().status is State.QUEUED
            assert app.stats().facts["journal"] == "wal"
        ending.join()


class TestFullDisk:
    @pytest.fixture
    def folder(self, tmp_path: Path) -> Iterator[Path]:
        """A file system of 20 MB, where there is the right to mount one."""
        mount_point = tmp_path / "small"
        mount_point.mkdir()
        with small_disk(mount_point, 20):
            yield mount_point

    def test_outcomes_wait_for_disk_space_and_few_lines_are_logged(
        self, app: Rota, fleet: Fleet, execution_log: Path, folder: Path, tmp_path: Path
    ) -> None:
        go = tmp_path / "go"
        jobs = app.named("until").enqueue_many([(str(go),)] * 4)
        waiting = app.named("quick").enqueue_many([()] * 50)
        worker = fleet.worker(lease=60)
        eventually(lambda: starts(execution_log) == 4)

        with filled(folder) if folder.is_mount() else limited([0, worker.pid]):
            lines_before = worker.log.count("\n")
            with pytest.raises(StoreUnavailable, match="disk is full"):
                for _ in range(1_000):
                    app.named("until").enqueue("x" * 10_000)
            assert ("disk-full" in [problem.name for problem in app.check()]) == folder.is_mount()
            go.touch()
            eventually(lambda: "disk is full" in worker.log)
            threading.Event().wait(4.0)
            assert worker.alive
            assert worker.log.count("\n") - lines_before < 50, worker.log
            assert "Traceback" not in worker.log
        eventually(lambda: all(job.refresh().status is State.SUCCEEDED for job in [*jobs, *waiting]), within=PATIENCE)
        assert account(app, [job.id for job in [*jobs, *waiting]], execution_log).repeated == {}


@contextmanager
def filled(folder: Path) -> Iterator[None]:
    """A file system without room, until the end of the block."""
    ballast = folder / "ballast"
    with ballast.open("wb", buffering=0) as file:
        size = 1 << 20
        while size:
            try:
                file.write(b"x" * size)
            except OSError:
                size //= 2
    yield
    ballast.unlink()


@contextmanager
def limited(processes: Sequence[int]) -> Iterator[None]:
    """Processes whose files may not grow, until the end of the block: what is nearest to a full disk without special rights."""
    former = resource.getrlimit(resource.RLIMIT_FSIZE)
    for process in processes:
        resource.prlimit(process, resource.RLIMIT_FSIZE, (1 << 16, former[1]))
    yield
    for process in processes:
        resource.prlimit(process, resource.RLIMIT_FSIZE, former)
