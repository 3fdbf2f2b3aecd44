"""Async tasks keep one event loop wherever they run, so clients that are bound to a loop serve job after job."""

from __future__ import annotations

import asyncio
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
import trio
from asgiref.sync import async_to_sync, sync_to_async

from rota import ConfigError, Rota, State, WaitTimeout
from rota.model import WorkerRow
from rota.worker.runners import loop_watchdog
from support import warm
from tests.support.workers import eventually, working

Loops = list[asyncio.AbstractEventLoop]


@pytest.fixture
def eager() -> Iterator[Rota]:
    with Rota(eager=True) as app:
        yield app


def recording(app: Rota) -> tuple[Any, Loops]:
    loops: Loops = []

    @app.task(name="record", max_attempts=1)
    async def record() -> None:
        await asyncio.sleep(0.001)
        loops.append(asyncio.get_running_loop())

    return record, loops


def test_drain_run_one_and_eager_mode_share_a_loop_that_outlives_close(memory: Rota, eager: Rota) -> None:
    (stored, first), (immediate, second) = recording(memory), recording(eager)
    stored.enqueue_many([(), ()])
    memory.run_one()
    memory.drain()
    memory.close()
    immediate.enqueue()
    assert first + second == [first[0]] * 3


def test_threads_that_enqueue_eagerly_share_the_loop(eager: Rota) -> None:
    record, loops = recording(eager)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda _: record.enqueue(), range(40)))
    assert loops == [loops[0]] * 40


def test_async_methods_use_the_callers_loop(memory: Rota, eager: Rota) -> None:
    (stored, first), (immediate, second) = recording(memory), recording(eager)

    async def main() -> None:
        await stored.aenqueue_many([(), ()])
        await memory.arun_one()
        await memory.adrain()
        await immediate.aenqueue()
        await immediate.aenqueue_many([()])
        assert first + second == [asyncio.get_running_loop()] * 4

    asyncio.run(main())


def test_eager_async_tasks_may_enqueue_each_other_synchronously(eager: Rota) -> None:
    @eager.task(name="descend", keep_result=True)
    async def descend(depth: int) -> int:
        return 0 if depth == 0 else 1 + descend.enqueue(depth - 1).result()

    assert descend.enqueue(4).result() == 4
    assert asyncio.run(descend.aenqueue(4)).result() == 4


def test_the_timeout_of_a_finished_job_does_not_cancel_a_later_one(eager: Rota) -> None:
    @eager.task(name="quick", timeout=0.05)
    async def quick() -> None: ...

    @eager.task(name="slow")
    async def slow() -> None:
        await asyncio.sleep(0.1)

    assert [quick.enqueue().status, slow.enqueue().status] == [State.SUCCEEDED] * 2


def test_a_cancelled_adrain_claims_no_further_job(memory: Rota) -> None:
    async def main() -> list[State]:
        @memory.task(name="cancel")
        async def cancel() -> None:
            draining.cancel()
            await asyncio.wait([draining])

        jobs = await cancel.aenqueue_many([(), ()])
        draining = asyncio.create_task(memory.adrain())
        await asyncio.wait([draining])
        await asyncio.to_thread(eventually, lambda: not memory.store.workers())
        return [job.refresh().status for job in jobs]

    assert asyncio.run(main()) == [State.SUCCEEDED, State.QUEUED]


@pytest.mark.parametrize("outer", ["asyncio", "async_to_sync"])
def test_drain_under_sync_to_async_serves_the_tasks_own_sync_to_async_calls(memory: Rota, outer: str) -> None:
    @memory.task(name="query", keep_result=True, max_attempts=1)
    async def query() -> int:
        return await sync_to_async(threading.get_ident)()

    async def main() -> int:
        await sync_to_async(memory.drain)()
        return await sync_to_async(threading.get_ident)()

    job = query.enqueue()
    thread = asyncio.run(main()) if outer == "asyncio" else async_to_sync(main)()
    assert job.refresh().result() == thread
    assert async_to_sync(asyncio.sleep)(0, "still works") == "still works"


@pytest.mark.parametrize("own_loop", [False, True])
def test_an_embedded_worker_uses_the_callers_loop_by_default(memory: Rota, own_loop: bool) -> None:
    record, loops = recording(memory)

    async def main() -> None:
        async with memory.beside(own_loop=own_loop):
            await (await record.aenqueue()).await_(60)
        assert (loops[0] is asyncio.get_running_loop()) is not own_loop

    asyncio.run(main())


def test_eager_jobs_of_a_servers_threads_run_on_its_loop(eager: Rota) -> None:
    record, loops = recording(eager)

    async def main() -> None:
        async with eager.lifespan(worker=True)(None):
            await asyncio.to_thread(record.enqueue)
        assert loops == [asyncio.get_running_loop()]

    asyncio.run(main())


