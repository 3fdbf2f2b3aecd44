"""A job gets the context of its caller, and nothing that the previous job left on its thread or connection."""

from __future__ import annotations

import re
from functools import partial
from importlib.util import find_spec
from pathlib import Path

import pytest

from django_backend.core_project import database_of
from django_backend.user_project import backend, python, sqlite
from support.postgres_servers import PostgresServer

GUIDE = Path(__file__).parents[2] / "docs/integrations/django-reference.md"
SET_UP = """
import django
django.setup()
from django.core.management import call_command
from django.db import connection
from rota.django import app
"""
TASKS = """
from contextvars import ContextVar
from asgiref.sync import sync_to_async
from bakery.tasks import task
from django.core.management import call_command
from django.db import connection
from rota.django import app

request_id = ContextVar("request_id", default=None)

def query(sql):
    with connection.cursor() as cursor:
        cursor.execute(sql)
        return cursor.description and cursor.fetchone()[0]

@task
def run(sql):
    return query(sql)

@task
async def arun(sql):
    return await sync_to_async(query)(sql)

@task
def current_request():
    return request_id.get()

@app.task(isolated=True, keep_result=True)
def isolated(sql: str) -> list:
    return [query(sql), request_id.get()]

def work(*results):
    call_command("rota", "worker", "--burst", "--concurrency=1", "--log-level=error")
    print(*(app.get(each.id).result() for each in results))
"""

CONTEXT = """
from shop.tasks import current_request, isolated, request_id, work
call_command("migrate", verbosity=0, skip_checks=False)
token = request_id.set("r1")
results = [current_request.enqueue(), isolated.enqueue("select 1")]
request_id.reset(token)
work(*results, current_request.enqueue())
"""


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop/__init__.py").touch()
    (tmp_path / "shop/tasks.py").write_text(TASKS)
    return tmp_path


@pytest.mark.slow
def test_the_context_option_reaches_workers_and_isolated_processes(folder: Path) -> None:
    tasks = backend(context=["shop.tasks.request_id"], imports=["shop.tasks"])
    assert python(folder, "-c", SET_UP + CONTEXT, DATABASES={"default": sqlite(folder)}, TASKS=tasks) == "r1 [1, 'r1'] None\n"


def test_the_checks_name_an_entry_that_is_no_context_variable(folder: Path) -> None:
    script = SET_UP + "from django.core import checks; print(*checks.run_checks())"
    output = python(folder, "-c", script, DATABASES={"default": sqlite(folder)}, TASKS=backend(context=["shop.tasks.run"]))
    assert re.search(r"rota.E002.*\['context'\] is invalid.*not a ContextVar", output)


SESSION = """
from shop.tasks import arun, run, work
call_command("migrate", verbosity=0)
read = "select nullif(current_setting('shop.tenant', true), '')"
results = []
for task, sql in ((run, "set shop.tenant = 'a'"), (arun, "select set_config('shop.tenant', 'a', false)")):
    task.enqueue(sql)
    results.append(run.enqueue(read))
work(*results)
work(*(run.enqueue("select pg_backend_pid()") for _ in range(2)))
"""


@pytest.mark.slow
@pytest.mark.parametrize("extra", [{"CONN_MAX_AGE": None}, {"OPTIONS": {"pool": {"min_size": 1}}}], ids=["persistent", "pool"])
def test_a_session_setting_ends_with_its_job(postgres_server: PostgresServer, folder: Path, extra: dict[str, object]) -> None:
    with postgres_server.database() as url:
        settings = {"DATABASES": {"default": database_of(url, **extra)}, "TASKS": backend(worker={"concurrency": 1})}
        tenants, backends = python(folder, "-c", SET_UP + SESSION, **settings).splitlines()
    assert tenants == "None None"
    assert len(set(backends.split())) == 1


STOPPED = """
import gc, threading, time
from shop.tasks import query, run
call_command("migrate", verbosity=0)
gc.disable()  # a collection would close the connections too
hooked = threading.Event()
app.on_success(lambda job, result: (query("select 1"), hooked.set()))

@app.resource
def settings():
    yield query("select 1")

with app.beside():
    run.enqueue("select 1")
    assert hooked.wait(60)
app.close()
others = "select count(*) from pg_stat_activity where datname = current_database() and pid <> pg_backend_pid()"
give_up_at = time.monotonic() + 30
while query(others):
    assert time.monotonic() < give_up_at, query(others)
    time.sleep(0.02)
"""


