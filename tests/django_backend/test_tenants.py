"""With django-tenants, every write has one tenant, and a deleted tenant's work reaches no other."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from importlib.util import find_spec
from pathlib import Path

import pytest

from django_backend.core_project import database_of
from django_backend.test_job_state import MODELS, folder
from django_backend.user_project import python
from support.postgres_servers import PostgresServer
from support.stores import ready_url

__all__ = ["folder"]

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(find_spec("django_tenants") is None, reason="the environments of other Django versions lack it"),
]
on_both_apps = pytest.mark.parametrize("run", ["project app", "own app"], indirect=True)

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
def run(postgres_server: PostgresServer, folder: Path, request: pytest.FixtureRequest) -> Iterator[Callable[[str], str]]:
    """Run a program after `SET_UP`, in a project with the tenants acme and bolt."""
    (folder / "shop/models.py").write_text(MODELS)
    shared = ["django_tenants", "django.contrib.contenttypes", "rota.django", "shop"]
    with postgres_server.database() as url, ExitStack() as stack:
        settings = {
            "DATABASES": {"default": database_of(url, ENGINE="django_tenants.postgresql_backend")},
            "DATABASE_ROUTERS": ["django_tenants.routers.TenantSyncRouter"],
            "INSTALLED_APPS": [*shared, "bakery"],
            "SHARED_APPS": shared,
            "TENANT_APPS": ["bakery"],
            "TENANT_MODEL": "shop.Client",
            "TENANT_DOMAIN_MODEL": "shop.Domain",
        }
        if getattr(request, "param", None) == "own app":
            (folder / "own.py").write_text(f"from rota import Rota\napp = Rota({url!r})")
            settings["TASKS"] = {"default": {"BACKEND": "rota.django.RotaBackend", "OPTIONS": {"app": "own.app"}}}
        if getattr(request, "param", None) == "redis":
            options = {"url": stack.enter_context(ready_url("redis", request, folder))}
            settings["TASKS"] = {"default": {"BACKEND": "rota.django.RotaBackend", "OPTIONS": options}}
        yield lambda program: python(folder, "-c", SET_UP + program, **settings)


def test_a_tenants_job_does_not_run_in_the_public_schema(run: Callable[[str], str]) -> None:
    run("""
@app.task(name="anote")
async def anote(label: str) -> None:
    ran.append((label, "async"))

jobs = [task.using(metadata={"tenant": "acme"}, max_attempts=1).enqueue("lost") for task in (note, anote)]
for_tenant("public").enqueue("shared")
assert run_until(1) == [("shared", "public")]
assert all("would run in the public schema" in job.refresh().reason for job in jobs)
app.on_start(lambda job: connection.set_schema(job.metadata["tenant"]))
jobs[0].retry()
assert run_until(2) == [("lost", "acme")]
""")


@on_both_apps
def test_a_tenants_calls_are_refused_until_instrument(run: Callable[[str], str]) -> None:
    run("""
from django.core.exceptions import PermissionDenied
from django.test import RequestFactory
from rota.django.views import dashboard
job, keyed = async_to_sync(note.aenqueue)("public"), note.using(key="k")
calls = [
    (note, "enqueue", "tenant"), (note, "enqueue_many", [("tenant",)]), (note, "save_schedule", nightly(), "tenant"),
    (app, "send", "note", "tenant"), (app, "get", job.id), (app, "jobs"), (app, "stats"), (app, "schedules"),
    (app, "delete_schedule", note, "nightly"), (app, "release_key", note, "k"), (job, "cancel"), (job, "signal", "go"),
]
with schema_context("acme"):
    for owner, name, *args in calls:
        for method in (getattr(owner, name), async_to_sync(getattr(owner, "a" + name))):
            with raises(ConfigError, "call rota.django.tenants.instrument"):
                method(*args)
    for post in (keyed.post, async_to_sync(keyed.apost)):
        with raises(ConfigError, "call rota.django.tenants.instrument"):
            post("inbox", args=["tenant"])
    with raises(PermissionDenied, "public schema"):
        dashboard(RequestFactory().get("/", HTTP_HOST="127.0.0.1"))
    with schema_context("public"):
        note.enqueue("shared")
        async_to_sync(keyed.apost)("inbox", args=["post"]).cancel()
assert run_until(1) == [("public", "public"), ("shared", "public")], ran
""")


def test_a_tenants_mail_is_queued_before_instrument(run: Callable[[str], str]) -> None:
    run("""
