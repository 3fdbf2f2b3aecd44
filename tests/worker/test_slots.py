"""A worker runs as many jobs at once as it has slots, in order, and no claimed job waits long for a slot."""

from __future__ import annotations

import threading
from pathlib import Path

import pytest

from rota import Rota
from rota.model import State
from support.execution_log import account, most_at_once, starts
from support.patience import PATIENCE
from support.workers import eventually, working
from worker import isolated_tasks


def test_plain_task_functions_fill_every_slot_and_no_more(app: Rota, execution_log: Path, tmp_path: Path) -> None:
    gate = threading.Barrier(8)  # passes only when eight are there at once

    @app.task
    def together() -> None:
        gate.wait(PATIENCE)

    with working(app, concurrency=8):
        jobs = together.enqueue_many([()] * 16)
        assert {job.wait(PATIENCE).status for job in jobs} == {State.SUCCEEDED}


@pytest.mark.slow
def test_slots_are_shared_by_threads_coroutines_and_processes(isolated: Rota, execution_log: Path, tmp_path: Path) -> None:
    go = tmp_path / "go"
    kinds = [isolated_tasks.until_there_plain, isolated_tasks.until_there_async, isolated_tasks.until_there_isolated]
    with working(isolated, concurrency=4):
        jobs = [kind.enqueue(str(execution_log), str(go)) for _ in range(2) for kind in kinds]
        eventually(lambda: starts(execution_log) == 4)
        go.touch()
        assert {job.wait(PATIENCE).status for job in jobs} == {State.SUCCEEDED}
    assert most_at_once(execution_log) == 4
    assert account(isolated, [job.id for job in jobs], execution_log).starts == 6


@pytest.mark.all_stores
def test_jobs_run_by_priority_and_then_by_age(app: Rota) -> None:
    order: list[str] = []

    @app.task
    def mark(name: str) -> None:
        order.append(name)

    for name, priority in [("c", 0), ("a", 5), ("d", 0), ("b", 5), ("e", -1)]:
        mark.using(priority=priority).enqueue(name)
    with working(app, concurrency=1):
        eventually(lambda: len(order) == 5)
    assert order == ["a", "b", "c", "d", "e"]


def test_only_the_named_queues_are_served(app: Rota) -> None:
    @app.task
    def mark() -> None: ...

    other = mark.using(queue="other").enqueue()
    with working(app, queues=["mine"]):
        assert mark.using(queue="mine").enqueue().wait(PATIENCE).status is State.SUCCEEDED
    assert other.refresh().status is State.QUEUED


@pytest.mark.slow
def test_jobs_prefetched_behind_a_slow_one_are_released(app: Rota) -> None:
    go = threading.Event()

    @app.task
    def quick(number: int) -> None:
        if number == 200:
            go.wait(PATIENCE)

    many = quick.enqueue_many([(number,) for number in range(600)])
    with working(app, concurrency=1, shutdown_timeout=0):
        eventually(lambda: many[199].refresh().status is State.SUCCEEDED)
        with working(app, concurrency=2):
            eventually(lambda: app.stats().states[State.SUCCEEDED] == 599, within=PATIENCE)
        go.set()
    releases = [job.refresh().row.excused for job in many]
    assert max(releases) <= 3, "a job went back and forth"


def test_forty_quick_jobs_do_not_wait_behind_a_slow_one(app: Rota) -> None:
    go = threading.Event()

    @app.task
    def slow() -> None:
        go.wait(PATIENCE)

    @app.task
    def quick() -> None: ...

    with working(app, concurrency=4):
        blocked = slow.enqueue()
        jobs = quick.enqueue_many([()] * 40)
        assert {job.wait(PATIENCE).status for job in jobs} == {State.SUCCEEDED}
        assert blocked.refresh().status is State.RUNNING
        go.set()


def test_a_job_is_released_if_its_thread_cannot_be_started(app: Rota) -> None:
    @app.task
    def quick() -> None: ...

    @app.task
    async def first() -> None: ...

    with working(app, concurrency=1) as worker:
        first.enqueue().wait(PATIENCE)
        former = threading.stack_size()
        # More than the address space holds, so that no thread can be started. What runs already is not concerned.
        threading.stack_size((1 << 47) - 4096)
        try:
            job = quick.enqueue()
            eventually(lambda: job.refresh().row.excused > 0)
        finally:
            threading.stack_size(former)
        assert job.wait(PATIENCE).status is State.SUCCEEDED
        eventually(lambda: worker._slots.free == 1)  # the outcome can be stored before the slot is free


def test_a_worker_without_threads_reconnects_to_postgres_and_logs_the_shortage_once(postgres_url, monkeypatch, caplog) -> None:
    monkeypatch.setattr("rota.execution.shortages._logged_at", {})
    with Rota(postgres_url) as app:
        quick = app.task(lambda: None, name="quick")
        with working(app, concurrency=1) as worker:
            eventually(lambda: worker._scheduler and worker._scheduler.caught_up)
            eventually(lambda: all(thread.name != "rota-indexes" for thread in threading.enumerate()))
            former = threading.stack_size((1 << 47) - 4096)
            try:
                worker._store.open_channel().close()
                jobs = quick.enqueue_many([()] * 3)
                eventually(lambda: all(job.refresh().row.excused for job in jobs))
            finally:
                threading.stack_size(former)
    [line] = [line for line in caplog.messages if "thread" in line]
    assert line.startswith("no thread can be started")
