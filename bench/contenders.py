"""Who is measured, and in which settings."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
ADAPTERS = ROOT / "bench" / "adapters"


@dataclass(frozen=True)
class Contender:
    """A job queue on one store. Its adapter script and its tasks are one file."""

    name: str
    store: str
    adapter: str
    worker: tuple[str, ...]
    """Its worker command. `{bin}` stands for its environment's programs."""
    unfinished: str
    """A query that is true while a job waits or runs; on Redis a script."""
    settings: str
    package: str
    """The distribution whose version is printed."""
    needs: tuple[str, ...]
    """What its users install for this store, as arguments of `pip install`. A library may import any package that it finds."""
    once_queued: tuple[str, ...] = ()
    """Statements that help it along, run between queueing the jobs and starting the workers."""
    asynchronous: bool = True
    bulk: bool = True
    fill: str = "bulk"
    """The adapter's command that queues the backlog for the throughput table."""
    slow: bool = False
    """Whether it gets fewer jobs: it would fill most of a run."""
    rounds: int = 99
    """In how many rounds it takes part at the most, so that a run ends in time."""
    django: bool = False
    """Whether it is a backend of `django.tasks`."""
    measures: tuple[str, ...] = ()
    """The only measures that it takes part in, if not all."""
    variables: Mapping[str, str] = field(default_factory=dict)
    """Environment variables for its adapter and its workers."""

    def needing(self, *more: str) -> Contender:
        """Return the contender in another environment, which also has the packages that one measure needs."""
        return replace(self, needs=(*self.needs, *more))


def rota_needs(store: str, *extras: str) -> tuple[str, ...]:
    """Return the arguments that install this checkout with the store's driver and these extras."""
    if store != "sqlite":
        extras = (store, *extras)
    return ("--editable", f"{ROOT}[{','.join(extras)}]" if extras else str(ROOT))


ROTA_UNFINISHED = {
    "redis": """
        for _, name in ipairs(redis.call('hkeys', '{rota}:counts')) do
            if not string.find(name, '%zsucceeded$') then return 1 end
        end
        return 0
    """
}
ROTA_UNFINISHED["postgres"] = ROTA_UNFINISHED["sqlite"] = "select exists (select 1 from rota_jobs)"


def rota(store: str) -> Contender:
    return Contender(
        name="rota",
        store=store,
        adapter="peer_rota",
        worker=("{bin}/python", "-m", "rota", "worker", "--app", "peer_rota:app", "--log-level", "warning"),
        unfinished=ROTA_UNFINISHED[store],
        settings="8 slots, sync tasks, --log-level warning (no log line per job)",
        package="rota",
        needs=rota_needs(store),
    )


def rota_async(store: str) -> Contender:
    plain = rota(store)
    return replace(
        plain,
        name="rota async",
        worker=(*plain.worker, "--concurrency", "100"),
        settings="100 slots, async tasks, --log-level warning",
        measures=("throughput",),
        fill="bulk_coroutines",
    )


def flexiq(store: str) -> Contender:
    settings = "8 threads, scheduler_batch_size=100, a poll every millisecond; keeps every job"
    if store == "sqlite":
        settings += "; synchronous=normal (its own choice)"
    return Contender(
        name="flexiq",
        store=store,
        adapter="peer_flexiq",
        worker=("{bin}/flexiq", "worker", "--app", "peer_flexiq:queue"),
        unfinished="",
        settings=settings,
        package="flexiq",
        needs=("flexiq[postgres]" if store == "postgres" else "flexiq",),
        asynchronous=False,
        slow=True,
        measures=("throughput", "latency", "mixed", "cold"),
    )


def django_backend(name: str, command: str, unfinished: str, settings: str, *needs: str) -> Contender:
    return Contender(
        name=name,
        store="postgres",
        adapter="peer_django",
        worker=("env", "DJANGO_SETTINGS_MODULE=django_site.settings", "{bin}/django-admin", *command.split()),
        unfinished=unfinished,
        settings=settings,
        package=name,
        needs=("django~=6.1.0", "psycopg[binary]", *needs),
        once_queued=("analyze",),
        django=True,
    )


DJANGO_UNFINISHED = "select exists (select from {table} where status in ('READY', 'RUNNING'))"
DJANGO_BACKENDS = (
    django_backend(
        "rota",
        "rota worker --log-level warning",
        ROTA_UNFINISHED["postgres"],
        "8 slots, --log-level warning",
        *rota_needs("postgres", "django"),
    ),
    django_backend(
        "django-tasks-db",
        "db_worker --verbosity 0 --no-startup-delay",
        DJANGO_UNFINISHED.format(table="django_tasks_database_dbtaskresult"),
        "one task at a time (it has no other mode), --verbosity 0",
        "django-tasks-db",
    ),
    django_backend(
        "django-ox",
        "ox_worker --verbosity 0 --concurrency 4",
        DJANGO_UNFINISHED.format(table="django_ox_oxtask"),
        "--concurrency 4 (more threads are no faster), --verbosity 0",
        "django-ox",
    ),
)

