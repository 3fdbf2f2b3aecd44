"""A job suspends at once only if every branch waits for Rota or for another branch."""

import asyncio
import gc
import inspect
import threading
import time
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, as_completed, wait
from contextlib import suppress
from contextvars import copy_context
from functools import wraps

import anyio
import pytest
from asgiref.sync import async_to_sync, sync_to_async

from rota import Rota, current_job
from rota._introspection import blocking
from rota.execution.steps import run
from rota.execution.steps.replay import Replay
from rota.model.control import Suspend
from rota.testing import Clock, drain_through, rehearse
from support.workers import eventually

READ = 0.15
SHARED = ThreadPoolExecutor(4)
BLOCKED = threading.Semaphore(0)


@pytest.fixture
def app(monkeypatch):
    monkeypatch.setattr(run, "_BUSY_SECONDS", 20.0)
    with Rota("memory://", clock=Clock(), strict_steps="arguments") as app:
        yield app


@pytest.fixture(params=["asyncio", "uvloop"])
def drain(request, app):
    return app.drain if request.param == "asyncio" else lambda: pytest.importorskip("uvloop").run(app.adrain())


def warnings(job):
    return [step.error for step in job.steps() if step.kind == "warning"]


def started(*call):
    """Submit a call, and wait until a thread has it. Before that, it is a branch only of a task that waits for it."""
    future = SHARED.submit(*call)
    eventually(lambda: future.running() or future.done())
    return future


def in_executor():
    return asyncio.get_running_loop().run_in_executor(None, time.sleep, READ)


async def locked_by_another_job():
    await (lock := asyncio.Lock()).acquire()
    asyncio.get_running_loop().call_later(READ, lock.release)
    await lock.acquire()


async def spinning():
    for _ in range(3000):
        await asyncio.sleep(0)


async def first_completed():
    await next(iter(asyncio.as_completed([in_executor()])))


READS = {
    "sleep": lambda: asyncio.sleep(READ),
    "to_thread": lambda: asyncio.to_thread(time.sleep, READ),
    "anyio thread": lambda: anyio.to_thread.run_sync(time.sleep, READ),
    "wait": lambda: asyncio.wait([in_executor()]),
    "wait_for": lambda: asyncio.wait_for(in_executor(), 60),
    "gather": lambda: asyncio.gather(asyncio.sleep(0), in_executor()),
    "shield": lambda: asyncio.shield(asyncio.sleep(READ)),
    "as_completed": first_completed,
    "lock": locked_by_another_job,
    "spinning": spinning,
}


@pytest.mark.parametrize("read", READS)
@pytest.mark.slow(unless="asyncio-(as_completed|lock)|uvloop-gather")
def test_work_with_reads_around_its_steps_wins_against_a_deadline(app, drain, read):
    async def work():
        await READS[read]()
        await current_job().astep("ship", print)
        await READS[read]()

    @app.task(keep_result=True)
    async def order() -> bool:
        working, deadline = asyncio.create_task(work()), asyncio.create_task(current_job().asleep("deadline", "1d"))
        done, _ = await asyncio.wait([working, deadline], return_when=asyncio.FIRST_COMPLETED)
        deadline.cancel()
        return done == {working}

    job = order.enqueue()
    assert (len(drain()), job.refresh().result(), warnings(job)) == (1, True, [])


async def in_task_group(*calls):
    async with asyncio.TaskGroup() as group:
        for call in calls:
            group.create_task(call())


async def in_anyio(*calls):
    async with anyio.create_task_group() as group:
        for call in calls:
            group.start_soon(call)


async def by_anyio_handle(*calls):
    async with anyio.create_task_group() as group:
        for handle in [group.create_task(call()) for call in calls]:
            await handle


async def as_they_complete(*calls):
    for each in asyncio.as_completed([call() for call in calls]):
        await each


async def one_by_one(*calls):
    for task in [asyncio.create_task(call()) for call in calls]:
        await task


async def first_in_the_task_itself(first, *others):
    tasks = [asyncio.create_task(call()) for call in others]
    await first()
    await asyncio.gather(*tasks)


async def in_async_generator(*calls):
    async def results():
        yield await in_task_group(*calls)

    async for _ in results():
        pass


JOINS = {
    "async generator": in_async_generator,
    "gather": lambda *calls: asyncio.gather(*(asyncio.gather(call()) for call in calls)),
    "wait_for": lambda *calls: asyncio.wait_for(asyncio.gather(*(call() for call in calls)), 3600),
    "shield": lambda *calls: asyncio.shield(in_task_group(*calls)),
    "group": in_task_group,
    "anyio": in_anyio,
    "anyio handle": by_anyio_handle,
    "as_completed": as_they_complete,
    "await": one_by_one,
    "itself": first_in_the_task_itself,
}


