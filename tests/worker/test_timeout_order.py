"""In a sequence or a debounce, the next job waits for code that has outlived its timeout."""

from __future__ import annotations

import asyncio
import sqlite3
import threading
from collections.abc import Iterator
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any

import anyio.to_thread
import pytest
from asgiref.sync import sync_to_async

from rota import Rota
from rota._utils.clock import SECOND, machine_now
from rota.admin.stacks import fetch_stack
from rota.model import State
from rota.retries import ByError, Fixed, never
from rota.worker import Worker
from support.patience import PATIENCE
from support.workers import eventually, working
from worker.timers import StartTimeout


def await_delay(worker: Worker[Rota]) -> None:
    """Wait until the dispatcher has found that a timed-out job's code still runs."""
    eventually(lambda: any(delay.check_at for delay in list(worker._slots.delays.values())))


IN_THREAD = {
    "to_thread": asyncio.to_thread,
    "sync_to_async": lambda call, *args: sync_to_async(call)(*args),
    "anyio": partial(anyio.to_thread.run_sync, abandon_on_cancel=True),
}


@pytest.mark.parametrize("kind", ["sync", *IN_THREAD])
def test_the_newest_call_of_a_debounce_writes_last(app: Rota, start_timeout: StartTimeout, kind: str) -> None:
    go = threading.Event()
    saved = []

    def save(version: int) -> None:
        if version == 1:
            start_timeout()
            go.wait(PATIENCE)
        saved.append(version)

    async def save_in_thread(version: int) -> None:
        await IN_THREAD[kind](save, version)

    task = app.task(save if kind == "sync" else save_in_thread, key="document", replace=True, timeout=0.01)
    other = app.task(lambda: None, name="other")
    with working(app, concurrency=1) as worker:
        older = task.enqueue(1)
        await_delay(worker)
        newer = task.enqueue(2)
        assert other.enqueue().wait(PATIENCE).status is State.SUCCEEDED
        assert (older.refresh().status, saved) == (State.RUNNING, [])
        go.set()
        assert newer.wait(PATIENCE).status is State.SUCCEEDED
    assert saved == [1, 2]


@pytest.mark.all_stores
def test_a_job_that_waits_for_its_thread_frees_its_permit_for_other_sequences(app: Rota, start_timeout: StartTimeout) -> None:
    begun = threading.Event()
    go = threading.Event()
    paid = []

    @app.task(timeout=0.01, concurrency=1, max_attempts=1)
    def pay(amount: int) -> None:
        if amount == 1:
            begun.set()
            go.wait()
        paid.append(amount)

    hung, following, other = (pay.using(sequence=account).enqueue(amount) for amount, account in enumerate("aab", 1))
    with working(app):
        try:
            eventually(lambda: begun.is_set() and other.refresh().status is State.HELD)
            start_timeout(hung)
            assert (other.wait(PATIENCE).status, hung.refresh().status) == (State.SUCCEEDED, State.RUNNING)
        finally:
            go.set()
        following.wait(PATIENCE)
    assert paid == [3, 1, 2]


def test_a_late_transaction_is_rolled_back_and_a_burst_waits_for_the_sequence(
    tmp_path: Path, start_timeout: StartTimeout
) -> None:
    go = threading.Event()
    events = []
    path = tmp_path / "shop.db"
    with Rota(f"sqlite:///{path}") as app:

        @app.transaction
        def db() -> Iterator[sqlite3.Connection]:
            with closing(sqlite3.connect(path, timeout=PATIENCE)) as connection, connection:
                yield connection

        @app.task(timeout=0.01, max_attempts=1)
        def pay(amount: int) -> None:
            connection = db.get()
            if amount == 1:
                start_timeout()
                go.wait(PATIENCE)
            connection.execute("insert into payments values (?)", [amount])

        app.on_failure(lambda job, failure: events.append(failure.message))
        first, second = (pay.using(sequence="account").enqueue(amount) for amount in (1, 2))
        with closing(sqlite3.connect(path, timeout=PATIENCE)) as connection:
            connection.execute("create table payments (amount integer)")
            with working(app, burst=True) as worker:
                await_delay(worker)
                assert events == []
                go.set()
                assert worker.wait(PATIENCE)
            assert connection.execute("select amount from payments").fetchall() == [(2,)]
        assert (first.refresh().status, second.refresh().status) == (State.FAILED, State.SUCCEEDED)
        assert events == ["timed out after 0.01 s"]


@pytest.mark.all_stores
@pytest.mark.parametrize(("retry", "state"), [(never, State.FAILED), (Fixed(60), State.QUEUED)], ids=["final", "retried"])
def test_a_job_that_is_lost_during_the_wait_runs_again_only_if_its_timeout_allows_it(
    app: Rota, start_timeout: StartTimeout, retry: Any, state: State
) -> None:
    go = threading.Event()

    @app.task(timeout=0.01, retry=ByError({TimeoutError: retry}, otherwise=Fixed(60)))
    def pay() -> None:
        start_timeout()
        go.wait(PATIENCE)

    with working(app) as worker:
        job = pay.using(sequence="account").enqueue()
        try:
            eventually(lambda: any(delay.has_barred_reruns for delay in list(worker._slots.delays.values())))
            # A rescue skips a worker in the middle of a query.
            [lost] = eventually(lambda: app.store.rescue(10, machine_now() + 3600 * SECOND).lost)
        finally:
            go.set()
    assert (lost.id, lost.state) == (job.id, state)


def test_a_cancellation_during_the_wait_prevents_the_retry(app: Rota, start_timeout: StartTimeout) -> None:
    go = threading.Event()

    @app.task(timeout=0.01)
    def post() -> None:
        start_timeout()
        go.wait(PATIENCE)

    with working(app) as worker:
        job = post.using(sequence="account").enqueue()
        await_delay(worker)
        assert job.cancel() is State.RUNNING
        go.set()
        assert job.wait(PATIENCE).status is State.CANCELLED


@pytest.mark.parametrize("kind", ["sync", "to_thread"])
def test_a_job_that_waits_for_its_thread_has_a_stack(app: Rota, start_timeout: StartTimeout, kind: str) -> None:
    go, is_awaited = threading.Event(), threading.Event()

    def call_the_bank() -> None:
        assert kind == "sync" or is_awaited.wait(PATIENCE)  # until then, the event loop is still starting this thread
        start_timeout()
        go.wait(PATIENCE)

    async def pay() -> None:
        asyncio.get_running_loop().call_soon(is_awaited.set)
        await asyncio.to_thread(call_the_bank)

    task = app.task(call_the_bank if kind == "sync" else pay, timeout=0.01, max_attempts=1)
    with working(app) as worker:
        job = task.using(sequence="account").enqueue()
        await_delay(worker)
        try:
            assert "in call_the_bank" in fetch_stack(app.store, job.id, PATIENCE / 4, app.now).text
        finally:
            go.set()
