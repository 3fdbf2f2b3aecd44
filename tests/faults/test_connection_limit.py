"""Many workers on a server with few connections: each needs a few of its own, however many slots it has, and waits for them."""

from __future__ import annotations

import signal
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import psycopg
import pytest
from fleet import Fleet

from rota import Rota
from rota.model import State
from support.execution_log import account, starts
from support.patience import PATIENCE
from support.postgres_servers import PostgresServer
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

WORKERS, SLOTS = 2, 20
EACH = 5
"""The most connections of a worker whose bodies use none."""
OWN = 4
"""Those of the test."""


@pytest.fixture
def small_server() -> Iterator[PostgresServer]:
    """A server with room for the workers, the test and an administrator."""
    server = PostgresServer(max_connections=str(WORKERS * EACH + OWN))
    try:
        server.start()
        yield server
    finally:
        server.close()


def test_workers_that_start_at_once_on_a_full_server_wait_and_then_share_it(
    small_server: PostgresServer, tmp_path: Path, execution_log: Path
) -> None:
    go = tmp_path / "go"
    with Rota(small_server.url(application_name="test")) as app, ExitStack() as others:
        fleet = Fleet(tmp_path, small_server.url(), execution_log)
        others.callback(fleet.close)
        jobs = app.named("until").enqueue_many([(str(go),)] * WORKERS * SLOTS)
        with ExitStack() as crowd:
            with pytest.raises(psycopg.OperationalError):
                while True:
                    crowd.enter_context(small_server.connect())
            workers = [fleet.worker(concurrency=SLOTS, lease=30) for _ in range(WORKERS)]
            eventually(lambda: all("the store is unavailable" in worker.log for worker in workers))
            assert all(worker.alive for worker in workers)
        eventually(lambda: starts(execution_log) == WORKERS * SLOTS, within=PATIENCE)
        assert sum(" rota: " in activity for activity in small_server.backends().values()) <= WORKERS * EACH
        go.touch()
        eventually(lambda: app.stats().states[State.SUCCEEDED] == len(jobs), within=PATIENCE)
        done = account(app, [job.id for job in jobs], execution_log)
        assert (done.starts, done.repeated) == (len(jobs), {})
        assert "Traceback" not in fleet.logs()


def test_more_workers_than_the_server_has_connections_do_not_block_each_other(tmp_path: Path, execution_log: Path) -> None:
    """Each that works has all it needs, and each that waits has nothing; who goes is followed by one that waited."""
    fitting, waiting = 1, 4
    server = PostgresServer(max_connections=str(fitting * EACH + OWN))
    with ExitStack() as end:
        end.callback(server.close)
        server.start()
        app = end.enter_context(Rota(server.url(application_name="test")))
        fleet = Fleet(tmp_path, server.url(), execution_log)
        end.callback(fleet.close)
        go = tmp_path / "go"
        jobs = app.named("until").enqueue_many([(str(go),)] * (fitting + waiting) * SLOTS)
        workers = [fleet.worker(concurrency=SLOTS, lease=30) for _ in range(fitting + waiting)]
        eventually(lambda: starts(execution_log) >= fitting * SLOTS, within=PATIENCE)
        eventually(lambda: any("has too many connections" in worker.log for worker in workers))
        eventually(lambda: all(worker.log for worker in workers))  # so that each is far enough to heed a signal
        assert all(worker.alive for worker in workers)
        go.touch()
        eventually(lambda: app.stats().states[State.SUCCEEDED] == len(jobs), within=PATIENCE)
        for worker in workers:
            worker.send(signal.SIGTERM)
        assert [worker.wait() for worker in workers] == [0] * len(workers)
        done = account(app, [job.id for job in jobs], execution_log)
        assert (done.starts, done.repeated) == (len(jobs), {})
        assert "Traceback" not in fleet.logs()
