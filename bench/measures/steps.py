"""Durable steps and signals on Postgres, against DBOS."""

from __future__ import annotations

from dataclasses import replace
from statistics import median

from bench.contenders import Contender
from bench.session import Measure, Session, is_rota
from bench.usage import cpu_seconds, server_pid
from bench.workers import Run, collect

CONCURRENT = 16


def act(session: Session, contender: Contender) -> None:
    steps, jobs = session.size(1_000, 200), session.size(500, 100)
    with session.run(_with_steps(contender)) as run, run.workers():
        _backlog(run, CONCURRENT, 20)  # opens the connections and prepares the statements
        seconds, cpu = _backlog(run, 1, steps)
        session.note(contender, "steps one job", steps / seconds)
        session.note(contender, "steps cpu", cpu / steps * 1e6)
        session.note(contender, "steps many jobs", CONCURRENT * (steps // 10) / _backlog(run, CONCURRENT, steps // 10)[0])
        session.note(contender, "steps queued", jobs / _backlog(run, jobs, 1)[0])
        session.note(contender, "steps queued five", jobs / _backlog(run, jobs, 5)[0])
        _backlog(run, CONCURRENT, 20, is_async=True)  # starts the event loop and its threads
        session.note(contender, "steps queued five async", jobs / _backlog(run, jobs, 5, is_async=True)[0])
        session.note(contender, "steps signal", _milliseconds(run, "signals", CONCURRENT))
        session.note(contender, "steps replay", _milliseconds(run, "replay", steps))


def _backlog(run: Run, jobs: int, steps: int, is_async: bool = False) -> tuple[float, float]:
    """Run jobs with this many steps each. Return the seconds that they took, and the server's CPU seconds."""
    server, client = server_pid(run.place), run.start("backlog", jobs, steps, int(is_async))
    assert server is not None
    assert client.stdout is not None
    client.stdout.readline()  # it has connected
    before = cpu_seconds(server)
    (span,) = collect(client, "backlog")
    return (span["end"] - span["start"]) / 1e9, cpu_seconds(server) - before


def _milliseconds(run: Run, command: str, size: int) -> float:
    return median(span["end"] - span["start"] for span in run.answers(command, size)) / 1e6


def _with_steps(contender: Contender) -> Contender:
    if not is_rota(contender):
        return contender
    worker = tuple(part.replace("peer_rota:", "peer_rota_steps:") for part in contender.worker)
    return replace(contender, adapter="peer_rota_steps", worker=(*worker, "--concurrency", str(CONCURRENT)))


MEASURE = Measure("steps", act, lambda contender: contender.store == "postgres" and contender.name in ("rota", "dbos"))
