"""Postgres fails over: workers find the new primary among the hosts of their URL, and leave the read-only one."""

from __future__ import annotations

import json
import signal
from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest
from fleet import Fleet, rows_of, wait_until_joined

from rota import Rota
from rota.errors import StoreUnavailable
from rota.model import State
from support.execution_log import account, starts
from support.patience import PATIENCE
from support.postgres_servers import PostgresServer
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


@pytest.fixture
def standby(disposable_postgres: PostgresServer) -> Iterator[PostgresServer]:
    """A server that follows `disposable_postgres`."""
    server = PostgresServer(disposable_postgres)
    try:
        server.start()
        yield server
    finally:
        server.close()


@pytest.fixture
def url(disposable_postgres: PostgresServer, standby: PostgresServer) -> str:
    """With both hosts."""
    return disposable_postgres.url(host=f"{disposable_postgres.directory},{standby.directory}")


def catch_up(primary: PostgresServer, standby: PostgresServer) -> None:
    """Wait until a standby has all that its primary has done by now."""
    with primary.connect() as first, standby.connect() as second:
        [[now]] = first.execute("select pg_current_wal_insert_lsn()::text").fetchall()
        eventually(lambda: second.execute("select pg_last_wal_replay_lsn() >= %s::pg_lsn", [now]).fetchone() == (True,))


@pytest.mark.parametrize("synchronous", [False, True], ids=["asynchronous", "synchronous"])
def test_workers_continue_on_the_promoted_standby(
    app: Rota,
    fleet: Fleet,
    disposable_postgres: PostgresServer,
    standby: PostgresServer,
    execution_log: Path,
    synchronous: bool,
) -> None:
    """What a primary had acknowledged and not yet passed on is lost with it: the last jobs, and none before one that is there.

    With synchronous replication none is. Claims wait for no standby, so a few jobs may be claimed once more.
    """
    if synchronous:
        disposable_postgres.set("synchronous_standby_names", "*")
    app.migrate()
    workers = [fleet.worker(lease=5, concurrency=4) for _ in range(2)]
    wait_until_joined(workers)
    enqueuer = fleet.program("fault_steady")
    eventually(lambda: starts(execution_log) > 150, within=PATIENCE)
    passed_on = {row.id for row in rows_of(app, enqueuer.log.split()[:-1]) if row.state.final}  # its last line may be half one
    catch_up(disposable_postgres, standby)
    disposable_postgres.kill()
    with pytest.raises(StoreUnavailable):  # at once, although a standby is there
        app.named("quick").enqueue()
    eventually(lambda: "away" in enqueuer.log)
    standby.promote()
    eventually(lambda: enqueuer.log.partition("away")[2].split())
    enqueuer.send(signal.SIGTERM)
    assert enqueuer.wait() == 0
    acknowledged = enqueuer.log.split().index("away")
    ids = [line for line in enqueuer.log.split() if line != "away"]
    there = {row.id for row in rows_of(app, ids)}
    lost = [number for number, job in enumerate(ids) if job not in there]
    assert lost == list(range(acknowledged - len(lost), acknowledged))  # the last of those that the first one took
    assert lost == [] or not synchronous
    assert passed_on <= there
    kept = [job for job in ids if job in there]
    eventually(lambda: all(row.state.final for row in rows_of(app, kept)), within=PATIENCE)
    done = account(app, kept, execution_log, server_crashed=True)
    assert done.states == {State.SUCCEEDED: len(kept)}
    assert passed_on.isdisjoint(done.repeated)
    for worker in workers:
        worker.send(signal.SIGTERM)
        assert worker.wait() == 0
    assert "Traceback" not in fleet.logs()


def test_workers_leave_a_server_that_comes_back_as_a_standby(
    app: Rota, fleet: Fleet, disposable_postgres: PostgresServer, standby: PostgresServer, execution_log: Path
) -> None:
    worker = fleet.worker(lease=30)
    before = app.named("quick").enqueue_many([()] * 20)
    eventually(lambda: starts(execution_log) == 20, within=PATIENCE)
    eventually(lambda: app.stats().states[State.SUCCEEDED] == 20)
    disposable_postgres.stop()
    standby.promote()
    disposable_postgres.follow(standby)
    after = eventually(lambda: app.named("quick").enqueue_many([()] * 20))  # the first host answers, but is read-only
    eventually(lambda: app.stats().states[State.SUCCEEDED] == 40, within=PATIENCE)
    assert account(app, [job.id for job in [*before, *after]], execution_log).repeated == {}
    with psycopg.connect(disposable_postgres.url(), autocommit=True) as follower:
        assert follower.execute("select pg_is_in_recovery()").fetchone() == (True,)
    with Rota(disposable_postgres.url()) as alone, pytest.raises(StoreUnavailable, match=r"is read-only.*list all hosts"):
        alone.named("quick").enqueue()
    worker.send(signal.SIGTERM)
    assert worker.wait() == 0


def test_workers_disconnect_from_a_server_that_becomes_read_only(
    fleet: Fleet, disposable_postgres: PostgresServer, execution_log: Path, tmp_path: Path
) -> None:
    url = disposable_postgres.url()
    with Rota(url) as app:
        go = tmp_path / "go"
        long = app.named("until").enqueue(str(go))
        worker = fleet.program("fault_worker", json.dumps({"lease": 30, "poll": 0.5}), url=url)
        eventually(lambda: starts(execution_log) == 1)
        clients = set(disposable_postgres.backends())
        disposable_postgres.set("default_transaction_read_only", "on")
        eventually(lambda: "is read-only" in worker.log, within=PATIENCE)
        with pytest.raises(StoreUnavailable, match="is read-only"):
            app.named("quick").enqueue()
        eventually(
            lambda: len(clients & set(disposable_postgres.backends())) <= 1, within=PATIENCE
        )  # one that had nothing to write
        assert app.stats().states[State.RUNNING] == 1  # it is read all the same
        go.touch()
        with psycopg.connect(url, autocommit=True, options="-cdefault_transaction_read_only=off") as admin:
            admin.execute("alter system reset default_transaction_read_only")
            admin.execute("select pg_reload_conf()")
        assert long.wait(PATIENCE).status is State.SUCCEEDED
        assert account(app, [long.id], execution_log).starts == 1
        worker.send(signal.SIGTERM)
        assert worker.wait() == 0
