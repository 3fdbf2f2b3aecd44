"""The common job operations work on every server version and with every kind of connection."""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, closing, contextmanager

import pytest

from rota import Limit, Retry, Rota, current_job
from rota._utils.clock import SECOND
from rota._utils.ids import new_id
from rota.model import ClaimRequest, NewJob, State, Transition, WorkerRow
from rota.stores import open_store
from rota.stores.base import Store
from rota.testing.contract.schedules import ADVANCED, DUE
from support.redis_servers import Listen, RedisServer, Sentinel, serving
from support.redis_versions import FETCHING, VERSIONS
from support.workers import eventually, working

pytestmark = [pytest.mark.slow, pytest.mark.timeout(FETCHING)]

RULES = "on >secret ~{rota}* &{rota}* +@read +@write +@scripting +@pubsub +@connection +@transaction +time +info"
"""A user who may touch nothing outside the prefix."""
LASTING = {"{rota}:version", "{rota}:tasks"}
"""Keys that stay when every job and every worker is gone."""
DAY = 24 * 3_600 * SECOND

Way = Callable[[], AbstractContextManager[tuple[str, RedisServer]]]
"""Starts a server, and yields the URL of a store on it."""


@contextmanager
def version(name: str) -> Iterator[tuple[str, RedisServer]]:
    with serving(name) as server:
        yield server.url(), server


@contextmanager
def of_a_cluster() -> Iterator[tuple[str, RedisServer]]:
    """A node refuses a script that looks at keys of two slots."""
    with serving(listen="tcp", cluster_enabled="yes") as server:
        yield server.url(), server


@contextmanager
def with_few_rights() -> Iterator[tuple[str, RedisServer]]:
    with serving(users={"worker": RULES}) as server:
        yield server.url(user="worker", password="secret"), server


@contextmanager
def with_tls_and_a_password() -> Iterator[tuple[str, RedisServer]]:
    with serving(listen="tls", password="p@ss/word") as server:
        yield server.url(), server


@contextmanager
def by_sentinel() -> Iterator[tuple[str, RedisServer]]:
    with serving(listen="tcp") as server:
        sentinel = Sentinel(server, patience=60_000)
        try:
            sentinel.start()
            host, port = sentinel.address
            yield f"redis+sentinel://{host}:{port}/{sentinel.name}", server
        finally:
            sentinel.close()


@pytest.mark.parametrize("name", VERSIONS)
@pytest.mark.full(unless="redis-6.2|valkey-9.1")
def test_common_operations_work_on_every_server_version(name: str) -> None:
    with version(name) as (url, server):
        run_common_operations(url, server)


@pytest.mark.parametrize(
    "way", [of_a_cluster, with_few_rights, pytest.param(with_tls_and_a_password, marks=pytest.mark.slow), by_sentinel]
)
def test_common_operations_work_with_every_kind_of_connection(way: Way) -> None:
    with way() as (url, server):
        run_common_operations(url, server)


@pytest.mark.parametrize("listen", ["tcp", pytest.param("tls", marks=pytest.mark.slow)])
def test_a_valkey_url_opens_the_same_store_as_a_redis_url(listen: Listen) -> None:
    with serving(listen=listen) as server:
        with Rota(server.url()) as app:
            job = app.send("count", 1)
        with Rota(server.url().replace("redis", "valkey", 1)) as app:
            assert app.url.startswith("valkey")
            assert app.get(job.id).status is State.QUEUED


def run_common_operations(url: str, server: RedisServer) -> None:
    """Enqueue, run, retry, hold, pause, edit, cancel, look, explain and purge; nothing is left over in the end."""
    with Rota(url) as app:
        run_and_prune_a_schedule(app)
        done = Tasks(app)
        app.pause("quiet")
        with working(app, concurrency=8):
            run_and_retry(app, done)
            hold(app, done)
            look_and_change(app, done)
        assert app.workers() == []
        app.purge(succeeded=0, failed=0, cancelled=0)
        assert app.stats().counts == []
        app.store.prune({}, limit=1_000, now=now_of(app) + DAY)  # when no rate remembers any start
    assert {key for key in keys(server) if ":history:" not in key} <= LASTING  # the history outlives the jobs


def run_and_prune_a_schedule(app: Rota) -> None:
    """Store a schedule, enqueue its run, read it and prune it."""
    app.store.put_schedules([(None, DUE)])
    app.store.enqueue_periodic(DUE, ADVANCED, job := new())
    assert app.store.schedules()[1] == [ADVANCED]
    app.delete(job.id)
    app.store.prune({}, limit=1, now=ADVANCED.keep_until + 1)


class Tasks:
    """Tasks, and what their functions did."""

    def __init__(self, app: Rota) -> None:
        self.ran = Counter[str]()
        self.go = threading.Event()
        self.waiting: set[str] = set()
        self.most = Counter[str]()
        self._inside = Counter[str]()
        self._lock = threading.Lock()
        self.count = app.task(name="count", keep_result=True)(self._count)
        self.stumble = app.task(name="stumble", max_attempts=3, retry=0)(self._stumble)
        self.fail = app.task(name="fail", max_attempts=1)(self._fail)
        self.narrow = app.task(name="narrow", concurrency=[Limit(1, key=lambda tenant: tenant), 2], rate="1000/s")(self._narrow)
        self.wait = app.task(name="wait", queue="waiting")(self._wait)

    def _count(self, name: str) -> str:
        with self._lock:
            self.ran[name] += 1
        return name * 500

    def _stumble(self) -> None:
        if current_job().attempt < 2:
            raise Retry(after=0.01)

    def _fail(self) -> None:
        raise ValueError("as it must")

    def _narrow(self, tenant: str) -> None:
        with self._lock:
            for name in (tenant, "all"):
                self._inside[name] += 1
                self.most[name] = max(self.most[name], self._inside[name])
        self.go.wait(0.005)
        with self._lock:
            self._inside -= Counter([tenant, "all"])

    def _wait(self) -> None:
        self.waiting.add(current_job().id)
        while not (self.go.wait(0.01) or current_job().should_stop):
            pass


