"""Rota connects wherever Django can, and needs no second connection inside a transaction."""

from __future__ import annotations

from pathlib import Path

import pytest

from django_backend.user_project import python
from support.passwords import guarded_postgres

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
def test_a_backends_token_a_service_file_and_a_role(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with guarded_postgres() as (server, rotate):
        rotate("first")
        (tmp_path / "token").write_text("first")
        (tmp_path / "services").write_text(f"[shop]\nhost={server.directory}\ndbname=shop\nuser=shop\n")
        monkeypatch.setenv("PGSERVICEFILE", str(tmp_path / "services"))
        options = {"service": "shop", "token_file": "token", "assume_role": "owner"}
        databases = {"default": {"ENGINE": "bakery.tokendb", "OPTIONS": options}}
        assert (
            python(tmp_path, "-c", ROTATING, server.url("shop"), DATABASES=databases) == "owner\n3\n"
        )  # with a data migration's job
