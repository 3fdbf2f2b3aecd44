"""Sync, async and isolated task functions: where they run, what they see, and how their errors end the job."""

from __future__ import annotations

import asyncio
import os
import sys
import threading
import time
from collections.abc import Callable, Coroutine
from contextvars import ContextVar
from pathlib import Path
from typing import Any

import pytest
from asgiref.sync import async_to_sync

from rota import Rota, current_job
from rota._utils.clock import SECOND
from rota.model import State
from support.patience import PATIENCE
from support.workers import eventually, working
from worker import isolated_tasks

seen: ContextVar[str] = ContextVar("seen", default="nothing")


class Odd(BaseException):
    pass


def exits() -> None:
    sys.exit(0)


def exits_with_words() -> None:
    sys.exit("x")


def interrupts() -> None:
    raise KeyboardInterrupt


def closes() -> None:
    raise GeneratorExit


def cancels() -> None:
    raise asyncio.CancelledError


def stops() -> None:
    raise StopIteration


def is_odd() -> None:
    raise Odd("odd")


ENDS = [exits, exits_with_words, interrupts, closes, cancels, stops, is_odd]


def test_a_plain_function_runs_in_a_thread_of_the_worker(app: Rota) -> None:
    @app.task(keep_result=True)
    def where(a: int, *, b: int) -> tuple[str, int]:
        return threading.current_thread().name, a + b

    with working(app):
        thread, total = where.enqueue(1, b=2).wait(PATIENCE).result()
    assert thread.startswith("rota-runner")
    assert total == 3


def test_coroutines_run_on_one_loop_of_the_worker(app: Rota) -> None:
    @app.task(keep_result=True)
    async def where() -> tuple[str, int]:
        await asyncio.sleep(0)
        return threading.current_thread().name, id(asyncio.get_running_loop())

    with working(app):
        locations = {job.wait(PATIENCE).result() for job in where.enqueue_many([()] * 5)}
    assert len(locations) == 1
    assert locations.pop()[0] == "rota-loop"


@pytest.mark.slow
def test_isolated_task_functions_run_one_after_another_in_a_process_of_their_own(isolated: Rota) -> None:
    with working(isolated, concurrency=1):
        jobs = [isolated_tasks.process_id.enqueue(), isolated_tasks.process_id_async.enqueue()]
        first, second = (job.wait(PATIENCE).result() for job in jobs)
        assert first == second != os.getpid()
        assert isolated_tasks.parents_arguments.enqueue("ab\x00", times=2).wait(PATIENCE).result() == "ab\x00ab\x00"


@pytest.mark.skipif(not Path("/proc/self/fd").exists(), reason="the system does not tell what a process has open")
@pytest.mark.all_stores
@pytest.mark.slow
@pytest.mark.full(unless="sqlite|postgres")
def test_an_isolated_task_functions_process_inherits_no_connection(isolated: Rota) -> None:
    with working(isolated):
        theirs = set(isolated_tasks.open_files.enqueue().wait(PATIENCE).result())
        ours = set(isolated_tasks.files())
    assert ours
    assert theirs & ours == set()


@pytest.mark.parametrize("end", ENDS)
@pytest.mark.slow(unless="exits$|stops|odd")
def test_any_exception_of_a_plain_task_function_fails_the_job_and_spares_the_worker(app: Rota, end: Callable[[], None]) -> None:
    bad = app.task(name="bad", max_attempts=1)(end)

    @app.task
    def good() -> None: ...

    with working(app, concurrency=1):
        failed = bad.enqueue().wait(PATIENCE)
        done = good.enqueue().wait(PATIENCE)
    assert (failed.status, failed.attempt) == (State.FAILED, 1)
    assert failed.reason
    assert done.status is State.SUCCEEDED


@pytest.mark.parametrize("end", ENDS)
@pytest.mark.slow(unless="exits$|cancels|odd")
def test_any_exception_of_a_coroutine_fails_the_job_and_spares_the_worker(app: Rota, end: Callable[[], None]) -> None:
    @app.task(max_attempts=1)
    async def bad() -> None:
        await asyncio.sleep(0)
        end()

    @app.task
    async def good() -> None: ...

    with working(app, concurrency=1):
        failed = bad.enqueue().wait(PATIENCE)
        done = good.enqueue().wait(PATIENCE)
    assert (failed.status, failed.attempt) == (State.FAILED, 1)
    assert failed.reason
    assert done.status is State.SUCCEEDED


@pytest.mark.parametrize("end", [exits, interrupts, is_odd])
@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
def test_an_exception_in_a_coroutines_child_task_does_not_end_the_loop(app: Rota, end: Callable[[], None]) -> None:
    @app.task(max_attempts=1)
    async def bad() -> None:
        async def inner() -> None:
            await asyncio.sleep(0)
            end()

        await asyncio.create_task(inner())

    @app.task
    async def good() -> None:
        await asyncio.sleep(0)

    with working(app, concurrency=1):
        failed = bad.enqueue().wait(PATIENCE)
        done = good.enqueue().wait(PATIENCE)
    assert failed.status is State.FAILED
    assert done.status is State.SUCCEEDED