def check_suspends_when_all_wait(job, drain, shipped):
    assert (len(drain()), shipped, job.refresh().status, warnings(job)) == (1, [1], "scheduled", [])
    job.signal("paid")
    job.signal("delivered")
    drain()
    assert (job.refresh().status, shipped) == ("succeeded", [1])


@pytest.mark.parametrize("join", JOINS)
@pytest.mark.slow(unless="asyncio-(async|as_|shield|anyio h)")
def test_coroutines_suspend_once_they_all_wait(app, drain, join):
    shipped = []

    async def ship():
        await asyncio.sleep(0 if shipped else READ)
        await current_job().astep("ship", shipped.append, 1)
        await current_job().areceive("delivered")

    @app.task
    async def order() -> None:
        await JOINS[join](lambda: current_job().areceive("paid"), ship)

    check_suspends_when_all_wait(order.enqueue(), drain, shipped)


def with_results(*calls):
    for future in [SHARED.submit(call) for call in calls]:
        future.result()


def with_block(*calls):
    with ThreadPoolExecutor(len(calls)) as pool:
        for call in calls:
            pool.submit(call)


def with_threads(*calls):
    def quietly(call):
        with suppress(Suspend):
            call()

    threads = [threading.Thread(target=quietly, args=(call,)) for call in calls]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def first_in_the_thread_itself(first, *others):
    futures = [started(call) for call in others]
    first()
    wait(futures)


def on_a_loop(in_thread):
    async def main(calls):
        await asyncio.gather(*map(in_thread, calls))

    return lambda *calls: asyncio.run(main(calls))


THREAD_JOINS = {
    "result": with_results,
    "wait": lambda *calls: wait([SHARED.submit(call) for call in calls]),
    "as_completed": lambda *calls: list(as_completed([SHARED.submit(call) for call in calls])),
    "map": lambda *calls: list(SHARED.map(lambda call: call(), calls)),
    "nested": lambda *calls: SHARED.submit(with_results, *calls).result(),
    "with": with_block,
    "join": with_threads,
    "itself": first_in_the_thread_itself,
    "to_thread": on_a_loop(asyncio.to_thread),
    "anyio": on_a_loop(anyio.to_thread.run_sync),
    "asgiref": on_a_loop(lambda call: sync_to_async(call, thread_sensitive=False)()),
}


@pytest.mark.parametrize("join", THREAD_JOINS)
@pytest.mark.slow(unless="nested|with|join|asgiref")
def test_threads_suspend_once_they_all_wait(app, join):
    shipped = []

    @app.task
    def order() -> None:
        job = current_job()

        def ship():
            time.sleep(0 if shipped else 2 * READ)
            job.step("ship", shipped.append, 1)
            job.receive("delivered")

        THREAD_JOINS[join](lambda: job.receive("paid"), ship)

    check_suspends_when_all_wait(order.enqueue(), app.drain, shipped)


def test_a_thread_with_reads_around_its_steps_wins_against_a_deadline(app):
    @app.task(keep_result=True)
    def order() -> bool:
        job = current_job()

        def work():
            time.sleep(READ)
            job.step("ship", print)
            time.sleep(READ)

        working, deadline = SHARED.submit(work), SHARED.submit(job.sleep, "deadline", "1d")
        return wait([working, deadline], return_when=FIRST_COMPLETED).done == {working}

    job = order.enqueue()
    assert (len(app.drain()), job.refresh().result(), warnings(job)) == (1, True, [])


class Shipper(threading.Thread):
    def __init__(self, job, shipped):
        super().__init__()
        self.job, self.shipped = job, shipped

    def run(self):
        time.sleep(2 * READ)
        self.job.step("ship", self.shipped.append, 1)


STARTS = {
    "thread": lambda job, shipped: Shipper(job, shipped).start(),
    "method": lambda job, shipped: started(Shipper(job, shipped).run),
    "context": lambda _, shipped: started(
        copy_context().run, lambda: (time.sleep(2 * READ), current_job().step("ship", shipped.append, 1))
    ),
}


@pytest.mark.parametrize("start", STARTS)
@pytest.mark.slow(unless="method")
def test_a_thread_that_was_given_the_job_is_a_branch_although_nothing_waits_for_it(app, start):
    shipped = []

    @app.task
    def order() -> None:
        STARTS[start](current_job(), shipped)
        current_job().receive("delivered")

    job = order.enqueue()
    assert (len(app.drain()), shipped, warnings(job)) == (1, [1], [])


