"""A server that may evict jobs refuses enqueues from outside a worker."""

import asyncio

import pytest

from rota import ConfigError, Rota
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