from django.core.mail import EmailMessage
from rota.mail import Mailer
from rota.mail.django import EmailBackend
mailer = Mailer(app, "smtp://127.0.0.1:1", sender="shop@example.org")
message = EmailMessage("Welcome", "Good to have you.", "shop@example.org", ["ada@example.org"])
with schema_context("acme"):
    assert EmailBackend(fail_silently=True, mailer="__main__.mailer").send_messages([message]) == 1
    assert connection.schema_name == "acme"
assert len(app.jobs(task=mailer.task.name)) == 1
""")


def test_a_job_is_awaited_while_djangos_thread_is_busy(run: Callable[[str], str]) -> None:
    run("""
import asyncio, threading
from asgiref.sync import sync_to_async
tenants.instrument()
job = app.task(name="done", keep_result=True)(lambda: "done").using(metadata={"tenant": "acme"}).enqueue()
app.drain()
started, stop = threading.Event(), threading.Event()

async def view():
    busy = asyncio.create_task(sync_to_async(lambda: started.set() or stop.wait(20))())
    await asyncio.to_thread(started.wait)
    assert await (await job.await_()).aresult() == "done"
    stop.set()
    assert await busy
    assert (await app.named("other").aenqueue()).status == "queued"

with schema_context("acme"):
    async_to_sync(view)()
""")


OWNERS = """
from dataclasses import dataclass
from rota import Limit, ResultError, current_job
tenants.instrument()

def owner():
    with connection.cursor() as cursor:
        cursor.execute("select name from owner")
        return cursor.fetchone()[0]

for name in ("public", "acme", "bolt"):
    connection.cursor().execute(f"create table {name}.owner as select '{name}' as name")

decoded_in = set()

@dataclass
class Row:
    id: int = 1

    def __post_init__(self):
        decoded_in.add(owner())

row = Row()
decoded_in.clear()
ACME = {"tenant": "acme"}
"""


def test_arguments_and_results_are_decoded_in_the_jobs_tenant(run: Callable[[str], str]) -> None:
    run(f"""{OWNERS}
from rota import testing

@app.task(name="echo", keep_result=True, fair=lambda row: owner())
def echo(row: Row) -> Row:
    assert isinstance(connection.tenant, Client)
    return row

@app.task(name="aecho", keep_result=True)
async def aecho(row: Row) -> Row:
    parent, *_ = current_job().after()
    parent.result()
    return (await current_job().agather("children", echo, [(row,)]))[0]

@app.batch(name="many", size=2, wait=1, keep_result=True, by=lambda row: owner())
def many(rows: list[Row]) -> list[Row]:
    assert len(rows) == 2
    return rows

@app.task(name="public")
def public() -> None:
    current_job().gather("children", echo.using(metadata=ACME), [(row,)])

echo.on_success(lambda job, result: None)
first = echo.using(metadata=ACME).enqueue(row)
assert first.row.fair == "acme"
echo.using(metadata=ACME).save_schedule(nightly(), row)
with schema_context("acme"):
    jobs = [first, async_to_sync(aecho.using(after=first).aenqueue)(first.output), *many.enqueue_many([(row,), (row,)])]
    async_to_sync(echo.aenqueue)(row)
app.send("public")
call_command("rota", "send", "echo", '--kwargs={{"row": {{}}}}', "--metadata", "tenant=acme", stdout=io.StringIO())
assert {{each.verdict for each in testing.rehearse(app)}} == {{"ok"}}
with schema_context("bolt"):
    run_until(1), run_until(1.1)
assert {{job.status for job in app.jobs()}} == {{"succeeded"}}, [job.reason for job in app.jobs()]
assert [job.result() for job in jobs] == [async_to_sync(job.aresult)() for job in jobs] == [row] * 4
assert decoded_in == {{"acme"}} and connection.schema_name == "public", decoded_in

connection.cursor().execute("drop schema acme cascade")
with raises(ResultError, "no longer exists"):
    first.result()
""")


@pytest.mark.parametrize("run", ["project app", "redis"], indirect=True)
def test_limits_compute_keys_and_costs_in_the_jobs_tenant(run: Callable[[str], str]) -> None:
    run(f"""{OWNERS}
keys, costs = set(), set()

def key(row):
    keys.add((connection.tenant.pk, owner()))
    return owner()

