"""What one hot task costs the primaries of a Redis Cluster, in one store and spread by a key over three."""

from __future__ import annotations

from contextlib import ExitStack
from dataclasses import replace
from typing import TYPE_CHECKING

from bench.contenders import Contender
from bench.session import Measure, Session, is_rota
from bench.usage import cpu_seconds
from bench.valkey import RedisPlace
from bench.workers import collect, prepared
from rota import Rota

if TYPE_CHECKING:
    from support.redis_cluster import RedisCluster

JOBS_PER_SECOND = 500
WORKERS = 3
WARM_UP = 100


def act(session: Session, contender: Contender) -> None:
    from support.redis_cluster import clustered  # `bench.valkey` puts it on the path

    settings = {"appendonly": "yes", "appendfsync": "everysec", "auto_aof_rewrite_percentage": 0}
    with clustered("valkey-9.0", **settings) as cluster:  # the newest that the tests have with jemalloc
        with Rota(cluster.url(prefix="three")) as app:
            others = str(app.store.health().facts["free_prefixes"]).split(", ")
        one = _busiest(session, contender, cluster, ["one"])
        three = _busiest(session, contender, cluster, ["three", *others])
        third = _busiest(session, contender, cluster, ["third"], share=3)
    session.note(contender, "shards cpu overhead", 3 * three["cpu"] / third["cpu"])
    for figure in one:
        session.note(contender, f"shards {figure} one", one[figure])
        session.note(contender, f"shards {figure} three", three[figure])
        session.note(contender, f"shards {figure} share", three[figure] / one[figure])


def _busiest(session: Session, rota: Contender, cluster: RedisCluster, prefixes: list[str], share: int = 1) -> dict[str, float]:
    """Return the microseconds of CPU time and the commands of the busiest primary, per job of all stores.

    The rate of jobs and the number of workers are divided by `share`.
    """
    jobs = session.size(4_000, 1_000) // share
    primaries = [cluster.shard(prefix)[0] for prefix in prefixes]
    pids = [int(primary.info("server")["process_id"]) for primary in primaries]

    def counters() -> dict[str, list[float]]:
        commands = [primary.info("stats")["total_commands_processed"] for primary in primaries]
        return {"cpu": [cpu_seconds(pid) * 1e6 for pid in pids], "commands": commands}

    command = tuple(part.replace("peer_rota:", "peer_rota_shards:") for part in rota.worker)
    contender = replace(rota, adapter="peer_rota_shards", worker=command, variables={"BENCH_PREFIXES": ",".join(prefixes)})
    with ExitStack() as stack:
        place = RedisPlace(cluster.url(), stack.enter_context(primaries[0].client()), primaries[0].port or 0)
        run = stack.enter_context(prepared(contender, place))
        shards = [str(number % len(prefixes)) for number in range(WORKERS // share)]
        workers = [worker for shard in shards for worker in stack.enter_context(run.workers(BENCH_SHARD=shard))]
        run.answers("await_workers", len(shards))
        with run.start("trickle", WARM_UP + jobs, JOBS_PER_SECOND // share) as client:
            first = run.wait_for_jobs(WARM_UP, workers)
            before = counters()
            last = run.wait_for_jobs(WARM_UP + jobs, workers)
            after = counters()
            collect(client, "trickle")
    return {
        figure: max(end - start for start, end in zip(before[figure], after[figure], strict=True)) / (last - first)
        for figure in before
    }


MEASURE = Measure("shards", act, lambda contender: is_rota(contender) and contender.store == "redis")
