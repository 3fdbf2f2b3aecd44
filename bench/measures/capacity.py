"""What jobs and workers cost a Postgres or Redis server: CPU time, connections and bytes."""

from __future__ import annotations

import statistics
import time
from collections.abc import Iterator
from contextlib import contextmanager

from bench.cases import case
from bench.contenders import Contender
from bench.session import Measure, Session, is_rota
from bench.usage import cpu_seconds, server_pid
from bench.valkey import RedisPlace
from bench.workers import Run

IDLE_WORKERS = 8
SINGLE_JOBS_PER_SECOND = 200


class Server:
    """The counters of a run's server."""

    def __init__(self, run: Run) -> None:
        self._place = place = run.place
        self._pid = server_pid(place) or 0
        if not isinstance(place, RedisPlace):
            place.run("checkpoint")  # earlier measures leave the server nothing to write

    def cpu(self) -> float:
        return cpu_seconds(self._pid)

    def load(self, seconds: float) -> float:
        """Wait, and return the share of a core that the server used meanwhile."""
        start, cpu = time.monotonic(), self.cpu()
        time.sleep(seconds)
        return (self.cpu() - cpu) / (time.monotonic() - start)

    def connections(self) -> int:
        """Return the number of client connections, without the benchmark's own."""
        if isinstance(self._place, RedisPlace):
            return int(self._place.client.info("clients")["connected_clients"]) - 1
        return int(self._place.ask("select count(*) from pg_stat_activity where application_name = 'rota'"))

    def logged(self) -> int:
        """Return the bytes written to the write-ahead log or the append-only file."""
        if isinstance(self._place, RedisPlace):
            return int(self._place.client.info("persistence")["aof_current_size"])
        return self._place.written()

    def stored(self) -> int:
        """Return the bytes that hold finished jobs, with their indexes."""
        if isinstance(self._place, RedisPlace):
            return self._place.used()
        return int(self._place.ask("select pg_total_relation_size('rota_history')"))


@contextmanager
def _costs(session: Session, run: Run, server: Server, name: str, jobs: int) -> Iterator[None]:
    """Record the CPU time in microseconds and the logged bytes, per job, of what the block does."""
    cpu, logged = server.cpu(), server.logged()
    yield
    session.note(run.contender, f"server cpu {name}", (server.cpu() - cpu) / jobs * 1e6)
    session.note(run.contender, f"server log {name}", (server.logged() - logged) / jobs)


def batched(session: Session, contender: Contender) -> None:
    jobs = session.size(50_000, 10_000)
    with session.run(case(contender, "empty")) as run:
        server = Server(run)
        empty = server.stored()
        with _costs(session, run, server, "batched", jobs):
            run.answers("fill", jobs)
            with run.workers() as workers:
                run.wait_for_jobs(jobs * 9 // 10, workers)
                session.note(contender, "connections busy", server.connections())
                run.last_finish(jobs, workers)
        session.note(contender, "server bytes", (server.stored() - empty) / jobs)
        with _costs(session, run, server, "deleted", jobs):
            run.answers("purge")


def single(session: Session, contender: Contender) -> None:
    jobs = session.size(1_000, 200)
    with session.run(case(contender, "empty")) as run:
        server = Server(run)
        unused = min(server.load(0.5) for _ in range(4))
        with run.workers(IDLE_WORKERS) as workers:
            run.answers("await_workers", IDLE_WORKERS)
            with _costs(session, run, server, "single", jobs):
                run.answers("trickle", jobs, SINGLE_JOBS_PER_SECOND)
                run.wait_for_jobs(jobs, workers)
            time.sleep(1.5)  # workers record their last jobs
            # Each window spans a poll. The median leaves out one in which autovacuum ran.
            idle = statistics.median(server.load(5) for _ in range(session.size(3, 1)))
            session.note(contender, "server cpu idle", (idle - unused) / IDLE_WORKERS * 1e6)
            session.note(contender, "connections idle", server.connections() / IDLE_WORKERS)


def _has_server(contender: Contender) -> bool:
    return is_rota(contender) and contender.store != "sqlite"


MEASURES = (Measure("capacity", batched, _has_server, rounds=1), Measure("capacity", single, _has_server, rounds=1))