@app.task(name="limited", rate=Limit("1/d", key=key, cost=lambda row: costs.add(owner()) or 1))
def limited(row: Row) -> None: ...

jobs = [limited.using(metadata={{"tenant": name}}).enqueue(row) for name in ("acme", "bolt", "acme")]
app.drain()
assert [job.refresh().status for job in jobs] == ["succeeded", "succeeded", "held"], [job.reason for job in jobs]
assert keys == set(Client.objects.values_list("pk", "schema_name")) and costs == decoded_in == {{"acme", "bolt"}}
""")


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


def test_names_from_before_instrument_are_reported_until_they_are_replaced_or_removed(run: Callable[[str], str]) -> None:
    run("""
def reported():
    return [problem.subject for problem in app.check(jobs=True) if problem.name == "tenant-names"]

note.using(key="payment", key_until="forever").enqueue("pays")
note.save_schedule(nightly(), "nightly")
note.using(delay="9d").enqueue("waits")
assert reported() == []
run_until(1)
tenants.instrument()
call_command("migrate_schemas", shared=True, verbosity=0, skip_checks=True)
assert "lasting keys of note" in log.getvalue() and "stored schedules of note" in log.getvalue()
assert "unfinished jobs of note" in log.getvalue()
assert reported() == ["jobs", "keys", "schedules"]

app.jobs(status="scheduled")[0].cancel()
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


THREE_JOBS = """
import inspect, json
from rota import JobNotFound, Rota, Transition, current_job, testing
from rota.admin import where

def enqueue_in(schema, **options):
    with schema_context(schema):
        return note.using(**options).enqueue(schema)

def rota(*args):
    call_command("rota", *args, stdout=(out := io.StringIO()))
    return out.getvalue()

own, foreign, public = (enqueue_in(name, key="k", sequence="s") for name in ("bolt", "acme", "public"))
"""


@on_both_apps
def test_a_confined_tenant_reaches_only_its_own_jobs(run: Callable[[str], str]) -> None:
    run(f"""
tenants.instrument()
tenants.instrument(confine=False)
{THREE_JOBS}
from contextlib import nullcontext
from django.core.management import CommandError
newest = enqueue_in("bolt", metadata={{f"padding{{n}}": "x" * 200 for n in range(15)}})
by_id = [
    lambda job: app.get(job.id), lambda job: app.cancel(job.id), lambda job: app.retry(job.id, followers=True),
    lambda job: app.delete(job.id), lambda job: app.edit(job.id, priority=1), lambda job: app.signal(job.id, "go"),
    lambda job: job.post("inbox", 1), lambda job: job.logs(), lambda job: job.explain(), lambda job: job.stack(),
    lambda job: list(job.stream("out", follow=False)), lambda job: note.using(after=job).enqueue("follower"),
    lambda job: note.using(after=job).enqueue_many([("follower",)]), lambda job: async_to_sync(job.arefresh)(),
    lambda job: async_to_sync(job.acancel)(), lambda job: async_to_sync(job.asignal)("go"),
    lambda job: async_to_sync(job.apost)("inbox", 1), lambda job: async_to_sync(note.using(after=job).aenqueue)("follower"),
    lambda job: async_to_sync(note.using(after=job).aenqueue_many)([("follower",)]),
]
with schema_context("bolt"):
    for block in (nullcontext, transaction.atomic):
        for call in by_id:
            for job in (foreign, public):
                with block(), raises(JobNotFound, "no job|never enqueued"):
                    call(job)
    assert app.jobs(limit=2) == app.jobs(search="note") == async_to_sync(app.ajobs)() == [newest, own]
    assert app.jobs(limit=1, before=newest.id) == app.jobs(limit=1, oldest_first=True) == [own]
    assert testing.enqueued(app) == [own, newest]
    assert [each.before is None for each in app.change(Transition.CANCEL, [foreign.id, own.id])] == [True, False]
    assert newest.explain().ahead is None
    assert [job["id"] for job in json.loads(rota("jobs", "--json"))["jobs"]] == [newest.id, own.id]
    assert foreign.id[-6:] not in rota("jobs") and newest.id in rota("jobs", "show", newest.id[-8:])
    assert "1 job" in rota("jobs", "cancel", "--status=queued", "--dry-run")
    for command in (["jobs", "cancel", foreign.id], ["jobs", "logs", foreign.id], ["jobs", "show", foreign.id[-8:]]):
        with raises(CommandError, "no job"):
            rota(*command)
    with raises(CommandError, "without tenant_command"):
        rota("queues", "pause", "default")
    rota("send", "note", '--kwargs={{"label": "sent"}}'), rota("schedules"), rota("keys"), rota("jobs", "failures")
    rota("schedules", "add", "note", "daily", "--cron=0 12 * * *", '--kwargs={{"label": "daily"}}')
    for action in ("show", "pause", "resume", "delete"):
        rota("schedules", action, "note", "daily")
    rota("jobs", "delete", "--status=queued", "--yes")
    with transaction.atomic():
        assert len(app.change_all(Transition.DELETE, where())) == 1
assert app.jobs(status="queued") == [public, foreign]

from rota.django import task
from rota.django.framework import exception

@task
def greet() -> None: ...

result = greet.enqueue()
with schema_context("bolt"), raises(exception("TaskResultDoesNotExist"), result.id):
    greet.get_result(result.id)

follower = for_tenant("acme").using(after=(parent := enqueue_in("bolt"))).enqueue("follower")
with schema_context("bolt"):
    parent.cancel()
    parent.retry(followers=True)
assert follower.refresh().status == "cancelled"
""")


