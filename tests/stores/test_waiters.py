"""`Job.wait` is woken by the store when its job finishes, and polls where it cannot be."""

from __future__ import annotations

import asyncio
import multiprocessing
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import parse_qs, urlsplit

import psycopg
import pytest
import trio

from rota import JobNotFound, Rota
from rota.model import State, Transition
from rota.stores.base.waiter import Waiter
from rota.stores.shared import waiters
from rota.tasks import job as job_module
from support.apps import app
from support.pgbouncer import running_pgbouncer
from support.workers import eventually, working

pytestmark = [pytest.mark.slow, pytest.mark.all_stores(memory=True)]

__all__ = ["app"]


@pytest.fixture
def no_checks(monkeypatch):
    """Leave only notifications to end a sleep."""
    monkeypatch.setattr(waiters, "_CHECK_INTERVAL", 600.0)


def watched(app, job):
    """Return a waiter once the store watches its job. Jobs are added in order, so an unknown id shows when that is."""
    waiter = app.store.waiter(job.id)
    eventually(lambda: not waiter.sleep(0.001))
    with app.store.waiter("00000000-0000-7000-8000-000000000000") as unknown:
        assert unknown.sleep(30)
    assert not waiter.sleep(0)
    return waiter


@pytest.mark.parametrize("end", ["succeeded", "failed", "cancelled", "expired"])
def test_every_final_state_wakes_the_waiter(app, no_checks, end):
    app.task(lambda: 1 / (end != "failed"), name="divide", max_attempts=1)
    job = app.named("divide").using(expires=0.001 if end == "expired" else None).enqueue()
    with watched(app, job) as waiter:
        if end == "cancelled":
            job.cancel()
        with working(app):
            assert waiter.sleep(30)
            assert job.refresh().status == ("cancelled" if end == "expired" else end)


def test_other_jobs_and_failed_attempts_wake_no_waiter(app, no_checks):
    app.task(lambda: 1 / 0, name="fails")
    app.task(lambda: None, name="other")
    job = app.send("fails")
    with watched(app, job) as waiter:
        app.send("other")
        assert app.run_one()
        assert app.run_one()
        assert job.refresh().status is State.SCHEDULED
        assert not waiter.sleep(0.1)


@pytest.mark.parametrize("run", [lambda main: asyncio.run(main()), trio.run], ids=["asyncio", "trio"])
def test_a_coroutine_is_woken_from_another_thread(run):
    async def main():
        waiter = Waiter(lambda: True)
        assert not await waiter.asleep(0.001)
        timer = threading.Timer(0.01, waiter.wake)
        timer.start()
        began = time.monotonic()
        assert await waiter.asleep(60)
        assert time.monotonic() - began < 30
        timer.join()

    run(main)


def test_a_waiter_that_leaves_does_not_end_the_watch_of_another(app, no_checks):
    job = app.send("later")
    with watched(app, job) as waiter:
        with watched(app, job):
            pass
        job.cancel()
        assert waiter.sleep(30)


def test_a_deleted_job_ends_the_wait(app):
    job = app.send("later")
    with ThreadPoolExecutor() as pool, watched(app, job):
        waiting = pool.submit(job.wait, 60)
        time.sleep(0.1)
        app.get(job.id).delete()
        with pytest.raises(JobNotFound):
            waiting.result(30)


@pytest.mark.parametrize("store_url", ["postgres", "redis"], indirect=True)
def test_a_wait_outlasts_closing_the_app(store_url):
    with Rota(store_url) as app, Rota(store_url) as other, ThreadPoolExecutor() as pool:
        job = app.send("later")
        with watched(app, job):
            waiting = pool.submit(job.wait, 60)
            time.sleep(0.1)
            app.close()
        other.get(job.id).cancel()
        assert waiting.result(30).status is State.CANCELLED


def test_the_watch_thread_stops_without_waiters_and_restarts_for_the_next(app, monkeypatch):
    monkeypatch.setattr(waiters, "_IDLE_TIMEOUT", 0.05)
    for _ in range(2):
        with watched(app, app.send("later")):
            pass
        eventually(lambda: "rota-waiters" not in {thread.name for thread in threading.enumerate()})


