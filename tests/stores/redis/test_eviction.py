"""A server that may evict jobs refuses new jobs and schedules from outside a worker."""

import asyncio
import subprocess
import sys
from subprocess import PIPE

import pytest

from rota import ConfigError, Every, Rota, StoreUnavailable
from rota.admin.transfer import move
from support.fault_proxy import FaultProxy
from support.redis_servers import serving


@pytest.fixture
def server():
    with serving(maxmemory="64mb", maxmemory_policy="allkeys-lru") as server:
        yield server


def severities(app):
    return {each.warning: each.severity for each in app.check() if each.warning in ("eviction", "evicts-jobs")}


def test_an_enqueue_is_refused_until_the_policy_is_noeviction(server):
    with Rota(server.url()) as app:
        task = app.task(name="invoice")(lambda: None)
        for call in (task.enqueue, lambda: asyncio.run(task.aenqueue()), lambda: task.using(key="k").post("note")):
            with pytest.raises(ConfigError, match="set it to noeviction"):
                call()
        assert (app.jobs(), severities(app)) == ([], {"evicts-jobs": "critical"})
        server.set(maxmemory_policy="noeviction")
        assert task.enqueue().status == "queued"


def test_allow_eviction_accepts_the_risk_and_running_jobs_can_always_enqueue(server):
    with Rota(server.url(), allow_eviction=True) as sender:
        sender.send("parent")
    with Rota(server.url(allow_eviction="true")) as operator:
        assert severities(operator) == {"eviction": "warning"}
    with Rota(server.url()) as app:
        child = app.task(name="child")(lambda: None)
        app.task(name="parent")(lambda: child.enqueue().id)
        assert [str(each) for each in app.drain()] == ["ran parent", "ran child"]


def test_a_schedule_is_refused_but_can_be_deleted(server):
    with Rota(server.url(), allow_eviction=True) as earlier:
        earlier.task(name="invoice")(lambda: None).save_schedule(Every("1h", name="old"))
    with Rota(server.url()) as app:
        with pytest.raises(ConfigError, match="set it to noeviction"):
            app.task(name="invoice")(lambda: None).save_schedule(Every("1h", name="new"))
        assert (app.delete_schedule("invoice", "old"), app.schedules()) == (True, [])


def test_a_move_is_refused_before_the_source_is_locked(server, tmp_path):
    with Rota(source := f"sqlite:///{tmp_path}/jobs.db") as app:
        app.send("invoice")
        with pytest.raises(ConfigError, match="set it to noeviction"):
            move(source, server.url())
        app.send("invoice")
    assert move(source, server.url(allow_eviction="true")).total == 2
    assert move(server.url(), f"sqlite:///{tmp_path}/safe.db").total == 2


def test_the_check_adds_no_timeout_while_the_server_hangs(server):
    def timeouts(call):
        links = []
        proxy.on_connect = lambda link: (links.append(link), link.silence())
        with pytest.raises(StoreUnavailable):
            call()
        return len(links)

    with FaultProxy.before(server.url()) as proxy, Rota(proxy.url, connect_timeout=0.1, reply_timeout=0.1) as app:
        task = app.task(name="invoice")(lambda: None)
        calls = (task.enqueue, lambda: asyncio.run(task.aenqueue()), lambda: task.using(key="k").post("note"))
        assert list(map(timeouts, calls)) == [timeouts(app.jobs)] * 3


IN_ATOMIC = """
import sys, django
from django.conf import settings
from django.db import transaction

settings.configure(
    INSTALLED_APPS=["rota.django"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
    TASKS={"default": {"BACKEND": "rota.django.RotaBackend", "OPTIONS": {"url": sys.argv[1]}}},
)
django.setup()
from rota.django import app

invoice = app.task(name="invoice")(lambda: None)
print(app.jobs(), flush=True)
input()
with transaction.atomic():
    invoice.enqueue()
    transaction.set_rollback(True)
"""


@pytest.mark.slow
def test_an_outage_at_the_check_fails_no_enqueue_that_waits_for_a_commit():
    with serving() as server:
        program = subprocess.Popen([sys.executable, "-c", IN_ATOMIC, server.url()], stdin=PIPE, stdout=PIPE, text=True)
        program.stdout.readline()
    program.communicate("the store is unavailable now\n")
    assert program.returncode == 0
