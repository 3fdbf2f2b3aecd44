"""Redis refuses writes for lack of memory, disk space or permissions. Workers do what they still can, and wait for the rest."""

from __future__ import annotations

import json
import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
import redis
from fleet import Fleet, all_final

from rota import Rota
from rota.errors import StoreUnavailable
from rota.model import State
from support.execution_log import account, starts
from support.patience import PATIENCE
from support.redis_servers import RedisServer, serving
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

RULES = "on >secret ~{rota}* &{rota}* +@read +@write +@scripting +@pubsub +@connection +@transaction +time +info"
"""What a user needs; the words of the refusal name the same."""


@pytest.fixture
def disposable_redis() -> Iterator[RedisServer]:
    """A server that the test may have refuse things."""
    with serving(appendfsync="everysec", users={"worker": RULES}) as server:
        yield server


@pytest.fixture
def url(disposable_redis: RedisServer) -> str:
    return disposable_redis.url()


def test_a_server_out_of_memory_refuses_new_jobs_but_lets_workers_finish_theirs(
    app: Rota, fleet: Fleet, disposable_redis: RedisServer, execution_log: Path, tmp_path: Path
) -> None:
    go = tmp_path / "go"
    long = [app.named(task).using(max_attempts=1).enqueue(str(go)) for task in ("until", "auntil", "grumble")]
    waiting = app.named("quick").using(max_attempts=1).enqueue_many([()] * 200)
    soon = app.named("quick").using(delay=1.0).enqueue()
    first = fleet.worker(concurrency=3, lease=5)
    eventually(lambda: starts(execution_log) == 3)
    disposable_redis.set(maxmemory="1mb", maxmemory_policy="noeviction")
    with pytest.raises(StoreUnavailable, match=r"out of memory .*: raise its maxmemory, or delete old jobs"):
        app.named("quick").enqueue()
    second = fleet.worker(concurrency=3, lease=5)  # one that starts now works as well
    eventually(lambda: all_final(app, [soon.id, *(job.id for job in waiting)]), within=PATIENCE)
    began = {worker.id: worker.lease_until for worker in app.workers()}
    eventually(lambda: all(worker.lease_until > began[worker.id] + 3_000_000 for worker in app.workers()))
    go.touch()
    eventually(lambda: all_final(app, [job.id for job in long]), within=PATIENCE)
    ids = [job.id for job in (*long, *waiting, soon)]
    done = account(app, ids, execution_log)
    assert (done.states, done.repeated) == ({State.SUCCEEDED: len(ids) - 1, State.FAILED: 1}, {})
    [failed] = app.store.attempts(long[2].id)
    assert failed.failure is not None
    assert failed.failure.message == "the late one"
    disposable_redis.set(maxmemory=0)
    assert app.named("quick").enqueue().wait(PATIENCE).status is State.SUCCEEDED
    for worker in (first, second):
        worker.send(signal.SIGTERM)
        assert worker.wait() == 0
        assert worker.log.count("Traceback") == worker.log.count("ValueError: the late one")


@contextmanager
def no_snapshots(server: RedisServer) -> Iterator[None]:
    """A folder is where the snapshot is to go, so none can be written."""
    (server.directory / "dump.rdb").mkdir()
    with server.client() as admin:
        server.set(appendonly="no", save="3600 1")
        admin.bgsave()
        eventually(lambda: server.info("persistence")["rdb_last_bgsave_status"] != "ok")
        yield
        (server.directory / "dump.rdb").rmdir()
        eventually(lambda: admin.bgsave() and server.info("persistence")["rdb_last_bgsave_status"] == "ok")


@contextmanager
def full_disk(server: RedisServer) -> Iterator[None]:
    """The append-only file is on a device that is always full."""
    server.set(appendonly="no")
    (server.directory / "appendonlydir" / "temp-appendonly.aof.incr").symlink_to("/dev/full")
    with server.client() as admin:
        server.set(appendonly="yes")
        eventually(lambda: refuses(admin))
        yield
        server.set(appendonly="no")


def refuses(admin: redis.Redis) -> bool:
    try:
        admin.set("{other}", "word")
    except redis.ResponseError as error:
        return "No space left" in str(error)
    return False


