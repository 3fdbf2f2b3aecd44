"""A coroutine that does not come back to its loop keeps nothing from going on but what had begun beside it."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable

import pytest

from rota import Rota, current_job
from rota.model import State
from support.patience import PATIENCE
from support.workers import eventually, working
from worker.blocked_loop import Gate, gate, loops_blocked, seen, sooner, store_url

__all__ = ["gate", "sooner", "store_url"]  # fixtures


@pytest.mark.parametrize("how", [Gate.block, Gate.compute])
def test_coroutines_that_have_not_begun_do_so_elsewhere(app: Rota, gate: Gate, how: Callable[[Gate], None]) -> None:
    @app.task
    async def blocks() -> None:
        how(gate)

    @app.task
    async def quick() -> None:
        await asyncio.sleep(0)

    with working(app, concurrency=4):
        blocked = blocks.enqueue()
        assert gate.reached()
        jobs = quick.enqueue_many([()] * 10)
        assert {job.wait(PATIENCE).status for job in jobs} == {State.SUCCEEDED}
        assert {job.row.excused for job in jobs} == {0}, "a job went back to the store"
        assert blocked.refresh().status is State.RUNNING
        gate.open.set()
        assert blocked.wait(PATIENCE).status is State.SUCCEEDED


def test_jobs_get_the_slots_of_task_functions_that_wait_for_the_blocked_loop(app: Rota, gate: Gate) -> None:
    started: list[str] = []

    @app.task
    async def waits() -> None:
        started.append(current_job().id)
        await asyncio.to_thread(gate.open.wait, PATIENCE)

    @app.task
    async def blocks() -> None:
        gate.block()

    @app.task
    def plain() -> None: ...

    @app.task
    async def coroutine() -> None: ...

    with working(app, concurrency=4) as worker:
        begun = waits.enqueue_many([()] * 3)
        eventually(lambda: len(started) == 3)
        begun.append(blocks.enqueue())
        assert gate.reached()
        jobs = [kind.enqueue() for _ in range(10) for kind in (plain, coroutine)]
        assert {job.wait(PATIENCE).status for job in jobs} == {State.SUCCEEDED}
        assert {job.refresh().status for job in begun} == {State.RUNNING}
        gate.open.set()
        assert {job.wait(PATIENCE).status for job in begun} == {State.SUCCEEDED}
        assert {job.row.attempt for job in begun} == {1}
        eventually(lambda: worker._slots.free == 4)


def test_a_task_function_that_blocks_keeps_its_own_slot_as_a_plain_one_does(
    app: Rota, gate: Gate, caplog: pytest.LogCaptureFixture
) -> None:
    @app.task
    async def blocks() -> None:
        gate.block()

    @app.task
    async def quick() -> None: ...

    with working(app, concurrency=1) as worker:
        job = blocks.enqueue()
        assert gate.reached()
        eventually(lambda: "has blocked the event loop" in caplog.text)
        assert worker._slots.load == 1
        gate.open.set()
        assert job.wait(PATIENCE).status is State.SUCCEEDED
        assert quick.enqueue().wait(PATIENCE).status is State.SUCCEEDED


def test_no_more_run_than_there_are_slots_once_the_loop_returns_again(app: Rota, gate: Gate) -> None:
    waiters, plains = threading.Event(), threading.Event()
    started: list[str] = []

    @app.task
    async def waits() -> None:
        started.append(current_job().id)
        await asyncio.to_thread(waiters.wait, PATIENCE)

    @app.task
    async def blocks() -> None:
        gate.block()

    @app.task
    def plain() -> None:
        started.append(current_job().id)
        plains.wait(PATIENCE)

    with working(app, concurrency=3) as worker:
        slots = worker._slots
        begun = waits.enqueue_many([()] * 2)
        eventually(lambda: len(started) == 2)
        blocked = blocks.enqueue()
        assert gate.reached()
        lent = plain.enqueue_many([()] * 2)
        eventually(lambda: len(started) == 4)
        eventually(lambda: slots.load == 3)
        gate.open.set()
        assert blocked.wait(PATIENCE).status is State.SUCCEEDED
        eventually(lambda: slots.load == 4)
        eventually(lambda: slots.free == 0)
        plains.set()
        assert {job.wait(PATIENCE).status for job in lent} == {State.SUCCEEDED}
        eventually(lambda: slots.free == 1)
        waiters.set()
        assert {job.wait(PATIENCE).status for job in begun} == {State.SUCCEEDED}
        eventually(lambda: slots.free == 3)


def test_a_task_function_that_blocks_past_its_time_out_fails_and_its_slot_goes_on(app: Rota, gate: Gate) -> None:
    @app.task(timeout=0.2, max_attempts=1)
    async def blocks() -> None:
        gate.block()

    @app.task
    async def quick() -> None: ...

    with working(app, concurrency=1) as worker:
        blocked = blocks.enqueue()
        assert gate.reached()
        assert quick.enqueue().wait(PATIENCE).status is State.SUCCEEDED
        assert (blocked.refresh().status, blocked.reason) == (State.FAILED, "timed out after 0.2 s")
        gate.open.set()
        eventually(lambda: not loops_blocked(worker))
        assert quick.enqueue().wait(PATIENCE).status is State.SUCCEEDED
        eventually(lambda: worker._slots.free == 1)
    assert blocked.refresh().status is State.FAILED


def test_a_task_function_that_waits_for_the_blocked_loop_past_its_time_out_fails(app: Rota, gate: Gate) -> None:
    began = threading.Event()

    @app.task(timeout=2, max_attempts=1)
    async def waits() -> None:
        began.set()
        await asyncio.sleep(PATIENCE)

    @app.task
    async def blocks() -> None:
        gate.block()

    with working(app, concurrency=2) as worker:
        waiting = waits.enqueue()
        assert began.wait(PATIENCE)  # a last attempt is `running` while its start is still being recorded
        blocks.enqueue()
        assert gate.reached()
        assert (waiting.wait(PATIENCE).status, waiting.reason) == (State.FAILED, "timed out after 2 s")
        assert loops_blocked(worker)
        gate.open.set()
        eventually(lambda: worker._slots.free == 2)


def test_every_loop_may_be_blocked_and_a_job_runs_on_another(app: Rota, gate: Gate) -> None:
    @app.task
    async def blocks() -> None:
        gate.block()

    @app.task
    async def quick() -> None: ...

    with working(app, concurrency=4) as worker:
        blocked = blocks.enqueue_many([()] * 3)
        assert quick.enqueue().wait(PATIENCE).status is State.SUCCEEDED
        eventually(lambda: loops_blocked(worker, loops=3))
        gate.open.set()
        assert {job.wait(PATIENCE).status for job in blocked} == {State.SUCCEEDED}


def test_work_comes_back_to_the_first_loop(app: Rota, gate: Gate) -> None:
    @app.task
    async def blocks() -> None:
        gate.block()

    @app.task(keep_result=True)
    async def where() -> str:
        return threading.current_thread().name

    with working(app, concurrency=2) as worker:
        blocks.enqueue()
        assert gate.reached()
        assert where.enqueue().wait(PATIENCE).result() != "rota-loop"
        gate.open.set()
        eventually(lambda: loops_blocked(worker, loops=0))
        assert where.enqueue().wait(PATIENCE).result() == "rota-loop"


def test_task_functions_on_another_loop_share_no_context(app: Rota, gate: Gate) -> None:
    @app.task
    async def blocks() -> None:
        gate.block()

    @app.task(keep_result=True)
    async def looks() -> str:
        before = seen.get()
        seen.set("a body's")
        return before

    with working(app, concurrency=2):
        blocks.enqueue()
        assert gate.reached()
        jobs = looks.enqueue_many([()] * 5)
        assert {job.wait(PATIENCE).result() for job in jobs} == {"nothing"}
        gate.open.set()


@pytest.mark.parametrize("how", ["itself", "in a task of its own", "in a callback"])
def test_the_log_names_the_blocking_job_and_line(app: Rota, gate: Gate, caplog: pytest.LogCaptureFixture, how: str) -> None:
    begun = threading.Event()

    async def inner() -> None:
        gate.block()

    @app.task(name="culprit")
    async def culprit() -> None:
        match how:
            case "itself":
                await inner()
            case "in a task of its own":
                await asyncio.create_task(inner())
            case _:
                asyncio.get_running_loop().call_soon(gate.block)
                await asyncio.sleep(0)

    @app.task
    async def waits() -> None:
        begun.set()
        await asyncio.to_thread(gate.open.wait, PATIENCE)

    with working(app, concurrency=2):
        waits.enqueue()
        assert begun.wait(PATIENCE)
        job = culprit.enqueue()
        said = f"culprit (job {job.id}) has blocked the event loop"
        eventually(lambda: said in caplog.text, within=PATIENCE)
        [error] = [record for record in caplog.records if said in record.getMessage()]
        gate.open.set()
    assert error.levelname == "ERROR"
    assert "self.open.wait(2 * PATIENCE)" in error.getMessage()
    assert "run_forever" not in error.getMessage()


def test_what_an_ended_task_function_left_on_the_loop_blocks_nothing_either(app: Rota, gate: Gate) -> None:
    @app.task
    async def leaves() -> None:
        asyncio.get_running_loop().call_later(0.01, gate.block)

    @app.task
    async def quick() -> None: ...

    with working(app, concurrency=1):
        assert leaves.enqueue().wait(PATIENCE).status is State.SUCCEEDED
        assert gate.reached()
        assert quick.enqueue().wait(PATIENCE).status is State.SUCCEEDED


def test_nothing_watches_while_no_coroutine_runs(app: Rota) -> None:
    @app.task
    async def quick() -> None: ...

    with working(app) as worker:
        quick.enqueue().wait(PATIENCE)
        found = worker._coroutines
        assert found is not None
        eventually(lambda: not found._busy.is_set())
        assert not any(loop._ping_pending for loop in found._loops)
