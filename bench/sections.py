"""The sections of the benchmarks page: each one's method, command and figures."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from bench import costs, estimates, features
from bench.figures import Results


@dataclass(frozen=True)
class Figure:
    """A measured figure and its label. `key` is the name under which its samples are recorded."""

    label: str
    key: str
    format: str = "{:,.0f}"
    store: str | None = None
    """The only store that the label applies to, if the unit depends on the store."""


@dataclass(frozen=True)
class Section:
    title: str
    method: str
    measures: str
    """The value of `--only` that reproduces the section."""
    compared: tuple[Figure, ...] = ()
    """Columns of the table that has a row for each library."""
    rota_only: tuple[Figure, ...] = ()
    """Rows of the table that has a column for each store."""
    unit: str = "Jobs per second"
    """The heading of the `rota_only` table."""
    page: str | None = None
    """The page that has this section between its markers, if that is not the benchmarks page."""
    estimates: Callable[[Results, str], dict[str, str]] | None = None
    """Returns what is extrapolated for a store, by label."""
    table: Callable[[Results], list[list[str]]] | None = None
    """Returns the heading and the rows of a table that shows all the figures."""

    @property
    def names(self) -> list[str]:
        return self.measures.split(",")


MILLISECONDS = "{:.2f} ms"

RATIO = "{:.2f}"
MICROSECONDS = "{:,.0f} µs"
BYTES = "{:,.0f} bytes"

ORDINARY = Figure("Same work, tuned: jobs per second", "ordinary")
UNTUNED = Figure("Untuned, everything on: jobs per second", "ordinary untuned")
THROUGHPUT = Figure("Jobs per second", "throughput")
ENQUEUE = Figure("Enqueues per second", "enqueue")
LATENCY = Figure("Median", "latency call p50", MILLISECONDS)
ONE_STEP = Figure("Queued jobs per second, one step", "steps queued")
FIVE_STEPS = Figure("Queued jobs per second, five steps", "steps queued five")
HEADLINE = {
    "Ordinary jobs per second": ORDINARY,
    "Empty jobs per second": THROUGHPUT,
    "One-step jobs per second": ONE_STEP,
    "Five-step jobs per second": FIVE_STEPS,
    "Enqueues per second": ENQUEUE,
    "Median latency": LATENCY,
}
"""The measures of the README's table."""

FLEET_EVENTS = {
    "idle": "idle worker and second",
    **{name: name for name in ("due job", "job due in a second", "job due in an hour", "job with a retry", "batch of three")},
}
"""The label of each cost that the fleet measure reports."""

KILL_SETTINGS = {
    "near": "Nearby",
    "near 0": "Nearby, `--prefetch 0`",
    "far": "30 ms away",
    "far 50": "30 ms away, `--prefetch 50`",
    "far 0": "30 ms away, `--prefetch 0`",
}

READ_PAGES = (
    *("/", "/queues", "/tasks", "/jobs", "/jobs?state=failed", "/jobs?state=running", "/jobs?q=absent", "/jobs/ID"),
    *("/failures", "/workers", "/limits", "/schedules"),
)
"""The dashboard pages that are timed."""
READS = ("check", "stats", "scrape", *READ_PAGES)

LARGE_SIZES = (100_000, 1_000_000)
LARGE_READS = {
    "search": "Search for `customer=tiny`",
    "text": "Search for `tiny`",
    "tenant": "A tenant's list over HTTP",
    "failures": "The Failures page",
    "check": "`check --jobs`",
}