@pytest.mark.slow
def test_a_stopped_worker_keeps_no_connection(postgres_server: PostgresServer, folder: Path) -> None:
    with postgres_server.database() as url:
        python(folder, "-c", SET_UP + STOPPED, DATABASES={"default": database_of(url, CONN_MAX_AGE=None)})


SHARED = """
from django.db import connections
shared = connections["default"]
shared.inc_thread_sharing()
shared.ensure_connection()

@app.task
def borrow():
    connections["default"] = shared

with app.beside():
    borrow.enqueue().wait(60)
assert shared.connection is not None
"""


@pytest.mark.slow
def test_a_stopped_worker_leaves_a_shared_connection_open(folder: Path) -> None:
    database = {"ENGINE": "django.db.backends.sqlite3", "NAME": str(folder / "shared.db"), "CONN_MAX_AGE": None}
    python(folder, "-c", SET_UP + SHARED, DATABASES={"default": database}, ROTA={"URL": "memory://"})


MODELS = """
from django_tenants.models import DomainMixin, TenantMixin

class Client(TenantMixin): ...
class Domain(DomainMixin): ...
"""
RECIPE = """
from asgiref.sync import sync_to_async
from django.db import connection

from rota.django import app

@app.on_start
def enter_tenant(job):
    def enter():
        connection.set_schema(job.metadata.get("tenant", "public"))

    # An async task's queries run in another thread, which has its own connection.
    return sync_to_async(enter)() if app.tasks[job.task].is_coroutine else enter()
"""
TENANTS = """
from django_tenants.utils import schema_context
from shop import tasks

for name in ("public", "a", "b"):
    tasks.query(f"create schema if not exists {name}; create table {name}.owner as select '{name}' as name")
read = "select name from owner"

@tasks.task
def leave_tenant():
    connection.set_schema("a")

leave_tenant.enqueue()
tasks.work(tasks.run.enqueue(read))

import shop.recipe
results = []
for task in (tasks.run, tasks.arun, tasks.isolated):
    for name in ("a", "b", "public"):
        with django.db.transaction.atomic():
            results.append(task.using(metadata={"tenant": name}).enqueue(read))
tasks.work(*results)

django.test.utils.setup_test_environment()
from rota.django.testing import drain
results = [task.using(metadata={"tenant": "a"}).enqueue(read) for task in (tasks.run, tasks.arun)]
with schema_context("b"):
    drain()
    restored = tasks.query(read)
print(*(app.get(each.id).result() for each in results), restored)
"""
INSTRUMENTED = """
import asyncio, threading, time
from unittest import TestCase
from asgiref.sync import async_to_sync
from django.test import RequestFactory
from django_tenants.utils import schema_context
from rota import Every, current_job
from rota.django.views import dashboard
from rota.worker import Worker
from shop import tasks
from shop.models import Client

with connection.schema_editor() as editor:
    editor.create_model(Client)
Client.objects.bulk_create(Client(schema_name=name) for name in ("a", "b", "dropped"))
read, ran, hooked = "select name from owner", [], []

@app.task(key=lambda label: label)
def note(label: str) -> None:
    assert isinstance(connection.tenant, Client)
    ran.append((label, tasks.query(read)))
    if label == "post":
        current_job().receive_next("line")
    if label == "saved":
        app.delete_schedule(note, "often")

note.on_success(lambda job, result: hooked.append(tasks.query(read)))
note.on_failure(lambda job, failure: note.enqueue("alert"))  # it must not loop for a tenant that is gone

async def blocking() -> None:
    note.enqueue("blocking")
    await asyncio.to_thread(note.enqueue, "thread")

@app.task
async def parent() -> None:
    await current_job().astep("enqueue", blocking)
    await current_job().agather("children", note.using(key=False), [("child",)])

async def view():
    with TestCase().assertRaisesRegex(django.core.exceptions.SynchronousOnlyOperation, "aenqueue"):
        note.enqueue("lost")
    await note.aenqueue("async")
    await note.apost("line", 1, "id", args=["post"])
    await note.asave_schedule(Every(1, name="often"), "saved")
    assert await app.apause_schedule(note, "often")
    assert [(each.name, each.status) for each in await app.aschedules()] == [("often", "paused")]

reads = {}
for name in "ab":
    with schema_context(name):
        async_to_sync(view)()
        assert app.resume_schedule(note, "often")
        note.enqueue_many([("declared",), ("declared",)])
        note.using(replace=True).enqueue("debounced")
        job = note.using(key_until="forever", sequence="s").enqueue("lasting")
        assert job.row.sequence == f"rota.tenant:{name}:s"
        assert [each.id for each in app.jobs(key="lasting")] == [each.job for each in app.lasting_keys()] == [job.id]
        parent.enqueue()
        reads[name] = tasks.arun.enqueue(read)
        with TestCase().assertRaises(django.core.exceptions.PermissionDenied):
            dashboard(RequestFactory().get("/", HTTP_HOST="127.0.0.1"))
with schema_context("b"):
    assert app.release_key(note, "lasting").job == job.id
    isolated = tasks.isolated.enqueue(read)
gone = [note.using(metadata={"tenant": name}).enqueue("gone") for name in ("deleted", "dropped")]

def stop_when_done():
    while app.schedules() or app.jobs(status=["scheduled", "queued", "held", "running"]):
        time.sleep(0.05)
    worker.stop()

worker = Worker(app, poll=0.05)
threading.Thread(target=stop_when_done, daemon=True).start()
worker.run()
labels = "async", "post", "saved", "declared", "debounced", "lasting", "blocking", "thread", "child"
assert set(ran) == {(label, name) for label in labels for name in "ab"}, ran
assert sorted(hooked) == sorted(name for _, name in ran), hooked
assert [app.get(reads[name].id).result() for name in "ab"] == ["a", "b"]
assert isolated.result() == ["b", None]
assert all("no longer exists" in app.get(each.id).row.reason for each in gone)
assert async_to_sync(note.aenqueue)("public").row.key == "public"

from rota.django import task
with django.test.override_settings(TASKS={"default": {"BACKEND": "rota.django.ImmediateBackend"}}):
    @task
    def switch():
        tenant = connection.tenant
        connection.set_schema("b")
        return isinstance(tenant, Client) and tenant.schema_name

    with schema_context("a"):
        assert (switch.enqueue().return_value, connection.schema_name) == ("a", "a")
    assert (switch.using(metadata={"tenant": "a"}).enqueue().return_value, connection.schema_name) == ("a", "public")
"""


