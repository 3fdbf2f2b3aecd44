"""An attempt whose job another worker has taken over changes nothing, however it ends."""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

import pytest

from rota import Rota
from rota._utils.clock import Micros, machine_now
from rota.model import HeartbeatResult, Report, State
from rota.stores.sql.store import SqlStore
from support.execution_log import account, note, noted, starts
from support.patience import PATIENCE
from support.workers import eventually, rescue_all, working
from worker.timers import StartTimeout

pytestmark = pytest.mark.all_stores(quick=True)

LEASE = 60
SHORT = 1.5


@pytest.mark.parametrize("store_url", ["sqlite", "postgres"], indirect=True)
@pytest.mark.parametrize("kind", ["plain", "coroutine"])
@pytest.mark.slow(unless="coroutine-sqlite")
def test_the_late_outcome_of_a_timed_out_attempt_does_not_affect_the_next_attempt(
    store_url: str,
    execution_log: Path,
    kind: str,
    caplog: pytest.LogCaptureFixture,
    start_timeout: StartTimeout,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The time-out of the first attempt and the loss of its lease come together, and its retry policy takes its time."""
    for name in ("_POLICY_TIMEOUT", "_INTERRUPT_GRACE"):
        monkeypatch.setattr(f"rota.worker.dispatch.timeouts.{name}", PATIENCE)
    ending, end, go = threading.Event(), threading.Event(), threading.Event()

    def slow_policy(attempt: int, error: BaseException) -> float:
        ending.set()
        end.wait(PATIENCE)
        return 0

    def plain() -> None:
        with noted(execution_log):
            go.wait(PATIENCE)

    async def coroutine() -> None:
        note(execution_log, "start")
        await asyncio.sleep(PATIENCE)

    with Rota(store_url) as first, Rota(store_url) as other:
        first.task(name="slow", timeout=0.2, retry=slow_policy)(plain if kind == "plain" else coroutine)
        other.task(name="slow")(plain)
        with working(first, concurrency=1, lease=LEASE):
            job = first.send("slow")
            eventually(lambda: starts(execution_log) == 1)
            start_timeout(job)
            assert ending.wait(PATIENCE)
            assert rescue_all(first) == [job.id]
            with working(other, concurrency=1, lease=LEASE) as heir:
                eventually(lambda: starts(execution_log) == 2)
                end.set()
                eventually(lambda: "its outcome is not recorded" in caplog.text)
                row = job.refresh().row
                assert (row.state, row.worker, row.claim, row.attempt) == (State.RUNNING, heir.id, 2, 2)
                go.set()
                assert job.wait(PATIENCE).status is State.SUCCEEDED
        assert [attempt.outcome for attempt in job.attempts()] == ["lost"]
        assert account(first, [job.id], execution_log).starts == 2


@pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)
def test_a_worker_that_froze_right_after_a_heartbeat_does_not_consider_its_lease_lost(
    app: Rota, execution_log: Path, go: threading.Event, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It is to look for lost workers next, and its own lease has run out meanwhile."""
    heartbeat = SqlStore.heartbeat
    stood_still = threading.Event()

    @app.task(name="long")
    def long() -> None:
        with noted(execution_log):
            go.wait(PATIENCE)

    def stand_still(store: SqlStore, worker: str, running: Sequence[Report], now: Micros | None = None) -> HeartbeatResult:
        answer = heartbeat(store, worker, running, now)
        if running and not stood_still.is_set():
            time.sleep(2 * SHORT)
            alone.expire_worker("another")  # which has it look in this very round
            stood_still.set()
        return answer

    monkeypatch.setattr(SqlStore, "heartbeat", stand_still)
    with working(app, lease=SHORT) as alone:
        job = app.send("long")
        assert stood_still.wait(PATIENCE)
        eventually(lambda: app.workers()[0].lease_until > machine_now())
        go.set()
        assert job.wait(PATIENCE).status is State.SUCCEEDED
    assert (job.attempt, starts(execution_log)) == (1, 1)


@pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)
@pytest.mark.slow
def test_no_worker_is_considered_lost_when_the_machines_clock_is_set_forward(
    store_url: str, execution_log: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As after a sleep: every lease of a store that goes by this clock has run out at that moment."""
    seconds, nanoseconds, ahead = time.time, time.time_ns, [0]
    monkeypatch.setattr(time, "time", lambda: seconds() + ahead[0])
    monkeypatch.setattr(time, "time_ns", lambda: nanoseconds() + ahead[0] * 1_000_000_000)
    go = threading.Event()
    with ExitStack() as end:
        apps = [end.enter_context(Rota(store_url)) for _ in range(4)]
        for app in apps:

            @app.task(name="long", max_attempts=1)
            def long() -> None:
                with noted(execution_log):
                    go.wait(PATIENCE)

            end.enter_context(working(app, lease=5.0, concurrency=1))  # a third of it is long enough for a beat
        job = apps[0].send("long")
        eventually(lambda: starts(execution_log) == 1)
        rows = eventually(lambda: apps[0].workers() if len(apps[0].workers()) == len(apps) else [])
        joined = {worker.id: worker.lease_until for worker in rows}
        eventually(lambda: all(worker.lease_until > joined[worker.id] for worker in apps[0].workers()))
        for _ in range(2):
            ahead[0] += 3_600
            eventually(lambda: all(worker.lease_until > machine_now() for worker in apps[0].workers()))
        go.set()
        assert job.wait(PATIENCE).status is State.SUCCEEDED
        assert {worker.id for worker in apps[0].workers()} == joined.keys()
    assert (job.attempt, starts(execution_log)) == (1, 1)
