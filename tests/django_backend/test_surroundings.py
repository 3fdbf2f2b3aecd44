"""Hooks run in the tenant, connection and thread of their job, and enqueue hooks in those of their caller."""

from __future__ import annotations

from importlib.util import find_spec
from pathlib import Path

import pytest

from django_backend.core_project import database_of
from django_backend.test_job_state import MODELS, SET_UP
from django_backend.user_project import backend, python, sqlite
from support.postgres_servers import PostgresServer

pytestmark = pytest.mark.slow

PRELUDE = f"""{SET_UP}
from asgiref.sync import sync_to_async
from rota import current_job, outputs
from rota.django import task

def query(sql):
    with connection.cursor() as cursor:
        cursor.execute(sql)
        return cursor.description and cursor.fetchone()[0]
"""

HOOKS = """
import django.test.utils
from queue import SimpleQueue
from django_tenants.utils import schema_context
from rota.django import tenants
from shop.models import Client

app.migrate()
query("create schema a")
with connection.schema_editor() as editor:
    editor.create_model(Client)
Client.objects.bulk_create([Client(schema_name="a")])
tenants.instrument()
seen = SimpleQueue()

def note(*_):
    seen.put((query("select current_schema()"), connection.in_atomic_block))
    if not connection.in_atomic_block:
        connection.connection.close()  # the next hook must reconnect

async def anote(*_):
    await sync_to_async(note)()

@app.task
def child(number: int) -> None: ...

child.on_start(anote)
child.on_success(note)
child.on_success(anote)

@app.task
async def parent():
    await current_job().agather("children", child, [(1,)])
    [each async for each in child.amap([2])]
    await child.aenqueue(3)
    await child.aenqueue_many([(4,)])

with schema_context("a"):
    parent.enqueue()
with app.beside():
    print({seen.get(timeout=20) for _ in range(12)})

django.test.utils.setup_test_environment()
django.test.TestCase.setUpClass()
with schema_context("a"):
    child.enqueue(5)
app.drain()
print({seen.get_nowait() for _ in range(3)}, connection.schema_name)
"""


@pytest.mark.skipif(find_spec("django_tenants") is None, reason="the environments of other Django versions lack it")
def test_hooks_get_the_tenant_a_live_connection_and_the_tests_thread(postgres_server: PostgresServer, tmp_path: Path) -> None:
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop/__init__.py").touch()
    (tmp_path / "shop/models.py").write_text(MODELS)
    shared = ["django_tenants", "django.contrib.contenttypes", "rota.django", "shop"]
    with postgres_server.database() as url:
        output = python(
            tmp_path,
            "-c",
            PRELUDE + HOOKS,
            DATABASES={"default": database_of(url, CONN_MAX_AGE=None, ENGINE="django_tenants.postgresql_backend")},
            DATABASE_ROUTERS=["django_tenants.routers.TenantSyncRouter"],
            INSTALLED_APPS=[*shared, "bakery"],
            SHARED_APPS=shared,
            TENANT_APPS=["bakery"],
            TENANT_MODEL="shop.Client",
            TENANT_DOMAIN_MODEL="shop.Domain",
        )
    assert output.splitlines()[:2] == ["{('a', False)}", "{('a', True)} public"]


IMMEDIATE = """
query("create table numbers (number int)")

@app.transaction
def db():
    with django.db.transaction.atomic():
        yield connection

@task
def save(number):
    db.get().cursor().execute("insert into numbers values (%s)", [number])
    if number == 2:
        save.enqueue(4), save.enqueue(-4)
    assert number > 0
    return number

@task
async def total(numbers):
    return sum(numbers)

print(total.enqueue(outputs([save.enqueue(2), save.enqueue(save.enqueue(1).output)])).return_value)
print(save.enqueue(save.enqueue(-1).output).errors[0].exception_class.__name__, query("select sum(number) from numbers"))
"""


def test_the_immediate_backend_has_transactions_and_outputs(tmp_path: Path) -> None:
    settings = {"DATABASES": {"default": sqlite(tmp_path)}, "TASKS": backend("ImmediateBackend")}
    assert python(tmp_path, "-c", PRELUDE + IMMEDIATE, **settings).splitlines()[:2] == ["3", "TaskCancelled 8"]


PRIORITIES = """
app.migrate()

@task
def plain():
    return current_job().priority

@task(priority=3)
def urgent():
    return current_job().priority

@task
def parent():
    children = [plain, plain.using(priority=0), urgent]
    print([current_job().gather(str(n), child, [()])[0] for n, child in enumerate(children)])

parent.using(priority=-10).enqueue()
app.drain()
"""


def test_a_gathered_job_without_its_own_priority_inherits_its_parents(tmp_path: Path) -> None:
    output = python(tmp_path, "-c", PRELUDE + PRIORITIES, DATABASES={"default": sqlite(tmp_path)})
    assert output.splitlines()[0] == "[-10, 0, 3]"
