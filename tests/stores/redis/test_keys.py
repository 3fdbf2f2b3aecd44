"""Every Redis key belongs to a job, a worker, a limit, a schedule or an operator, and is deleted with its owner."""

from __future__ import annotations

import json
import re
import threading
from collections.abc import Iterator, Mapping
from contextlib import closing
from pathlib import Path

import pytest
from redis import Redis

from rota import Abandon, Limit, Retry, Rota, Snooze, State, current_job
from rota._utils.clock import SECOND
from rota._utils.ids import new_id
from rota.model import ClaimRequest, Completion, Filter, NewJob, Succeeded, Transition, WorkerRow
from rota.stores import open_store
from rota.stores.base import Store
from rota.testing.contract.helpers import claim, join, put
from rota.testing.contract.schedules import DUE
from support.redis_servers import RedisServer
from support.stores import only_full
from support.workers import eventually, working

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

DAY = 24 * 3_600 * SECOND
GUIDE = Path(__file__).parents[3] / "docs" / "stores" / "redis.md"
HEAVY = 25_000
"""Jobs whose weight is taken."""

OF_STATES = r"all|keyed|keys|counts|scheduled|expiring|finished:(succeeded|failed|cancelled)"
OF_LINES = r"(queued|held)(:priorities:.*|:-?\d+:.*)?"
OF_LIMITS = r"rooms|room_pauses|holding|remembered|(room|looks|opens):.*"
OF_WORKERS = (
    r"workers|worker_limits|worker_versions|worker_starts|worker_exclusions|worker_faults|worker_retentions|"
    r"worker_takes_requests|worker_requests|quiet_workers|"
    r"leases|sleepers|offers|strangers|running:.*"
)
OF_OPERATORS = (
    r"version|tasks|declared|task_expiry|task_retention|task_call_defaults|pruning|limits|key_sizes|bursts|pauses|history:.*"
)


@pytest.fixture
def store(server: RedisServer, redis_client: Redis) -> Iterator[Store]:
    with closing(open_store(server.url())) as store:
        store.open()
        yield store


def names(redis_client: Redis, pattern: str = ".*") -> set[str]:
    """The names of keys without their prefix."""
    found = {key.removeprefix("{rota}:") for key in redis_client.scan_iter(count=1_000)}
    return {name for name in found if re.fullmatch(pattern, name, re.DOTALL)}


def check_owners(redis_client: Redis, store: Store) -> None:
    """That each key is one of those that are known, and that its owner is there."""
    jobs = {row.id.replace("-", "") for row in store.find(Filter(), 100_000)}
    workers = {worker.id for worker in store.workers()}
    partitions = {f"{partition.name}\0{partition.key}" for partition in store.partitions()}
    limits = {partition.partition("\0")[0] for partition in partitions}
    of_jobs = names(redis_client, "(job|texts|attempts):.*")
    assert {name.partition(":")[2] for name in of_jobs} == jobs
    assert {name.partition(":")[2] for name in names(redis_client, "running:.*")} <= workers
    assert {name.partition(":")[2] for name in names(redis_client, "room:.*")} == partitions
    assert {name.partition(":")[2] for name in names(redis_client, "(looks|opens):.*")} <= limits
    of_schedules = {"schedules"} if store.schedules()[1] else set()
    assert names(redis_client) - of_jobs - of_schedules == names(
        redis_client, f"{OF_STATES}|{OF_LINES}|{OF_LIMITS}|{OF_WORKERS}|{OF_OPERATORS}"
    )


class Tasks:
    """Tasks that end in every way."""

    def __init__(self, app: Rota, go: threading.Event) -> None:
        self._go = go
        app.task(name="good", keep_result=True)(lambda number: f"{number}" * 900)
        app.task(name="bad", max_attempts=2, retry=0.01)(self._bad)
        app.task(name="again", max_attempts=3)(self._again)
        app.task(name="later", max_attempts=2)(self._later)
        app.task(name="never", max_attempts=2)(self._never)
        app.task(name="wait")(self._wait)
        app.task(name="narrow", concurrency=[Limit(1, key=lambda tenant: tenant), 5], rate=Limit("500/s", name="pace"))(
            self._tenant
        )
        app.task(name="paced", rate=Limit("50/s", key=lambda tenant: tenant))(self._tenant)

    def _bad(self) -> None:
        raise ValueError("x" * 3_000)

    def _again(self) -> None:
        if current_job().attempt == 1:
            raise Retry(after=0.01)

    def _later(self) -> None:
        current_job().progress(1, 2, "y" * 3_000)
        if not current_job()._claimed.excused:
            raise Snooze(0.01)

    def _never(self) -> None:
        raise Abandon("not today")

    def _tenant(self, tenant: str) -> None:
        pass

    def _wait(self) -> None:
        while not (self._go.wait(0.01) or current_job().should_stop):
            pass


