"""Each connection of a worker and of an enqueuer goes through each network fault, and a lock wait is not taken for one."""

from __future__ import annotations

import signal
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import pytest
from fleet import SHORT_LEASE, Fleet
from psycopg.sql import SQL, Identifier

from rota import Rota, current_job
from rota.errors import ConfigError, StoreUnavailable
from rota.model import State
from rota.stores import open_store
from rota.worker import Worker
from rota.worker.dispatch import reconciler
from support.fault_proxy import FaultProxy, Link
from support.pgbouncer import running_pgbouncer
from support.postgres_servers import PostgresServer
from support.redis_servers import Sentinel, serving
from support.stores import only_full, ready_url
from support.workers import eventually, working

pytestmark = pytest.mark.slow

TIMEOUT = 3.0
WITHIN = 18.0
"""Far more than `TIMEOUT`, and less than its default."""
REPLACED = "replacing a silent connection"

FAULTS: dict[str, Callable[[Link], None]] = {
    "silence": Link.silence,
    "no replies": lambda link: link.silence("replies"),
    "delay": lambda link: link.delay(0.1),
    "cut": Link.cut,
}
SILENT = ("silence", "no replies")
FAULT_CASES = [only_full("silence"), "no replies", only_full("delay"), "cut"]
"""The client sees the same in both silent faults. With "no replies" the server has also done the work."""

WORKER_CONNECTIONS = [
    ("postgres", "channel"),
    ("postgres", "pool"),
    ("redis", "channel"),
    ("redis", "subscriber"),
    ("redis", "pool"),
    ("pgbouncer", "all"),
]

ENQUEUES: dict[str, Callable[[Rota], object]] = {
    "one": lambda app: app.send("note"),
    "many": lambda app: app.tasks["note"].enqueue_many([()] * 500),
}


