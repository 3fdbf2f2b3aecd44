"""The store works after a switch to a logical replica, which has its rows but none of its sequences, ids or unlogged tables."""

from __future__ import annotations

import subprocess
from contextlib import closing

import psycopg
import pytest

from rota import Rota, current_job
from rota.model import State
from support.postgres_servers import BIN, PostgresServer
from support.workers import eventually, working

UNCOPIED = """
select relname::text, relkind::text
from pg_class as c
where relnamespace = 'public'::regnamespace and (
    relkind = 'S' or relkind = 'r' and (
        relpersistence <> 'p'
        or relreplident <> 'f' and not exists (select from pg_index where indrelid = c.oid and indisprimary)
    )
)
order by 1
"""
CAUGHT_UP = """
select bool_and(replay_lsn >= %s::pg_lsn) from pg_stat_replication where application_name = 'jobs'
"""


def shop(url: str) -> Rota:
    app = Rota(url)

    @app.task(name="limited", concurrency=2, keep_result=True)
    def limited(number: int) -> int:
        return 2 * number

    @app.task(name="rare", concurrency=1)
    def rare() -> None:
        """Leaves a row of permits that nothing replaces."""

    @app.task(name="approved", keep_result=True)
    def approved() -> str:
        return current_job().receive("approval")

    return app


@pytest.mark.slow
def test_replication_can_copy_every_table_that_matters(postgres_server: PostgresServer) -> None:
    """No sequence, no unlogged table, and no table without a replica identity, which rejects deletes once it is published.

    Waiting processes fill `rota_watches` again.
    """
    with postgres_server.database() as url, Rota(url) as app, psycopg.connect(url) as db:
        app.migrate()
        assert db.execute(UNCOPIED).fetchall() == [("rota_watches", "r")]


@pytest.mark.slow
def test_jobs_keep_running_after_a_switch_to_a_logical_replica(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.worker.retention.Pruner._prune_at_exit", lambda _: None)  # so that permit rows are left to copy
    with closing(PostgresServer(wal_level="logical")) as old, closing(PostgresServer()) as new:
        old.start()
        new.start()
        with shop(old.url()) as app, old.connect() as source, new.connect() as replica:
            for _ in range(3_000):  # the copied transaction ids lie in the replica's future
                source.execute("select pg_current_xact_id()")
            limited = app.named("limited")
            with working(app):
                app.named("rare").enqueue().wait(30)
            dump = [BIN / "pg_dump", "--schema-only", "--dbname", old.url()]
            script = subprocess.run(dump, check=True, capture_output=True).stdout
            subprocess.run(
                [BIN / "psql", "-q", "-v", "ON_ERROR_STOP=1", new.url()], input=script, check=True, capture_output=True
            )
            source.execute("create publication jobs for all tables")
            replica.execute(
                f"create subscription jobs connection 'host={old.directory} user=postgres' publication jobs".encode()
            )
            with working(app):
                waiting = app.named("approved").enqueue()
                assert [job.wait(30).result() for job in limited.enqueue_many([(1,)] * 10)] == [2] * 10
            first = limited.using(sequence="s").enqueue(2)
            pending = [first, limited.using(sequence="s").enqueue(3), limited.using(after=first).enqueue(4)]
            [(written,)] = source.execute("select pg_current_wal_lsn()::text").fetchall()
            copied = "select bool_and(srsubstate = 'r') from pg_subscription_rel"
            eventually(lambda: replica.execute(copied).fetchone() == (True,), within=60)
            eventually(lambda: source.execute(CAUGHT_UP, [written]).fetchone() == (True,))
            replica.execute("drop subscription jobs")
            assert replica.execute("select count(*) > 0 from rota_places").fetchone() == (True,)
        old.stop()

        # No `rota migrate` runs. The open snapshot makes the worker look for jobs by their transaction ids.
        with shop(new.url()) as app, new.connect() as report, report.transaction():
            report.execute("select pg_current_xact_id()")
            with working(app):
                pending += app.named("limited").enqueue_many([(5,)] * 20)
                assert [app.get(job.id).wait(30).result() for job in pending] == [4, 6, 8, *[10] * 20]
                app.get(waiting.id).signal("approval", "yes")
                assert app.get(waiting.id).wait(30).result() == "yes"
            assert app.stats().states[State.SUCCEEDED] == 35
            assert "duplicate key" not in (new.directory / "log").read_text()