def dead_workers(store: Store) -> list[str]:
    """Who claimed jobs and died, who slept and died, and who left."""
    store.insert(
        [NewJob(new_id(), task="good", queue="gone", args='{"number":"z"}', key=f"dead {number}") for number in range(60)]
    )
    rows = [
        WorkerRow(
            new_id(), name="w", host="h", pid=1, queues=["gone"], tasks=["good"], concurrency=8, lease=600 * SECOND, version="1"
        )
        for _ in range(30)
    ]
    for number, row in enumerate(rows):
        store.join(row)
        store.claim(ClaimRequest(row.id, ("gone",), 2))
        store.set_idle(row.id, True)
        if number % 3 == 0:
            store.leave(row.id)
        else:
            store.expire(row.id)
    return [row.id for row in rows]


def a_busy_day(app: Rota, store: Store, redis_client: Redis, go: threading.Event) -> None:
    """Thousands of jobs of every outcome, some of which are cancelled, edited, retried and deleted by hand."""
    app.named("good").enqueue_many([(number,) for number in range(2_000)])
    for name in ("bad", "again", "later", "never"):
        app.named(name).enqueue_many([()] * 100)
    for number in range(200):
        app.named("good").using(key=f"k{number}", key_until=("finished", "started")[number % 2], priority=number % 3).enqueue(
            number
        )
    app.named("narrow").enqueue_many([(f"{number % 30}",) for number in range(300)])
    app.named("paced").enqueue_many([(f"{number % 10}",) for number in range(30)])
    waits = app.named("wait").enqueue_many([()] * 3)
    far = app.named("good").using(delay=3_600, queue="far", key="far").enqueue_many([("x" * 5_000,) for _ in range(1)])
    app.named("good").using(delay=0.3).enqueue_many([(number,) for number in range(100)])
    for number in range(20):
        app.pause(f"quiet {number}")
        app.named("good").using(queue=f"quiet {number}").enqueue(number)
    eventually(lambda: {job.refresh().status for job in waits} == {State.RUNNING}, within=60)
    dead_workers(store)
    app.set_limit("pace", "400/s")
    eventually(lambda: check_owners(redis_client, store) or True)  # what is looked at is not of one moment
    app.edit(far[0].id, priority=4, queue="farther")
    waits[0].cancel()
    eventually(lambda: waits[0].refresh().status.final)
    go.set()
    for number in range(20):
        app.resume(f"quiet {number}")
    while store.rescue(500).lost:
        pass
    eventually(lambda: unfinished(app) == {("farther", "scheduled")}, within=60)
    eventually(lambda: check_owners(redis_client, store) or True)
    app.change_all(Transition.RETRY, Filter((State.FAILED,), task="never"))
    eventually(lambda: unfinished(app) == {("farther", "scheduled")}, within=60)
    app.change_all(Transition.DELETE, Filter((State.FAILED,), task="bad"))
    far[0].cancel()
    app.set_limit("pace", None)


def unfinished(app: Rota) -> set[tuple[str, str]]:
    return {(count.queue, count.state.value) for count in app.stats().counts if not count.state.final}


def test_the_schedules_key_is_deleted_with_the_last_schedule(redis_client: Redis, store: Store) -> None:
    store.put_schedules([(None, DUE)])
    check_owners(redis_client, store)
    store.prune({}, limit=1, now=DUE.keep_until + 1)
    assert names(redis_client) == {"version"}


