"""Which errors of steps are saved for good, which are forgotten, and how they are replayed."""

import asyncio
import sys
import threading
from contextlib import suppress

import pytest
from msgspec.structs import replace

from rota import current_job
from rota.execution.attempt import CANCELLED, SHUTDOWN, TIMED_OUT, Attempt
from rota.execution.steps.run import StepCall
from rota.rules.steps.replay import ended
from rota.tasks.current_job import attempt_of


class DeclinedError(Exception):
    pass


def decline() -> None:
    raise DeclinedError("no funds")


def call_by(flow):
    return StepCall("next", None, blocking=False, flow=flow)


@pytest.mark.parametrize(
    ("caller", "caught"), [("same task", True), ("main", True), ("later task", True), ("sibling", False), ("thread", False)]
)
def test_an_error_is_caught_once_code_that_can_have_seen_it_begins_a_step(parts, caller, caught):
    run = parts()

    async def scenario():
        failing, sibling = (asyncio.create_task(asyncio.sleep(0)) for _ in range(2))
        run.errors.raised(run.call("charge", failing), OSError())
        flows = {
            "same task": failing,
            "main": run.attempt.thread_or_task,
            "sibling": sibling,
            "thread": threading.current_thread(),
        }
        return run.errors.note(call_by(flows.get(caller) or asyncio.create_task(asyncio.sleep(0))))

    assert (asyncio.run(scenario()), ended("charge", 0) in run.journal.saved) == (caught, caught)


def test_an_unread_error_is_written_once_when_the_task_goes_on_and_is_not_caught(parts):
    run = parts()

    async def charge():
        error = OSError()
        run.errors.raised(run.call("charge", asyncio.current_task()), error)
        raise error

    async def scenario():
        await asyncio.wait([task := asyncio.create_task(charge())])
        writes = [run.errors.note(call_by(run.attempt.thread_or_task)) for _ in range(2)]
        task.exception()
        return writes

    assert asyncio.run(scenario()) == [True, False]
    assert ended("charge", 0) not in run.journal.saved


@pytest.mark.parametrize("leaves", [False, True])
def test_an_error_that_a_sibling_may_have_caught_is_forgotten_only_if_it_leaves_the_task(parts, leaves):
    first = parts()
    error = OSError()
    with first.running(call := first.call("charge")):
        first.errors.raised(call, error)
    first.replay.leave(call)  # the task gets the error at its turn
    first.errors.note(call_by(threading.current_thread()))
    first.journal.flush()
    assert first.errors.forget_uncaught(error if leaves else KeyError()) == leaves
    assert (call.ended in parts(first).journal.replay_state.errors) != leaves


def test_each_try_of_a_step_is_saved_under_its_number_and_replayed(clocked, clock):
    tries = iter("abc")
    seen = []

    def charge() -> None:
        raise OSError(next(tries))

    @clocked.task
    def order() -> None:
        for _ in range(3):
            try:
                current_job().step("charge", charge)
            except OSError as error:
                seen.append(str(error))
        current_job().sleep("settle", 1)

    job = order.enqueue()
    clocked.run_one()
    assert [link.name for link in clocked.store.steps(job.id)] == [*(ended("charge", n) for n in range(3)), "settle"]
    clock.forward(2)
    clocked.run_one()
    assert (job.refresh().status, "".join(seen)) == ("succeeded", "abcabc")


def test_a_timeout_that_the_task_handled_is_replayed_without_a_timer(clocked, clock):
    seen = []

    @clocked.task
    async def order() -> None:
        async def hang() -> None:
            timer.reschedule(0)
            await asyncio.Event().wait()

        try:
            async with asyncio.timeout(None) as timer:
                await current_job().astep("quote", hang)
        except TimeoutError:
            seen.append("timeout")
            await current_job().asleep("settle", 1)

    job = order.enqueue()
    clocked.run_one()
    clock.forward(2)
    clocked.run_one()
    assert (job.refresh().status, seen) == ("succeeded", ["timeout", "timeout"])


def test_a_cancelled_step_is_not_saved_as_the_timeout_of_something_else(memory):
    @memory.task
    async def order() -> None:
        async def hang() -> None:
            asyncio.current_task().cancel()
            await asyncio.Event().wait()

        with suppress(asyncio.CancelledError):
            await current_job().astep("quote", hang)
        try:
            raise TimeoutError
        except TimeoutError:
            await current_job().asleep("settle", 60)

    job = order.enqueue()
    memory.run_one()
    saved = {link.name: link.result for link in memory.store.steps(job.id)}[ended("quote", 0)]
    assert ("CancelledError" in saved, "TimeoutError" in saved) == (True, False)


