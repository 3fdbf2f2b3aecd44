"""Alembic leaves Rota's tables alone, and `migrate` creates those that something else has dropped."""

from __future__ import annotations

import os
import subprocess
import sys
import warnings
from contextlib import closing

import pytest
import sqlalchemy as sa
from alembic.autogenerate import compare_metadata
from alembic.migration import MigrationContext

from rota import Rota
from rota.alembic import include_object
from rota.errors import SchemaMismatch
from rota.stores.sql import migrate
from support.stores import fresh_database

pytestmark = pytest.mark.slow


@pytest.fixture(params=["sqlite", "postgres"])
def url(request, tmp_path):
    with fresh_database(request.param, request, tmp_path) as url:
        with Rota(url) as app:
            app.send("kept")
        yield url


@pytest.fixture
def db(url):
    engine = sa.create_engine(url.replace("postgresql:", "postgresql+psycopg:"), isolation_level="AUTOCOMMIT")
    with closing(engine.connect()) as connection:
        yield connection
    engine.dispose()


def changes(db, metadata=None, **options):
    found = compare_metadata(MigrationContext.configure(db, opts=options), metadata or sa.MetaData())
    return sorted((change[0], change[1].name) for change in found)


def drop(db, *tables):
    for table in tables:
        db.exec_driver_sql(f"drop table {table}")


def shape(db):
    if db.dialect.name == "sqlite":
        return db.exec_driver_sql("select name, sql from sqlite_master order by 1").all()
    return db.exec_driver_sql(
        "select indexdef from pg_indexes where schemaname = 'public' union all select pg_get_triggerdef(oid) from pg_trigger"
        " union all select concat_ws(' ', table_name, column_name, data_type, column_default)"
        " from information_schema.columns where table_schema = 'public' order by 1"
    ).all()


def works(url):
    with Rota(url) as app:
        job = app.task(lambda: 7, name="seven", keep_result=True).enqueue()
        while not job.refresh().status.final:
            app.run_one()
        return job.result() == 7


def test_alembic_sees_only_the_tables_of_the_application(db, caplog):
    caplog.set_level("INFO", "alembic")
    db.exec_driver_sql("create table rota_shifts (id integer)")
    metadata = sa.MetaData()
    sa.Table("orders", metadata, sa.Column("id", sa.Integer))
    sa.Table("rota_history", metadata, sa.Column("task", sa.Text))  # a partial model, for reports
    expected = [("add_table", "orders"), ("remove_table", "rota_shifts")]
    assert changes(db, metadata) == expected
    assert "rota_jobs" not in caplog.text
    without_plugin = ["alembic.autogenerate.*", "~alembic.autogenerate.rota"]
    with warnings.catch_warnings(action="ignore", category=sa.exc.SAWarning):  # about indexes and checks that it reflects
        assert ("remove_table", "rota_jobs") in changes(db, autogenerate_plugins=without_plugin)
        assert changes(db, metadata, autogenerate_plugins=without_plugin, include_object=include_object) == expected


def test_alembic_manages_a_table_of_the_same_name_in_a_database_without_a_store():
    with sa.create_engine("sqlite://", poolclass=sa.NullPool).connect() as db:
        db.exec_driver_sql("create table rota_workers (id integer)")
        assert changes(db) == [("remove_table", "rota_workers")]


def test_alembic_leaves_a_store_in_another_schema_alone(postgres_server):
    with postgres_server.database() as url, Rota(url, schema="Jobs") as app:
        app.migrate()
        with sa.create_engine(url.replace("postgresql:", "postgresql+psycopg:"), poolclass=sa.NullPool).connect() as db:
            assert changes(db, include_schemas=True) == []


@pytest.mark.slow
@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
@pytest.mark.parametrize(("version", "options"), [("1.13.3", "{'include_object': include_object}"), ("1.18.0", "{}")])
@pytest.mark.full
def test_older_versions_of_alembic_ignore_rotas_tables(url, tmp_path, version, options):
    install = [
        "uv",
        "--system-certs",
        "pip",
        "install",
        "-q",
        "-p",
        sys.executable,
        "--no-deps",
        "--target",
        tmp_path,
        f"alembic=={version}",
    ]
    subprocess.run([sys.executable, "-m", *install], check=True)
    program = f"""
import alembic.autogenerate, alembic.migration, sqlalchemy as sa
from rota.alembic import include_object
context = alembic.migration.MigrationContext.configure(sa.create_engine({url!r}).connect(), opts={options})
print(alembic.__version__, alembic.autogenerate.compare_metadata(context, sa.MetaData()))
"""
    environment = os.environ | {"PYTHONPATH": str(tmp_path)}
    assert subprocess.check_output([sys.executable, "-c", program], env=environment, text=True) == f"{version} []\n"


def test_a_store_whose_tables_were_all_dropped_is_rebuilt(url, db):
    before = shape(db)
    drop(db, *sa.inspect(db).get_table_names())
    with Rota(url) as app:
        assert app.migrate()[0] == "0001_tables"
    assert shape(db) == before
    assert works(url)


@pytest.mark.full(unless="sqlite")
def test_any_dropped_tables_are_created_again(url, db):
    before = shape(db)
    tables = migrate.tables(db.dialect.name.removesuffix("ql"), 10_000)
    for dropped in [*([table] for table in tables[1:]), tables[1:], tables]:
        drop(db, *dropped)
        with Rota(url) as app:
            steps = [f"restore_{table}" for table in dropped]
            pending = [migration.name for migration in app.pending()]
            done = app.migrate()
            for names in (pending, done):  # Postgres builds some indexes in steps of their own
                assert [name for name in names if "_index_" not in name] == steps
            assert app.migrate() == []
            assert [job.task for job in app.jobs()] == ([] if "rota_jobs" in dropped else ["kept"])
        assert shape(db) == before
    assert works(url)


@pytest.mark.parametrize("damage", ["drop table rota_migrations", "delete from rota_migrations"])
def test_tables_of_an_unknown_version_are_left_as_they_are(url, db, damage):
    db.exec_driver_sql(damage)
    before = shape(db)
    with Rota(url) as app, pytest.raises(SchemaMismatch, match=r"rota_migrations is missing or empty.*rota_jobs"):
        app.migrate()
    assert shape(db) == before
