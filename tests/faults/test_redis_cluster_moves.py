"""A `+cluster` URL follows its store through failovers and slot migrations, with no restart."""

from __future__ import annotations

import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from itertools import count
from pathlib import Path

import pytest
from fleet import Fleet, all_final, ended, rows_of

from rota import Rota, StoreError, StoreUnavailable
from rota._utils.ids import new_id
from rota._utils.wakeup import Wakeup
from rota.model import ClaimRequest, NewJob, State
from rota.stores import open_store
from rota.stores.redis.client import MAX_PER_SCRIPT
from rota.stores.redis.watch import RedisWatch
from rota.testing.contract.helpers import NOW, join
from support.execution_log import account, starts
from support.redis_cluster import RedisCluster, ask, clustered
from support.redis_servers import HOST, RedisServer, serving
from support.redis_versions import FETCHING
from support.workers import eventually, working

pytestmark = [pytest.mark.slow, pytest.mark.timeout(FETCHING)]

KEYS = 20
_numbers = count()


@pytest.fixture(scope="module")
def shared_cluster() -> Iterator[RedisCluster]:
    with clustered() as cluster:
        yield cluster


@pytest.fixture
def cluster(shared_cluster: RedisCluster) -> RedisCluster:
    shared_cluster.settle()
    return shared_cluster


@pytest.fixture
def prefix() -> str:
    return f"shop{next(_numbers)}"


@pytest.fixture
def url(cluster: RedisCluster, prefix: str) -> str:
    """The only seed is the primary, which the faults take away."""
    return cluster.url(cluster.shard(prefix)[0], prefix=prefix)


class Load:
    """Enqueues jobs that run at once, and scheduled jobs that compete for a few unique keys."""

    def __init__(self, app: Rota, execution_log: Path) -> None:
        self.app = app
        self.execution_log = execution_log
        self.accepted: list[str] = []
        self.refused: list[int] = []
        """For each refusal, how many jobs had been accepted before it."""
        self.stop = threading.Event()

    def run(self) -> None:
        quick = self.app.named("quick")
        for number in count():
            if self.stop.wait(0.003):
                return
            try:
                self.accepted.append(quick.enqueue().id)
                quick.using(key=f"key-{number % KEYS}", delay=3_600).enqueue()
            except StoreUnavailable:
                self.refused.append(len(self.accepted))

    def flows(self) -> None:
        """Wait until more jobs have been accepted and have run."""
        accepted = len(self.accepted)
        started = starts(self.execution_log)
        eventually(lambda: len(self.accepted) > accepted + 50 and starts(self.execution_log) > started + 50)


@contextmanager
def loaded(app: Rota, fleet: Fleet, lease: float = 30) -> Iterator[Load]:
    """Two workers under load. Afterwards, no key is duplicated and both workers are still running."""
    workers = [fleet.worker(lease=lease) for _ in range(2)]
    eventually(lambda: len(app.workers()) == len(workers))
    load = Load(app, fleet.execution_log)
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(load.run)
        try:
            load.flows()
            yield load
            load.flows()
        finally:
            load.stop.set()
        running.result()
    eventually(lambda: all_final(app, load.accepted))
    assert Counter(job.key for job in app.jobs(status="scheduled", limit=1_000)) == {f"key-{n}": 1 for n in range(KEYS)}
    assert ended(workers, have_joined=True)  # their only seed may be down
    assert "Traceback" not in fleet.logs()


def assert_each_ran_once(load: Load) -> None:
    done = account(load.app, load.accepted, load.execution_log)
    assert (done.states, done.repeated, load.refused) == ({State.SUCCEEDED: len(load.accepted)}, {}, [])


def new() -> NewJob:
    return NewJob(id=new_id(), task="quick", queue="default", args="{}")


def test_a_planned_failover_neither_loses_nor_repeats_nor_refuses_a_job(
    cluster: RedisCluster, prefix: str, app: Rota, fleet: Fleet
) -> None:
    with loaded(app, fleet) as load:
        cluster.fail_over(prefix)
    assert_each_ran_once(load)


def test_a_migration_that_outlasts_the_leases_neither_loses_nor_repeats_nor_refuses_a_job(
    cluster: RedisCluster, prefix: str, app: Rota, fleet: Fleet, tmp_path: Path
) -> None:
    with loaded(app, fleet, lease=2) as load:
        long = [app.send("until", str(tmp_path / "go")).id for _ in range(2)]
        eventually(lambda: all(starts(fleet.execution_log, id) for id in long))
        with cluster.migrating(prefix):
            time.sleep(2.5)
        load.flows()
        (tmp_path / "go").touch()
        load.accepted += long
    assert_each_ran_once(load)


