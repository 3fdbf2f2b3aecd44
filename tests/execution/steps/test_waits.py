"""Sleeps and gathers in runs that are stopped, replayed or concurrent."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import timedelta
from decimal import Decimal

import pytest

from rota import StoreUnavailable, WaitTimeout, current_job
from rota.execution.attempt import SHUTDOWN, Attempt
from rota.execution.outcomes import classify_error
from rota.execution.steps.run import Run
from rota.model.control import Suspend
from rota.model.workflows import Appended
from rota.rules.outcomes import Interrupted, Raised
from rota.rules.steps.names import SEEN, stored_name
from rota.tasks.current_job import attempt_of
from rota.testing import replay_after_each_step


def test_a_swallowed_suspension_begins_no_later_sleep(memory):
    @memory.task
    def order() -> None:
        with suppress(BaseException):
            current_job().sleep("first", 60)
        current_job().sleep("second", 60)

    job = order.enqueue()
    memory.run_one()
    assert [step.name for step in job.steps()] == ["first"]


def test_the_turn_of_a_concurrent_wait_is_stored_before_the_task_gets_it(memory):
    stored = []

    @memory.task
    async def order() -> None:
        await asyncio.create_task(current_job().asleep("nap", 0))
        stored.extend(link.name for link in memory.store.steps(current_job().id))

    order.enqueue()
    memory.run_one()
    assert stored_name("nap", SEEN) in stored


def test_a_replay_after_each_step_also_comes_before_a_wait(memory):
    log = []

    @memory.task
    def order() -> None:
        current_job().step("book", int)
        log.append("booked")
        current_job().sleep("nap", 0)
        log.append("slept")

    order.enqueue()
    with replay_after_each_step(memory):
        memory.drain()
    assert log == ["booked", "booked", "slept", "booked", "slept"]


@pytest.mark.parametrize(("at_most_once", "end"), [(False, Raised), (True, Interrupted)])
def test_an_outage_suspends_only_a_job_that_may_run_again(memory, parts, at_most_once, end):
    attempt = Attempt(parts().run.job, memory.task(lambda: None, name="reader", at_most_once=at_most_once))
    attempt.steps()
    outage = Suspend(1, "the store is unavailable")
    outage.__cause__ = StoreUnavailable("down")
    assert type(classify_error(attempt, outage)) is end


def test_a_job_that_runs_at_most_once_waits_out_an_outage_of_its_reads(memory, parts, monkeypatch):
    run = Run(Attempt(parts().run.job, memory.task(lambda: None, name="reader", at_most_once=True)))
    steps = memory.store.steps

    def fail_once(*args):
        monkeypatch.setattr(memory.store, "steps", steps)
        raise StoreUnavailable("down")

    monkeypatch.setattr(memory.store, "steps", fail_once)
    assert list(run.reader().steps(run.job.id)) == []
    assert memory.store.steps is not fail_once, "no read failed"


def test_a_timeout_may_be_a_date(clocked, clock):
    until = clock() + timedelta(hours=1)
    job = clocked.task(lambda: current_job().receive("paid", timeout=until), name="order", max_attempts=1).enqueue()
    clocked.run_one()
    clock.forward(3599)
    assert (clocked.run_one(), job.refresh().status) == (None, "scheduled")
    clock.forward(1)
    clocked.run_one()
    assert job.refresh().status == "failed"


@pytest.mark.parametrize(("stopped", "status"), [(False, "cancelled"), (True, "queued")])
def test_a_gather_past_its_timeout_cancels_its_jobs_unless_the_run_must_stop(clocked, clock, stopped, status):
    child = clocked.task(lambda: None, name="child", queue="idle")
    clocked.pause("idle")

    @clocked.task
    def parent() -> None:
        if stopped and current_job().excused:
            attempt_of(current_job()).request_stop(SHUTDOWN)
        current_job().gather("all", child, [()], timeout=1)

    parent.enqueue()
    clocked.run_one()
    clock.forward(2)
    assert clocked.run_one() is not None
    assert [job.status for job in clocked.jobs(task="child")] == [status]


def test_a_gather_of_jobs_that_run_at_most_once_is_marked_before_any_starts(memory):
    child = memory.task(lambda: None, name="child", at_most_once=True)
    job = memory.task(lambda: current_job().gather("all", child, [()]), name="parent").enqueue()
    memory.run_one()
    memory.jobs(task="child")[0].cancel()
    memory.drain()
    assert "they run at most once" in job.refresh().reason


def test_a_gather_that_saved_only_its_size_refuses_more_calls(memory):
    child = memory.task(lambda: None, name="child")

    @memory.task(retry="0s")
    def parent() -> None:
        if current_job().attempt == 1:
            current_job().step("all", lambda: {"jobs": 0})  # as earlier releases saved a gather
            raise OSError
        current_job().gather("all", child, [()])

    job = parent.enqueue()
    memory.drain()
    assert "enqueued 0 calls, and this run passes 1" in job.refresh().reason


def test_arguments_that_differ_only_in_their_json_have_not_changed(memory):
    @memory.task(keep_result=True)
    def pay(account: str, amount: Decimal) -> str:
        return account

    @memory.task(keep_result=True, strict_steps=True)
    def parent() -> list[str]:
        amount = Decimal("1.00" if current_job().excused else "1.0")
        return current_job().gather("all", pay, [("a", amount), ("b", amount)])

    job = parent.enqueue()
    memory.drain()
    assert job.result() == ["a", "b"]


def test_the_saved_error_of_a_wait_is_raised_in_its_turn(clocked, clock):
    seen = []

    async def book() -> None:
        await current_job().astep("book", int)
        seen.append("booked")

    async def approve() -> None:
        with suppress(WaitTimeout):
            await current_job().areceive("approval", timeout=0)
        seen.append("timed out")

    @clocked.task(strict_steps=True)
    async def order() -> None:
        if current_job().excused:
            await asyncio.gather(approve(), book())
        else:
            await asyncio.create_task(book())
            await asyncio.create_task(approve())
        await current_job().asleep("settle", 1)

    order.enqueue()
    clocked.run_one()
    clock.forward(2)
    clocked.run_one()
    assert seen == ["booked", "timed out"] * 2


def test_a_new_timeout_of_a_wait_is_raised_after_the_saved_steps(clocked, clock):
    seen = []

    async def approve() -> None:
        with suppress(WaitTimeout):
            await current_job().areceive("approval", timeout=1)
        seen.append("timed out")

    async def book() -> None:
        await current_job().astep("book", int)
        seen.append("booked")

    @clocked.task
    async def order() -> None:
        if current_job().excused:
            await asyncio.wait([approving := asyncio.create_task(approve())], timeout=0.1)
            await asyncio.gather(approving, book())
        else:
            await asyncio.create_task(book())
            await asyncio.create_task(approve())

    order.enqueue()
    clocked.run_one()
    clock.forward(2)
    clocked.run_one()
    assert seen == ["booked", "booked", "timed out"]


def test_a_run_whose_timeout_the_store_refuses_does_not_take_the_signal(memory, monkeypatch):
    received = []
    job = memory.task(lambda: received.append(current_job().receive("go", timeout=0)), name="order").enqueue()

    def refuse(*_args, **_options):
        monkeypatch.undo()
        job.signal("go", 1)
        return Appended.LOST

    monkeypatch.setattr(memory.store, "append_links", refuse)
    memory.run_one()
    assert (received, job.refresh().status.final) == ([], False)


@pytest.mark.parametrize("fails", [False, True])
def test_a_gather_whose_last_job_ends_just_at_its_timeout_cancels_nothing(memory, monkeypatch, fails):
    child = memory.task(lambda: 1 / (not fails), name="child", max_attempts=1)
    job = memory.task(lambda: current_job().gather("all", child, [()], timeout=0), name="parent").enqueue()

    def count_and_finish(*args):
        monkeypatch.undo()
        counts = memory.store.waiting(*args)
        with ThreadPoolExecutor() as elsewhere:
            elsewhere.submit(memory.run_one).result()
        return counts

    monkeypatch.setattr(memory.store, "waiting", count_and_finish)
    memory.run_one()
    assert (job.refresh().status, "did not succeed" in (job.reason or "")) == ("failed" if fails else "succeeded", fails)


def test_a_stop_request_while_a_step_waits_to_begin_keeps_its_function_from_being_called(memory, monkeypatch):
    calls, save = [], memory.store.append_step

    @memory.task(retry="0s")
    def order() -> None:
        job = current_job()
        if job.attempt == 1:
            job.step("old", int)
            raise OSError
        # The run first saves a warning that it has skipped a step.
        monkeypatch.setattr(memory.store, "append_step", lambda *args: attempt_of(job).request_stop(SHUTDOWN) or save(*args))
        job.step("new", calls.append, "new")

    job = order.enqueue()
    for _ in range(2):
        memory.run_one()
    assert (calls, job.refresh().row.claim) == ([], 2)


def test_a_run_that_must_stop_saves_no_type_of_a_signal(memory):
    @memory.task
    def order() -> None:
        attempt_of(current_job()).request_stop(SHUTDOWN)
        current_job().receive("paid", int)

    job = order.enqueue()
    memory.run_one()
    assert memory.store.steps(job.id) == []
