"""With django-tenants, every write has one tenant, and a deleted tenant's work reaches no other."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from importlib.util import find_spec
from pathlib import Path

import pytest

from django_backend.core_project import database_of
from django_backend.test_job_state import MODELS, folder
from django_backend.user_project import python
from support.postgres_servers import PostgresServer

__all__ = ["folder"]

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(find_spec("django_tenants") is None, reason="the environments of other Django versions lack it"),
]

SET_UP = """
import django
django.setup()
import io, logging
from datetime import UTC, datetime, timedelta
from unittest import TestCase
from asgiref.sync import async_to_sync
from django.core.management import call_command
from django.db import connection, transaction
from django_tenants.utils import schema_context
from rota import ConfigError, Cron
from rota.django import app, tenants
from shop.models import Client

call_command("migrate_schemas", shared=True, verbosity=0, skip_checks=True)
with connection.schema_editor() as editor:
    editor.create_model(Client)
with connection.cursor() as cursor:
    cursor.execute("create schema acme; create schema bolt")
Client.objects.bulk_create(Client(schema_name=name) for name in ("acme", "bolt"))
logging.getLogger("rota").addHandler(logging.StreamHandler(log := io.StringIO()))
NOON = datetime(2030, 1, 1, 12, tzinfo=UTC)
app.clock = lambda: NOON + timedelta(hours=1)
ran, raises = [], TestCase().assertRaisesRegex

@app.task(name="note")
def note(label: str) -> None:
    ran.append((label, connection.schema_name))

def for_tenant(name):
    return note.using(metadata={"tenant": name})

def run_until(days):
    ran.clear()
    app.clock = lambda: NOON + timedelta(days=days)
    app.drain()
    return sorted(ran)

def nightly(name="nightly"):
    return Cron("0 12 * * *", name=name)
"""


@pytest.fixture
def run(postgres_server: PostgresServer, folder: Path) -> Iterator[Callable[[str], str]]:
    """Run a program after `SET_UP`, in a project with the tenants acme and bolt."""
    (folder / "shop/models.py").write_text(MODELS)
    shared = ["django_tenants", "django.contrib.contenttypes", "rota.django", "shop"]
    with postgres_server.database() as url:
        settings = {
            "DATABASES": {"default": database_of(url, ENGINE="django_tenants.postgresql_backend")},
            "DATABASE_ROUTERS": ["django_tenants.routers.TenantSyncRouter"],
            "INSTALLED_APPS": [*shared, "bakery"],
            "SHARED_APPS": shared,
            "TENANT_APPS": ["bakery"],
            "TENANT_MODEL": "shop.Client",
            "TENANT_DOMAIN_MODEL": "shop.Domain",
        }
        yield lambda program: python(folder, "-c", SET_UP + program, **settings)


def test_every_write_resolves_the_same_tenant(run: Callable[[str], str]) -> None:
    run("""
for_tenant("acme").save_schedule(nightly("old"), "old")
tenants.instrument()
with transaction.atomic():
    for_tenant("acme").save_schedule(nightly(), "nightly")
    for_tenant("bolt").save_schedule(nightly(), "nightly")
async_to_sync(for_tenant("bolt").asave_schedule)(nightly("single"), "single")
for_tenant("acme").save_schedule(nightly("old"), "saved again")
with schema_context("acme"):
    call_command("rota", "schedules", "add", "note", "command", "--cron=0 12 * * *", '--kwargs={"label": "command"}')
    with raises(ConfigError, "names the tenant 'bolt'"):
        for_tenant("bolt").enqueue("wrong")
    with raises(ConfigError, "names the tenant 'bolt'"):
        for_tenant("bolt").save_schedule(nightly("wrong"), "wrong")
with schema_context("bolt"):
    assert [each.name for each in app.schedules()] == ["nightly", "single"]
    note.save_schedule(nightly("own"), "own")

assert app.delete_schedule(note, "single")
assert not app.delete_schedule(note, "own")
with raises(ConfigError, "for several tenants"):
    app.delete_schedule(note, "nightly")
expected = [("command", "acme"), ("nightly", "acme"), ("nightly", "bolt"), ("own", "bolt"), ("saved again", "acme")]
assert run_until(1) == expected, ran
""")


def test_names_from_before_instrument_are_reported_until_they_are_dealt_with(run: Callable[[str], str]) -> None:
    run("""
def reported():
    return [problem.subject for problem in app.check(jobs=True) if problem.name == "tenant-names"]

note.using(key="payment", key_until="forever").enqueue("pays")
note.save_schedule(nightly(), "nightly")
assert reported() == []
run_until(1)
tenants.instrument()
call_command("migrate_schemas", shared=True, verbosity=0, skip_checks=True)
assert "lasting keys of note" in log.getvalue() and "stored schedules of note" in log.getvalue()
assert reported() == ["keys", "schedules"]

app.release_key(note, "payment")
note.save_schedule(nightly(), "nightly")
note.using(key="public", key_until="forever").enqueue("new")
assert reported() == []
""")


def test_a_deleted_tenants_work_stops_and_reaches_no_later_tenant_of_its_name(run: Callable[[str], str]) -> None:
    run("""
tenants.instrument()
hooked = []
note.on_failure(lambda job, failure: hooked.append(connection.schema_name))
welcome = note.using(key="welcome", key_until="forever")
for name in ("acme", "bolt"):
    with schema_context(name):
        welcome.enqueue("welcome")
        note.using(delay="2d").enqueue("delayed")
        note.save_schedule(nightly(), "nightly")
app.drain(schedules=False)

def delete(name):
    with connection.cursor() as cursor:
        cursor.execute("delete from shop_client where schema_name = %s", [name])

with transaction.atomic():
    delete("bolt")
    transaction.set_rollback(True)
delete("acme")
Client.objects.bulk_create([Client(schema_name="acme")])
with schema_context("acme"):
    assert app.schedules() == []
    assert not welcome.enqueue("new welcome").existed
assert async_to_sync(welcome.using(metadata={"tenant": "acme"}).aenqueue)("duplicate").existed

assert set(run_until(3)) == {("new welcome", "acme"), ("delayed", "bolt"), ("nightly", "bolt")}, ran
assert [each.status == "paused" for each in app.schedules()] == [True, False]
assert all("another has its name" in job.reason for job in app.jobs(status="failed"))
assert set(hooked) == {"rota_deleted_tenant"}
""")
