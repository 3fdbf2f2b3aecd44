"""The number of workers that a job wakes does not grow with the idle ones, and options change how they are woken."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from typing import Any
from urllib.parse import quote

import psycopg
import pytest
from psycopg import sql

from rota import ConfigError, Rota
from rota._utils.clock import SECOND
from rota._utils.redaction import has_password_setting
from rota.model import Again, ClaimRequest, Completion, Failure, Released
from rota.stores import open_store
from rota.stores.postgres import channel as channel_module
from rota.stores.postgres.store import PostgresStore
from rota.testing.contract.helpers import new, worker_row
from support.patience import PATIENCE
from support.pgbouncer import running_pgbouncer
from support.postgres_servers import PostgresServer
from support.workers import eventually, working

POLL = 5 * SECOND
SIZE = 6
NEWEST = {3, 4, 5}
NEVER = (3600, 3600)


class Fleet:
    """Idle workers that never claim, numbered from the oldest, and a connection that listens to all their channels."""

    def __init__(self, stack: ExitStack, server: PostgresServer, url: str, **options: Any) -> None:
        self.url = url
        self.store = stack.enter_context(closing(open_store(url, **options)))
        assert isinstance(self.store, PostgresStore)
        self.workers = [stack.enter_context(closing(self.store.clone())) for _ in range(SIZE)]
        queries = self.store._database._queries
        self._names: dict[str, int | str] = {queries.channel: "all"}
        for number, worker in enumerate(self.workers):
            worker.open_channel().close()
            worker.join(worker_row(id=str(number), lease=3600 * SECOND, queues=["default"] if number else ["first"]))
            worker.set_idle_until_needed(str(number), POLL)
            self._names[str(worker._database.idle_channel)] = number
        self.db = stack.enter_context(server.connect())
        self.db.execute(sql.SQL("set search_path = {}").format(sql.Identifier(queries.schema)))
        self.db.execute("; ".join(f"listen {name}; listen {name}_standby" for name in self._names).encode())

    def notified(self) -> tuple[set[int | str], set[int | str]]:
        """Return the workers that were woken since the last call, and those that were put on standby."""
        self.db.execute("select 1")
        channels = {each.channel for each in self.db.notifies(timeout=0)}
        return (
            {worker for name, worker in self._names.items() if name in channels},
            {worker for name, worker in self._names.items() if f"{name}_standby" in channels},
        )

    def enqueue(self, how: str, delay: int = 0, queue: str = "default") -> None:
        if how == "sql":
            self.db.execute("select rota_enqueue('t', queue => %s, delay => %s * interval '1 us')", [queue, delay])
        else:
            self.store.insert([new(delay=delay, queue=queue, fair="key" if how == "batch" else None)])


@pytest.fixture
def url(postgres_server: PostgresServer) -> Iterator[str]:
    with postgres_server.tables() as url:
        yield url


@pytest.fixture
def make_fleet(postgres_server: PostgresServer, url: str) -> Iterator[Callable[..., Fleet]]:
    with ExitStack() as stack:
        yield lambda query="": Fleet(stack, postgres_server, url + query)


@pytest.fixture
def fleet(make_fleet: Callable[..., Fleet]) -> Fleet:
    return make_fleet()


@pytest.fixture
def no_rechecks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(channel_module, "_STANDBY_SECONDS", NEVER)
    monkeypatch.setattr("rota.worker.dispatch.poller._RECHECK_DELAYS", ())


def test_an_enqueue_wakes_only_the_workers_that_it_needs(fleet: Fleet) -> None:
    for how in ("one", "batch", "sql"):
        fleet.enqueue(how)
        woken, standby = fleet.notified()
        assert (len(woken), woken & {0, "all"}, standby) == (1, set(), NEWEST), how
        fleet.enqueue(how, queue="first")
        assert fleet.notified() == ({0}, set()), how
        fleet.enqueue(how, delay=2 * POLL)
        assert fleet.notified() == (NEWEST, set()), how
        fleet.enqueue(how, delay=2 * POLL + SECOND)
        assert fleet.notified() == (set(), set()), how
    fleet.store.insert([new(queue="unserved", expires=SECOND)])
    assert fleet.notified() == (NEWEST, set())


@pytest.mark.slow
def test_a_job_wakes_no_worker_that_excludes_its_queue(fleet: Fleet) -> None:
    fleet.workers[5].leave("5")
    fleet.workers[5].join(worker_row(id="5", lease=3600 * SECOND, queues=None, excluded=["first"]))
    fleet.workers[5].set_idle_until_needed("5", POLL)
    fleet.notified()
    for how in ("one", "batch", "sql"):
        fleet.enqueue(how, queue="first")
        assert fleet.notified() == ({0}, set()), how
        fleet.enqueue(how, queue="other")
        assert fleet.notified() == ({5}, set()), how


def test_a_batch_or_a_promotion_wakes_a_worker_for_each_job(fleet: Fleet) -> None:
    for size in (2, 4, 5, 50):
        fleet.store.insert([new() for _ in range(size)])
        assert len(fleet.notified()[0] - {0, "all"}) == min(size, SIZE - 1)
    fleet.store.insert([new(run_at=2), new(run_at=2)], now=1)
    fleet.notified()
    assert fleet.store.promote(10).count == 2
    assert len(fleet.notified()[0] - {0, "all"}) == 2


@pytest.mark.slow
def test_an_idle_worker_that_promotes_a_job_of_its_queue_wakes_no_other(fleet: Fleet) -> None:
    for promote, woken in (
        (fleet.workers[5].promote, 0),
        (fleet.workers[5].promote_for_others, 1),
        (fleet.workers[0].promote, 1),
    ):
        fleet.store.insert([new(run_at=2)], now=1)
        fleet.notified()
        assert promote(10).count == 1
        assert len(fleet.notified()[0]) == woken


def test_a_retry_wakes_like_an_enqueue_and_a_release_wakes_all(fleet: Fleet) -> None:
    failure = Failure(type="Error", message="", trace="")
    for outcome, woken in (
        (Again(failure, 3600 * SECOND), set()),
        (Again(failure, SECOND), NEWEST),
        (Again(failure, 0), {0}),
        (Released("unknown task"), {"all"}),
    ):
        fleet.enqueue("one", queue="first")
        [job] = fleet.store.claim(ClaimRequest("0", ("first",), 1))
        fleet.notified()
        fleet.store.finish("0", [Completion(job.id, job.claim, outcome)])
        assert fleet.notified()[0] == woken


@pytest.mark.slow
def test_a_worker_that_becomes_busy_wakes_one_other(fleet: Fleet) -> None:
    fleet.store.insert([new(), new(), new(queue="first")])
    fleet.notified()
    fleet.workers[1].set_idle("1", asleep=False)
    woken, _ = fleet.notified()
    assert (len(woken), woken & {0, 1, "all"}) == (1, set())


def test_timers_are_kept_by_busy_workers_and_the_newest_idle_ones(fleet: Fleet) -> None:
    def keepers() -> set[int]:
        return {number for number, worker in enumerate(fleet.workers) if worker.promote(1).next_in is not None}

    fleet.enqueue("one", delay=3600 * SECOND)
    assert keepers() == NEWEST
    fleet.workers[5].set_idle("5", asleep=False)
    assert keepers() == {2, 3, 4, 5}
    for stop in (fleet.workers[5].retire, fleet.workers[5].leave):
        stop("5")
        assert fleet.notified()[0] == {2, 3, 4}


@pytest.mark.slow
def test_an_older_worker_is_notified_of_every_timer(fleet: Fleet) -> None:
    fleet.workers[1].set_idle("1", asleep=True)
    for how in ("one", "batch", "sql"):
        fleet.enqueue(how, delay=3600 * SECOND)
        assert fleet.notified()[0] == {"all"}, how
    fleet.enqueue("one")
    assert fleet.notified()[1] == {"all"}


@pytest.mark.slow
def test_a_poll_finds_a_delayed_job_whose_timekeepers_are_dead(url: str, make_fleet: Callable[..., Fleet]) -> None:
    with Rota(url) as app:
        ran = threading.Event()
        task = app.task(name="t")(lambda: ran.set())
        with working(app, poll=0.1):
            eventually(lambda: [worker.asleep for worker in app.store.workers()] == [True])
            make_fleet()
            task.using(delay=0.15).enqueue()
            assert ran.wait(30)


@pytest.mark.slow
@pytest.mark.usefixtures("no_rechecks")
def test_delayed_jobs_and_retries_need_no_poll(url: str) -> None:
    with Rota(url) as app, ExitStack() as stack:
        attempts = threading.Semaphore(0)

        @app.task(name="t", retry=0.05, max_attempts=2)
        def task() -> None:
            attempts.release()
            raise ValueError

        for _ in range(5):
            stack.enter_context(working(app, poll=3600))
        eventually(lambda: [worker.asleep for worker in app.store.workers()] == [True] * 5)
        task.using(delay=0.05).enqueue()
        assert attempts.acquire(timeout=30)
        assert attempts.acquire(timeout=30)


@pytest.mark.slow
@pytest.mark.usefixtures("no_rechecks")
def test_a_timekeeper_that_runs_a_job_leaves_due_jobs_to_others(url: str, fleet: Fleet) -> None:
    with Rota(url) as app, ExitStack() as stack:
        started, done = threading.Event(), threading.Event()
        app.task(name="t", queue="own")(lambda: started.set() or done.wait(60))
        stack.enter_context(working(app, poll=3600))
        stack.callback(done.set)
        eventually(lambda: sum(worker.asleep for worker in app.store.workers()) == SIZE + 1)
        app.send("t")
        assert started.wait(30)

        def wakes_another() -> bool:
            job = app.named("t").using(queue="default", delay=0.01).enqueue()
            eventually(lambda: job.refresh().status != "scheduled")
            return bool(fleet.notified()[0] & {1, 2, 3})  # no timekeepers

        eventually(wakes_another)


@pytest.mark.slow
def test_a_worker_that_skips_foreign_tasks_asks_for_backup(url: str, fleet: Fleet) -> None:
    fleet.store.join(worker_row(lease=3600 * SECOND, tasks=["foreign"]))
    promises = "select poll from rota_workers where asleep and length(id) > 1"
    with Rota(url) as app:
        app.task(name="t")(lambda: None)
        with working(app, poll=0.05):
            eventually(lambda: fleet.db.execute(promises).fetchall() == [(50_000,)])
            app.send("foreign")
            eventually(lambda: fleet.db.execute(promises).fetchall() == [(None,)])


@pytest.mark.slow
def test_notify_false_silences_every_way_to_enqueue(postgres_server: PostgresServer, make_fleet: Callable[..., Fleet]) -> None:
    fleet = make_fleet("&notify=false")
    for how in ("one", "batch", "sql"):
        for delay in (0, SECOND):
            fleet.enqueue(how, delay)
    with Rota(fleet.url.removesuffix("&notify=false"), notify=False) as app, postgres_server.connect() as own:
        task = app.task(name="t")(lambda n: None)
        for connection in (None, own):
            with own.transaction():
                here = task.using(connection=connection) if connection else task
                here.enqueue_many([(1,), (2,)])
                here.enqueue_many([(n,) for n in range(300)])
                for _ in range(2):
                    job = here.using(key="k", delay=1, replace=True).enqueue(1)
        job.signal("go", 1)
    assert fleet.notified() == (set(), set())


@pytest.mark.slow
@pytest.mark.usefixtures("no_rechecks")
def test_listen_url_wakes_a_worker_behind_a_pooler(postgres_server: PostgresServer, caplog: pytest.LogCaptureFixture) -> None:
    with postgres_server.database(tables=True) as direct, running_pgbouncer(postgres_server.directory) as bouncer:
        database = str(psycopg.conninfo.conninfo_to_dict(direct)["dbname"])
        with (
            Rota(bouncer.url(database, listen_url=f"{direct}&application_name=direct")) as app,
            postgres_server.connect() as db,
        ):
            ran = threading.Semaphore(0)
            task = app.task(name="t")(lambda: ran.release())
            with working(app, poll=3600):
                for delay in (0, 0.05, 0):
                    eventually(lambda: [worker.asleep for worker in app.store.workers()] == [True])
                    task.using(delay=delay).enqueue()
                    assert ran.acquire(timeout=30)
                assert db.execute("select count(*) from pg_stat_activity where application_name = 'direct'").fetchone() == (1,)
    assert "pooler" not in caplog.text


@pytest.mark.slow
@pytest.mark.usefixtures("no_rechecks")
def test_listen_url_may_lead_to_a_proxy_that_keeps_sessions(
    postgres_server: PostgresServer, caplog: pytest.LogCaptureFixture
) -> None:
    """Like a transaction pooler, it reports a process id of its own. The short timeout makes the worker ping through it."""
    with (
        postgres_server.tables() as direct,
        running_pgbouncer(postgres_server.directory, pool_mode="session") as proxy,
        Rota(direct, listen_url=proxy.url(), reply_timeout=8) as app,
    ):
        ran = threading.Semaphore(0)
        task = app.task(name="t")(lambda: ran.release())
        with working(app, poll=3600):
            for delay in (0, 3, 0):
                eventually(lambda: [worker.asleep for worker in app.store.workers()] == [True])
                task.using(delay=delay).enqueue()
                assert ran.acquire(timeout=PATIENCE)
    assert not [record for record in caplog.records if record.levelname == "WARNING"]


@pytest.mark.slow
def test_a_listen_url_of_a_transaction_pooler_is_reported(
    postgres_server: PostgresServer, url: str, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(channel_module, "_TEST_SECONDS", 0.3)
    with (
        running_pgbouncer(postgres_server.directory, default_pool_size=1) as pooler,
        closing(open_store(url, listen_url=pooler.url())) as store,
        closing(store.open_channel()) as channel,
        psycopg.connect(pooler.url()) as other,
    ):
        assert not channel.wakes_one
        assert other.execute("select pg_listening_channels()").fetchall() == []
    [warning] = [record.getMessage() for record in caplog.records if record.levelname == "WARNING"]
    assert "a test notification did not arrive through listen_url" in warning


def test_a_listen_url_of_another_database_is_refused(postgres_server: PostgresServer, url: str) -> None:
    other = postgres_server.url("template1", password="s3cret")
    with (
        closing(open_store(url, listen_url=other)) as store,
        pytest.raises(ConfigError, match=r"listen_url.*template1") as caught,
    ):
        store.open_channel()
    assert "s3cret" not in str(caught.value)


def test_a_framework_does_not_override_listen_url(postgres_server: PostgresServer, url: str) -> None:
    store = open_store(url, listen_url=postgres_server.url("template1"), _parameters=lambda: {"dbname": "postgres"})
    with closing(store), pytest.raises(ConfigError, match="template1"):
        store.open_channel()


def test_a_listen_url_in_the_url_is_not_shown() -> None:
    url = "postgresql://pooler/shop?listen_url=" + quote("postgresql://shop:s3cret@db/shop", safe="")
    assert open_store(url).url == "postgresql://pooler/shop"
    assert has_password_setting(url)


@pytest.mark.parametrize(
    ("url", "options", "message"),
    [
        ("postgresql://db/shop", {"listen_url": "redis://:s3cret@db"}, "listen_url is invalid"),
        ("postgresql://db/shop", {"listen_url": b"postgresql://shop:s3cret@db/shop"}, "must be a string"),
        ("postgresql://db/shop", {"listen_url": "postgresql://shop:s3cret@db/shop?schema=other"}, "another schema"),
        ("postgresql://db/shop", {"listen_url": "postgresql://shop:s3cret@db/shop?notify=false"}, "move it"),
        ("postgresql://db/shop", {"notify": "no"}, "notify"),
        ("postgresql://db/shop?notify=maybe", {}, "neither true nor false"),
        ("memory://", {"notify": False}, "option for Postgres"),
        ("redis://db", {"listen_url": "postgresql://shop:s3cret@db/shop"}, "option for Postgres"),
    ],
)
def test_invalid_options_are_refused_without_showing_the_password(url: str, options: dict[str, object], message: str) -> None:
    with pytest.raises(ConfigError, match=message) as caught:
        open_store(url, **options)
    assert "s3cret" not in str(caught.value)