def test_an_atomic_migration_neither_loses_nor_repeats_nor_refuses_a_job(
    cluster: RedisCluster, prefix: str, app: Rota, fleet: Fleet
) -> None:
    source = cluster.shard(prefix)[0]
    target = cluster.other_primary(prefix)
    slot = ask(source, "CLUSTER", "KEYSLOT", prefix)
    with loaded(app, fleet) as load:
        ask(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", ask(target, "CLUSTER", "MYID"))
        eventually(lambda: cluster.shard(prefix)[0] is target)
    assert_each_ran_once(load)


def test_a_killed_primary_loses_only_its_last_jobs(cluster: RedisCluster, prefix: str, app: Rota, fleet: Fleet) -> None:
    primary, replica = cluster.shard(prefix)
    try:
        with loaded(app, fleet) as load:
            primary.kill()
            for node in set(cluster.nodes) - {primary}:
                node.set(cluster_node_timeout=1_000)
            before = eventually(lambda: load.refused)[0]
        assert app.store.health().facts["primary"] == f"{HOST}:{replica.port}"
        kept = {row.id for row in rows_of(app, load.accepted)}
        lost = [number for number, id in enumerate(load.accepted) if id not in kept]
        assert lost == list(range(before - len(lost), before))
        assert account(app, list(kept), fleet.execution_log, server_crashed=True).states == {State.SUCCEEDED: len(kept)}
    finally:
        primary.start()
        cluster.settle()
        cluster.set(cluster_node_timeout=15_000)


def test_a_half_migrated_store_is_unavailable_and_unchanged(cluster: RedisCluster, prefix: str, url: str) -> None:
    with Rota(url, reply_timeout=0.3) as app:
        first = eventually(app.named("quick").using(key="once").enqueue)  # a busy machine can exceed the timeout too
        with cluster.migrating(prefix):
            with pytest.raises(StoreUnavailable, match=r"the slot of the jobs is migrating .* --cluster fix"):
                app.named("quick").using(key="once").enqueue()
            with pytest.raises(StoreUnavailable, match="is migrating"):
                list(app.store.key_values().dump())
        assert [job.id for job in eventually(app.jobs)] == [first.id]


def test_a_transaction_is_repeated_at_the_new_primary(cluster: RedisCluster, prefix: str, url: str) -> None:
    def jobs() -> Iterator[NewJob]:
        yield from (new() for _ in range(3 * MAX_PER_SCRIPT))
        with cluster.migrating(prefix):  # every chunk has been checked, so the transaction is the next request
            pass

    with closing(open_store(url)) as store:
        assert len(store.insert(jobs())) == store.health().facts["jobs"] == 3 * MAX_PER_SCRIPT


def test_subscribers_find_out_that_the_slot_has_moved(cluster: RedisCluster, prefix: str, url: str) -> None:
    with (
        closing(open_store(url)) as store,
        closing(Wakeup()) as wakeup,
        closing(store.open_channel()) as channel,
        closing(RedisWatch(store._client)) as watch,
    ):
        watch.add([store.insert([new()])[0].id])
        with cluster.migrating(prefix):
            pass
        for subscriber in (channel, watch):
            with pytest.raises(StoreUnavailable, match="moved to another node"):
                subscriber.wait(5, wakeup)


def test_wakeups_stay_on_their_shard(cluster: RedisCluster, app: Rota) -> None:
    for node in cluster.nodes:
        ask(node, "CONFIG", "RESETSTAT")
    task = app.task(name="double", keep_result=True)(lambda number: 2 * number)
    with working(app, poll=600):
        assert [task.enqueue(number).wait(30).result() for number in range(5)] == [0, 2, 4, 6, 8]
    used = {name for node in cluster.nodes for name in node.info("commandstats") if "publish" in name or "subscribe" in name}
    assert (
        {"cmdstat_spublish", "cmdstat_ssubscribe"} <= used <= {"cmdstat_spublish", "cmdstat_ssubscribe", "cmdstat_sunsubscribe"}
    )


@pytest.mark.parametrize("scheme", ["redis+cluster", "redis"])
def test_a_job_is_not_delivered_to_a_worker_that_listens_on_another_node(
    cluster: RedisCluster, prefix: str, scheme: str
) -> None:
    """That is where a failover leaves a worker. The job would reach it without a claim, and stay queued as well."""
    primary, replica = cluster.shard(prefix)
    subscribe, publish = ("SUBSCRIBE", "PUBLISH") if scheme == "redis" else ("SSUBSCRIBE", "SPUBLISH")
    with closing(open_store(f"{scheme}://{HOST}:{primary.port}?prefix={prefix}")) as store, closing(Wakeup()) as wakeup:
        worker = join(store)
        store.set_idle(worker, True)
        with closing(store.open_channel()) as channel:
            channel.wait(0, wakeup, ClaimRequest(worker, ("default",), 1))  # makes an offer
        eventually(lambda: not primary.info("clients")["pubsub_clients"])
        with replica.client(protocol=2, decode_responses=False) as client:
            listener = client.connection_pool.get_connection()
            name = f"{{{prefix}}}:ring:{worker}"
            listener.send_command(subscribe, name)
            listener.read_response()
            [job] = store.insert([new()], now=NOW)
            ask(primary, publish, name, "nothing came before")
            assert listener.read_response()[2] == b"nothing came before"
        assert store.get([job.id])[0].state is State.QUEUED


def test_any_node_is_a_seed_and_a_dead_one_is_skipped(cluster: RedisCluster, prefix: str) -> None:
    with closing(RedisServer(listen="tcp")) as dead:
        for number, node in enumerate(cluster.nodes, 1):
            with Rota(cluster.url(dead, node, prefix=prefix)) as app:
                app.send("quick")
                assert len(app.jobs()) == number


@pytest.mark.parametrize("prefix", ["rota", "shop", "events", "mail"])
def test_health_names_the_stores_primary_and_a_prefix_for_each_other_primary(
    cluster: RedisCluster, prefix: str, app: Rota
) -> None:
    facts = app.store.health().facts
    own = cluster.shard(prefix)[0]
    assert facts["primary"] == f"{HOST}:{own.port}"
    others = [cluster.shard(free)[0] for free in str(facts["free_prefixes"]).split(", ")]
    assert Counter([own, *others]) == Counter(cluster.primaries())


def test_a_plain_url_of_another_node_names_the_scheme(cluster: RedisCluster, prefix: str) -> None:
    url = cluster.other_primary(prefix).url(prefix=prefix)
    with Rota(url) as app, pytest.raises(StoreUnavailable, match=r"write redis\+cluster:// in the URL"):
        app.send("quick")


@pytest.mark.parametrize(
    ("version", "enabled", "message"),
    [(None, "no", r"is not a cluster node .*: remove \+cluster"), ("redis-6.2", "yes", "is older than Redis 7")],
)
def test_an_unsuitable_server_is_refused_before_anything_is_written(version: str | None, enabled: str, message: str) -> None:
    with serving(version, listen="tcp", cluster_enabled=enabled) as server:
        with Rota(f"redis+cluster://{HOST}:{server.port}") as app, pytest.raises(StoreError, match=message) as refused:
            app.send("quick")
        assert not isinstance(refused.value, StoreUnavailable)
        assert ask(server, "DBSIZE") == 0


@pytest.mark.full
def test_tls_host_names_and_the_documented_acl_survive_a_failover() -> None:
    """The certificates cover only a name, and the cluster redirects to IP addresses."""
    guide = (Path(__file__).parents[2] / "docs" / "stores" / "redis.md").read_text("utf-8").splitlines()
    [rules] = [line.removeprefix("ACL SETUSER shop ") for line in guide if line.startswith("ACL SETUSER shop ")]
    options = {"certified": ("localhost",), "cluster_announce_hostname": "localhost", "tls_cluster": "yes"}
    with clustered(listen="tls", users={"shop": rules}, **options) as cluster:
        with Rota(cluster.url(cluster.other_primary("rota"), login="shop:secret", host="localhost")) as app:
            task = app.task(name="double", keep_result=True)(lambda number: 2 * number)
            with pytest.raises(StoreError, match=r"grant it \+cluster\|slots"):
                task.enqueue(0)
            for node in cluster.nodes:
                ask(node, "ACL", "SETUSER", "shop", "+cluster|slots")
            with working(app):
                assert task.enqueue(1).wait(30).result() == 2
                cluster.fail_over("rota")
                assert task.enqueue(2).wait(30).result() == 4
        denied = {entry[entry.index("object") + 1] for node in cluster.nodes for entry in ask(node, "ACL", "LOG")}
        assert denied <= {"cluster|slots", "config|get"}  # the second is optional


def test_a_worker_lists_the_sharded_commands_that_it_lacks(cluster: RedisCluster, prefix: str) -> None:
    for node in cluster.nodes:
        ask(node, "ACL", "SETUSER", "few", "on", ">secret", "~*", "&*", "+@all", "-@pubsub")
    store = open_store(cluster.url(login="few:secret", prefix=prefix))
    with closing(store), pytest.raises(StoreError, match=r"let it run pubsub\|shardnumsub, spublish, ssubscribe on"):
        join(store)