def test_async_hooks_run_on_the_tasks_loop(memory: Rota) -> None:
    record, loops = recording(memory)
    plain = memory.task(name="plain")(lambda: None)

    @plain.on_start
    async def before(job: object) -> None:
        loops.append(asyncio.get_running_loop())

    @plain.on_success
    async def after(job: object, result: object) -> None:
        loops.append(asyncio.get_running_loop())

    with working(memory):
        record.enqueue(), plain.enqueue()
        eventually(lambda: len(loops) == 3)
    assert loops == [loops[0]] * 3


def test_jobs_wait_for_a_servers_blocked_loop(
    memory: Rota, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(loop_watchdog, "BLOCKED_AFTER", 0.5)
    record, loops = recording(memory)

    async def main() -> None:
        async with memory.lifespan(worker=True)(None):
            job = record.enqueue()
            eventually(lambda: "`await job.await_()`, or start the worker with own_loop=True" in caplog.text)
            await job.await_(60)
        assert loops == [asyncio.get_running_loop()]

    asyncio.run(main())


def test_a_wait_that_blocks_the_loop_of_its_job_raises(memory: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(loop_watchdog, "BLOCKED_AFTER", 0.2)
    record, _ = recording(memory)

    @memory.task
    async def echo(number: int) -> None: ...

    async def main() -> None:
        async with memory.beside():
            job = record.enqueue()
            with pytest.raises(ConfigError, match=r"write `await job.await_\(\)`"):
                job.wait(30)
            with pytest.raises(ConfigError, match=job.id):
                memory.task(lambda: None, name="follows").using(after=job).enqueue().wait(30)
            with pytest.raises(ConfigError, match="use amap"):
                list(echo.map([1], timeout=30))
            memory.store.join(
                WorkerRow(
                    "far", "far", host="far", pid=1, queues=None, tasks=[echo.name], concurrency=1, lease=10**8, version="1"
                )
            )
            monkeypatch.setattr("rota.rules.workers.prefetch._STARTED_AFTER", 10**9)  # the machine may pause
            with pytest.raises(WaitTimeout):  # the other worker could run it
                echo.enqueue(2).wait(0.1)
            assert (await job.await_(60)).status == "succeeded"

    asyncio.run(main())


def test_a_worker_outlives_the_loop_that_started_it(memory: Rota) -> None:
    attempts: list[int] = []

    @memory.task(name="interrupted", max_attempts=1)
    async def interrupted() -> None:
        attempts.append(threading.get_ident())
        if len(attempts) == 1:
            await asyncio.Event().wait()

    async def main() -> None:
        await worker.astart()
        await asyncio.to_thread(eventually, lambda: attempts)

    job = interrupted.enqueue()
    worker = memory.beside()
    asyncio.run(main())
    try:
        assert job.wait(60).status is State.SUCCEEDED
    finally:
        worker.stop()
    assert attempts[0] == threading.get_ident() != attempts[1]


def test_a_job_is_released_if_the_program_closes_the_loop_without_cancelling_it() -> None:
    program = """
import asyncio, threading
from rota import Rota
app, began = Rota("memory://"), threading.Event()
@app.task(max_attempts=1)
async def interrupted():
    if not began.is_set():
        began.set()
        await asyncio.Event().wait()
job, worker, loop = interrupted.enqueue(), app.beside(), asyncio.new_event_loop()
loop.run_until_complete(worker.astart())
loop.run_until_complete(asyncio.to_thread(began.wait))
loop.close()
print(job.wait(30).status.value)
"""
    ended = warm.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=60, check=True)
    assert ended.stdout == "succeeded\n"


def test_async_methods_work_under_trio(memory: Rota) -> None:
    record, _ = recording(memory)

    async def main() -> list[State]:
        async with memory.beside():
            jobs = [await record.aenqueue(), await memory.asend("record"), *await record.aenqueue_many([()])]
            return [(await job.await_(60)).status for job in jobs]

    assert trio.run(main) == [State.SUCCEEDED] * 3


@pytest.mark.slow
def test_async_enqueue_works_while_the_interpreter_exits(tmp_path: Path) -> None:
    url = f"sqlite:///{tmp_path}/jobs.db"
    program = f"""
import asyncio, atexit, threading
from rota import Rota
app = Rota({url!r})
task = app.task(name="late")(lambda: None)
async def enqueue():
    await task.aenqueue(), await task.aenqueue_many([()]), await app.asend("late")
    await app.aclose()
threading.Thread(target=lambda: (threading.main_thread().join(), asyncio.run(enqueue()))).start()
atexit.register(lambda: asyncio.run(enqueue()))
"""
    ended = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=60, check=True)
    with Rota(url) as app:
        assert (len(app.jobs()), ended.stderr) == (6, "")
