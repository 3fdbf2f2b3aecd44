"""Machines whose clocks are an hour wrong, under load and limits: the server's clock alone decides, on Postgres as well."""

from __future__ import annotations

import json
import signal
import time
from itertools import pairwise

import pytest
from fleet import Fleet, Program, rows_of

from rota import Rota
from rota._utils.clock import SECOND
from rota.model import State
from support.execution_log import account, lines, most_at_once
from support.patience import PATIENCE
from support.stores import only_full
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

HOUR = 3_600
WRONG = (0, 1, -1)
"""By how many hours the clocks of workers are ahead."""
LEASE = 5.0
PER_SECOND = 8
TENANTS = "abc"
DELAYS = [0.5, 1.0, 2.0, 3.0]


@pytest.mark.parametrize("shared_url", ["postgres", "redis"], indirect=True)
@pytest.mark.full(unless="redis")
def test_workers_with_clocks_an_hour_off_respect_delays_limits_and_leases(app: Rota, fleet: Fleet) -> None:
    """The jobs take several beats altogether."""
    workers = [started(fleet, hours * HOUR) for hours in WRONG]
    eventually(lambda: len(app.workers()) == len(workers), within=PATIENCE)
    known = {worker.id for worker in app.workers()}
    pairs = app.named("pair").using(max_attempts=50).enqueue_many([()] * 200)
    tenants = app.named("tenant").using(max_attempts=50).enqueue_many([(name,) for name in TENANTS for _ in range(30)])
    spaced = app.named("spaced").using(max_attempts=50).enqueue_many([()] * 5 * PER_SECOND)
    before = time.monotonic_ns()
    late = {job.id: delay for delay in DELAYS for job in app.named("free").using(delay=delay).enqueue_many([()] * 50)}
    ids = [*(job.id for job in (*pairs, *tenants, *spaced)), *late]
    eventually(lambda: all(row.state.final for row in rows_of(app, ids)), within=PATIENCE)

    done = account(app, ids, fleet.execution_log, server_crashed=True)  # what bodies tell of the time of day is wrong
    assert (done.states, done.repeated) == ({State.SUCCEEDED: len(ids)}, {})
    entries = lines(fleet.execution_log)
    wrong = {line.pid: round((line.wall / 1e6 - time.time()) / HOUR) for line in entries}
    assert wrong == dict(zip([worker.pid for worker in workers], WRONG, strict=True))
    assert most_of(fleet, [job.id for job in pairs]) == 2
    for number in range(len(TENANTS)):
        assert most_of(fleet, [job.id for job in tenants[30 * number : 30 * number + 30]]) == 1
    rows = {row.id: row for row in rows_of(app, ids)}
    claims = sorted(rows[job.id].claimed_at or 0 for job in spaced)
    assert [later - earlier for earlier, later in pairwise(claims) if later - earlier < SECOND // PER_SECOND] == []
    for line in entries:
        if line.word == "start" and line.job in late:
            assert line.monotonic - before >= late[line.job] * 1_000_000_000
            assert (rows[line.job].claimed_at or 0) >= rows[line.job].due
    assert {worker.id for worker in app.workers()} == known
    assert [attempt for id in ids for attempt in app.store.attempts(id)] == []
    for worker in workers:
        worker.send(signal.SIGTERM)
        assert worker.wait() == 0
        assert "lease was lost" not in worker.log


@pytest.mark.parametrize(
    ("shared_url", "wrong"),
    [("postgres", HOUR), ("redis", -HOUR), only_full("postgres", -HOUR), only_full("redis", HOUR)],
    indirect=["shared_url"],
)
@pytest.mark.full(unless="postgres")
def test_a_worker_with_a_skewed_clock_is_rescued_and_rescues_correctly(app: Rota, fleet: Fleet, wrong: int) -> None:
    dying = started(fleet, wrong)
    job = app.named("tenant").using(max_attempts=3).enqueue("a")
    stuck = app.named("pair").using(max_attempts=3).enqueue_many([()] * 100)
    eventually(lambda: job.refresh().status.final, within=PATIENCE)
    dying.kill()
    reaping = started(fleet, -wrong)
    eventually(lambda: all(row.state.final for row in rows_of(app, [each.id for each in stuck])), within=PATIENCE)
    assert {row.state for row in rows_of(app, [each.id for each in stuck])} == {State.SUCCEEDED}
    eventually(lambda: [worker.pid for worker in app.workers()] == [reaping.pid])
    reaping.send(signal.SIGTERM)
    assert reaping.wait() == 0


def started(fleet: Fleet, wrong: int) -> Program:
    options = json.dumps({"lease": LEASE, "poll": 0.5, "concurrency": 4, "patient": True})
    if not wrong:
        return fleet.program("fault_limited", options)
    return fleet.program("fault_hour", str(wrong), "fault_limited", options)


def most_of(fleet: Fleet, ids: list[str]) -> int:
    """How many of these ran at once, at most."""
    some = fleet.execution_log.with_name("some")
    wanted = set(ids)
    some.write_text("".join(f"{text}\n" for text in fleet.execution_log.read_text().splitlines() if text.split()[1] in wanted))
    return most_at_once(some)
