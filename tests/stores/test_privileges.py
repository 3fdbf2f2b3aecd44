"""Every feature works with exactly the privileges that the docs list, and without each table that they call optional."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import psycopg
import pytest

from rota import Abandon, Every, Limit, Rota, State, StoreError, StoreUnavailable, current_job
from rota.admin.transfer import move
from rota.stores.postgres import indexes, migrate
from support.newer_schema import GO_ON, newer
from support.postgres_servers import PostgresServer
from support.redis_servers import serving
from support.workers import eventually, working

pytestmark = pytest.mark.slow

DOCS = Path(__file__).parents[2] / "docs" / "stores"
POSTGRES = (DOCS / "migrations.md").read_text("utf-8")
REDIS = (DOCS / "redis.md").read_text("utf-8")
OPTIONAL_TABLES = ["rota_finished_counts", "rota_watches", "rota_metrics"]
"""The tables that the guide lets a role go without."""


def use_every_feature(url: str, *, history: bool = True) -> None:
    with Rota(url) as app:
        failures = [Abandon("once")]

        @app.task(name="double", keep_result=True, concurrency=2, rate=Limit("1000/s", burst=100))
        def double(number: int) -> int:
            current_job().progress(1, 2)
            return 2 * number

        @app.task(name="once", at_most_once=True)
        def once() -> None: ...

        def publish() -> None:
            if failures:
                raise failures.pop()

        @app.task(name="flow", keep_result=True)
        def flow() -> int:
            job = current_job()
            job.step("draft", job.emit, "words", "tea")
            number = job.receive("approval", int)
            job.step("publish", publish)
            return number

        double.schedule(Every("1h"), 0)
        double.save_schedule(Every("1h", name="stored"), 1)
        app.set_limit("concurrency of double", 1)
        app.pause("default")
        many = double.enqueue_many([(number,) for number in range(3)])
        app.named("elsewhere").using(queue="other").enqueue_many([()] * 250)
        many[0].edit(priority=1)
        double.using(key="later", delay=3600, expires="2h").enqueue(1).cancel()
        app.resume("default")
        with working(app, queues=["default"], poll=0.1):
            run = flow.enqueue()
            assert next(run.stream("words"))[1] == "tea"
            assert run.signal("approval", 7)
            assert run.wait(30).status is State.FAILED
            run.retry(from_step="approval")
            assert run.signal("approval", 7)
            assert run.wait(30).result() == 7
            assert double.enqueue(many[2].output).wait(30).result() == 8
            others = [double.using(sequence="s").enqueue(1), double.using(fair="ada").enqueue(1), once.enqueue()]
            others += [double.using(key="k", replace=True, delay=0.01).enqueue(1), app.run_schedule(double, "stored")]
            assert {job.wait(30).status for job in others} == {State.SUCCEEDED}
            assert app.pause_schedule(double, "stored")
            assert all([app.workers(), app.limits(), app.queues(), app.schedules(), run.explain(), run.steps(), run.attempts()])
            app.check()
        assert app.delete_schedule(double, "stored")
        assert run.id in {job.id for job in app.jobs(status="succeeded", task="flow")}
        assert app.stats().states[State.SUCCEEDED] >= 10
        if history:
            eventually(lambda: app.history().total.succeeded)
        else:
            with pytest.raises(StoreError, match="lacks a privilege"):
                app.history()
            with Rota(app.url, schema="jobs") as codeless, pytest.raises(StoreError, match="give an age"):
                codeless.purge()
            assert not any(app.purge().values())
        many[1].delete()
        assert app.purge(cancelled=0)[State.CANCELLED] == 1
        assert app.migrate() == []


@contextmanager
def documented_roles(server: PostgresServer) -> Iterator[tuple[str, str]]:
    """Yield the URLs of the tables' owner and of the application's role. Neither is a superuser."""
    [grants] = re.findall(r"```sql\n(.*?)```", POSTGRES, re.DOTALL)
    with server.connect() as admin:
        admin.execute("create role owner login; create role shop login")
        try:
            with server.database() as url:
                with psycopg.connect(url) as connection:
                    connection.execute("revoke all on schema public from public")
                    connection.execute(f"grant create on database {connection.info.dbname} to owner".encode())
                owner, shop = (url.replace("postgres@", f"{role}@") for role in ("owner", "shop"))
                with Rota(owner, schema="jobs") as app, psycopg.connect(owner) as connection:
                    app.migrate()
                    connection.execute(grants)
                yield owner, shop
        finally:
            admin.execute("drop role owner, shop")


@pytest.mark.parametrize("withheld", [None, *OPTIONAL_TABLES])
def test_the_documented_grants_are_enough(
    postgres_server: PostgresServer, withheld: str | None, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    with documented_roles(postgres_server) as (owner, shop):
        if withheld:
            with psycopg.connect(owner) as connection:
                connection.execute(f"revoke all on jobs.{withheld} from shop".encode())
        use_every_feature(f"{shop}&schema=jobs", history=withheld != "rota_metrics")
        with Rota(shop, schema="jobs") as app, psycopg.connect(shop) as connection:
            parent = app.named("x").using(connection=connection).enqueue()
            app.named("x").using(connection=connection, after=parent, sequence="t").enqueue()
            assert app.signal(parent.id, "go", connection=connection)
            connection.execute("select jobs.rota_enqueue('x')")
        assert ("permission denied" in caplog.text) == bool(withheld)
        assert move(f"{owner}&schema=jobs", f"sqlite:///{tmp_path}/jobs.db").total
        assert move(f"sqlite:///{tmp_path}/jobs.db", f"{owner}&schema=back").total


STATISTICS = {
    "views": "pg_stat_activity, pg_stat_database, pg_settings, pg_locks, pg_replication_slots, pg_roles, pg_database",
    "functions": "function pg_stat_get_activity, pg_stat_get_db_numbackends, pg_show_all_settings, pg_lock_status, "
    "pg_total_relation_size, pg_notification_queue_usage, pg_is_in_recovery",
}


@pytest.mark.parametrize("hidden", STATISTICS.values(), ids=STATISTICS)
def test_a_server_may_hide_what_serves_only_a_warning(postgres_server: PostgresServer, hidden: str) -> None:
    index = "-- Older processes go on.\ncreate index concurrently rota_history_later on rota_history (task);\n"
    with documented_roles(postgres_server) as (owner, shop):
        with psycopg.connect(owner.replace("owner@", "postgres@"), autocommit=True) as admin:
            admin.execute(f"revoke all on {hidden} from public".encode())
            admin.execute("alter role shop set default_transaction_read_only = on")
        with Rota(shop, schema="jobs") as monitor:
            assert monitor.store.health().facts["store"] == "postgres"
        with newer(index), Rota(owner, schema="jobs", keep_succeeded=0.001) as app:
            app.migrate()
            job = app.task(name="receipt")(lambda: None).enqueue()
            app.drain()
            with working(app):
                eventually(lambda: not app.store.get([job.id]) and not app.pending())
            app.check()


@pytest.mark.parametrize("hidden", ["pg_stat_activity", "function pg_stat_get_activity"])
def test_a_server_may_hide_its_sessions(
    postgres_server: PostgresServer, hidden: str, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(migrate, "_LOCK_TIMEOUT", 0.1)
    monkeypatch.setattr(indexes, "_PATIENCE", 0.1)
    index = "-- Older processes go on.\ncreate index concurrently rota_history_later on rota_history (task);\n"
    with documented_roles(postgres_server) as (owner, shop):
        with psycopg.connect(owner.replace("owner@", "postgres@")) as admin:
            admin.execute(f"revoke all on {hidden} from public".encode())
        use_every_feature(f"{shop}&schema=jobs")
        assert "permission denied" not in caplog.text
        with psycopg.connect(owner) as report:
            report.execute("select from jobs.rota_jobs")
            with newer(GO_ON), Rota(owner, schema="jobs") as app, pytest.raises(StoreUnavailable, match="may not read them"):
                app.migrate()
            with newer(index), Rota(owner, schema="jobs") as app:
                app.migrate()
                assert app.pending()
                report.rollback()
                app.migrate()
                assert not app.pending()


@pytest.mark.parametrize("form", ["categories", "commands"])
def test_the_documented_acl_is_enough(form: str, tmp_path: Path) -> None:
    [rules] = re.findall(r"^ACL SETUSER shop (.*)$", REDIS, re.MULTILINE)
    if form == "commands":
        rules = f"{rules.partition('-@all')[0]} -@all {re.findall(r'```text.([+].*?)```', REDIS, re.DOTALL)[0]}"
    with serving() as server, server.client() as admin:
        admin.execute_command("ACL", "SETUSER", "shop", *rules.split())
        url = server.url(user="shop", password="secret")
        use_every_feature(url)
        assert move(url, f"sqlite:///{tmp_path}/jobs.db").total
        admin.flushall()
        assert move(f"sqlite:///{tmp_path}/jobs.db", url).total
        denied = {entry["object"] for entry in admin.acl_log(1_000)}
    optional = {"config|get", "client|setinfo", "client|maint_notifications"}  # the driver sends the last two
    assert denied <= optional