def test_a_saved_error_whose_class_is_no_longer_an_exception_fails_the_job_at_once(clocked, clock, monkeypatch):
    @clocked.task
    def order() -> None:
        with suppress(Exception):
            current_job().step("charge", decline)
        current_job().sleep("settle", 1)

    job = order.enqueue()
    clocked.run_one()
    monkeypatch.setattr(sys.modules[__name__], "DeclinedError", dict)
    clock.forward(2)
    clocked.run_one()
    assert job.refresh().status == "failed"
    assert "from_step='charge'" in job.reason


def test_a_shutdown_uses_no_attempt_although_the_task_raises_a_saved_error(memory):
    @memory.task
    def order() -> None:
        job = current_job()
        try:
            job.step("charge", decline)
        except DeclinedError:
            job.step("refund", int)
            attempt_of(job).request_stop(SHUTDOWN)
            assert job.should_stop
            raise

    job = order.enqueue()
    memory.run_one()
    assert (job.refresh().status.final, job.row.excused) == (False, 1)


def test_the_error_of_a_step_that_saw_a_shutdown_is_not_handed_to_the_task(memory):
    log = []

    def charge() -> None:
        if not log:
            log.append("stopped")
            attempt_of(current_job()).request_stop(SHUTDOWN)
            assert current_job().should_stop
            decline()
        log.append("charged")

    @memory.task
    def order() -> None:
        with suppress(DeclinedError):
            current_job().step("charge", charge)

    job = order.enqueue()
    memory.drain()
    assert (job.refresh().status, log) == ("succeeded", ["stopped", "charged"])


@pytest.mark.parametrize(("reason", "is_final"), [(SHUTDOWN, False), (TIMED_OUT, True), (CANCELLED, True)])
def test_a_last_attempt_resumes_only_after_a_shutdown(memory, parts, reason, is_final):
    attempt = Attempt(replace(parts().run.job, max_attempts=1), memory.task(lambda: None, name="last"))
    attempt.request_stop(reason)
    assert attempt.stops_for_good is is_final


def test_a_run_that_a_step_has_failed_begins_no_wait(memory):
    @memory.task
    def order() -> None:
        current_job().step("charge", int)
        with suppress(BaseException):
            current_job().step("charge", int)
        current_job().sleep("settle", 60)

    job = order.enqueue()
    memory.run_one()
    assert (job.refresh().status, [step.name for step in job.steps()]) == ("failed", ["charge"])


def test_a_suspension_forgets_no_unread_error(clocked, clock):
    calls = []

    def charge() -> None:
        calls.append("charge")
        decline()

    @clocked.task
    async def order() -> None:
        charging = asyncio.create_task(current_job().astep("charge", charge))

        async def settle() -> None:
            await asyncio.wait([charging])
            await current_job().asleep("settle", 1)

        try:
            await asyncio.create_task(settle())
        finally:
            charging.exception()

    job = order.enqueue()
    clocked.run_one()
    clock.forward(2)
    clocked.run_one()
    assert (job.refresh().status, calls) == ("succeeded", ["charge"])


def test_an_error_does_not_free_the_name_of_a_replayed_step(memory):
    @memory.task(retry="0s")
    def order() -> None:
        job = current_job()
        job.step("book", int)
        if job.attempt == 1:
            raise OSError
        with suppress(DeclinedError):
            job.step("charge", decline)
        job.step("book", int)

    job = order.enqueue()
    memory.drain()
    assert "uses the step name 'book' twice" in job.refresh().reason


def test_an_error_that_wraps_a_suspension_inside_a_step_does_not_reach_the_task(clocked, clock):
    def wrapping() -> str:
        try:
            current_job().sleep("inner", "1h")
        except BaseException as error:
            raise ValueError from error
        return "slept"

    @clocked.task(keep_result=True, strict_steps="off")
    def task() -> str:
        try:
            return current_job().step("outer", wrapping)
        except ValueError:
            handled.append(True)
            return "failed"

    handled = []
    job = task.enqueue()
    clocked.drain()
    clock.forward(7200)
    clocked.drain()
    assert (job.refresh().result(), handled) == ("slept", [])