@pytest.mark.full
def test_purging_after_a_mixed_workload_leaves_no_keys_of_jobs_workers_or_limits(
    server: RedisServer, store: Store, redis_client: Redis
) -> None:
    go = threading.Event()
    with Rota(server.url()) as app:
        Tasks(app, go)
        with working(app, concurrency=16):
            a_busy_day(app, store, redis_client, go)
        check_owners(redis_client, store)
        assert app.workers() == []
        assert names(redis_client, OF_WORKERS) == set()
        assert names(redis_client, OF_LINES) == set()
        app.purge(succeeded=0, failed=0, cancelled=0)
        assert names(redis_client, OF_STATES + "|(job|texts|attempts):.*") == set()
        lasting = names(redis_client, "history:.*") | {"version", "tasks"}
        assert names(redis_client) <= names(redis_client, OF_LIMITS) | lasting  # rate limits remember their last start
        app.store.prune({}, limit=1, now=store.health().now + DAY)
        assert names(redis_client) == lasting


def test_keys_do_not_accumulate_over_repeated_workloads(server: RedisServer, store: Store, redis_client: Redis) -> None:
    """Other jobs, workers and tenants each day, with what is kept kept."""
    sizes = []
    for day in range(3):
        with Rota(server.url(), history=False) as app:  # the history grows for 30 days, by design
            Tasks(app, threading.Event())
            with working(app, concurrency=16):
                app.named("good").enqueue_many([(number,) for number in range(500)])
                app.named("narrow").enqueue_many([(f"{day} {number % 30}",) for number in range(100)])
                for number in range(50):
                    app.named("good").using(key=f"{day} {number}").enqueue(number)
                eventually(lambda app=app: unfinished(app) == set(), within=60)
            for row in dead_workers(store):
                store.expire(row)
            while store.rescue(500).lost:
                pass
            store.change(Transition.DELETE, [row.id for row in store.find(Filter((State.QUEUED,)), 1_000)])
            app.purge(succeeded=0, failed=0, cancelled=0)
            app.store.prune({}, limit=1, now=store.health().now + DAY)
        sizes.append((len(names(redis_client)), sum(each for each in members(redis_client).values())))
    assert sizes == [sizes[0]] * 3


def members(redis_client: Redis) -> Mapping[str, int]:
    """How much is in the keys that have members."""
    count = {
        "hash": redis_client.hlen,
        "zset": redis_client.zcard,
        "set": redis_client.scard,
        "list": redis_client.llen,
        "string": redis_client.strlen,
    }
    return {key: int(count[redis_client.type(key)](key)) for key in redis_client.scan_iter(count=1_000)}


def documented() -> dict[str, int]:
    """Bytes of a job that waits. The guide links to the benchmarks for the small one."""
    benchmarks = (GUIDE.parents[1] / "reference" / "benchmarks.md").read_text("utf-8")
    [small] = re.findall(r"^\| Redis \| \*\*Rota\*\* \| ([\d,]+) bytes \|$", benchmarks, re.MULTILINE)
    [large] = re.findall(r"1,000 characters, a waiting job adds ([\d,]+) bytes", GUIDE.read_text("utf-8"))
    found = {"a job of one small argument": small, "a job of one text of 1,000 characters": large}
    return {name: int(waiting.replace(",", "")) for name, waiting in found.items()}


@pytest.mark.parametrize(
    ("name", "argument"),
    [("a job of one small argument", 123_456), only_full("a job of one text of 1,000 characters", "x" * 1_000)],
)
def test_a_job_weighs_as_many_bytes_as_documented(store: Store, redis_client: Redis, name: str, argument: object) -> None:
    """Within 10 %, because the memory that the server reserves for more keys depends on their number."""

    def weight() -> int:
        return int(redis_client.info("memory")["used_memory"])

    eventually(lambda: redis_client.info("memory")["lazyfree_pending_objects"] == 0)  # of the test before
    put(store, NewJob(new_id(), task="tasks.send_receipt", queue="default", args="[[],{}]"))
    worker = join(store)
    claim(store, worker)
    before = weight()
    args = json.dumps([[argument], {}])
    store.insert(NewJob(new_id(), "tasks.send_receipt", "default", args) for _ in range(HEAVY))
    waiting = (weight() - before) / HEAVY
    while claims := store.claim(ClaimRequest(worker, ("default",), 1_000)):
        store.finish(worker, [Completion(each.id, each.claim, Succeeded(), took=1_000) for each in claims])
    done = (weight() - before) / HEAVY
    assert (waiting, done) == pytest.approx((documented()[name], documented()[name] + 75), rel=0.1)
