"""One function as a task of several apps, and the calls that cannot link jobs of two stores."""

from __future__ import annotations

import asyncio
import importlib
import sqlite3
import sys
from contextlib import closing

import pytest

from rota import ConfigError, JobNotFound, Rota, current_job, outputs
from support.fault_proxy import FaultProxy
from support.redis_servers import serving
from support.stores import only_full, ready_url


def echo(value: object = None) -> object:
    return value


@pytest.fixture
def apps(tmp_path):
    with Rota(f"sqlite:///{tmp_path}/orders.db") as orders, Rota(f"sqlite:///{tmp_path}/events.db") as events:
        yield orders, events


def in_block(app, call):
    with app.together():
        app.send("first")
        call()


LINKS = {
    "after": lambda app, task, parent: task.using(after=iter([parent])).enqueue(),
    "after by name": lambda app, task, parent: task.client.app.named("echo").using(after=parent).enqueue(),
    "output": lambda app, task, parent: task.enqueue(parent.output),
    "outputs": lambda app, task, parent: task.enqueue_many([(outputs([parent]),)]),
    "together": lambda app, task, parent: in_block(app, task.enqueue),
    "together, async": lambda app, task, parent: in_block(app, lambda: asyncio.run(task.aenqueue())),
    "together, async many": lambda app, task, parent: in_block(app, lambda: asyncio.run(task.aenqueue_many([()]))),
}


def link(how, app, other):
    first, second = (each.tasks.get("echo") or each.task(name="echo", keep_result=True)(echo) for each in (app, other))
    LINKS[how](app, second, first.enqueue(1))


def test_a_link_between_two_stores_is_refused_and_names_both(apps):
    orders, events = apps
    for how in LINKS:
        with pytest.raises(ConfigError) as raised:
            link(how, orders, events)
        assert orders.url in str(raised.value), how
        assert events.url in str(raised.value), how
    assert (len(orders.jobs()), events.jobs()) == (len(LINKS), [])


def test_two_apps_on_one_file_are_one_store(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "link").symlink_to(tmp_path)
    with Rota("sqlite:///jobs.db") as app, Rota(f"sqlite:///{tmp_path}/link/jobs.db?timeout=9") as other:
        for how in LINKS:
            link(how, app, other)
        assert {job.status for job in app.jobs(task="echo")} == {"queued", "scheduled"}


@pytest.mark.slow
@pytest.mark.parametrize("kind", [only_full("postgres"), "redis"])
def test_the_server_decides_whether_two_urls_are_one_store(kind, request, tmp_path):
    with (
        ready_url(kind, request, tmp_path) as url,
        ready_url(kind, request, tmp_path) as second_url,
        FaultProxy.before(url) as proxy,
        Rota(url) as app,
        Rota(proxy.url) as same,
        Rota(second_url) as second,
    ):
        proxy.expects_fault = False
        for how in LINKS:
            link(how, app, same)
            with pytest.raises(ConfigError, match="in the store"):
                link(how, app, second)


@pytest.mark.slow
def test_two_servers_with_one_prefix_are_two_stores_and_are_named_without_passwords():
    with serving(password="hunter2") as one, serving() as two, Rota(one.url()) as app, Rota(two.url()) as other:
        assert "hunter2" in app.url
        for how in ("after", "together"):
            with pytest.raises(ConfigError, match="in the store") as raised:
                link(how, app, other)
            assert "hunter2" not in str(raised.value)


def test_a_running_job_cannot_gather_or_be_a_parent_in_another_store(apps):
    orders, events = apps
    child = events.task(name="echo", keep_result=True)(echo)
    gather = orders.task(name="gather", max_attempts=1)(lambda: current_job().gather("all", child, [(1,)]))
    follow = orders.task(name="follow", max_attempts=1)(lambda: child.using(after=current_job()).enqueue())
    jobs = [gather.enqueue(), follow.enqueue()]
    orders.drain()
    for job in jobs:
        assert orders.url in job.refresh().reason
        assert events.url in job.reason
    with pytest.raises(JobNotFound, match="another store"):
        child.using(after=jobs[0].id).enqueue()


def test_a_together_block_allows_hooks_blocks_and_transactions_of_another_store(apps, tmp_path):
    orders, events = apps
    events.migrate()
    orders.on_enqueue(lambda call: events.send("from a hook"))
    with closing(sqlite3.connect(tmp_path / "events.db")) as connection, orders.together():
        orders.send("first")
        with events.together():
            events.send("in its own block")
        with connection:
            events.named("in a transaction").using(connection=connection).enqueue()
    assert len(events.jobs()) == 3


@pytest.mark.slow
def test_one_function_is_a_task_of_several_apps(tmp_path, monkeypatch):
    monkeypatch.setenv("SHARDS", str(tmp_path))
    module = importlib.import_module("support.sharded_tasks")
    del sys.modules[module.__name__]
    first, second = module.apps
    with first, second, second.beside():
        tasks = [module.shards[1], module.async_shards[1], module.isolated_shards[1], module.stacked]
        assert [job.wait(30).result() for job in [task.enqueue(7) for task in tasks]] == [7] * 4
        assert [job.task for job in first.jobs()] == ["note"], "the isolated process redirected the wrong app"
        jobs = [module.shards[0].enqueue(8), module.stacked.function.enqueue(8)]
        first.drain()
        assert [job.result() for job in jobs] == [8, 8]