@pytest.mark.slow
@pytest.mark.skipif(find_spec("django_tenants") is None, reason="the environments of other Django versions lack it")
def test_django_tenants_works_with_custom_hooks_and_with_instrument(postgres_server: PostgresServer, folder: Path) -> None:
    [guide] = [
        code for code in re.findall(r"```py\w*\n(.*?)```", GUIDE.read_text(), re.DOTALL) if "tenants.instrument()" in code
    ]
    (folder / "shop/recipe.py").write_text(RECIPE)
    (folder / "shop/guide.py").write_text(guide)
    (folder / "shop/models.py").write_text(MODELS)
    shared = ["django_tenants", "django.contrib.contenttypes", "rota.django", "shop"]
    with postgres_server.database() as url:
        run = partial(
            python,
            folder,
            "-c",
            DATABASES={"default": database_of(url, CONN_MAX_AGE=None, ENGINE="django_tenants.postgresql_backend")},
            DATABASE_ROUTERS=["django_tenants.routers.TenantSyncRouter"],
            INSTALLED_APPS=[*shared, "bakery"],
            SHARED_APPS=shared,
            TENANT_APPS=["bakery"],
            TENANT_MODEL="shop.Client",
            TENANT_DOMAIN_MODEL="shop.Domain",
        )
        output = run(SET_UP + "import django.test.utils\ncall_command('migrate_schemas', shared=True, verbosity=0)" + TENANTS)
        run(SET_UP + INSTRUMENTED, TASKS=backend(imports=["shop.guide"]))
    assert output.splitlines() == ["public", "a b public a b public ['a', None] ['b', None] ['public', None]", "a a b"]