@pytest.fixture
def url(kind: str, request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    """The direct URL of the store."""
    with ready_url("postgres" if kind == "pgbouncer" else kind, request, tmp_path) as url:
        yield url


@pytest.fixture
def proxy(kind: str, url: str, request: pytest.FixtureRequest) -> Iterator[FaultProxy]:
    with ExitStack() as stack:
        if kind == "pgbouncer":
            bouncer = stack.enter_context(
                running_pgbouncer(request.getfixturevalue("postgres_server").directory, default_pool_size=4)
            )
            url = bouncer.url(schema=schema_of(url), pooler="true")
        yield stack.enter_context(FaultProxy.before(url))


@pytest.fixture
def proxied(proxy: FaultProxy) -> Iterator[Rota]:
    """An app behind the proxy. `app` connects directly."""
    with Rota(proxy.url, reply_timeout=TIMEOUT) as app:

        @app.task(name="note")
        def note() -> None: ...

        yield app


def schema_of(url: str) -> str:
    return parse_qs(urlsplit(url).query)["schema"][0]


def links_of(proxy: FaultProxy, role: str) -> list[Link]:
    """Return the connections that have this role in a worker, which shows in what they have sent."""
    links = proxy.links
    roles = dict.fromkeys(links, "pool")
    for before, link in zip([None, *links], links, strict=False):
        if b"listen rota" in link.sent:
            roles[link] = "channel"
        elif b"\r\nSUBSCRIBE\r\n" in link.sent and before is not None:
            roles[before], roles[link] = "channel", "subscriber"
    return [link for link in links if role in (roles[link], "all")]


def succeeds(app: Rota, task: str = "note") -> None:
    job = app.send(task)
    eventually(lambda: job.refresh().status is State.SUCCEEDED, WITHIN)


@pytest.mark.parametrize("fault", FAULT_CASES)
@pytest.mark.parametrize(("kind", "role"), WORKER_CONNECTIONS)
def test_a_worker_outlives_a_fault_on_any_connection(
    app: Rota, proxied: Rota, proxy: FaultProxy, role: str, fault: str, caplog: pytest.LogCaptureFixture
) -> None:
    runs: list[str] = []
    go_on = threading.Event()

    @proxied.task(name="long")
    def long() -> None:
        runs.append(current_job().id)
        go_on.wait(60)

    with working(proxied, poll=0.5, lease=30):
        running = app.send("long")
        eventually(lambda: runs)
        for link in eventually(lambda: links_of(proxy, role)):
            FAULTS[fault](link)
        succeeds(app)
        go_on.set()
        eventually(lambda: running.refresh().status is State.SUCCEEDED, WITHIN)
        if fault in SILENT:
            eventually(lambda: succeeds(app) or REPLACED in caplog.text, WITHIN)
    assert runs == [running.id]
    assert "Traceback" not in caplog.text
    assert app.workers() == []


@pytest.mark.parametrize(("kind", "role"), [("postgres", "channel"), ("redis", "channel"), ("redis", "subscriber")])
def test_an_idle_worker_replaces_a_silent_connection_without_waiting_for_a_poll(
    app: Rota, proxied: Rota, proxy: FaultProxy, role: str, caplog: pytest.LogCaptureFixture
) -> None:
    with working(proxied, poll=600):
        succeeds(app)
        [link] = links_of(proxy, role)
        ping = b"S\0\0\0\4S\0\0\0\4S\0\0\0\4" if b"listen rota" in link.sent else b"PING\r\n*1\r\n$4\r\nPING\r\n"
        eventually(lambda: ping in link.sent, WITHIN)
        link.silence()
        eventually(lambda: REPLACED in caplog.text, WITHIN)
        eventually(lambda: set(links_of(proxy, role)) - {link}, WITHIN)
        succeeds(app)


@pytest.mark.parametrize("kind", ["redis"])
def test_a_claim_that_arrives_after_the_worker_gave_up_on_it_is_released(
    app: Rota, proxied: Rota, proxy: FaultProxy, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(reconciler, "_RECHECK_DELAY", 0.1)
    monkeypatch.setattr(reconciler, "_LATE_RECHECKS", (0.5,) * 100)
    started, go_on = threading.Event(), threading.Event()

    @proxied.task(name="long")
    def long() -> None:
        started.set()
        go_on.wait(60)

    with working(proxied, poll=0.05, concurrency=1):
        [link] = eventually(lambda: links_of(proxy, "channel"))
        link.on_request = lambda data: link.silence() if b"default" in data else None
        eventually(lambda: set(links_of(proxy, "channel")) - {link}, WITHIN)
        app.send("long")
        assert started.wait(WITHIN)
        time.sleep(0.3)  # past the first recheck
        job = app.send("note")
        link.restore()
        eventually(lambda: link.closed)
        go_on.set()
        eventually(lambda: job.refresh().status is State.SUCCEEDED, WITHIN)


@pytest.mark.parametrize("fault", FAULT_CASES)
@pytest.mark.parametrize("way", ENQUEUES)
@pytest.mark.parametrize("kind", ["postgres", "redis", "pgbouncer"])
def test_an_enqueue_ends_after_a_fault_and_the_next_one_works(
    app: Rota, proxied: Rota, proxy: FaultProxy, kind: str, way: str, fault: str
) -> None:
    eventually(lambda: ENQUEUES[way](proxied))  # a busy machine can exceed the timeout without a fault
    trigger = b"note" if way == "one" or kind == "redis" else b"copy "
    for link in proxy.links:
        link.on_request = lambda data, link=link: FAULTS[fault](link) if trigger in data else None
    if fault == "delay":
        ENQUEUES[way](proxied)
    else:
        with pytest.raises(StoreUnavailable, match=f"no reply to a request within {TIMEOUT:g} s" if fault in SILENT else None):
            ENQUEUES[way](proxied)
    proxy.restore()
    assert app.store.get([proxied.send("note").id])


@pytest.mark.parametrize("kind", ["postgres", "redis", "pgbouncer"])
def test_a_pooled_connection_that_went_silent_while_idle_fails_no_call(
    proxied: Rota, proxy: FaultProxy, caplog: pytest.LogCaptureFixture
) -> None:
    proxied.send("note")
    time.sleep(TIMEOUT * 0.6)
    proxied.send("note")  # after a ping
    for link in proxy.links:
        link.silence()
    time.sleep(TIMEOUT * 0.6)
    proxied.send("note")
    assert proxied.stats().states[State.QUEUED] == 3
    assert REPLACED in caplog.text


@pytest.mark.parametrize("kind", ["postgres", "redis"])
def test_threads_that_open_a_silent_store_together_fail_together(proxy: FaultProxy) -> None:
    def arm(link: Link) -> None:
        link.on_request = lambda data: link.silence() if b"set_config" in data or b"EVALSHA" in data else None

    proxy.on_connect = arm
    with Rota(proxy.url, reply_timeout=TIMEOUT) as app, ThreadPoolExecutor(30) as threads:
        began = time.monotonic()
        for call in [threads.submit(app.stats) for _ in range(30)]:
            with pytest.raises(StoreUnavailable, match="no reply to a request"):
                call.result()
        assert time.monotonic() - began < WITHIN
        proxy.restore()
        app.stats()


@pytest.mark.parametrize("kind", ["postgres"])
def test_a_request_that_was_given_up_does_not_run_when_it_arrives_late(app: Rota, proxied: Rota, proxy: FaultProxy) -> None:
    proxied.send("note")
    links = proxy.links
    for link in links:
        link.on_request = lambda data, link=link: link.silence("requests") if b"note" in data else None
    with pytest.raises(StoreUnavailable):
        proxied.send("note")
    proxy.restore()
    eventually(lambda: all(link.closed for link in links))
    assert app.stats().states[State.QUEUED] == 1


def wait_out_a_lock(server: PostgresServer, url: str, *calls: Callable[[], object]) -> None:
    """Make the calls while the table of jobs is locked for several timeouts."""
    long = "select 1 from pg_locks where not granted and waitstart < now() - %s * interval '1 s'"
    with server.connect() as watcher, server.connect() as other, ThreadPoolExecutor() as threads:
        with other.transaction():
            other.execute(SQL("lock table {}").format(Identifier(schema_of(url), "rota_jobs")))
            futures = [threads.submit(call) for call in calls]
            eventually(lambda: watcher.execute(long, [2.5 * TIMEOUT]).fetchall())
        for future in futures:
            future.result()


@pytest.mark.parametrize("kind", ["postgres", "pgbouncer"])
def test_enqueues_wait_for_a_lock_beyond_the_timeout(
    proxied: Rota, proxy: FaultProxy, url: str, postgres_server: PostgresServer
) -> None:
    proxy.expects_fault = False
    eventually(proxied.stats)
    wait_out_a_lock(postgres_server, url, lambda: ENQUEUES["one"](proxied), lambda: ENQUEUES["many"](proxied))
    assert proxied.stats().states[State.QUEUED] == 501


@pytest.mark.parametrize("kind", ["postgres"])
def test_ctrl_c_cancels_a_bulk_insert_that_waits_for_a_lock(
    url: str, app: Rota, postgres_server: PostgresServer, request: pytest.FixtureRequest
) -> None:
    @app.task(name="note")
    def note() -> None: ...

    def waiting() -> bool:
        return bool(watcher.execute("select 1 from pg_locks where not granted").fetchall())

    def interrupt() -> None:
        eventually(waiting)
        signal.pthread_kill(main, signal.SIGINT)

    app.stats()
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job ignores the signal
    request.addfinalizer(lambda: signal.signal(signal.SIGINT, previous))
    main = threading.get_ident()
    with postgres_server.connect() as watcher, postgres_server.connect() as other, other.transaction():
        other.execute(SQL("lock table {}").format(Identifier(schema_of(url), "rota_jobs")))
        with ThreadPoolExecutor() as threads:
            threads.submit(interrupt)
            with pytest.raises(KeyboardInterrupt):
                ENQUEUES["many"](app)
        eventually(lambda: not waiting())


@pytest.mark.parametrize("kind", ["postgres"])
def test_a_worker_waits_for_a_lock_beyond_the_timeout(
    app: Rota, proxied: Rota, proxy: FaultProxy, url: str, postgres_server: PostgresServer
) -> None:
    proxy.expects_fault = False
    with working(proxied, poll=0.1):
        succeeds(app)
        [channel] = links_of(proxy, "channel")
        wait_out_a_lock(postgres_server, url)
        succeeds(app)
        assert not channel.closed


@pytest.mark.parametrize("kind", ["postgres"])
def test_a_lock_wait_that_exhausts_the_pooler_is_logged_and_not_cut_short(
    url: str, postgres_server: PostgresServer, caplog: pytest.LogCaptureFixture
) -> None:
    with (
        running_pgbouncer(postgres_server.directory, default_pool_size=1) as bouncer,
        Rota(bouncer.url(schema=schema_of(url)), reply_timeout=TIMEOUT) as app,
    ):
        app.stats()
        wait_out_a_lock(postgres_server, url, lambda: app.send("note"))
    assert caplog.text.count("has no free connection to check") == 1


@pytest.mark.parametrize("kind", ["postgres"])
def test_a_lock_wait_at_the_connection_limit_is_not_cut_short(url: str, postgres_server: PostgresServer) -> None:
    with postgres_server.connect() as admin:
        admin.execute("create role rationed login connection limit 1 in role pg_read_all_data, pg_write_all_data")
        try:
            with Rota(url.replace("//postgres@", "//rationed@"), reply_timeout=TIMEOUT, max_size=1) as app:
                app.send("note")
                wait_out_a_lock(postgres_server, url, lambda: app.send("note"))
                assert app.stats().states[State.QUEUED] == 2
        finally:
            admin.execute("drop role rationed")


def test_a_silent_sentinel_is_skipped() -> None:
    with serving(listen="tcp") as server, closing(Sentinel(server, patience=60_000)) as sentinel:
        sentinel.start()
        with FaultProxy(sentinel.address) as silent:
            silent.silence()
            host, port = sentinel.address
            user = urlsplit(server.url()).netloc.rpartition("@")[0]
            url = f"redis+sentinel://{user}@127.0.0.1:{silent.port},{host}:{port}/{sentinel.name}"
            with Rota(url, connect_timeout=TIMEOUT) as app:
                assert app.send("note").status is State.QUEUED
            assert silent.links


@pytest.mark.parametrize("url", ["postgresql://localhost/shop", "redis://localhost"], ids=["pg", "valkey"])
@pytest.mark.parametrize("timeout", [0, -1, True, None])
def test_an_invalid_timeout_is_refused(url: str, timeout: object) -> None:
    with pytest.raises(ConfigError, match="timeout="):
        open_store(url, reply_timeout=timeout)


@pytest.mark.parametrize("kind", ["postgres", "redis"])
def test_jobs_are_asked_to_stop_while_the_dispatcher_is_blocked(app: Rota, proxy: FaultProxy) -> None:
    started, stopped = threading.Event(), threading.Event()
    with Rota(proxy.url, reply_timeout=600, connect_timeout=600) as proxied:

        @proxied.task(name="polite")
        def polite() -> None:
            started.set()
            eventually(lambda: current_job().should_stop)
            stopped.set()

        worker = Worker(proxied, shutdown_timeout=60)
        worker.start()
        try:
            app.send("polite")
            assert started.wait(WITHIN)
            old = proxy.links
            proxy.silence()
            for link in old:
                link.cut()
            eventually(lambda: len(proxy.links) >= 2)  # the dispatcher and the heartbeat are reconnecting
            worker.request_stop(60)
            assert stopped.wait(WITHIN)
        finally:
            proxy.restore()
            worker.stop()


@pytest.mark.parametrize("moment", ["starting", "working", "second signal"])
@pytest.mark.parametrize("kind", ["postgres", "redis"])
@pytest.mark.full(unless="postgres-working|redis-s")
def test_sigterm_ends_a_worker_on_a_silent_network(app: Rota, fleet: Fleet, proxy: FaultProxy, moment: str) -> None:
    fleet.url = proxy.url
    if moment == "starting":
        proxy.on_connect = lambda link: setattr(
            link, "on_request", lambda data: link.silence() if b"set_config" in data or b"EVALSHA" in data else None
        )
    worker = fleet.worker(shutdown_timeout=600 if moment == "second signal" else 0.5, poll=0.05, lease=SHORT_LEASE)
    if moment == "starting":
        eventually(lambda: any(b"set_config" in link.sent or b"EVALSHA" in link.sent for link in proxy.links))
    else:
        eventually(lambda: "serves all queues" in worker.log)
        proxy.silence()
    worker.send(signal.SIGTERM)
    if moment == "second signal":
        eventually(lambda: "stopping" in worker.log)
        worker.send(signal.SIGINT)
    assert worker.wait(WITHIN) == 0
    assert "Traceback" not in worker.log
