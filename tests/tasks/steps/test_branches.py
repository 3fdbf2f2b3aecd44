"""While one branch of a job waits, the others go on, and the job wakes for the earliest of its waits."""

from __future__ import annotations

import asyncio
import gc
import time
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait

import anyio
import pytest

from rota import Rota, current_job
from rota.execution.steps import branches
from rota.testing import Clock, drain_through
from support.patience import PATIENCE


@pytest.fixture
def clock():
    return Clock()


@pytest.fixture
def app(store_url, clock):
    with Rota(store_url, clock=clock) as app:
        yield app


class Effects(list):
    async def do(self, name: str, seconds: float = 0) -> str:
        self.append(name)
        await asyncio.sleep(seconds)
        return name

    def block(self, name: str, seconds: float = 0) -> str:
        self.append(name)
        time.sleep(seconds)
        return name


@pytest.fixture
def effects():
    return Effects()


def warnings(job):
    return [step for step in job.steps() if step.kind == "warning"]


async def race(**calls):
    """Return the name of the call that ends first, without asking whether it has raised."""
    tasks = {asyncio.create_task(call): name for name, call in calls.items()}
    done, rest = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    for task in rest:
        task.cancel()
    return "+".join(sorted(tasks[task] for task in done))


async def in_task_group(*calls):
    async with asyncio.TaskGroup() as group:
        for call in calls:
            group.create_task(call)


async def in_anyio(*calls):
    async def run(call):
        await call

    async with anyio.create_task_group() as group:
        for call in calls:
            group.start_soon(run, call)


@pytest.mark.parametrize("together", [asyncio.gather, in_task_group, in_anyio])
def test_a_branch_goes_on_beside_a_wait(app, effects, together):
    async def request():
        await current_job().astep("log in", effects.do, "log in", 0.1)
        await current_job().astep("request", effects.do, "request")

    @app.task(strict_steps=True)
    async def order() -> None:
        await together(current_job().areceive("webhook"), request())

    job = order.enqueue()
    assert len(app.drain()) == 1
    assert effects == ["log in", "request"]
    job.signal("webhook")
    app.drain()
    assert (job.refresh().status, effects) == ("succeeded", ["log in", "request"])


def test_a_thread_goes_on_beside_a_wait_and_wins_against_a_sleep(app, effects):
    @app.task(keep_result=True)
    def order() -> bool:
        job = current_job()
        pool = ThreadPoolExecutor(2)
        timer, work = pool.submit(job.sleep, "timer", "1d"), pool.submit(job.step, "work", effects.block, "work", 0.3)
        done, _ = wait([timer, work], return_when=FIRST_COMPLETED)
        pool.shutdown(wait=False)
        return done == {work}

    job = order.enqueue()
    app.drain()
    assert (job.refresh().result(), effects) == (True, ["work"])


def test_a_step_that_won_a_race_against_a_sleep_still_wins_after_the_sleep_has_ended(app, effects, caplog):
    @app.task(keep_result=True, strict_steps=True)
    async def order() -> str:
        job = current_job()
        winner = await race(timer=job.asleep("timer", "1d"), work=job.astep("work", effects.do, "work", 0.1))
        await job.asleep("later", "2d")
        return winner

    job = order.enqueue()
    assert len(drain_through(app, days=3)) == 2
    assert (job.refresh().result(), effects) == ("work", ["work"])


def test_a_short_sleep_wins_against_a_running_step(store_url, effects):
    with Rota(store_url) as app:

        @app.task(keep_result=True)
        async def order() -> str:
            return await race(timer=current_job().asleep("timer", 0.1), work=current_job().astep("work", effects.do, "", 60))

        job = order.enqueue()
        app.drain()
        assert job.refresh().result() == "timer"


@pytest.mark.parametrize(("signal_after", "winner"), [(1, "approval"), (3, "short")])
@pytest.mark.slow(unless="approval")
def test_the_earliest_wait_wins_if_a_run_finds_several_that_have_ended(app, clock, caplog, signal_after, winner):
    @app.task(keep_result=True)
    async def order() -> str:
        job = current_job()
        return await race(long=job.asleep("long", "150m"), approval=job.areceive("ok"), short=job.asleep("short", "2h"))

    job = order.enqueue()
    app.drain()
    clock.move(hours=signal_after)
    job.signal("ok")
    clock.move(days=1)
    app.drain()
    gc.collect()
    assert job.refresh().result() == winner
    assert [record for record in caplog.records if record.name == "asyncio"] == []


def test_a_suspension_that_the_task_mistakes_for_the_end_of_a_sleep_starts_no_other_sleep(app, clock):
    @app.task
    async def order() -> None:
        await race(first=current_job().asleep("first", "1d"))
        await current_job().asleep("second", "1d")

    job = order.enqueue()
    drain_through(app, hours=47)
    assert job.refresh().status == "scheduled"
    drain_through(app, hours=2)
    assert job.refresh().status == "succeeded"


@pytest.mark.all_stores(quick=True)
@pytest.mark.slow(unless="redis")
def test_the_job_wakes_for_each_gather_and_sleep_and_reads_a_generator_once(app, effects):
    @app.task(keep_result=True)
    def square(n: int) -> int:
        return n * n

    async def branch(name, call):
        await current_job().astep(f"after {name}", effects.do, f"{name} {await call}")

    @app.task(strict_steps=True)
    async def order() -> None:
        job = current_job()
        await asyncio.gather(
            branch("slow", job.agather("slow", square.using(delay="2h"), ((n,) for n in (2, 3)))),
            branch("sleep", job.asleep("sleep", "1h")),
            branch("fast", job.agather("fast", square, [(4,)])),
        )

    job = order.enqueue()
    app.drain()
    assert effects == ["fast [16]"]
    drain_through(app, minutes=61)
    assert effects == ["fast [16]", "sleep None"]
    drain_through(app, minutes=61)
    assert (job.refresh().status, effects[2:]) == ("succeeded", ["slow [4, 9]"])


