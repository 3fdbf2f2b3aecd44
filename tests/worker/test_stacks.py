"""A running job shows where it is, on request and in the traceback of its timeout."""

import asyncio
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from rota import MoveRefused, Rota
from rota.stores.shared.usage import usage_of
from support.patience import PATIENCE
from support.workers import eventually, working
from worker import isolated_tasks

asked, released = threading.Event(), threading.Event()


def ask_supplier():
    password = "hunter" + "2"
    asked.set()
    released.wait(30)
    return password


async def await_supplier():
    asyncio.get_running_loop().call_soon(asked.set)
    await asyncio.sleep(30)


def in_thread():
    ask_supplier()


async def in_child_task():
    await asyncio.gather(await_supplier())


async def in_executor():
    await asyncio.to_thread(ask_supplier)


@pytest.fixture(autouse=True)
def held():
    asked.clear()
    released.clear()
    yield
    released.set()


@pytest.mark.all_stores
def test_each_job_shows_its_own_stack_without_variables(store_url, monkeypatch):
    monkeypatch.setattr("rota.worker.stack_requests._MIN_AGE", 0)
    monkeypatch.setattr("rota.worker.stack_requests._INTERVAL", 0)
    monkeypatch.setattr("rota.admin.stacks._TURN", 0)
    with Rota(store_url) as app:
        jobs = [app.task(function).enqueue() for function in (in_thread, in_child_task, in_executor)]
        with pytest.raises(MoveRefused, match="is queued"):
            jobs[0].stack()
        with working(app):
            eventually(lambda: all(job.refresh().status == "running" for job in jobs))
            for job, innermost in zip(jobs, ("ask_supplier", "await_supplier", "ask_supplier"), strict=True):
                stack = eventually(lambda job=job, innermost=innermost: f"in {innermost}" in (text := job.stack(30)) and text)
                assert stack.splitlines()[0].endswith(f"in {job.task.rpartition('.')[2]}")
                assert "hunter2" not in stack
            jobs[1].cancel()
            released.set()
            jobs[1].wait(30)


def test_a_coroutine_that_blocks_its_loop_shows_the_blocking_call(app, start_timeout):
    @app.task(timeout=0.2, max_attempts=1)
    async def blocking():
        ask_supplier()
        await asyncio.sleep(30)

    with working(app):
        job = blocking.enqueue()
        assert asked.wait(PATIENCE)
        running = start_timeout(job)
        eventually(lambda: running.interrupted)
        released.set()
        [attempt] = job.wait(PATIENCE).attempts()
    assert "in ask_supplier" in attempt.failure.trace


@pytest.mark.parametrize(("function", "innermost"), [(in_thread, "ask_supplier"), (in_child_task, "await_supplier")])
def test_a_timeouts_traceback_is_the_stack_at_that_moment(app, function, innermost, start_timeout):
    with working(app):
        job = app.task(timeout=0.2, max_attempts=1)(function).enqueue()
        assert asked.wait(PATIENCE)
        start_timeout(job)
        [attempt] = job.wait(PATIENCE).attempts()
        released.set()
    assert f"in {innermost}" in attempt.failure.trace
    assert attempt.failure.trace.endswith("TimeoutError: timed out after 0.2 s")


@pytest.mark.slow
def test_a_garbage_collection_while_stacks_are_read_neither_deadlocks_nor_crashes():
    subprocess.run([sys.executable, "-P", Path(__file__).with_name("collecting_stacks.py")], check=True, timeout=60)


@pytest.mark.slow
def test_an_isolated_job_shows_its_stack_and_its_memory_counts_as_the_workers(isolated, monkeypatch, start_timeout):
    monkeypatch.setattr("rota.worker.history.FLUSH_INTERVAL", 0.1)
    with working(isolated):
        [before] = eventually(lambda: usage_of(isolated.store, isolated.workers())).values()
        job = isolated_tasks.hangs_with_ballast.enqueue()
        eventually(lambda: job.refresh().status == "running")
        eventually(lambda: "in ask_supplier" in job.stack(30))
        eventually(lambda: usage_of(isolated.store, isolated.workers())[before.worker].memory > before.memory + 200_000_000)
        start_timeout(job)
        assert "in ask_supplier" in job.wait(30).attempts()[0].failure.trace