def test_calls_that_are_queued_behind_waiting_threads_wait_too(app):
    @app.task
    def order() -> None:
        job = current_job()
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(lambda name: job.sleep(name, "1d"), "abcd"))

    job = order.enqueue()
    drain_through(app, hours=47)
    assert job.refresh().status == "scheduled"
    drain_through(app, hours=2)
    assert (job.refresh().status, warnings(job)) == ("succeeded", [])


def test_a_coroutine_that_a_blocking_wrapper_runs_suspends_at_once(app):
    def blocking(function):
        return wraps(function)(lambda: asyncio.run(function()))

    @app.task
    @blocking
    async def order() -> None:
        await asyncio.gather(current_job().areceive("paid"), current_job().areceive("delivered"))

    job = order.enqueue()
    assert (len(app.drain()), job.refresh().status, warnings(job)) == (1, "scheduled", [])


def test_the_threads_of_other_work_do_not_delay_a_suspension(app):
    over = threading.Event()

    @app.task
    async def order() -> None:
        await asyncio.gather(current_job().areceive("paid"), asyncio.to_thread(current_job().receive, "delivered"))

    async def main():
        others = asyncio.gather(asyncio.to_thread(over.wait), asyncio.to_thread(over.wait))
        await app.adrain()
        over.set()
        await others

    job = order.enqueue()
    asyncio.run(main())
    assert (job.refresh().status, warnings(job)) == ("scheduled", [])


async def watch():
    await asyncio.Event().wait()


async def watch_in_thread():
    try:
        await asyncio.to_thread(block, over := threading.Event())
    finally:
        over.set()


def block(over):
    BLOCKED.release(), over.wait()


@pytest.mark.parametrize(("branch", "stands_in"), [(watch, watch), (watch_in_thread, block)])
def test_a_branch_that_stays_busy_is_named_when_the_job_suspends(app, monkeypatch, branch, stands_in):
    monkeypatch.setattr(run, "_BUSY_SECONDS", 0.5)

    async def paid():
        assert branch is watch or await asyncio.to_thread(BLOCKED.acquire, timeout=30)
        await current_job().areceive("paid")

    @app.task
    async def order() -> None:
        await in_task_group(branch, paid)

    job = order.enqueue()
    app.drain()
    [warning] = warnings(job)
    assert job.refresh().status == "scheduled"
    assert f"{__file__}, line {inspect.getsourcelines(stands_in)[1] + 1}, in {stands_in.__name__}" in warning


def test_a_wait_that_cannot_be_held_names_the_branch_that_it_cuts_off(app):
    @app.task
    async def order() -> None:
        watching = asyncio.create_task(watch())
        await asyncio.sleep(0)
        try:
            current_job().sleep("blocks the loop", "1d")
        finally:
            watching.cancel()

    job = order.enqueue()
    app.drain()
    assert ["in watch: call 'blocks the loop' outside transactions" in each for each in warnings(job)] == [True]


def test_a_shutdown_releases_a_job_whose_branch_is_busy(jobs_db):
    reading, over = threading.Event(), threading.Event()
    with Rota(f"sqlite:///{jobs_db}") as app:

        @app.task
        def order() -> None:
            job = current_job()
            working = started(lambda: (job.step("reserve", print), reading.set(), over.wait()))
            job.sleep("deadline", "1d")
            working.result()

        job = order.enqueue()
        with app.beside():
            assert reading.wait(30)
        over.set()
        assert (job.refresh().status, job.attempt, warnings(job)) == ("queued", 0, [])


def test_a_replay_waits_for_a_branch_that_has_become_slow(app, monkeypatch):
    monkeypatch.setattr(Replay, "timeout", 0.01)
    reads = [2 * READ, 0]

    @app.task
    async def order() -> None:
        job = current_job()

        async def reserve():
            await asyncio.sleep(reads.pop())
            await job.astep("reserve", print)

        await asyncio.gather(reserve(), job.astep("charge", asyncio.sleep, READ))
        await job.asleep("cool off", "1d")

    job = order.enqueue()
    drain_through(app, days=2)
    assert (job.refresh().status, job.reason, warnings(job)) == ("succeeded", None, [])


def test_a_replay_waits_for_a_branch_that_has_become_slow_to_cancel_a_step(app, monkeypatch):
    monkeypatch.setattr(Replay, "timeout", 0.01)
    reads = [1.0, 0]

    @app.task
    async def order() -> None:
        job = current_job()
        began = asyncio.Event()

        async def quote():
            began.set()
            await watch()

        slow = asyncio.create_task(job.astep("quote", quote))
        await (asyncio.sleep(seconds) if (seconds := reads.pop()) else began.wait())
        slow.cancel()
        await asyncio.wait([slow])
        await job.asleep("cool off", "1d")

    job = order.enqueue()
    drain_through(app, days=2)
    assert (job.refresh().status, job.reason) == ("succeeded", None)