@pytest.mark.parametrize("failing", [no_snapshots, full_disk])
def test_workers_wait_for_a_server_that_cannot_write_to_its_disk(
    app: Rota,
    fleet: Fleet,
    disposable_redis: RedisServer,
    execution_log: Path,
    tmp_path: Path,
    failing: Callable[[RedisServer], object],
) -> None:
    go = tmp_path / "go"
    long = app.named("until").enqueue(str(go))
    ids = [long.id, *(job.id for job in app.named("nap").enqueue_many([(0.01,)] * 300))]
    worker = fleet.worker(lease=30)
    eventually(lambda: starts(execution_log) > 100)
    with failing(disposable_redis):
        with pytest.raises(StoreUnavailable, match=r"cannot write to its disk .*: free disk space, or check its log"):
            app.named("quick").enqueue()
        eventually(lambda: "cannot write to its disk" in worker.log)
        assert app.get(long.id).status is State.RUNNING  # it is read all the same
        assert "disk-full" in [problem.name for problem in app.check()]
        go.touch()
    eventually(lambda: all_final(app, ids), within=PATIENCE)
    done = account(app, ids, execution_log)
    assert (done.states, done.repeated) == ({State.SUCCEEDED: 301}, {})
    worker.send(signal.SIGTERM)
    assert worker.wait() == 0
    assert "Traceback" not in worker.log


def test_a_worker_with_a_rejected_password_works_once_the_password_is_accepted(
    fleet: Fleet, disposable_redis: RedisServer
) -> None:
    url = disposable_redis.url(user="worker", password="secret")
    with disposable_redis.client() as admin:
        admin.execute_command("ACL SETUSER", "worker", "resetpass", ">other")
        worker = fleet.program("fault_worker", json.dumps({"poll": 0.5}), url=url)
        eventually(lambda: "rejected the credentials" in worker.log)
        assert "check the user and password in the URL" in worker.log
        assert "secret" not in worker.log
        admin.execute_command("ACL SETUSER", "worker", ">secret")
    with Rota(url) as app:
        assert app.named("quick").enqueue().wait(PATIENCE).status is State.SUCCEEDED
    worker.send(signal.SIGTERM)
    assert worker.wait() == 0


def test_a_briefly_revoked_privilege_costs_no_job(fleet: Fleet, disposable_redis: RedisServer, execution_log: Path) -> None:
    url = disposable_redis.url(user="worker", password="secret")
    with Rota(url) as app, disposable_redis.client() as admin:
        ids = [job.id for job in app.named("nap").enqueue_many([(0.01,)] * 300)]
        worker = fleet.program("fault_worker", json.dumps({"poll": 0.5, "lease": 30, "concurrency": 4}), url=url)
        eventually(lambda: starts(execution_log) > 100, within=PATIENCE)
        admin.execute_command("ACL SETUSER", "worker", "-evalsha")
        eventually(lambda: "lacks permissions" in worker.log)
        admin.execute_command("ACL SETUSER", "worker", "+evalsha")
        eventually(lambda: all_final(app, ids), within=PATIENCE)
        done = account(app, ids, execution_log)
        assert (done.states, done.repeated) == ({State.SUCCEEDED: 300}, {})
        worker.send(signal.SIGTERM)
        assert worker.wait() == 0


def test_a_worker_without_permissions_logs_what_it_needs_and_exits(fleet: Fleet, disposable_redis: RedisServer) -> None:
    with disposable_redis.client() as admin:
        admin.execute_command("ACL SETUSER", "worker", "-@scripting")
    worker = fleet.program("fault_worker", "{}", url=disposable_redis.url(user="worker", password="secret"))
    assert worker.wait() != 0
    assert "this user lacks permissions" in worker.log
    assert "on the keys and channels that begin with the prefix" in worker.log


def test_a_server_that_is_too_old_is_refused(fleet: Fleet) -> None:
    """It is known by what it does not know."""
    with serving(rename_command='HRANDFIELD ""') as server:
        worker = fleet.program("fault_worker", "{}", url=server.url())
        assert worker.wait() != 0
        assert "is older than Redis 6.2" in worker.log


@pytest.mark.parametrize(
    ("settings", "warning"),
    [
        (
            {"maxmemory": "64mb", "maxmemory_policy": "allkeys-lru"},
            "maxmemory-policy is allkeys-lru: the server silently evicts",
        ),
        ({"appendonly": "no"}, "the server has no persistence: a restart loses every job; set appendonly yes"),
        ({"appendonly": "no", "save": "60 1"}, "a crash of the server loses the jobs since its last snapshot"),
    ],
)
def test_a_starting_worker_warns_about_a_server_that_may_lose_jobs(
    fleet: Fleet, disposable_redis: RedisServer, settings: dict[str, str], warning: str
) -> None:
    disposable_redis.set(**settings)
    worker = fleet.worker()
    eventually(lambda: warning in worker.log)
    assert f"WARNING {warning}" in worker.log or f"WARNING there is no append-only file: {warning}" in worker.log


def test_a_durable_server_causes_no_warning(fleet: Fleet, app: Rota) -> None:
    worker = fleet.worker()
    assert app.named("quick").enqueue().wait(PATIENCE).status is State.SUCCEEDED
    worker.send(signal.SIGTERM)
    assert worker.wait() == 0
    assert "WARNING" not in worker.log
