"""Rota connects wherever Django can, and needs no second connection inside a transaction."""

from __future__ import annotations

from pathlib import Path

import pytest

from django_backend.core_project import database_of
from django_backend.user_project import python
from support.passwords import guarded_postgres
from support.pgbouncer import running_pgbouncer
from support.postgres_servers import PostgresServer

ROTATING = """
import sys, django, psycopg
django.setup()
from pathlib import Path
from django.core.management import call_command
from bakery import tasks
from rota.django import app

call_command("migrate", verbosity=0, skip_checks=False)
tasks.add.enqueue(1, 2)
with psycopg.connect(sys.argv[1], autocommit=True) as admin:
    admin.execute("alter user shop password 'second'")
    admin.execute("select pg_terminate_backend(pid, 10000) from pg_stat_activity where application_name = 'rota'")
    print(*admin.execute("select tableowner from pg_tables where tablename = 'rota_jobs'").fetchone())
Path("token").write_text("second")
job = tasks.isolated_jobs.enqueue()
app.drain()
print(job.result())
"""


@pytest.mark.slow
def test_the_store_connects_with_a_backends_token_a_service_file_and_a_role(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with guarded_postgres() as (server, rotate):
        rotate("first")
        (tmp_path / "token").write_text("first")
        (tmp_path / "services").write_text(f"[shop]\nhost={server.directory}\ndbname=shop\nuser=shop\n")
        monkeypatch.setenv("PGSERVICEFILE", str(tmp_path / "services"))
        options = {"service": "shop", "token_file": "token", "assume_role": "owner"}
        databases = {"default": {"ENGINE": "bakery.tokendb", "OPTIONS": options}}
        assert python(tmp_path, "-c", ROTATING, server.url("shop"), DATABASES=databases) == "owner\n3\n"


READS = """
import faulthandler, django
faulthandler.dump_traceback_later(60, exit=True)
django.setup()
from django.db import connection, transaction
from bakery import tasks
from rota.django import app
from rota.django.framework import exception, task_backends

for isolation in ("read committed", "repeatable read"):
    with transaction.atomic():
        connection.cursor().execute(f"set transaction isolation level {isolation}")
        result = tasks.add.using(key=isolation).enqueue(1, 2)
        result.refresh()
        assert tasks.add.get_result(result.id).id == tasks.add.using(key=isolation).enqueue(1, 2).id
        job = app.send("elsewhere.greet")
        print(result.status, job.refresh().status, app.get(job.id).attempts())
"""
MIGRATE = ("-m", "django", "migrate")


@pytest.mark.slow
def test_reads_work_in_a_transaction_that_holds_the_poolers_only_connection(
    postgres_server: PostgresServer, tmp_path: Path
) -> None:
    with postgres_server.database() as url, running_pgbouncer(postgres_server.directory, default_pool_size=1) as pooler:
        python(tmp_path, *MIGRATE, DATABASES={"default": database_of(url)})
        direct = database_of(url)
        pooled = {**database_of(pooler.url(direct["NAME"])), "OPTIONS": {"assume_role": "postgres"}}
        assert python(tmp_path, "-c", READS, DATABASES={"default": pooled}) == "READY queued []\n" * 2
        assert "bakery.tasks.add" in python(tmp_path, "-m", "django", "rota", "jobs", DATABASES={"default": pooled})


SNAPSHOT = """
import threading, django
django.setup()
from django.core.management import call_command
from django.db import connection, transaction
from bakery import tasks
from rota.django import app

call_command("migrate", verbosity=0)
result = tasks.add.enqueue(1, 2)
with transaction.atomic():
    connection.cursor().execute("set transaction isolation level repeatable read")
    result.refresh()
    (worker := threading.Thread(target=app.drain)).start()
    worker.join()
    result.refresh()
    print(result.status)
    transaction.set_rollback(True)
    result.refresh()
"""


def test_a_snapshot_does_not_hide_a_workers_progress(postgres_server: PostgresServer, tmp_path: Path) -> None:
    with postgres_server.database() as url:
        assert python(tmp_path, "-c", SNAPSHOT, DATABASES={"default": database_of(url)}) == "SUCCESSFUL\n"