def run_and_retry(app: Rota, done: Tasks) -> None:
    many = done.count.enqueue_many([(f"{number}",) for number in range(1_200)])
    keyed = [done.count.using(key="k", delay=3_600, priority=9).enqueue("keyed") for _ in range(3)]
    keyed[0].edit(delay=0.2)
    stumbled = done.stumble.enqueue()
    failed = done.fail.enqueue()
    eventually(lambda: app.stats().states[State.SUCCEEDED] == 1_202 and failed.refresh().status is State.FAILED)
    assert len({job.id for job in keyed}) == 1
    assert set(done.ran.values()) == {1}
    assert many[7].result() == "7" * 500
    assert stumbled.refresh().attempt == 2
    assert [job.id for job in app.jobs(status="failed")] == [failed.id]
    failed.retry()
    eventually(lambda: failed.refresh().status is State.FAILED and failed.attempt == 1)


def hold(app: Rota, done: Tasks) -> None:
    jobs = done.narrow.enqueue_many([(tenant,) for tenant in "abcd" for _ in range(5)])
    eventually(lambda: all(job.refresh().status is State.SUCCEEDED for job in jobs))
    assert {name: most for name, most in done.most.items() if most > 1} in ({"all": 2}, {})
    assert {(partition.running, partition.held) for partition in app.limits()} <= {(0, 0)}


def look_and_change(app: Rota, done: Tasks) -> None:
    running = done.wait.enqueue()
    eventually(lambda: running.id in done.waiting)
    paused = done.wait.using(queue="quiet").enqueue()
    late = done.count.using(delay=3_600).enqueue("late")
    assert "paused" in str(app.explain(paused.id))
    assert [job.id for job in app.jobs(task="wait")] == [paused.id, running.id]
    running.cancel()
    eventually(lambda: running.refresh().status.final)
    app.edit(late.id, priority=3)
    assert late.refresh().row.priority == 3
    late.cancel()
    assert app.resume("quiet")
    eventually(lambda: paused.id in done.waiting)
    done.go.set()
    eventually(lambda: paused.refresh().status is State.SUCCEEDED)
    assert late.refresh().status is State.CANCELLED


def now_of(app: Rota) -> int:
    return app.store.health().now


def keys(server: RedisServer) -> set[str]:
    with server.client() as client:
        return set(client.scan_iter("*", count=1_000))


def test_fifty_threads_share_a_few_connections(redis_server: RedisServer) -> None:
    threads, most = 50, 4
    before = redis_server.info("stats")["total_connections_received"]
    with closing(open_store(redis_server.url(prefix="threads"), max_size=most)) as store:
        store.open()
        together = threading.Barrier(threads)

        def insert(_: int) -> None:
            together.wait()
            for _ in range(10):
                store.insert([new()])

        with ThreadPoolExecutor(threads) as pool:
            list(pool.map(insert, range(threads)))
        assert redis_server.info("stats")["total_connections_received"] - before <= most
        assert store.health().facts["jobs"] == threads * 10
        workers = [joined(store)]
        store.change(Transition.DELETE, [job.id for job in store.claim(ClaimRequest(workers[0], ("default",), 1_000))])
        store.leave(workers[0])


@pytest.mark.parametrize(("workers", "each"), [(1, 6_000), (300, 20)])
@pytest.mark.full(unless="300")
def test_thousands_of_lost_jobs_are_rescued_in_small_steps(workers: int, each: int) -> None:
    """How long the server is kept by one step goes by the commands of its script, and by the jobs that these look at."""
    step = 500
    with serving(appendonly="no") as server, closing(open_store(server.url())) as store:
        store.open()
        store.insert(new() for _ in range(workers * each))
        for _ in range(workers):
            worker = joined(store)
            for _ in range(0, each, 1_000):
                store.claim(ClaimRequest(worker, ("default",), min(each, 1_000)))
            store.expire(worker)
        lost: set[str] = set()
        while len(lost) < workers * each:
            before = work_of(server)
            rescued = store.rescue(step).lost
            commands, looks = (after - was for was, after in zip(before, work_of(server), strict=True))
            assert 0 < len(rescued) <= step
            assert commands < 10 * step
            assert looks < 10 * step
            lost.update(job.id for job in rescued)
        assert store.rescue(step).lost == []
        assert store.workers() == []
        assert [(count.state, count.jobs) for count in store.counts()] == [(State.QUEUED, workers * each)]


def work_of(server: RedisServer) -> tuple[int, int]:
    """How many commands the server ran up to now, those in scripts included, and how many keys and fields these found."""
    with server.client() as client:
        commands = client.info("commandstats")
        return sum(each["calls"] for each in commands.values()), client.info("stats")["keyspace_hits"]


def new() -> NewJob:
    return NewJob(new_id(), task="task", queue="default", args="[[],{}]")


def joined(store: Store) -> str:
    row = WorkerRow(
        new_id(), name="w", host="here", pid=1, queues=None, tasks=["task"], concurrency=8, lease=60 * SECOND, version="1"
    )
    store.join(row)
    return row.id