def test_confinement_lets_workers_see_all_jobs_and_a_running_job_those_of_its_tenant(run: Callable[[str], str]) -> None:
    run(f"""
tenants.instrument()
{THREE_JOBS}
@app.task(name="child", keep_result=True)
def child() -> str:
    return connection.schema_name

@app.task(name="parent", keep_result=True)
async def parent(given: str) -> list[str]:
    with raises(JobNotFound, "no job"):
        await app.aget(public.id)
    job = await (await child.aenqueue()).await_(60)
    return [given, await job.aresult(), *await current_job().agather("children", child, [()])]

seen = []
note.on_success(lambda job, result: seen.append(len(app.jobs())))

@note.on_success
async def count(job, result):
    seen.append(len(await app.ajobs()))

with schema_context("bolt"):
    assert len(app.drain()) == 3
assert sorted(seen) == [1, 1, 1, 1, 3, 3], seen

app.clock = None
job = parent.using(metadata={{"tenant": "acme"}}).enqueue(child.enqueue().output)
with schema_context("bolt"), app.beside():
    with schema_context("public"):
        assert job.wait(60).result() == ["public", "acme", "acme"]
""")


@on_both_apps
def test_every_public_method_is_classified_and_those_that_cover_the_store_are_refused(run: Callable[[str], str]) -> None:
    run(f"""
tenants.instrument()
{THREE_JOBS}
confined = '''cancel change change_all delete delete_schedule edit edit_all explain get jobs lasting_keys named pause_schedule
    release_key resume_schedule retry run_schedule schedules send signal together within'''.split()
workers = "beside drain lifespan run_one".split()
without_jobs = '''around batch close declare include migrate now on_enqueue on_failure on_start on_success pending resource
    schema store_exists task there transaction wrap_jobs'''.split()
refused = dict.fromkeys(
    "audit_log check history history_totals limits paused_tasks purge purgeable queues signal_waits stats workers".split(), ()
)
refused |= dict.fromkeys("pause pause_task quiet_workers resume resume_task resume_workers stop_workers".split(), ("note",))
refused |= dict(set_limits=("limit", {{}}))
refused |= dict(history_by=("task",), set_limit=("limit", 1), pause_limit=("limit",), resume_limit=("limit",))
known = [*confined, *workers, *without_jobs, *refused]
methods = {{name for name, _ in inspect.getmembers(Rota, inspect.isfunction) if not name.startswith("_")}}
assert not (new := methods - {{*known, *("a" + name for name in known)}}), new
with schema_context("bolt"):
    for name, args in refused.items():
        for method in (getattr(app, name), async_to_sync(getattr(app, "a" + name))):
            with raises(ConfigError, "inside schema_context"):
                method(*args)
    by_id = dict.fromkeys("cancel delete explain get retry".split(), {{}})
    by_id |= dict(edit={{"priority": 1}}, signal={{"name": "go"}})
    for name, kwargs in by_id.items():
        for method in (getattr(app, name), async_to_sync(getattr(app, "a" + name))):
            with raises(JobNotFound, "no job"):
                method(foreign.id, **kwargs)
app.stats()

from httpx import ASGITransport, AsyncClient
from rota.http import Api, Grant

@async_to_sync
async def status():
    transport = ASGITransport(Api(app, authorize=lambda request: Grant("ada")))
    async with AsyncClient(transport=transport, base_url="http://test") as client:
        return (await client.get(f"/v1/jobs/{{foreign.id}}")).status_code

with schema_context("bolt"):
    assert status() == 403
assert status() == 200
""")


