"""What one run records about its concurrent steps, and what the next one waits for."""

import asyncio

import pytest

from rota import current_job
from rota.execution.attempt import SHUTDOWN
from rota.model.control import Suspend
from rota.rules.steps.replay import TOP, began

pytestmark = pytest.mark.usefixtures("stopwatch")


def waits(coroutine):
    """Return whether the coroutine goes to sleep. Time stands still, so nothing would end that."""

    async def watch():
        task = asyncio.create_task(coroutine)
        for _ in range(300):  # a waiter first yields to the job's other coroutines, up to 100 times
            await asyncio.sleep(0)
        if task.done():
            task.result()
        return not task.done()

    return asyncio.run(watch())


def after(parts, steps):
    """Return the replay of a run that has completed these steps, each in another asyncio task."""
    first = parts()
    for step in steps:
        first.complete(step)
    return parts(first)


def test_an_outcome_is_held_until_the_steps_that_had_begun_before_it_are_called(parts):
    first = parts()
    with first.running(first.call("slow")):
        first.complete("fast")
    second = parts(first)
    fast = second.call("fast")
    assert waits(second.replay.turn(fast))
    second.call("slow")
    assert not waits(second.replay.turn(fast))


def test_a_beginning_is_recorded_once(parts):
    first = parts()
    with first.running(first.call("slow")):
        first.complete("fast")
    second = parts(first)
    with second.running(second.call("slow")):
        second.replay.leave(second.call("fast"))
        second.complete("new")
    assert [name for name, _, _ in second.journal.unwritten()] == ["new"]


def test_steps_from_before_the_run_was_concurrent_get_no_beginning(parts):
    first = parts()
    first.complete("alone", first.attempt.thread_or_task)
    first.complete("other")
    assert began("alone", 0) not in parts(first).journal.replay_state.events[TOP]


def test_a_new_step_waits_for_the_saved_ones(parts):
    run = after(parts, "a")
    assert waits(run.replay.before_new(run.call("new")))


@pytest.mark.parametrize("saved_after_the_failure", [False, True])
def test_a_step_after_a_retried_one_overtakes_only_the_steps_of_the_failed_run(parts, saved_after_the_failure):
    first = parts()
    error = OSError()
    with first.running(flaky := first.call("flaky")):
        pass
    first.errors.raised(flaky, error)
    first.replay.leave(flaky)
    if not saved_after_the_failure:
        first.complete("saved")
    first.journal.flush()
    assert first.errors.forget_uncaught(error)
    if saved_after_the_failure:
        first.complete("saved")
    second = parts(first)
    second.replay.leave(second.call("flaky"))
    assert waits(second.replay.before_new(second.call("new"))) == saved_after_the_failure


def test_a_replayed_error_lets_no_new_step_overtake(parts):
    first = parts()
    error = OSError()
    for step, raised in (("caught", KeyError()), ("flaky", error)):
        with first.running(call := first.call(step)):
            pass
        first.errors.raised(call, raised)
        first.replay.leave(call)
        if step == "caught":
            first.errors.note(call)
    first.journal.flush()
    assert first.errors.forget_uncaught(error)
    second = parts(first)
    second.replay.leave(second.call("caught"))
    assert waits(second.replay.before_new(second.call("new")))


@pytest.mark.parametrize(("idle", "skips"), [(4.9, False), (5.1, True)])
def test_the_wait_for_a_missing_step_counts_from_the_end_of_the_last_function(parts, stopwatch, monkeypatch, idle, skips):
    run = after(parts, "ab")
    sleeps = []

    async def sleep(_seconds):
        sleeps.append(stopwatch.seconds)
        if len(sleeps) > 1:
            await asyncio.Event().wait()
        with run.running(run.call("long")):
            stopwatch.seconds += 100
        stopwatch.seconds += idle

    monkeypatch.setattr("rota.execution.steps.run.interruptible_sleep", lambda: (sleep, lambda: None))
    assert waits(run.replay.turn(run.call("b"))) != skips
    assert run.journal.has_warning == skips


def test_the_timeout_grows_with_the_longest_run(parts, stopwatch):
    first = parts()
    stopwatch.seconds += 10
    first.complete("a")
    second = parts(first)
    assert second.replay.timeout == 5 + 2 * 10
    second.replay.leave(second.call("a"))
    with second.running(second.call("slow")):
        second.complete("b")
    assert second.replay.timeout == 5 + 2 * 10


def test_the_scope_of_a_nested_step_is_recorded_once(parts):
    first = parts()
    first.call("inner", first.attempt.thread_or_task, outer := first.call("outer", first.attempt.thread_or_task))
    second = parts(first)
    assert second.journal.replay_state.inside == {first.call("inner", first.attempt.thread_or_task).ended: outer.ended}
    second.call("inner", second.attempt.thread_or_task, second.call("outer", second.attempt.thread_or_task))
    assert second.journal.unwritten() == []


@pytest.mark.parametrize("end", [None, "suspension", "shutdown"])
def test_a_suspended_or_stopped_run_reports_no_skipped_steps(parts, end):
    run = after(parts, "a")
    if end == "suspension":
        run.run.suspension = Suspend(0, "sleeps")
    elif end == "shutdown":
        run.attempt.request_stop(SHUTDOWN)
    run.replay.check_skipped(TOP, "returned")
    assert (run.journal.has_warning, run.journal.replay_state.skipped) == ((False, set()) if end else (True, {"a"}))


@pytest.mark.parametrize("may_return", [False, True])
def test_a_cancelled_wait_hands_no_outcome_to_the_task(parts, may_return):
    run = after(parts, "ab")
    a, b = run.call("a"), run.call("b")
    run.replay.leave(a, may_return=may_return)
    assert waits(run.replay.turn(b)) != may_return


def test_a_strict_task_that_skips_a_saved_step_fails_before_it_calls_a_new_one(memory):
    calls = []

    @memory.task(strict_steps=True, retry="0s")
    def order() -> None:
        name = f"charge {current_job().attempt}"
        current_job().step(name, calls.append, name)
        raise OSError

    job = order.enqueue()
    memory.drain()
    assert (job.refresh().status, calls) == ("failed", ["charge 1"])