HUEY_UNFINISHED = "select exists (select 1 from {table})"
TASKIQ_UNFINISHED = """
    local group = redis.call('xinfo', 'groups', 'taskiq')[1]
    for at = 1, #group, 2 do
        if (group[at] == 'lag' or group[at] == 'pending') and group[at + 1] ~= 0 then return 1 end
    end
    return 0
"""
"""Jobs that the stream's consumers have not read, or not acknowledged."""


def celery_worker(pool: str, concurrency: int, prefetch: int = 100) -> tuple[str, ...]:
    """Return the command of a Celery worker that exchanges no messages with other workers."""
    options = f"--pool {pool} --concurrency {concurrency} --prefetch-multiplier {prefetch} --loglevel WARNING"
    quiet = ("--without-gossip", "--without-mingle", "--without-heartbeat")
    return ("{bin}/celery", "--app", "peer_celery", "worker", *options.split(), *quiet)


CONTENDERS = (
    rota("postgres"),
    rota_async("postgres"),
    Contender(
        name="pgqueuer",
        store="postgres",
        adapter="peer_pgqueuer",
        worker=("{bin}/pgq", "run", "peer_pgqueuer:factory", "--batch-size", "200"),
        unfinished="select exists (select from pgqueuer)",
        settings="asyncpg, uvloop, --batch-size 200, async tasks",
        package="pgqueuer",
        # Its command fails with typer 0.28 and newer: "'str' object has no attribute 'name'".
        needs=("pgqueuer[asyncpg]", "typer<0.28"),
    ),
    Contender(
        name="huey",
        store="postgres",
        adapter="peer_huey",
        worker=("{bin}/huey_consumer", "peer_huey.huey", "-w", "1", "-q", "-n"),
        unfinished=HUEY_UNFINISHED.format(table="huey_task"),
        settings="PostgresHuey, one thread, no results, no periodic tasks",
        package="huey",
        needs=("huey", "psycopg[binary]"),
        asynchronous=False,
        bulk=False,
        slow=True,
        rounds=2,
    ),
    Contender(
        name="procrastinate",
        store="postgres",
        adapter="peer_procrastinate",
        worker=("{bin}/procrastinate", "--log-level=warning", "--app=peer_procrastinate.app", "worker", "--concurrency=10"),
        unfinished="select exists (select from procrastinate_jobs where status in ('todo', 'doing'))",
        settings="psycopg, --concurrency 10, async tasks, tables analyzed, --log-level warning",
        package="procrastinate",
        needs=("procrastinate", "psycopg[binary]"),
        # With statistics its claims are up to twice as fast; the others gain nothing from them.
        once_queued=("analyze",),
        slow=True,
        rounds=1,
    ),
    Contender(
        name="celery",
        store="postgres",
        adapter="peer_celery",
        worker=celery_worker("solo", 1),
        unfinished="select exists (select from pgmq.q_celery)",
        settings="as on Redis, with the PGMQ transport installed from SQL, use_notify without throttling, no remote control",
        measures=("ordinary", "throughput", "latency", "mixed", "celery-app", "cold"),
        package="celery",
        needs=("celery", "kombu[pgmq]", "psycopg[binary]"),
        asynchronous=False,
        bulk=False,
        slow=True,
        rounds=2,
    ),
    Contender(
        name="pgqrs",
        store="postgres",
        adapter="peer_pgqrs",
        worker=("{bin}/python", "-c", "import peer_pgqrs; peer_pgqrs.work()"),
        unfinished="",
        settings="one consumer loop, batches of 100, a poll every millisecond, no enqueue rate limit; archives every message",
        package="pgqrs",
        needs=("pgqrs",),
        asynchronous=False,
        measures=("ordinary", "throughput", "latency", "cold"),
    ),
    flexiq("postgres"),
    Contender(
        name="dbos",
        store="postgres",
        adapter="peer_dbos",
        worker=("{bin}/python", "-c", "import peer_dbos; peer_dbos.work()"),
        unfinished="",
        settings="workflows from a queue that is polled every 0.1 s, notification_coalesce_sec 0.001, no pool_pre_ping, "
        "log_level WARNING",
        package="dbos",
        needs=("dbos",),
        measures=("steps", "features"),
    ),
    *DJANGO_BACKENDS,
    rota("sqlite"),
    rota_async("sqlite"),
    Contender(
        name="huey",
        store="sqlite",
        adapter="peer_huey",
        worker=("{bin}/huey_consumer", "peer_huey.huey", "-w", "1", "-q", "-n"),
        unfinished=HUEY_UNFINISHED.format(table="task"),
        settings="SqliteHuey, one thread, no results, no periodic tasks, synchronous=full (its default, as Rota's enqueue)",
        package="huey",
        needs=("huey",),
        asynchronous=False,
        bulk=False,
        slow=True,
        rounds=2,
    ),
    Contender(
        name="tinyjobs",
        store="sqlite",
        adapter="peer_tinyjobs",
        worker=("{bin}/tinyjobs", "worker", "--app", "peer_tinyjobs:app", "--concurrency", "50", "--log-level", "WARNING"),
        unfinished="select exists (select 1 from jobs where status in ('queued', 'running'))",
        settings="--concurrency 50, async tasks, synchronous=normal (its own choice)",
        package="tinyjobs",
        needs=("tinyjobs",),
        bulk=False,
        slow=True,
        rounds=2,
    ),
    flexiq("sqlite"),
    rota("redis"),
    rota_async("redis"),
    Contender(
        name="celery",
        store="redis",
        adapter="peer_celery",
        worker=celery_worker("solo", 1),
        unfinished="return redis.call('exists', 'celery', 'unacked')",
        settings=(
            "solo pool (no hand-over to a thread or process), --prefetch-multiplier 100, acks_late, no results, "
            "no events, gossip, mingle or heartbeat, --loglevel WARNING, hiredis"
        ),
        package="celery",
        needs=("celery[redis]", "redis[hiredis]"),
        asynchronous=False,
        bulk=False,
        slow=True,
        rounds=2,
    ),
    Contender(
        name="dramatiq",
        store="redis",
        adapter="peer_dramatiq",
        worker=("env", "dramatiq_queue_prefetch=200", "{bin}/dramatiq", "peer_dramatiq", "--processes", "1", "--threads", "1"),
        unfinished="return redis.call('exists', 'dramatiq:default.msgs')",
        settings="one process, one thread, dramatiq_queue_prefetch=200, default middleware, hiredis",
        package="dramatiq",
        needs=("dramatiq[redis]", "redis[hiredis]"),
        asynchronous=False,
        bulk=False,
        slow=True,
        rounds=2,
    ),
    Contender(
        name="taskiq",
        store="redis",
        adapter="peer_taskiq",
        worker=("{bin}/taskiq", "worker", "peer_taskiq:broker", "--workers", "1", "--log-level", "WARNING"),
        unfinished=TASKIQ_UNFINISHED,
        settings="RedisStreamBroker, one process, async tasks, acknowledged when run, no results, uvloop, hiredis",
        package="taskiq",
        needs=("taskiq[uv]", "taskiq-redis", "redis[hiredis]"),
        bulk=False,
        slow=True,
        rounds=2,
    ),
    Contender(
        name="docket",
        store="redis",
        adapter="peer_docket",
        worker=("{bin}/python", "-c", "import peer_docket; peer_docket.work()"),
        unfinished="return redis.call('xlen', 'docket:stream')",
        settings=(
            "40 slots (100 are slower), async tasks, minimum_check_interval 10 ms, execution_ttl=0 (keeps no finished job), "
            "hiredis"
        ),
        package="pydocket",
        needs=("pydocket", "redis[hiredis]"),
        bulk=False,
        slow=True,
        rounds=2,
    ),
    Contender(
        name="mayu",
        store="redis",
        adapter="peer_mayu",
        worker=("{bin}/mayu", "worker", "peer_mayu:app", "--processes=1", "--prefetch-multiplier=200", "--log-level=WARNING"),
        unfinished="",
        settings="one process, --prefetch-multiplier 200, no results; keeps no finished job",
        package="mayu",
        needs=("mayu",),
        asynchronous=False,
        measures=("ordinary", "throughput", "latency", "mixed", "cold"),
    ),
    Contender(
        name="blitzq",
        store="redis",
        adapter="peer_blitzq",
        worker=("{bin}/blitzq", "worker", "peer_blitzq:app", "--concurrency", "500"),
        unfinished="",
        settings="async tasks, --concurrency 500, no results",
        package="blitzq",
        needs=("blitzq",),
        asynchronous=False,
        measures=("throughput", "latency", "bulk"),
    ),
    Contender(
        name="huey",
        store="redis",
        adapter="peer_huey",
        worker=("{bin}/huey_consumer", "peer_huey.huey", "-w", "1", "-q", "-n"),
        unfinished="return redis.call('exists', 'huey.redis.huey')",
        settings="RedisHuey, one thread, blocking pop, no results, no periodic tasks, hiredis",
        package="huey",
        needs=("huey", "redis[hiredis]"),
        asynchronous=False,
        bulk=False,
        slow=True,
        rounds=2,
    ),
)