def test_without_confine_keys_are_scoped_to_the_tenant_and_all_jobs_are_visible(run: Callable[[str], str]) -> None:
    run(f"""
tenants.instrument(confine=False)
{THREE_JOBS}
with schema_context("bolt"):
    assert [each.id for each in app.edit_all(where(key="k"), priority=1)] == [own.id]
    assert [job["id"] for job in json.loads(rota("jobs", "--key=k", "--json"))["jobs"]] == [own.id]
    assert app.get(foreign.id) == foreign and len(app.jobs()) == 3 and app.stats()
    assert testing.assert_enqueued(note.using(key="k")) == own
    assert async_to_sync(testing.aassert_enqueued)(note.using(sequence="s")) == own
    assert [each.id for each in app.change_all(Transition.CANCEL, where(key="k"))] == [own.id]
    rota("jobs", "delete", "--key=k", "--status=cancelled", "--yes")
assert app.jobs() == [public, foreign]
""")


def test_without_confine_a_key_is_looked_up_on_an_event_loop(run: Callable[[str], str]) -> None:
    run("""
import asyncio
from rota import testing
from rota.admin import where
tenants.instrument(confine=False)
job = note.using(key="k").enqueue("public")

async def main():
    assert testing.assert_enqueued(note.using(key="k")) == job
    assert len(app.edit_all(where(key="k"), priority=1)) == 1

asyncio.run(main())
""")


def test_metadata_that_asks_for_no_other_tenant_is_replaced_with_a_warning(run: Callable[[str], str]) -> None:
    run("""
from rota import current_job
tenants.instrument()

@app.task(name="forward")
def forward() -> None:
    with schema_context("bolt"):
        note.using(metadata=dict(current_job().metadata)).enqueue("copied")

with schema_context("acme"):
    forward.enqueue()
    for_tenant("Acme Inc.").enqueue("label")
assert run_until(1) == [("copied", "bolt"), ("label", "acme")], ran
assert log.getvalue().count("which Rota replaces") == 1
""")


def test_a_hook_and_a_declared_schedule_resolve_a_name_to_its_current_tenant(run: Callable[[str], str]) -> None:
    run("""
tenants.instrument()
for_tenant("acme").enqueue("first")
run_until(1)
Client.objects.filter(schema_name="acme").update(id=99)

@app.task(name="parent")
async def parent() -> None:
    await note.aenqueue("child")

parent.using(metadata={"tenant": "acme"}).schedule(nightly())
run_until(1.5)
assert run_until(2) == [("child", "acme")], ran
note.on_enqueue(lambda call: call.metadata.update(tenant="acme"))
note.enqueue("hook")
assert run_until(2) == [("hook", "acme")], ran
""")


def test_an_enqueue_needs_no_access_to_the_tenants_table(run: Callable[[str], str]) -> None:
    run("""
tenants.instrument()
connection.set_schema("acme", include_public=False)
note.enqueue("hidden")
assert not connection.include_public_schema and not log.getvalue()
connection.set_schema_to_public()
with transaction.atomic(), schema_context("acme"):
    connection.cursor().execute("alter table shop_client rename to unreadable")
    note.enqueue("unreadable")
    connection.cursor().execute("alter table unreadable rename to shop_client")
assert run_until(1) == [("hidden", "acme"), ("unreadable", "acme")], ran
""")


def test_only_a_saved_tenant_is_known_by_its_own_primary_key(run: Callable[[str], str]) -> None:
    run("""
from types import SimpleNamespace
tenants.instrument()
saved = Client.objects.get(schema_name="acme")
saved.pk = f"0{saved.pk}"  # as a UUID has two spellings
for tenant in (saved, Client(pk=98, schema_name="acme"), SimpleNamespace(pk=99, schema_name="acme")):
    connection.set_tenant(tenant)
    note.enqueue("mine")
connection.set_schema_to_public()
assert run_until(1) == [("mine", "acme")] * 3, ran
""")