@pytest.mark.parametrize("store_url", ["postgres", "redis"], indirect=True)
@pytest.mark.full(unless="redis")
def test_a_thousand_waiters_share_one_connection_and_stop_polling(store_url, request, monkeypatch):
    server = request.getfixturevalue("postgres_server" if store_url.startswith("postgres") else "redis_server")
    monkeypatch.setattr(job_module, "_EARLY_POLL", 0)
    monkeypatch.setattr(waiters, "_MAX_DELAY", 600.0)
    before = len(server.clients())
    with Rota(store_url, max_size=1) as app:
        jobs = app.named("later").enqueue_many([()] * 1000)
        reads, get = [], app.store.get
        monkeypatch.setattr(app.store, "get", lambda ids: reads.append(ids) or get(ids))

        async def main():
            waiting = asyncio.gather(*(job.await_(120) for job in jobs))
            await asyncio.to_thread(eventually, lambda: len(reads) >= 1000)
            await asyncio.sleep(0.6)
            assert len(reads) == 1000
            assert len(server.clients()) - before <= 2
            app.store.change(Transition.CANCEL, [job.id for job in jobs])
            return await waiting

        with watched(app, jobs[0]):
            assert {job.status for job in asyncio.run(main())} == {State.CANCELLED}


@pytest.mark.parametrize("store_url", ["postgres", "redis"], indirect=True)
def test_a_lost_connection_is_replaced(app, store_url, request, monkeypatch):
    monkeypatch.setattr(waiters, "_RETRY_DELAY", 0.0)
    job = app.send("later")
    with watched(app, job) as waiter:
        if store_url.startswith("postgres"):
            request.getfixturevalue("postgres_server").terminate_backends()
        else:
            request.getfixturevalue("redis_server").kill_clients()
        eventually(job.cancel)
        assert waiter.sleep(30)
        eventually(lambda: watched(app, app.send("later")).__exit__() is None)


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
@pytest.mark.parametrize("store_url", ["sqlite", "postgres", "redis"], indirect=True)
def test_a_forked_child_has_its_own_watch(app, no_checks):
    job = app.send("later")

    def child():
        with watched(app, job) as waiter:
            job.cancel()
            assert waiter.sleep(30)
        app.close()

    with watched(app, job) as waiter:
        process = multiprocessing.get_context("fork").Process(target=child)
        process.start()
        process.join()
        assert process.exitcode == 0
        process.close()
        assert waiter.sleep(30)


def test_postgres_keeps_no_watch_of_a_waiter_that_has_left_or_was_killed(postgres_server):
    with postgres_server.database(tables=True) as url, Rota(url) as app, psycopg.connect(url, autocommit=True) as admin:
        job = app.send("later")
        admin.execute("insert into rota_watches values (gen_random_uuid(), 1)")
        with watched(app, job):
            eventually(lambda: admin.execute("select job::text from rota_watches").fetchall() == [(job.id,)])
        eventually(lambda: not admin.execute("select 1 from rota_watches").fetchall())


@pytest.mark.parametrize("change", ["revoke all on rota_watches from waiting", "drop table rota_watches"])
def test_jobs_finish_and_waiters_poll_without_the_table_of_watches(postgres_server, change):
    with postgres_server.database(tables=True) as url, psycopg.connect(url, autocommit=True) as admin:
        with Rota(url) as owner:
            owner.migrate()
        admin.execute(f"create role waiting; grant all on all tables in schema public to waiting; {change}")
        try:
            with Rota(f"{url}{'&' if '?' in url else '?'}options=-crole%3Dwaiting") as app, working(app):
                app.task(lambda: time.sleep(0.1), name="nap")
                assert app.send("nap").wait(30).status is State.SUCCEEDED
        finally:
            admin.execute("drop owned by waiting; drop role waiting")


@pytest.mark.slow
def test_waiters_poll_behind_a_pooler(postgres_server):
    with running_pgbouncer(postgres_server.directory, default_pool_size=1) as bouncer, postgres_server.tables() as direct:
        url = bouncer.url(schema=parse_qs(urlsplit(direct).query)["schema"][0])
        with Rota(url) as app, Rota(direct) as near, ThreadPoolExecutor() as pool:
            job = app.send("later")
            waiting = pool.submit(job.wait, 60)
            with app.store.waiter(job.id) as waiter:
                assert waiter.sleep(0.2)
            near.get(job.id).cancel()
            assert waiting.result(30).status is State.CANCELLED
