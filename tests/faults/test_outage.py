"""Postgres or Redis becomes unavailable: workers wait, reconnect, and neither lose nor repeat a job."""

from __future__ import annotations

import signal
import threading
import time
from pathlib import Path

import pytest
from fleet import Fleet, all_final, ended

from rota import Rota
from rota.errors import StoreUnavailable
from rota.model import State
from support.execution_log import account, starts
from support.patience import PATIENCE
from support.postgres_servers import PostgresServer
from support.redis_servers import RedisServer
from support.workers import eventually

pytestmark = pytest.mark.timeout(300)

Server = PostgresServer | RedisServer


@pytest.fixture(params=["disposable_postgres", "disposable_redis"], ids=["postgres", "redis"])
def server(request: pytest.FixtureRequest) -> Server:
    found: Server = request.getfixturevalue(request.param)
    return found


@pytest.fixture
def url(server: Server) -> str:
    return server.url()


@pytest.mark.slow(unless="redis")
def test_a_connection_lost_as_a_task_function_returns_does_not_lose_its_outcome(
    app: Rota, fleet: Fleet, server: Server, execution_log: Path
) -> None:
    ids = [job.id for job in app.named("cut").enqueue_many([(server.url(),)] * 10)]
    worker = fleet.worker(lease=30, concurrency=1)  # one after the other: a second body's own connection would be cut as well
    eventually(lambda: all_final(app, ids), within=PATIENCE)
    done = account(app, ids, execution_log)
    assert (done.states, done.repeated) == ({State.SUCCEEDED: 10}, {})
    assert "its outcome is not recorded" not in worker.log


@pytest.mark.full(unless="postgres")
@pytest.mark.slow
def test_an_outage_is_waited_out_quietly(app: Rota, fleet: Fleet, server: Server, execution_log: Path, tmp_path: Path) -> None:
    go = tmp_path / "go"
    busy_job = app.named("until").enqueue(str(go))
    busy = fleet.worker(lease=60, concurrency=1)
    eventually(lambda: starts(execution_log) == 1)
    waiting = app.named("quick").enqueue()
    idle, leaving = fleet.worker(lease=60), fleet.worker(lease=60, shutdown_timeout=2.0)
    assert waiting.wait(PATIENCE).status is State.SUCCEEDED
    eventually(lambda: len(app.workers()) == 3)
    memory = idle.memory()
    line_counts = {worker: worker.log.count("\n") for worker in (busy, idle)}

    server.kill()
    down = time.monotonic()
    with pytest.raises(StoreUnavailable, match=r"cannot be reached .*: check that it is running"):
        app.named("quick").enqueue()
    assert time.monotonic() - down < 20  # a store that is slow is waited for longer
    go.touch()  # the busy one's body ends with nowhere to write it
    eventually(lambda: "the store is unavailable" in leaving.log)
    leaving.send(signal.SIGTERM)
    assert leaving.wait() == 0, leaving.log
    threading.Event().wait(max(0.0, down + 5 - time.monotonic()))
    assert busy.alive
    assert idle.alive
    for worker, lines in line_counts.items():
        assert worker.log.count("\n") - lines < 60, worker.log
        assert "Traceback" not in worker.log
    assert idle.memory() - memory < 20_000_000
    server.start()

    assert busy_job.wait(PATIENCE).status is State.SUCCEEDED
    more = app.named("auntil").enqueue(str(tmp_path / "never"))
    eventually(lambda: starts(execution_log) == 3)
    more.cancel()  # which is heard, like all else
    assert more.wait(PATIENCE).status is State.CANCELLED
    assert ended([busy, idle])
    done = account(app, [busy_job.id, waiting.id], execution_log)
    assert (done.states, done.repeated) == ({State.SUCCEEDED: 2}, {})


@pytest.mark.slow
def test_a_worker_started_before_its_server_works_once_the_server_is_up(fleet: Fleet, server: Server, url: str) -> None:
    server.stop()
    worker, other = fleet.worker(), fleet.worker()
    eventually(lambda: all("the store is unavailable" in each.log for each in (worker, other)))
    other.send(signal.SIGTERM)
    assert other.wait() == 0
    server.start()
    with Rota(url) as app:
        assert app.named("quick").enqueue().wait(PATIENCE).status is State.SUCCEEDED
