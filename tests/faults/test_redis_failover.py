"""Redis fails over: workers ask the Sentinels for the new primary, and leave the read-only one."""

from __future__ import annotations

import json
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest
from fleet import Fleet, rows_of, wait_until_joined

from rota import Rota
from rota.errors import StoreUnavailable
from rota.model import State
from support.execution_log import account, starts
from support.patience import PATIENCE
from support.redis_servers import RedisServer, Sentinel, serving
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


@pytest.fixture
def primary() -> Iterator[RedisServer]:
    with serving(listen="tcp") as server:
        yield server


@pytest.fixture
def replica(primary: RedisServer) -> Iterator[RedisServer]:
    with serving(primary=primary) as server:
        eventually(lambda: server.info("replication")["master_link_status"] == "up")
        yield server


@pytest.fixture
def sentinel(primary: RedisServer, replica: RedisServer) -> Iterator[Sentinel]:
    """It watches both, and does not mistake a pause of the machine for a dead primary."""
    sentinel = Sentinel(primary, patience=60_000)
    try:
        sentinel.start()
        eventually(lambda: sentinel.replicas() == 1, within=PATIENCE)
        yield sentinel
    finally:
        sentinel.close()


@pytest.fixture
def url(sentinel: Sentinel) -> str:
    host, port = sentinel.address
    return f"redis+sentinel://{host}:{port}/{sentinel.name}"


def test_workers_continue_on_the_replica_that_took_over(
    app: Rota, fleet: Fleet, primary: RedisServer, replica: RedisServer, sentinel: Sentinel, execution_log: Path
) -> None:
    """What a primary had acknowledged and not yet passed on is lost with it: the last jobs, and none before one that is there.

    Its replica may not know of the last claims and ends either, so the jobs of these run once more.
    """
    workers = [fleet.worker(lease=5, concurrency=4) for _ in range(2)]
    wait_until_joined(workers)
    enqueuer = fleet.program("fault_steady")
    eventually(lambda: starts(execution_log) > 150, within=PATIENCE)
    primary.kill()
    with sentinel.client() as admin:
        admin.execute_command("SENTINEL SET", sentinel.name, "down-after-milliseconds", 2_000)
        eventually(lambda: enqueuer.log.partition("away")[2].split())
        admin.execute_command("SENTINEL SET", sentinel.name, "down-after-milliseconds", 60_000)
    enqueuer.send(signal.SIGTERM)
    assert enqueuer.wait() == 0
    assert replica.info("replication")["role"] == "master"
    acknowledged = enqueuer.log.split().index("away")
    ids = [line for line in enqueuer.log.split() if line != "away"]
    # A Sentinel may doubt the new primary at first, too.
    there = eventually(lambda: {row.id for row in rows_of(app, ids)}, within=PATIENCE)
    lost = [number for number, job in enumerate(ids) if job not in there]
    assert lost == list(range(acknowledged - len(lost), acknowledged))  # the last of those that the first one took
    kept = [job for job in ids if job in there]
    eventually(lambda: all(row.state.final for row in rows_of(app, kept)), within=PATIENCE)
    done = account(app, kept, execution_log, server_crashed=True)
    assert done.states == {State.SUCCEEDED: len(kept)}
    assert set(done.repeated.values()) <= {2}
    for worker in workers:
        worker.send(signal.SIGTERM)
        assert worker.wait() == 0
    assert "Traceback" not in fleet.logs()


@pytest.mark.full
def test_workers_follow_a_requested_failover(
    app: Rota, fleet: Fleet, primary: RedisServer, replica: RedisServer, sentinel: Sentinel, execution_log: Path
) -> None:
    """The first one is there all the time, and comes to be the other's replica: what it took in between is forgotten."""
    ids = [job.id for job in app.named("nap").enqueue_many([(0.04,)] * 400)]
    worker = fleet.worker(lease=30, concurrency=5)
    eventually(lambda: starts(execution_log) > 25)
    with sentinel.client() as admin:
        admin.execute_command("SENTINEL FAILOVER", sentinel.name)
    eventually(lambda: primary.info("replication")["role"] == "slave", within=PATIENCE)
    more = eventually(lambda: app.named("nap").enqueue_many([(0.01,)] * 20))
    ids += [job.id for job in more]
    eventually(lambda: all(row.state.final for row in rows_of(app, ids)), within=PATIENCE)
    done = account(app, ids, execution_log, server_crashed=True)
    assert done.states == {State.SUCCEEDED: len(ids)}
    assert set(done.repeated.values()) <= {2}
    assert replica.info("replication")["role"] == "master"
    worker.send(signal.SIGTERM)
    assert worker.wait() == 0
    assert "Traceback" not in worker.log


def test_workers_wait_while_the_server_is_read_only_and_then_continue(
    fleet: Fleet, primary: RedisServer, replica: RedisServer, execution_log: Path, tmp_path: Path
) -> None:
    url = primary.url()
    with Rota(url) as app:
        go = tmp_path / "go"
        long = app.named("until").enqueue(str(go))
        busy, idle = (
            fleet.program("fault_worker", json.dumps({"lease": 30, "poll": 0.5, "concurrency": slots}), url=url)
            for slots in (1, 4)
        )
        eventually(lambda: starts(execution_log) == 1 and len(app.workers()) == 2)
        replica.promote()
        primary.follow(replica)
        for worker in (busy, idle):
            eventually(lambda worker=worker: "is a read-only replica" in worker.log, within=PATIENCE)
        with pytest.raises(StoreUnavailable, match=r"is a read-only replica .*: point the URL at the primary"):
            app.named("quick").enqueue()
        assert app.get(long.id).status is State.RUNNING  # it is read all the same
        go.touch()
        primary.promote()
        assert long.wait(PATIENCE).status is State.SUCCEEDED
        assert app.named("quick").enqueue().wait(PATIENCE).status is State.SUCCEEDED
        assert account(app, [long.id], execution_log).repeated == {}
        for worker in (busy, idle):
            worker.send(signal.SIGTERM)
            assert worker.wait() == 0
            assert "Traceback" not in worker.log
