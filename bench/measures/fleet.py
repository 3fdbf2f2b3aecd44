"""What idle workers, and jobs that arrive among them, cost a Postgres server in statements and CPU time."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from functools import partial

import psycopg

from bench.contenders import Contender
from bench.environments import WORK
from bench.postgres import PostgresServer
from bench.session import Measure, Session, is_rota
from bench.stores import PostgresPlace
from bench.usage import cpu_seconds, server_pid
from bench.workers import Run, Workers, prepared
from rota import Rota

SIZES = (4, 64)
SETTLE = 5
"""Seconds that end each window without an enqueue. The last jobs run in them."""
WINDOW = 60
"""Workers prune once a minute. A shorter window would charge that to some events and not to the idle workers."""

EVENTS: dict[str, tuple[Callable[[Rota], object], int, int]] = {
    "due job": (lambda app: app.send("empty"), 1, 5),
    "job due in a second": (lambda app: app.named("empty").using(delay=1).enqueue(), 1, 5),
    "job with a retry": (lambda app: app.send("flaky"), 1, 5),
    "batch of three": (lambda app: app.named("empty").enqueue_many([()] * 3), 3, 5),
    "job due in an hour": (lambda app: app.named("empty").using(delay=3600).enqueue(), 0, 50),
}
"""How each event is caused, how many jobs then succeed, and how many such events arrive per second."""


def act(size: int, session: Session, contender: Contender) -> None:
    worker = tuple(part.replace("peer_rota:", "peer_rota_fleet:") for part in contender.worker)
    contender = replace(contender, adapter="peer_rota_fleet", worker=worker)
    with _place() as place, prepared(contender, place) as run, Rota(place.url) as app:
        _measure(session, run, app, size)


@contextmanager
def _place() -> Iterator[PostgresPlace]:
    """Start a server for this measure alone: counting statements would slow the others, and autovacuum would blur this one."""
    settings = {"shared_preload_libraries": "pg_stat_statements", "max_connections": "700", "autovacuum": "off"}
    with closing(PostgresServer(WORK / "postgres", **settings)) as server, psycopg.connect(server.url(), autocommit=True) as db:
        db.execute("create extension pg_stat_statements")
        yield PostgresPlace(server.url(), db)


def _measure(session: Session, run: Run, app: Rota, size: int) -> None:
    seconds = session.size(WINDOW - SETTLE, 5)
    with run.workers(size) as workers:
        run.wait_until(lambda: sum(worker.asleep for worker in app.workers()) == size, workers, pause=0.5)
        connections = run.place.ask("select count(*) from pg_stat_activity where application_name = 'rota'")
        session.note(run.contender, f"fleet connections {size}", (connections - 1) / size)  # without the client's
        # Each worker prepares its statements, which a fleet that has run for a while has done.
        app.named("flaky").enqueue_many([()] * 5 * size)
        run.wait_for_jobs(5 * size, workers)
        time.sleep(11)  # workers write the history of those jobs
        before, windows = _window(run, workers, seconds, lambda: None, 0), {}
        for event, (cause, jobs, per_second) in EVENTS.items():
            if not jobs:
                time.sleep(11)  # the history of earlier jobs would outweigh an event that runs none
            windows[event, seconds * per_second] = _window(run, workers, seconds, partial(cause, app), jobs, per_second)
        after = _window(run, workers, seconds, lambda: None, 0)
    for unit in before:
        idle = (before[unit] + after[unit]) / 2
        session.note(run.contender, f"fleet idle {unit} {size}", idle / (seconds + SETTLE) / size)
        for (event, events), costs in windows.items():
            session.note(run.contender, f"fleet {event} {unit} {size}", (costs[unit] - idle) / events)


def _window(
    run: Run, workers: Workers, seconds: int, cause: Callable[[], object], jobs: int, per_second: int = 1
) -> dict[str, float]:
    """Cause events evenly for `seconds`, and return the statements and the microseconds of CPU time until they have settled."""
    pid, count = server_pid(run.place) or 0, "select sum(calls)::bigint from pg_stat_statements"
    expected = run.started() + seconds * per_second * jobs
    statements, cpu, start = run.place.ask(count), cpu_seconds(pid), time.monotonic()
    for number in range(seconds * per_second):
        time.sleep(max(0, start + number / per_second - time.monotonic()))
        cause()
    time.sleep(max(0, start + seconds + SETTLE - time.monotonic()))
    run.wait_for_jobs(expected, workers)
    return {"cpu": (cpu_seconds(pid) - cpu) * 1e6, "statements": run.place.ask(count) - statements - 1}


MEASURES = tuple(
    Measure("fleet", partial(act, size), lambda contender: is_rota(contender) and contender.store == "postgres", rounds=1)
    for size in SIZES
)
