"""Jobs that Redis delivers directly to idle workers still run, whatever happens to those workers."""

from __future__ import annotations

import signal
from collections.abc import Callable
from pathlib import Path

import pytest
from fleet import SHORT_LEASE, Fleet, all_final, ended

from rota import Rota
from rota.model import State
from support.execution_log import account, starts
from support.patience import PATIENCE
from support.redis_servers import RedisServer
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

Harm = Callable[[RedisServer], object]


@pytest.fixture
def url(disposable_redis: RedisServer) -> str:
    return disposable_redis.url()


def crash(server: RedisServer) -> None:
    server.kill()
    server.start()


def cut_off(server: RedisServer) -> None:
    eventually(server.kill_clients)


def asleep(server: RedisServer, workers: int) -> None:
    """Wait until so many workers sleep and have offered to run what comes next."""
    with server.client() as admin:
        eventually(lambda: admin.hlen("{rota}:offers") == workers)


@pytest.mark.parametrize("harm", [cut_off, crash])
def test_delivered_jobs_run_once_although_connections_are_cut_or_the_server_crashes(
    app: Rota, fleet: Fleet, disposable_redis: RedisServer, execution_log: Path, harm: Harm
) -> None:
    workers = [fleet.worker(lease=600, poll=600) for _ in range(2)]
    asleep(disposable_redis, 2)
    enqueuer = fleet.program("fault_steady")
    eventually(lambda: starts(execution_log) > 50)
    harm(disposable_redis)
    begun = starts(execution_log)
    eventually(lambda: starts(execution_log) > begun + 50)
    enqueuer.send(signal.SIGTERM)
    assert enqueuer.wait() == 0
    ids = [line for line in enqueuer.log.split() if line != "away"]
    eventually(lambda: all_final(app, ids), within=PATIENCE)
    done = account(app, ids, execution_log)
    assert (done.states, done.repeated) == ({State.SUCCEEDED: len(ids)}, {})
    assert ended(workers)
    assert "Traceback" not in fleet.logs()


def test_a_job_delivered_to_a_frozen_worker_runs_elsewhere_after_its_lease_expires(
    app: Rota, fleet: Fleet, disposable_redis: RedisServer, execution_log: Path
) -> None:
    frozen = fleet.worker(lease=SHORT_LEASE, poll=600)
    asleep(disposable_redis, 1)  # so that the other worker watches its lease from the start
    other = fleet.worker(poll=600)
    asleep(disposable_redis, 2)
    frozen.send(signal.SIGSTOP)
    ids = [app.named("quick").enqueue().id for _ in range(10)]
    eventually(lambda: all_final(app, ids))
    frozen.send(signal.SIGCONT)
    eventually(lambda: "lease was lost" in frozen.log)
    more = [app.named("quick").enqueue().id for _ in range(10)]
    eventually(lambda: all_final(app, more))
    done = account(app, [*ids, *more], execution_log)
    assert (done.states, done.repeated) == ({State.SUCCEEDED: 20}, {})
    assert ended([frozen, other])


def test_a_job_is_not_delivered_to_a_stopping_worker(
    app: Rota, fleet: Fleet, disposable_redis: RedisServer, execution_log: Path, tmp_path: Path
) -> None:
    """It had offered to run what comes next, and waits for its last body now."""
    go = tmp_path / "go"
    long = app.named("until").enqueue(str(go))
    stopped = fleet.worker(lease=600, poll=600, shutdown_timeout=600)
    with disposable_redis.client() as keys:
        eventually(lambda: starts(execution_log) == 1 and keys.hlen("{rota}:offers") == 1)
        stopped.send(signal.SIGTERM)
        eventually(lambda: "stopping" in stopped.log)
        jobs = [app.named("quick").enqueue() for _ in range(3)]
        fleet.worker(lease=600, poll=600)
        for job in jobs:
            assert job.wait(PATIENCE).status is State.SUCCEEDED
    assert stopped.alive
    go.touch()
    assert stopped.wait() == 0
    assert long.refresh().status is State.SUCCEEDED