SECTIONS = (
    Section(
        "An ordinary job",
        "A job in a backlog takes a Pydantic model of ten lines, and logs one line through a plain `StreamHandler`.\n"
        "Every library does only this, with its [tuned settings](#settings). Rota has one slot.\n"
        "The others include each store's fastest at empty jobs.\n"
        "In the second table, *everything on* adds a timeout, a per-job resource, a kept result, and Rota's own handler\n"
        "and INFO lines. The last row validates the argument and logs the line without any queue, which is the limit for one\n"
        "interpreter.",
        "ordinary",
        compared=(
            ORDINARY,
            Figure("Worker's CPU time per job", "ordinary worker", MICROSECONDS),
            Figure("CPU time per enqueue", "ordinary enqueue", MICROSECONDS),
        ),
        rota_only=(
            UNTUNED,
            Figure("Untuned, everything on: worker's CPU time", "ordinary untuned worker", MICROSECONDS),
            Figure("Untuned, everything on: enqueue's CPU time", "ordinary untuned enqueue", MICROSECONDS),
            Figure("Same work, `StreamHandler`: jobs per second", "ordinary stream handler"),
            Figure("Same work, Rota's handler: jobs per second", "ordinary rota handler"),
            Figure("Same work in a loop, without a queue: jobs per second", "ordinary bare"),
        ),
        unit="Rota alone, eight slots",
    ),
    Section(
        "Throughput",
        "One worker process drains a backlog of empty jobs, timed from the first job's start to the last one's: 20,000 to\n"
        "50,000 jobs, or 3,000 for slower libraries. Then one process enqueues jobs one at a time, with no worker running.\n"
        "Rota, Procrastinate, pgqrs, flexiq and tinyjobs keep a record of every finished job, PgQueuer a log entry, and the\n"
        "others nothing. Huey also removes a job before it runs, so a crash loses that job. On SQLite, flexiq and tinyjobs\n"
        "do not sync each enqueue to disk, and Rota and Huey do. mayu, pgqrs and flexiq have a Rust core.\n"
        "Rota runs sync tasks, except in the rows of `rota async`.\n"
        "Here and under Latency, Rota's application also has a task with a concurrency limit.",
        "throughput",
        compared=(THROUGHPUT, ENQUEUE),
    ),
    Section(
        "Concurrent enqueues",
        "Jobs enqueued per second by one process, with no worker running.",
        "enqueue-async",
        compared=(Figure("One at a time", "enqueue"), Figure("32 concurrent coroutines", "enqueue async")),
    ),
    Section(
        "The floor of an enqueue",
        "One enqueue at a time, beside a write that is as durable and does nothing else: a row without an index through the\n"
        "database driver, or an `LPUSH` written directly to a socket. An enqueue also validates the arguments, indexes the\n"
        "job and checks for an idle worker. On Redis it runs a script of six commands, and on SQLite it checks before and\n"
        "after the commit that the database's files have not been deleted or replaced.",
        "enqueue-floor",
        rota_only=tuple(
            Figure(f"{call}: {part}", f"{command} {key}", MICROSECONDS)
            for command, call in (("enqueue", "Enqueue"), ("bare_write", "Bare write"))
            for key, part in (("time", "duration"), ("client", "client's CPU time"), ("server", "server's CPU time"))
        ),
        unit="Per call",
    ),
    Section(
        "Enqueues over HTTP",
        "32 connections post to one uvicorn process, with its pure Python parser, from a client on the same machine.\n"
        "The bare route belongs to the same server, and only returns the request's body.",
        "http",
        rota_only=(
            Figure("Bare route, in requests", "http bare"),
            Figure("One job per request", "http enqueue"),
            Figure("With an `Idempotency-Key`", "http idempotent"),
            Figure("Lists of 100", "http lists"),
        ),
    ),
    Section(
        "Latency",
        "Time from calling enqueue to the first line of the task function, on an idle worker, over at least 150 jobs.\n"
        "pgqrs and flexiq find new jobs by polling, and are set to poll every millisecond.",
        "latency",
        compared=(
            LATENCY,
            Figure("95th percentile", "latency call p95", MILLISECONDS),
            Figure("Median of the enqueue call alone", "latency enqueue p50", MILLISECONDS),
        ),
    ),
    Section(
        "Jobs that arrive one at a time",
        "One producer enqueues 200 jobs per second for ten seconds, and two workers run them.\n"
        "CPU time is per job. The total is that of the server, the workers and the producer.",
        "steady",
        compared=(
            Figure("Total CPU time", "steady cpu", MICROSECONDS),
            Figure("Server", "steady cpu server", MICROSECONDS),
            Figure("Workers", "steady cpu workers", MICROSECONDS),
            Figure("Producer", "steady cpu producer", MICROSECONDS),
            Figure("Median latency", "steady latency", MILLISECONDS),
        ),
    ),
    Section(
        "A typical application",
        "The full application also declares a concurrency limit, a rate, fair share, a batch and a schedule.\n"
        "The backlog is timed on one worker. The other rows are the CPU time of the server, two workers and the producer\n"
        "while 50 jobs arrive per second.",
        "typical",
        rota_only=(
            Figure("Plain job in the full application, in a backlog", "typical backlog", RATIO),
            Figure("Plain job in the full application, one at a time", "typical plain", RATIO),
            Figure("Job under a limit that is not full", "typical limited", RATIO),
            Figure("Job delayed by 0.3 s", "typical delayed", RATIO),
            Figure("Item of a batch, enqueued alone", "typical item", RATIO),
            Figure("The base: a plain job, one at a time", "typical cpu", MICROSECONDS),
        ),
        unit="Multiple of a plain job's cost in a bare application",
    ),
    Section(
        "Jobs that a kill repeats",
        "A worker with eight slots works off a backlog of 5 ms jobs, ideally 1,600 a second, and gets SIGKILL at a random\n"
        "moment. Repeated jobs are those that had started and have no stored outcome: the most in three kills.",
        "kill",
        rota_only=tuple(
            Figure(f"{setting}: {label}", f"kill {key} {figure}")
            for key, setting in KILL_SETTINGS.items()
            for label, figure in (("jobs per second", "rate"), ("repeated", "repeated"))
        ),
        unit="Store and option",
    ),
    Section(
        "Long transaction",
        "The same load while another client holds a snapshot, as `pg_dump` does, so that vacuum can remove nothing.\n"
        "Each column states how many jobs have run since the snapshot was taken. CPU time is the server's, per job.",
        "snapshot",
        compared=tuple(
            Figure(f"{label}, {count}", f"snapshot {key} {jobs}", unit)
            for label, key, unit in (("Latency", "latency", MILLISECONDS), ("CPU", "cpu", MICROSECONDS))
            for count, jobs in (("no snapshot", 0), ("300,000", 300_000), ("1,000,000", 1_000_000))
        ),
    ),
    Section(
        "Waiting for a result",
        "Median time from the return of a task function that takes a third of a second to the return of the wait.",
        "wait",
        rota_only=(Figure("`job.wait()`", "wait", MILLISECONDS), Figure("`await job.await_()`", "await_", MILLISECONDS)),
        unit="Delay",
    ),
    Section(
        "Celery's pools",
        "Jobs per second of one worker in the middle of a backlog, with the same concurrency for both libraries.\n"
        "Sync tasks run against Celery's thread pool, async tasks against gevent, and `isolated=True` against prefork.\n"
        "The I/O tasks sleep, so 100 slots allow 1,000 jobs per second and 500 slots allow 5,000.\n"
        "Celery runs with the [settings below](#settings), and again with its default prefetch and early acknowledgement.\n"
        "The faster run counts. Celery stores no results, while Rota records every job.",
        "celery",
        compared=(
            Figure("100 ms of I/O, 100 threads", "io threads"),
            Figure("100 ms of I/O, 500 coroutines", "io coroutines"),
            Figure("Empty tasks, 2 child processes", "isolated"),
        ),
    ),
    Section(
        "A Celery application on Rota",
        "The same Celery application with empty tasks and no results, on Celery's worker and on Rota's.\n"
        "Each has two child processes, and is timed in the middle of a backlog. `delay()` is timed with no worker running.\n"
        "The default is early acknowledgement, for which Rota records each start before the task runs.\n"
        "With `acks_late`, Celery's prefetch multiplier is 100. Memory is the proportional set size after 200 tasks.",
        "celery-app",
        compared=(
            Figure("Tasks per second", "celery app"),
            Figure("With `acks_late`", "celery app late"),
            Figure("`delay()` calls per second", "celery app delay"),
            Figure("Memory of all processes", "celery app memory", "{:.0f} MB"),
        ),
    ),
    Section(
        "Workflows",
        "Time from the first enqueue call to the first line of the last task, on an idle worker: the median of three.\n"
        "Each job of the chain receives its predecessor's result, and the fan-in's callback receives all results as a list.\n"
        "Celery runs a `chain` and a `chord` with its Redis result backend, and stores only the results that the chord needs.\n"
        "It runs with the [settings below](#settings), and again with its default prefetch and early acknowledgement.\n"
        "The faster run counts.",
        "workflows",
        compared=(Figure("Chain of 100", "chain", "{:,.0f} ms"), Figure("Fan-in of 1,000", "fan-in", "{:,.0f} ms")),
    ),
    Section(
        "Sequences",
        "One worker runs a backlog of 20,000 sequences of five jobs, and then one sequence of 50,000 jobs.\n"
        "Procrastinate's jobs have a `lock` instead. The jobs are enqueued in transactions of 1,000.\n"
        "A run is measured for four seconds from its first job, before PostgreSQL has vacuumed what the enqueues left.\n"
        "CPU time is that of the worker and the server.",
        "sequences",
        compared=(
            Figure("20,000 sequences: enqueues per second", "many sequences enqueue"),
            Figure("20,000 sequences: jobs per second", "many sequences"),
            Figure("20,000 sequences: CPU time per job", "many sequences cpu", MILLISECONDS),
            Figure("One sequence: enqueues per second", "one sequence enqueue"),
            Figure("One sequence: jobs per second", "one sequence", "{:,.1f}"),
            Figure("One sequence: CPU time per job", "one sequence cpu", MILLISECONDS),
        ),
    ),
    Section(
        "Rate limits",
        "Two workers drain a backlog. *Share* is the part of the rate reached over three seconds' quota, or six seconds.\n"
        "*Most* is the most starts in any sliding second, taken at the task's first line.\n"
        "Celery's `rate_limit` applies to each worker, so each gets half, and one prefork child.\n"
        "It prefetches one task: with more, its limiter stalls at 100/s.\n"
        "Dramatiq's jobs poll a one-second `WindowRateLimiter` every 5 ms. Its workers prefetch a second's quota.\n"
        "A distant store is behind a relay that adds at least 2 ms to each round trip.",
        "rate",
        compared=tuple(
            figure
            for rate in (20, 100, 1000)
            for figure in (Figure(f"{rate}/s: share", f"rate{rate}", "{:.3f}"), Figure(f"{rate}/s: most", f"rate{rate} most"))
        ),
        rota_only=(Figure("Share", "rate100_far", "{:.3f}"), Figure("Most", "rate100_far most")),
        unit="100/s, distant store",
    ),
    Section(
        "Concurrency limits",
        "The throughput of two workers under a full limit, against permits or slots that are never idle, over three seconds.",
        "concurrency",
        rota_only=(
            Figure("`concurrency=8`, 20 ms jobs", "full", RATIO),
            Figure("`concurrency=8`, 20 ms jobs, distant store", "full_far", RATIO),
            Figure("One job at a time for each of 1,000 keys, 128 slots, 50 ms jobs", "keyed", RATIO),
        ),
        unit="Share of the ideal throughput",
    ),
    Section(
        "Limits beside other jobs",
        "Two workers of eight slots reach the store through a relay that adds at least 2 ms to each round trip.\n"
        "Each second, 100 plain jobs of 120 ms arrive, which need twelve slots, and 30 limited jobs of 50 ms.\n"
        "The limit is one job at a time, or a rate of 20/s. Either allows 20 jobs a second, so a backlog grows.\n"
        "The figures cover six seconds, after two of warm-up. *Limit* is the share of those 20 a second that started.\n"
        "*Plain* is the plain jobs that started, divided by those that arrived. *Overtaking* is the share of the limited\n"
        "jobs that started while an earlier one waited. Jobs that a limiter admits together can swap, which counts too.\n"
        "Limits apply across workers unless stated. Libraries without such a limit are left out.\n"
        "\n"
        "| Library | One at a time | Rate |\n"
        "| --- | --- | --- |\n"
        "| Rota | `concurrency=1` | `rate`, evenly spaced |\n"
        "| celery | none | `rate_limit`, per worker, so a third worker alone serves that task's queue |\n"
        "| docket | `ConcurrencyLimit` | `RateLimit`, a sliding window |\n"
        "| dramatiq | `ConcurrentRateLimiter`, with a backoff of 0.1 to 1 s | `WindowRateLimiter`, with the same backoff |\n"
        "| flexiq | `max_concurrent` | `rate_limit` |\n"
        "| huey | `lock_task`, with a retry after a second | `rate_limit`, a fixed window |\n"
        "| mayu | none across workers | `rate_limit`, per worker, so each gets half |\n"
        "| pgqueuer | `concurrency_limit`; its workers have no cap on slots | none |\n"
        "| procrastinate | `lock` | none |",
        "mixed",
        compared=tuple(
            figure
            for limit, label in (("concurrency", "One at a time"), ("rate", "Rate"))
            for figure in (
                Figure(f"{label}: limit", f"mixed {limit}", RATIO),
                Figure(f"{label}: plain", f"mixed {limit} plain", RATIO),
                Figure(f"{label}: overtaking", f"mixed {limit} overtaking", RATIO),
            )
        ),
    ),
    Section(
        "Many queues",
        "One worker's throughput with 30,000 jobs spread evenly over its queues.",
        "queues",
        rota_only=(Figure("50 queues", "queues50", RATIO), Figure("1,000 queues", "queues1000", RATIO)),
        unit="Share of the throughput with one queue",
    ),
    Section(
        "Fair share",
        "One worker's throughput with 30,000 empty jobs that have fairness keys.",
        "fair",
        rota_only=(
            Figure("10,000 keys, against one key", "keys10000", RATIO),
            Figure("One key, against no key", "keys1", RATIO),
        ),
        unit="Share of the throughput",
    ),
    Section(
        "Batches",
        "One worker's throughput with 40,000 empty items of a batch of 100, and with 100,000 plain jobs.",
        "batches",
        rota_only=(
            Figure("Items per second", "batch items", "{:,.0f}"),
            Figure("Against as many empty plain jobs", "batch share", RATIO),
        ),
        unit="Throughput",
    ),
    Section(
        "Cost of each feature",
        "One worker with eight slots drains a backlog of empty jobs that use one feature. No limit is ever reached.\n"
        "Each figure comes from one run of at most 1.5 seconds in the middle of the backlog, so small differences are noise.\n"
        "CPU time is per job, of the worker and the server. The inserts go into the store's database, over psycopg or\n"
        "`sqlite3`. With `@app.transaction`, the job's success is in the same commit.",
        "costs",
        table=costs.cost_table,
    ),
    Section(
        "Durable steps",
        "Jobs whose steps add one to a number, on one worker. Both libraries commit each step to disk before the next starts.\n"
        "One job has 1,000 steps, and 16 concurrent jobs have 100 each. Queued jobs are 500 that are enqueued at once, timed\n"
        "from the first start to the last stored outcome. An async job awaits async steps.\n"
        "Rota has 16 slots. DBOS's queue has no concurrency limit, which is its default.\n"
        "A signal is timed from the sender's call to the line after the wait, and a replay from the first to the last of\n"
        "1,000 saved steps.",
        "steps",
        compared=(
            Figure("Steps per second, one job", "steps one job"),
            Figure("Steps per second, 16 jobs", "steps many jobs"),
            ONE_STEP,
            FIVE_STEPS,
            Figure("Queued jobs per second, five async steps", "steps queued five async"),
            Figure("Server CPU time per step", "steps cpu", MICROSECONDS),
            Figure("Signal", "steps signal", MILLISECONDS),
            Figure("Replay", "steps replay", "{:,.0f} ms"),
        ),
    ),
    Section(
        "Features",
        "Each feature at two sizes on PostgreSQL, with one worker, from the client's first call until it has the outcome.\n"
        "The figure in parentheses is the growth. A signal or message is timed until the job's next step. DBOS keeps a thread\n"
        "for each waiting job, whereas Rota frees the slot and replays the job. DBOS's steps are timed without its queue.\n"
        "The step after a message gets the whole history as a list of dicts. The step after a signal gets no arguments.\n"
        "A figure for a turn is the median of the five turns that end with it.\n\n"
        "The agent follows the manual's chat agent. A turn saves the question in a SQLite file, loads the transcript and\n"
        "streams a stand-in model's reply, whose first chunk comes at once. It is timed until the client has that chunk.\n"
        "In Rota, a turn is an async job in a sequence, under two rate limits that it never reaches. Its four columns differ\n"
        "in the client, and the HTTP client reads server-sent events.\n"
        "DBOS streams from a step, as in [its guide](https://docs.dbos.dev/ai/streaming). Its client's process runs\n"
        "a workflow for each turn, without a queue, an order or limits.",
        "features",
        table=features.growth_table,
    ),
    Section(
        "Many idle workers",
        "The CPU time of all workers together while 25 jobs arrive per second. It grows if a job wakes more than one worker.\n"
        "On SQLite, all workers watch the same file.",
        "herd",
        rota_only=(Figure("24 workers", "herd", "{:.1f}"),),
        unit="Multiple of one worker's CPU time",
    ),
    Section(
        "Large fleets on PostgreSQL",
        "The server's statements and CPU time with 4 and with 64 idle worker processes. Five events arrive per second,\n"
        "or 50 for jobs due in an hour, whose cost is too small to measure otherwise.\n"
        "An event's cost runs from its enqueue to its completion, without what the idle workers cost anyway.",
        "fleet",
        rota_only=(
            *(Figure(f"Connections per worker, {size} workers", f"fleet connections {size}", "{:.1f}") for size in (4, 64)),
            *(
                Figure(f"{label} per {name}, {size} workers", f"fleet {event} {unit} {size}", spec)
                for event, name in FLEET_EVENTS.items()
                for unit, label, spec in (("statements", "Statements", "{:.1f}"), ("cpu", "CPU time", MICROSECONDS))
                for size in (4, 64)
            ),
        ),
        unit="Server",
    ),
    Section(
        "Large jobs",
        "A worker runs 5,000 small jobs, which raise its prefetch, and then 400 jobs with an argument of 2 MB.",
        "heavy",
        rota_only=(Figure("Peak resident memory", "heavy", "{:,.0f} MB"),),
        unit="Worker",
    ),
    Section(
        "Pruning",
        "One worker runs 100,000 jobs, and another deletes them once they are past their retention.",
        "prune",
        rota_only=(Figure("Jobs deleted per second", "prune", RATIO),),
        unit="Multiple of the jobs run per second",
    ),
    Section(
        "Stored schedules",
        "One worker beside daily schedules. Its CPU time is a share of one core, over half a minute in which none is due.\n"
        "Then 10,000 of the 100,000 are due in the same second, and the time runs until their last job has finished.",
        "schedules",
        rota_only=(
            Figure("CPU, 10 idle schedules", "schedules few", "{:.2f} %"),
            Figure("CPU, 100,000 idle schedules", "schedules many", "{:.2f} %"),
            Figure("Enqueueing and running 10,000", "schedules due", "{:.1f} s"),
        ),
        unit="Worker",
    ),
    Section(
        "Jobs that wait for signals",
        "One worker runs 20,000 jobs in a store in which 100,000 others wait for a signal, and in a store without those.\n"
        "The figures are medians of five such pairs. CPU time is that of the worker and the server.",
        "signals",
        rota_only=(Figure("Jobs per second", "signals rate", RATIO), Figure("CPU time per job", "signals cpu", RATIO)),
        unit="Multiple of the store without them",
    ),
    Section(
        "A million jobs",
        "A tenth of the store's jobs wait, and one in forty of the others has failed. The searches and the tenant find\n"
        "the three oldest jobs. Times are medians of three calls. Memory is the most that Python allocates during a call.",
        "million",
        rota_only=tuple(
            Figure(f"{label}, {jobs:,} jobs: {what}", f"{name} {jobs} {what}", unit)
            for name, label in LARGE_READS.items()
            for jobs in LARGE_SIZES
            for what, unit in (("time", "{:.3f} s"), ("memory", "{:.1f} MB"))
        ),
        unit="Per call",
    ),
    Section(
        "Measured costs",
        "The server's own CPU time and bytes for a job with one integer argument, from its enqueue to its completion.\n"
        "*One at a time* is 200 `enqueue` calls per second to eight workers, so every job is claimed and completed alone.\n"
        "*In batches* is `enqueue_many` of 50,000 jobs, which one worker then drains.\n"
        "The log is PostgreSQL's WAL or Redis's append-only file.",
        "capacity",
        rota_only=(
            Figure("CPU time per job, one at a time", "server cpu single", MICROSECONDS),
            Figure("CPU time per job, in batches", "server cpu batched", MICROSECONDS),
            Figure("CPU time to delete a finished job", "server cpu deleted", "{:.1f} µs"),
            Figure("CPU time per idle worker and second", "server cpu idle", MICROSECONDS),
            Figure("Connections per idle worker", "connections idle", "{:.1f}"),
            Figure("Connections per busy worker", "connections busy"),
            Figure("Stored per finished job, with indexes", "server bytes", BYTES),
            Figure("Logged per job, one at a time", "server log single", BYTES),
            Figure("Logged per job, in batches", "server log batched", BYTES),
            Figure("Logged to delete a finished job", "server log deleted", BYTES),
        ),
        unit="Measured",
        page="docs/operations/capacity.md",
        estimates=estimates.capacity,
    ),
    Section(
        "Larger backlogs and two workers",
        "Jobs completed per second, up to the last recorded completion. Only the fastest libraries get 20,000 jobs.",
        "backlog",
        compared=(
            Figure("5,000 jobs, 2 workers", "throughput 5000 x2"),
            Figure("20,000 jobs, 1 worker", "throughput 20000 x1"),
            Figure("20,000 jobs, 2 workers", "throughput 20000 x2"),
        ),
        rota_only=(Figure("20,000 jobs of an async task, 1 worker", "throughput 20000 x1 async"),),
    ),
    Section(
        "Large fan-in",
        "The cost for each member of a fan-in, which stays level if time and memory grow linearly.\n"
        "Time runs from the first enqueue call to the callback's first line. A run fails unless the callback runs once.\n"
        "Process memory is the growth of the peak resident memory of the enqueueing process and the worker together.",
        "fan-in",
        rota_only=tuple(
            Figure(f"{label}, {members} members", f"{key} {size} fan-in", unit)
            for label, key, unit in (
                ("Time", "time", MICROSECONDS),
                ("Process memory", "memory", BYTES),
                ("Server memory", "server memory", BYTES),
            )
            for members, size in (("10,000", "small"), ("100,000", "large"))
        ),
        unit="Per member",
    ),
    Section(
        "Django tasks",
        "Empty tasks of `django.tasks` per second on one worker process, from the first start to the last recorded result.\n"
        "Every backend runs in the same project, with persistent connections and analyzed tables, and stores each result.",
        "django",
        compared=(Figure("3,000 tasks, 1 worker", "django throughput"),),
    ),
    Section(
        "Bulk and parallel enqueue",
        "Jobs enqueued per second. The bulk call enqueues 100,000 jobs, or 20,000 for slow libraries.\n"
        "In the second table, eight processes enqueue one job at a time while a worker is busy.",
        "bulk,clients",
        compared=(Figure("Bulk call", "bulk"),),
        rota_only=(Figure("8 processes", "clients"), Figure("8 processes, NOTIFY removed", "clients silent")),
    ),
    Section(
        "Startup time and memory",
        "Cold start is the time from starting the worker command to running a job that is already queued.\n"
        "Memory is the proportional set size of the worker's processes at that moment.",
        "cold",
        compared=(Figure("Cold start", "cold", "{:.2f} s"), Figure("Memory", "cold memory", "{:.0f} MB")),
    ),
    Section(
        "Idle worker",
        "The resources that a worker and its child processes use after running one job. 1 MB is 10⁶ bytes.\n"
        "Rota is watched for a minute, which includes its periodic maintenance, and the others for ten seconds.",
        "idle",
        compared=(
            Figure("CPU, share of one core", "idle cpu", "{:.2f} %"),
            Figure("Resident memory", "memory", "{:.0f} MB"),
            Figure("Redis commands per second", "idle commands", "{:.2f}"),
        ),
        rota_only=(
            Figure("WAL bytes written per minute", "idle written", store="postgres"),
            Figure("Changes to keys per minute", "idle written", store="redis"),
            Figure("Commits per minute", "idle written", store="sqlite"),
            Figure("Shortest time between polls", "idle pause", "{:.2f} s"),
        ),
        unit="Store activity",
    ),
    Section(
        "Redis memory per job",
        "Growth of the server's memory per job, including indexes, over 100,000 jobs for Rota and 10,000 for the others.",
        "footprint",
        compared=(Figure("Queued job", "bytes a job", BYTES),),
    ),
    Section(
        "One task on three primaries",
        "One task gets 500 jobs a second, one at a time, on a cluster of three primaries with replicas and three workers.\n"
        "Its jobs go to one store, or by a key to three stores on different primaries.\n"
        "Each figure is the load of the busiest primary, divided by the jobs of all stores. Commands include scripts' own.\n"
        "A server that sleeps between jobs spends more CPU time on each. The last row leaves that effect out.",
        "shards",
        rota_only=(
            Figure("CPU time, one store", "shards cpu one", MICROSECONDS),
            Figure("CPU time, three stores", "shards cpu three", MICROSECONDS),
            Figure("CPU time, three stores over one", "shards cpu share", RATIO),
            Figure("Commands, one store", "shards commands one", "{:.1f}"),
            Figure("Commands, three stores", "shards commands three", "{:.1f}"),
            Figure("Commands, three stores over one", "shards commands share", RATIO),
            Figure("CPU time, one of three stores over a lone store with a third of the jobs", "shards cpu overhead", RATIO),
        ),
        unit="Per job",
    ),
    Section(
        "Scaling and overhead",
        "Rota's throughput under different conditions, with one worker and 20,000 jobs unless stated.\n"
        "Rows with the same prefix are measured back to back, so compare those with each other.",
        "scaling,floor",
        rota_only=(
            Figure("Backlog: 5,000 jobs", "few queued"),
            Figure("Backlog: 20,000 jobs", "many queued"),
            Figure("Backlog: 20,000 jobs, 2 workers", "many queued, two workers"),
            Figure("Large backlog: 5,000 jobs (baseline)", "few queued, around the heaps"),
            Figure("Large backlog: 200,000 jobs", "heaps queued"),
            Figure("Worker overhead: a bare loop that claims and completes jobs", "floor"),
            Figure("Worker overhead: a worker", "beside the floor"),
        ),
    ),
    Section(
        "Cost of limits",
        "Rota's throughput with concurrency limits, with one worker and 20,000 jobs unless stated.\n"
        "Rows with the same prefix are measured back to back.",
        "limits",
        rota_only=(
            Figure("Limit: none", "without a limit"),
            Figure("Limit: 1,000 at once, never reached", "under a limit never full"),
            Figure("Held jobs of another task: none", "beside no held jobs"),
            Figure("Held jobs of another task: 100,000", "beside many held jobs"),
            Figure("Limit of 8 at once: 2,000 held jobs", "out of few held jobs"),
            Figure("Limit of 8 at once: 20,000 held jobs", "out of many held jobs"),
        ),
    ),
    Section(
        "Claim time in a large store",
        "Time to complete 100 jobs and claim the next 100.\n"
        "Each measurement alternates between a store with a million additional jobs and a baseline store without them.",
        "claims",
        rota_only=tuple(
            Figure(f"{state.capitalize()} jobs: {label}", f"claim {key} {state}", MILLISECONDS)
            for state in ("finished", "scheduled", "queued")
            for label, key in (("baseline", "beside"), ("a million more", "with"))
        ),
        unit="Time per batch",
    ),
    Section(
        "Read time in a large store",
        "Time of a health check, the statistics, a Prometheus scrape and each dashboard page, without HTTP.\n"
        "The store has 1,000,000 finished and 100,000 waiting jobs of four tasks, and no worker is running.",
        "reads",
        rota_only=tuple(Figure(f"`{name}`", f"read {name}", "{:.0f} ms") for name in READS),
        unit="Time per call",
    ),
)