@pytest.mark.parametrize("store_url", ["memory"], indirect=True)  # the store has no part in how a process ends
@pytest.mark.parametrize("how", ["exit 0", "exit x", "interrupt", "generator", "odd", "leave", "kill"])
@pytest.mark.slow(unless="exit 0")
@pytest.mark.full(unless="exit 0|interrupt|leave|kill")
def test_any_exit_of_an_isolated_task_function_fails_the_job_and_spares_the_worker(isolated: Rota, how: str) -> None:
    with working(isolated, concurrency=1):
        failed = isolated_tasks.end_by.enqueue(how).wait(PATIENCE)
        done = isolated_tasks.process_id.enqueue().wait(PATIENCE)
    assert (failed.status, failed.attempt) == (State.FAILED, 1)
    assert failed.reason
    assert ("worker lost" in failed.reason) == (how in ("leave", "kill"))
    assert done.status is State.SUCCEEDED


def test_a_context_variable_set_in_a_task_function_is_gone_in_the_next(app: Rota) -> None:
    @app.task(keep_result=True)
    def plain() -> str:
        before = seen.get()
        seen.set("a body's")
        return before

    @app.task(keep_result=True)
    async def coroutine() -> str:
        before = seen.get()
        seen.set("a body's")
        await asyncio.sleep(0)
        return before

    with working(app, concurrency=1):
        jobs = [job for _ in range(3) for job in (plain.enqueue(), coroutine.enqueue())]
        assert {job.wait(PATIENCE).result() for job in jobs} == {"nothing"}


@pytest.mark.parametrize("concurrency", [1, 10])
@pytest.mark.parametrize(
    "finish", [lambda function: asyncio.run(function()), lambda function: async_to_sync(function)()], ids=["run", "to_sync"]
)
@pytest.mark.slow(unless="to_sync-10")
def test_a_plain_task_function_may_run_a_loop_and_use_enqueue_and_aenqueue(
    app: Rota, concurrency: int, finish: Callable[[Callable[[], Coroutine[Any, Any, None]]], None]
) -> None:
    @app.task
    def leaf() -> None: ...

    @app.task
    def both() -> None:
        async def inside() -> None:
            await asyncio.gather(leaf.aenqueue(), asyncio.sleep(0))

        leaf.enqueue()
        finish(inside)

    with working(app, concurrency=concurrency):
        jobs = both.enqueue_many([()] * 12)
        assert {job.wait(60).status for job in jobs} == {State.SUCCEEDED}
        eventually(lambda: app.stats().states[State.SUCCEEDED] == 36)


def test_a_task_function_knows_its_own_job(app: Rota) -> None:
    @app.task(keep_result=True, queue="notes")
    async def me() -> tuple[str, str, int]:
        return current_job().id, current_job().queue, current_job().attempt

    with working(app):
        job = me.enqueue()
        assert job.wait(PATIENCE).result() == (job.id, "notes", 1)
    with pytest.raises(LookupError):
        current_job()


@pytest.mark.all_stores
def test_progress_arrives_while_the_task_function_runs(app: Rota) -> None:
    go = threading.Event()

    @app.task
    def slow() -> None:
        current_job().progress(1, 3, "on its way")
        go.wait(PATIENCE)

    with working(app):
        job = slow.enqueue()
        eventually(lambda: "on its way" in (job.refresh().row.progress or ""))
        go.set()
        assert job.wait(PATIENCE).status is State.SUCCEEDED


def test_progress_of_an_isolated_task_function_arrives_while_it_runs(isolated: Rota, execution_log: object) -> None:
    with working(isolated, shutdown_timeout=0):
        job = isolated_tasks.endless.enqueue(str(execution_log))
        eventually(lambda: "on its way" in (job.refresh().row.progress or ""))
        job.cancel()
        assert job.wait(PATIENCE).status is State.CANCELLED


def test_a_jobs_duration_does_not_include_the_wait_for_a_slot(app: Rota) -> None:
    begun, go = threading.Event(), threading.Event()

    @app.task
    def first() -> None:
        begun.set()
        go.wait(PATIENCE)

    @app.task
    def second() -> None: ...

    with working(app, concurrency=1):
        one = first.enqueue()
        other = second.enqueue()
        assert begun.wait(PATIENCE)
        threading.Event().wait(0.5)
        gone = time.monotonic()
        go.set()
        other.wait(PATIENCE)
        assert (other.row.took or 0) <= (time.monotonic() - gone) * SECOND
        assert (one.wait(PATIENCE).row.took or 0) >= SECOND // 2