def test_a_gather_ends_while_a_step_runs(store_url, monkeypatch):
    monkeypatch.setattr(branches, "_LOOK_INTERVAL", 0.05)
    with Rota(store_url) as app:

        @app.task(keep_result=True)
        def square(n: int) -> int:
            time.sleep(0.2)
            return n * n

        @app.task(keep_result=True)
        async def order() -> list[int]:
            job = current_job()
            endless = asyncio.create_task(job.astep("watch", asyncio.sleep, 60))
            squares = await job.agather("squares", square, ((n,) for n in (2, 3)))
            endless.cancel()
            return squares

        with app.beside():
            assert order.enqueue().wait(timeout=PATIENCE).result() == [4, 9]


def test_the_task_goes_on_beside_a_wait_before_it_has_called_a_step(app, effects):
    @app.task(strict_steps=True)
    async def order() -> None:
        webhook = asyncio.create_task(current_job().areceive("webhook"))
        await asyncio.sleep(0.2)  # I/O outside any step
        await current_job().astep("request", effects.do, "request")
        await webhook

    job = order.enqueue()
    app.drain()
    assert (effects, warnings(job), job.refresh().status) == (["request"], [], "scheduled")


def test_a_wait_that_began_alone_returns_after_the_steps_that_ran_beside_it(app, effects):
    async def remind(sent):
        for day in range(5):
            sent.append(await current_job().astep(f"remind {day}", effects.do, "remind"))
            await current_job().asleep(f"day {day}", "1d")

    @app.task(keep_result=True, strict_steps=True)
    async def order() -> int:
        sent = []
        reminders = asyncio.create_task(remind(sent) if effects else effects.do("before the deploy"))
        try:
            await current_job().areceive("approval")
        finally:
            reminders.cancel()
        return len(sent)

    job = order.enqueue()
    app.drain()
    job.signal("other")
    drain_through(app, hours=36)
    job.signal("approval")
    app.drain()
    assert job.refresh().result() == 2


def test_a_running_step_is_saved_when_a_sibling_raises_and_its_branch_stops_there(app, effects):
    async def mail():
        await current_job().astep("mail", effects.do, "mail", 0.2)
        await current_job().astep("log", effects.do, "log")

    async def flaky() -> None:
        if await effects.do("flaky", 0.05) and effects.count("flaky") == 1:
            raise OSError

    @app.task(strict_steps=True, retry="1s")
    async def order() -> None:
        await asyncio.gather(mail(), current_job().astep("flaky", flaky), current_job().asleep("sleep", "1m"))

    job = order.enqueue()
    app.drain()
    assert (job.refresh().attempt, sorted(effects)) == (1, ["flaky", "mail"])
    drain_through(app, hours=1)
    assert (job.refresh().status, sorted(effects)) == ("succeeded", ["flaky", "flaky", "log", "mail"])


def test_a_wait_in_a_block_suspends_at_once_and_the_running_step_is_saved(app, effects):
    async def in_block():
        async with app.together():
            await current_job().areceive("go")

    @app.task
    async def order() -> None:
        await asyncio.gather(in_block(), current_job().astep("mail", effects.do, "mail", 0.2))

    job = order.enqueue()
    app.drain()
    job.signal("go")
    app.drain()
    assert (job.refresh().status, effects) == ("succeeded", ["mail"])


class Together(Effects):
    """Its steps end in the same turn of the event loop, and `flaky` raises once."""

    def __init__(self):
        self.errors = [ConnectionError()]

    def begin(self):
        self.go = asyncio.Event()
        asyncio.get_running_loop().call_later(0.01, self.go.set)

    async def act(self, name: str) -> None:
        await self.go.wait()
        self.append(name)

    async def flaky(self) -> None:
        await self.go.wait()
        if self.errors:
            raise self.errors.pop()


def test_a_task_that_a_sibling_creates_has_not_caught_an_error_that_waits_for_its_turn(app):
    effects = Together()

    async def sibling():
        await current_job().astep("first", effects.act, "first")
        await asyncio.create_task(current_job().astep("second", effects.act, "second"))

    @app.task(retry=0, max_attempts=2)
    async def order() -> None:
        effects.begin()
        await asyncio.gather(sibling(), current_job().astep("flaky", effects.flaky))

    job = order.enqueue()
    app.drain()
    assert (job.refresh().status, effects) == ("succeeded", ["first", "second"]), job.reason


def test_a_step_that_a_task_group_cancels_after_its_function_has_returned_is_saved(memory, caplog):
    caplog.set_level("CRITICAL", "rota")  # logging the failure would give the save time
    jobs = [Together() for _ in range(10)]  # its save races the end of the run

    @memory.task(retry=0, max_attempts=2)
    async def order(number: int) -> None:
        jobs[number].begin()
        async with asyncio.TaskGroup() as group:
            group.create_task(current_job().astep("flaky", jobs[number].flaky))
            group.create_task(current_job().astep("mail", jobs[number].act, "mail"))

    for number in range(len(jobs)):
        order.enqueue(number)
    memory.drain()
    assert jobs == [["mail"]] * len(jobs)