async def by_wait(*calls):
    await asyncio.wait(map(asyncio.ensure_future, calls), return_when=asyncio.FIRST_COMPLETED)


async def by_gather(*calls):
    await asyncio.gather(*calls, return_exceptions=True)


@pytest.mark.parametrize("join", [by_wait, by_gather])
@pytest.mark.parametrize("cause", ["suspension", "cancellation"])
@pytest.mark.slow(unless="uvloop.*by_wait")
def test_the_code_after_a_race_of_coroutines_runs_only_with_a_winner(app, drain, caplog, join, cause):
    went_on = []
    if cause == "suspension":
        gc.collect()  # asyncio reports the tasks of earlier tests now
    caplog.clear()

    async def race():
        job = current_job()
        if cause == "cancellation":
            job._attempt.request_stop("cancelled")
        await join(job.areceive("accepted"), job.asleep("expiry", "3d"))
        went_on.append("race")

    @app.task
    async def offer() -> None:
        await join(race())
        went_on.append("task")

    job = offer.enqueue()
    drain()
    assert (job.refresh().status, went_on) == ("scheduled" if cause == "suspension" else "cancelled", [])
    assert ([each.verdict for each in rehearse(app) if each.verdict != "ok"], went_on) == ([], [])
    if cause == "suspension":
        gc.collect()
        assert [record for record in caplog.records if record.name == "asyncio"] == []


@pytest.mark.parametrize("join", [lambda fs: wait(fs, return_when=FIRST_COMPLETED), lambda fs: next(as_completed(fs))])
def test_the_code_after_a_race_of_threads_runs_only_with_a_winner(app, join):
    went_on = []

    @app.task
    def offer() -> None:
        job = current_job()
        join([SHARED.submit(job.receive, "accepted"), SHARED.submit(job.sleep, "expiry", "3d")])
        went_on.append(job.attempt)

    job = offer.enqueue()
    app.drain()
    assert went_on == []
    job.signal("accepted")
    app.drain()
    assert (job.refresh().status, went_on) == ("succeeded", [1])


def test_an_asyncio_task_that_a_step_leaves_running_is_not_a_branch(app):
    tasks = []

    async def open_pool() -> None:
        tasks.append(asyncio.create_task(watch()))

    @app.task
    async def order() -> None:
        try:
            await current_job().astep("query", open_pool)
            await current_job().areceive("paid")
        finally:
            tasks.pop().cancel()

    job = order.enqueue()
    app.drain()
    assert (job.refresh().status, warnings(job)) == ("scheduled", [])


def test_a_wait_under_async_to_sync_suspends_at_once(app):
    job = app.task(lambda: async_to_sync(current_job().areceive)("paid"), name="order").enqueue()
    app.drain()
    assert (job.refresh().status, warnings(job)) == ("scheduled", [])


@pytest.mark.parametrize("wait", ["areceive", "areceive_next", "await_any"])
def test_a_wait_can_suspend_the_job_beside_a_busy_branch(app, wait):
    async def approval() -> None:
        await getattr(current_job(), wait)("paid", suspend=True)

    @app.task
    async def order() -> None:
        background = asyncio.create_task(watch())
        try:
            await asyncio.gather(approval(), current_job().astep("reserve", asyncio.sleep, READ))
        finally:
            background.cancel()

    job = order.enqueue()
    app.drain()
    assert (job.refresh().status, warnings(job)) == ("scheduled", [])
    assert "reserve" in [step.name for step in job.steps()]
    job.post("paid") if wait == "areceive_next" else job.signal("paid")
    app.drain()
    assert job.refresh().status == "succeeded"


@pytest.mark.timeout(15)
def test_a_replay_does_not_wait_for_a_branch_behind_a_semaphore_that_a_later_step_holds(app, monkeypatch):
    monkeypatch.setattr(Replay, "timeout", 0.1)
    pages = ["first", "second"]

    @app.task
    async def crawl() -> None:
        slots = asyncio.Semaphore(1)

        async def fetch(page: str) -> None:
            async with slots:
                await current_job().astep(page, str)

        await asyncio.gather(*map(fetch, pages))
        await current_job().asleep("replay", 60)

    job = crawl.enqueue()
    app.drain()
    pages.reverse()
    drain_through(app, minutes=2)
    assert "skipped the saved step 'first'" in job.refresh().reason


def test_only_the_frames_of_the_listed_libraries_are_read():
    tables = [each for each in vars(blocking).values() if isinstance(each, dict) and isinstance(next(iter(each), 0), tuple)]
    packages = {module.partition(".")[0] for table in tables for module, _ in table}
    assert packages == {"rota", "asyncio", "concurrent", "anyio", "asgiref", "pydantic_ai", "pydantic_graph"}