def test_an_enqueue_outlives_the_connection_that_reads_the_tenants(run: Callable[[str], str]) -> None:
    run("""
tenants.instrument()
with schema_context("acme"):
    connection.connection.close()
    note.enqueue("disconnected")
    assert Client.objects.count() == 2
assert run_until(1) == [("disconnected", "acme")], ran
""")


def test_a_test_without_a_database_enqueues_in_a_tenant(run: Callable[[str], str]) -> None:
    run("""
from unittest import TestResult, TestSuite
from django.test import SimpleTestCase
from django.test.utils import setup_test_environment
setup_test_environment()
tenants.instrument()

class Test(SimpleTestCase):
    def test(self):
        with schema_context("acme"):
            note.enqueue("context")
        for_tenant("acme").enqueue("metadata")

result = TestSuite([Test("test")]).run(TestResult())
assert result.wasSuccessful(), result.failures + result.errors
""")


def test_the_public_schema_changes_a_schedule_that_its_transaction_has_saved(run: Callable[[str], str]) -> None:
    run("""
tenants.instrument()
with transaction.atomic():
    for name in ("paused", "deleted"):
        for_tenant("acme").save_schedule(nightly(name), name)
    assert app.pause_schedule(note, "paused") and app.delete_schedule(note, "deleted")
assert [(each.name, each.status) for each in app.schedules()] == [("paused", "paused")]
""")


def test_a_tenants_transaction_needs_no_second_connection(run: Callable[[str], str]) -> None:
    run("""
tenants.instrument()
app.close()
with transaction.atomic(), schema_context("acme"), connection.cursor() as cursor:
    cursor.execute("select clock_timestamp()")
    [began] = cursor.fetchone()
    note.enqueue("old")
    note.save_schedule(nightly(), "old")
    assert app.delete_schedule(note, "nightly")
with connection.cursor() as cursor:
    cursor.execute("select count(*) from pg_stat_activity where usename is not null and datname = current_database() "
                   "and backend_start > %s", [began])
    assert cursor.fetchone() == (0,)
Client.objects.filter(schema_name="acme").update(id=99)
assert run_until(1) == [], "the commit has recorded the first tenant"
""")


def test_a_new_tenants_transaction_looks_it_up_only_once(run: Callable[[str], str]) -> None:
    run("""
from django.test.utils import CaptureQueriesContext
from django_tenants.utils import tenant_context

tenants.instrument()
with tenant_context(Client.objects.get(schema_name="acme")), CaptureQueriesContext(connection) as queries, transaction.atomic():
    note.enqueue("first")
    lookups = sum("rota_metrics" in query["sql"] for query in queries)
    note.enqueue("second")
    assert sum("rota_metrics" in query["sql"] for query in queries) == lookups > 0
""")


def test_the_public_schema_lists_schedules_under_the_names_that_it_gave(run: Callable[[str], str]) -> None:
    run("""
tenants.instrument()
for name in ("acme", "bolt"):
    for_tenant(name).save_schedule(nightly(f"weekly-{name}"), "own name")
    for_tenant(name).save_schedule(nightly(), "same name")
names = ["rota.tenant:acme:nightly", "rota.tenant:bolt:nightly", "weekly-acme", "weekly-bolt"]
assert [each.name for each in app.schedules()] == names
assert [each.name for each in app.schedules(after=("note", "weekly-acme"))] == names[3:]
assert [each.name for each in app.schedules(name="weekly-bolt")] == ["weekly-bolt"]
""")


def test_a_confined_tenant_cannot_open_a_store_by_its_url(run: Callable[[str], str]) -> None:
    run("""
tenants.instrument()
with schema_context("acme"), raises(Exception, "covers all tenants"):
    call_command("rota", "jobs", "--url=memory://")
""")


def test_a_tests_tenant_has_the_same_keys_whatever_test_ran_before(run: Callable[[str], str]) -> None:
    run("""
from unittest import TestResult
from django.test import SimpleTestCase
from django.test.utils import setup_test_environment
tenants.instrument()
setup_test_environment()

class Case(SimpleTestCase):
    databases = {"default"}

    def runTest(self):
        assert for_tenant("acme").using(key="k").enqueue("job").key == "rota.tenant:acme:k"

for pk in (98, 99):
    Client.objects.filter(schema_name="acme").update(id=pk)
    app.jobs()
    Case()(result := TestResult())
    assert result.wasSuccessful(), result.errors + result.failures
""")


def test_without_confine_a_job_is_awaited_after_its_view_has_returned(run: Callable[[str], str]) -> None:
    run("""
import asyncio
from asgiref.sync import sync_to_async
tenants.instrument(confine=False)
job = for_tenant("acme").enqueue("job")

async def main():
    responded = asyncio.Event()

    async def background():
        await responded.wait()
        await job.asignal("go"), await job.apost("inbox"), await job.acancel()
        return await job.await_()

    async def view():
        return asyncio.create_task(background())

    task = await sync_to_async(lambda: async_to_sync(view)())()
    responded.set()
    assert (await task).status == "cancelled"

asyncio.run(main())
""")


def test_an_async_call_by_name_computes_its_key_in_the_tenant(run: Callable[[str], str]) -> None:
    run("""
tenants.instrument()

@app.task(name="keyed", key=lambda n: connection.schema_name)
def keyed(n: int) -> None: ...

with schema_context("acme"):
    assert async_to_sync(app.asend)("keyed", 1).key == keyed.enqueue(1).key
""")


def test_a_deleted_tenants_schedule_does_not_compete_for_its_name(run: Callable[[str], str]) -> None:
    run("""
for_tenant("acme").save_schedule(nightly("old"), "stored without a prefix")
tenants.instrument()
for_tenant("acme").save_schedule(nightly(), "leftover")
Client.objects.filter(schema_name="acme").update(id=99)
for name in ("nightly", "old"):
    for_tenant("acme").save_schedule(nightly(name), name)
    assert app.pause_schedule(note, name)
assert log.getvalue().count("lasting key can run again") == 1
leftovers = [each.name for each in app.schedules() if each.status != "paused"]
assert leftovers == ["rota.tenant:acme:nightly", "rota.tenant:acme:old"]
assert all(app.delete_schedule(note, name) for name in leftovers)
assert [(each.name, each.status) for each in app.schedules()] == [("nightly", "paused"), ("old", "paused")]
Client.objects.filter(schema_name="acme").update(schema_name="gone")
assert app.delete_schedule(note, "nightly")
""")


def test_pages_list_every_schedule_once_while_the_caller_deletes_them(run: Callable[[str], str]) -> None:
    run("""
tenants.instrument()
for name in ("acme", "bolt"):
    for schedule in (f"daily-{name}", f"weekly-{name}", "shared", "with:the:public"):
        for_tenant(name).save_schedule(nightly(schedule), f"{schedule} in {name}")
note.save_schedule(nightly("with:the:public"), "public")
expected = [each.job.args for each in app.schedules()]
for deletes in (False, True):
    listed, after = [], None
    while page := app.schedules(after=after, limit=1):
        listed.append(page[0].job.args)
        after = "note", page[0].name
        if deletes:
            assert app.delete_schedule(*after)
    assert listed == expected and len(listed) == 9, listed
""")


def test_a_schedule_that_loses_its_prefix_is_not_listed_again(run: Callable[[str], str]) -> None:
    run("""
tenants.instrument()
for deleted in (0, 1):
    for name in ("acme", "bolt"):
        for_tenant(name).save_schedule(nightly(), name)
    page = app.schedules()
    assert app.delete_schedule("note", page[deleted].name)
    assert app.schedules(after=("note", page[1].name)) == []
""")


def test_check_names_the_schedules_that_stay_paused_for_a_restored_tenant(run: Callable[[str], str]) -> None:
    run("""
def reported():
    return [each.text for each in app.check() if each.subject == "restored tenants"]

tenants.instrument()
for_tenant("acme").save_schedule(nightly(), "nightly")
Client.objects.filter(schema_name="acme").update(schema_name="gone")
run_until(1)
assert reported() == []
Client.objects.filter(schema_name="gone").update(schema_name="acme")
for_tenant("acme").save_schedule(nightly(), "saved again")
assert "rota.tenant:acme:nightly of note" in reported()[0]
assert app.resume_schedule(note, "nightly") and app.pause_schedule(note, "nightly")
assert reported() == []
""")


@on_both_apps
def test_the_call_that_imports_the_task_modules_is_confined(run: Callable[[str], str]) -> None:
    run("""
from rota import JobNotFound
job = for_tenant("acme").enqueue("job")
app._core.packages.pending += (lambda: tenants.instrument() or True,)
with schema_context("bolt"), raises(JobNotFound, "no job"):
    async_to_sync(app.asignal)(job.id, "go")
""")
