"""`Branches` holds a wait while other branches go on, and decides when and until when the job is suspended."""

import asyncio
import math
import threading
import types
from contextlib import nullcontext

import pytest

from rota._utils.clock import SECOND
from rota.errors import StoreUnavailable
from rota.execution.attempt import TIMED_OUT
from rota.execution.steps.branches import Branches
from rota.execution.steps.run import StepCall
from rota.model.control import Halt, Suspend

HOUR = 3600


def sleep(seconds):
    return Suspend(round(seconds * SECOND), "sleeps")


def signal():
    return Suspend(0, "waits for a signal", parked=True, listens=True)


def outage():
    suspend = sleep(5)
    suspend.__cause__ = StoreUnavailable("down")
    return suspend


class Flow:
    """Stands for an asyncio task."""

    def get_loop(self):
        return self

    def call_soon_threadsafe(self, *args, context): ...


class CancelledFlow(Flow):
    def cancelling(self):
        return 1


def pause(coroutine):
    """Run a coroutine of `Branches` to its next pause. Return its seconds, or `None` if the coroutine has returned."""
    try:
        return coroutine.send(None)
    except StopIteration:
        return None


class Job:
    """One run with concurrent branches, whose pauses the test ends."""

    def __init__(self, parts, stopwatch):
        self.parts, self.run, self.stopwatch = parts, parts.run, stopwatch
        self.branches = Branches(parts.run, parts.journal, parts.replay, parts.errors)
        self.woken, self.coroutines = [], []
        self.run.pause_while, self.run.now = self.pause_while, lambda: round(stopwatch.seconds * SECOND)

    @types.coroutine
    def pause_while(self, call, pause):
        while (seconds := pause(lambda: self.woken.append(call.step))) is not None:
            yield seconds

    def enter(self, step, flow=None, outer=None):
        self.branches.enter(call := self.parts.call(step, flow or Flow(), outer))
        return call

    def start(self, coroutine):
        self.coroutines.append(coroutine)
        return coroutine

    def park(self, step, suspend, **options):
        async def wait(call):
            try:
                await self.branches.park(call, suspend)
            finally:
                self.branches.leave(call)

        return self.start(wait(self.enter(step, **options)))

    def seconds_held(self, step, suspend, **options):
        """Return for how long a wait that is never over stays pending, before it suspends the job."""
        call = self.enter(step, **options)
        began = self.stopwatch.seconds
        with pytest.raises(Suspend):
            for _ in range(1000):
                parked = self.start(self.branches.park(call, suspend))
                while (seconds := pause(parked)) is not None:
                    self.stopwatch.seconds += seconds + 1e-6
        return self.stopwatch.seconds - began

    def end(self, *, has_failed):
        self.run.has_ended = True
        return self.start(self.branches.end(StepCall("", None, blocking=True), has_failed=has_failed))

    @property
    def warnings(self):
        return [text for _, text, _ in self.parts.journal.unwritten() if "message" in text]

    @property
    def suspension(self):
        last = self.branches.last_halt()
        return last.wait / SECOND, last.parked, last.listens


@pytest.fixture
def begin(parts, stopwatch):
    jobs = []
    yield lambda earlier=None: jobs.append(Job(parts(earlier and earlier.parts), stopwatch)) or jobs[-1]
    for coroutine in (each for job in jobs for each in job.coroutines):
        coroutine.close()


@pytest.fixture
def job(begin):
    return begin()


def test_a_wait_without_other_branches_suspends_at_once(job):
    assert job.seconds_held("wait", signal(), flow=job.run.attempt.thread_or_task) == 0


@pytest.mark.parametrize(("timeout", "held"), [(None, 60), (1000, 60), (20, 18)])
@pytest.mark.slow(unless="20-18")
def test_a_busy_branch_holds_a_wait_for_a_minute_or_until_shortly_before_the_timeout(job, timeout, held):
    job.run.attempt.deadline = timeout and job.stopwatch.seconds + timeout
    job.run.attempt.thread_or_task = threading.current_thread()
    assert job.seconds_held("wait", signal()) == pytest.approx(held, abs=0.11)
    assert ["busy outside steps" in each for each in job.warnings] == [True]


def test_a_wait_is_held_for_a_saved_step_that_the_task_has_yet_to_call(begin):
    (first := begin()).parts.complete("saved")
    job = begin(first)
    assert job.seconds_held("wait", signal()) == pytest.approx(job.parts.replay.timeout, abs=0.001)


@pytest.mark.parametrize(("timeout", "held"), [(None, 600), (100, 90), (4, 3), (1, 0.5)])
def test_a_step_that_the_task_has_cancelled_holds_a_wait_until_shortly_before_the_timeout(job, timeout, held):
    job.run.attempt.deadline = timeout and job.stopwatch.seconds + timeout
    job.enter("endless", CancelledFlow())
    assert job.seconds_held("wait", signal()) == pytest.approx(held, abs=0.001)
    assert pause(job.end(has_failed=False)) is None
    assert ["without waiting for the step 'endless'" in each for each in job.warnings] == [True]


def test_a_step_is_not_given_up_for_a_brief_cancellation_as_by_a_timeout_inside_it(job):
    job.enter("long", flow := Flow())
    began = job.stopwatch.seconds
    job.stopwatch.seconds += HOUR
    assert job.branches._stops.linger(began) == math.inf
    flow.cancelling = lambda: 1
    assert job.branches._stops.linger(began) == pytest.approx(600)


def test_the_time_for_running_steps_counts_from_the_last_one_that_ended(job):
    _, short = job.enter("endless"), job.enter("short")
    ending = job.end(has_failed=True)
    job.stopwatch.seconds += 599
    job.branches.leave(short)
    job.stopwatch.seconds += 599
    assert pause(ending) is not None
    job.stopwatch.seconds += 2
    assert pause(ending) is None


@pytest.mark.parametrize("fields", [{"interrupted": True, "stop": TIMED_OUT}, {"ended": 1}])
def test_an_attempt_that_has_timed_out_or_ended_does_not_wait_for_a_thread(job, fields):
    job.enter("endless", threading.Thread())
    ending = job.end(has_failed=True)
    assert pause(ending) is not None
    for field, value in fields.items():
        setattr(job.run.attempt, field, value)
    assert (pause(ending), job.warnings) == (None, [])


def test_a_step_counts_as_running_unless_a_wait_inside_it_is_parked(job):
    outer = job.enter("outer")
    calls = [job.enter(name, outer=outer) for name in "ab"]
    waits = [job.start(job.branches.park(call, signal())) for call in calls]
    for wait in waits:
        pause(wait)
    for wait, call, is_running in zip(waits, calls, (False, True), strict=True):
        wait.close()
        job.branches.leave(call)
        assert (pause(job.end(has_failed=True)) is not None) == is_running


@pytest.mark.parametrize(("suspends", "seconds"), [([sleep(0.3), sleep(0.7), signal()], 0.3), ([signal(), sleep(HOUR)], 1)])
def test_all_waits_check_again_together_when_the_first_may_be_over(job, suspends, seconds):
    job.enter("endless")
    waits = [job.park(f"wait {number}", suspend) for number, suspend in enumerate(suspends)]
    for wait in waits:
        pause(wait)
    assert pause(waits[0]) == pytest.approx(seconds)
    job.stopwatch.seconds += seconds + 0.001
    job.woken.clear()
    assert pause(waits[-1]) is not None
    assert [pause(wait) for wait in waits] == [None] * len(waits)
    assert len(set(job.woken)) == len(waits)
    assert pause(job.park("again", signal())) == pytest.approx(1)


def test_a_cancelled_wait_does_not_delay_the_check_of_another(job):
    job.enter("endless")
    short, cancelled = job.park("short", sleep(0.3)), job.park("cancelled", signal())
    pause(short)
    pause(cancelled)
    cancelled.close()
    assert pause(short) == pytest.approx(0.3)


def test_the_first_wait_is_woken_by_all_that_can_change_its_decision(job):
    step = job.enter("step")
    first = job.park("first", signal())
    second = job.park("second", signal())
    pause(first)
    for change, woken in [
        (lambda: pause(second), "first"),
        (lambda: job.branches.leave(step), "first"),
        (first.close, "second"),
        (lambda: job.branches.suspend(step, sleep(1)), "second"),
        (job.branches.close, "second"),
    ]:
        job.woken.clear()
        change()
        assert set(job.woken) == {woken}


def test_a_wait_that_parked_alone_checks_again_when_another_branch_appears(job):
    job.enter("step", job.run.attempt.thread_or_task)
    wait = job.park("wait", signal(), flow=job.run.attempt.thread_or_task)
    assert pause(wait) is not None
    job.enter("company")
    assert pause(wait) is None


@pytest.mark.parametrize(
    ("suspends", "suspension"),
    [
        ([sleep(2 * HOUR), sleep(HOUR), sleep(3 * HOUR)], (HOUR - 0.5, False, False)),
        ([signal(), sleep(HOUR)], (HOUR - 0.5, False, True)),
        ([Suspend(0, "gathers", parked=True), signal()], (0, True, True)),
        ([sleep(HOUR), sleep(0.4)], (0, False, False)),
    ],
)
def test_the_job_is_suspended_until_the_earliest_of_its_waits(job, suspends, suspension):
    waits = [job.park(f"wait {number}", suspend) for number, suspend in enumerate(suspends)]
    for wait in waits:
        pause(wait)
    assert pause(waits[0]) == 0  # it looks at the branches twice
    job.stopwatch.seconds += 0.1
    job.woken.clear()
    for wait, suspend in zip(waits, suspends, strict=True):
        with pytest.raises(Suspend) as raised:
            pause(wait)
        assert raised.value is suspend
    job.stopwatch.seconds += 0.4
    assert (job.suspension, len(set(job.woken))) == (suspension, len(waits))


@pytest.mark.parametrize("parks", ["before", "after"])
def test_the_job_wakes_for_a_wait_that_the_task_cancels_because_another_has_suspended_it(job, parks):
    job.enter("endless")
    wait = job.park("short", sleep(HOUR))
    other = job.enter("long")
    actions = [lambda: pause(wait), lambda: job.branches.suspend(other, sleep(2 * HOUR))]
    for action in actions if parks == "before" else reversed(actions):
        action()
    wait.close()
    assert job.suspension == (HOUR, False, False)


def test_a_suspension_that_passes_through_an_outer_step_keeps_its_time(job):
    outer = job.enter("outer")
    suspend = sleep(HOUR)
    job.branches.suspend(job.enter("inner", outer=outer), suspend)
    job.stopwatch.seconds += 60
    job.branches.suspend(outer, suspend)
    assert job.suspension == (HOUR - 60, False, False)


def test_an_outage_ends_the_run_with_its_cause(job):
    job.branches.suspend(job.enter("step"), suspend := outage())
    job.branches.suspend(job.enter("wait"), sleep(1))
    assert job.branches.last_halt() is suspend


def test_a_stopped_run_ends_its_waits_with_the_same_halt(job):
    step = job.enter("step")
    wait = job.park("wait", sleep(0.5))
    pause(wait)
    job.run.stopped = Halt("the claim is lost")
    job.stopwatch.seconds += 2
    assert pause(wait) == 1  # it does not look again, but lets the step finish
    job.branches.leave(step)
    with pytest.raises(Halt):
        pause(wait)
    assert (job.branches.last_halt(), job.run.suspension) == (job.run.stopped, None)


def test_a_task_that_has_returned_waits_for_nothing_that_it_left_behind(job):
    step, call = job.enter("step"), job.enter("wait")
    pause(wait := job.start(job.branches.park(call, signal())))
    assert pause(job.end(has_failed=False)) is None
    job.branches.leave(step)
    job.stopwatch.seconds += 0.5
    assert pause(wait) is not None
    job.branches.close()
    with pytest.raises(Suspend) as raised:
        pause(wait)
    job.branches.suspend(call, raised.value)
    assert job.branches.last_halt() is None
    job.branches.suspend(call, outage(), at_end=True)
    assert job.branches.last_halt() is not None


def test_a_suspended_run_waits_for_its_steps_and_for_the_waits_that_follow_them(job):
    step = job.enter("step")
    job.branches.suspend(job.enter("long"), sleep(2 * HOUR))
    assert pause(job.end(has_failed=False)) is not None
    job.branches.suspend(step, sleep(HOUR))
    assert job.suspension == (HOUR, False, False)


@pytest.mark.parametrize(("has_failed", "suspends", "held"), [(True, False, True), (True, True, False), (False, False, False)])
def test_after_the_tasks_own_error_only_steps_inside_running_ones_begin(job, has_failed, suspends, held):
    outer = job.enter("outer")
    if suspends:
        job.branches.suspend(job.enter("wait"), signal())
    pause(job.end(has_failed=has_failed))
    assert pause(job.start(job.branches.admit(job.enter("inner", outer=outer)))) is None
    assert (pause(job.start(job.branches.admit(job.enter("next")))) is not None) == held


@pytest.mark.parametrize(("caller", "is_new", "raises"), [("main", True, True), ("main", False, False), ("other", True, False)])
def test_the_main_thread_begins_no_wait_after_a_suspension_that_it_has_not_read(job, caller, is_new, raises):
    job.run.attempt.thread_or_task = threading.current_thread()
    job.branches.suspend(job.enter("first", unread := Flow()), sleep(HOUR))
    unread._log_traceback = True
    job.stopwatch.seconds += HOUR
    call = job.enter("second", job.run.attempt.thread_or_task if caller == "main" else threading.Thread())
    with pytest.raises(Suspend) if raises else nullcontext():
        job.branches.check_may_wait(call, is_new=is_new)


@pytest.mark.parametrize(
    ("halt", "caller", "runs_again"),
    [
        (signal, "sibling", True),
        (lambda: sleep(HOUR), "sibling", True),
        (lambda: sleep(0), "sibling", False),
        (outage, "sibling", False),
        (signal, "waiter", False),
    ],
)
def test_a_step_that_comes_too_late_gets_another_run_only_if_a_wait_of_another_branch_holds_it_up(
    job, halt, caller, runs_again
):
    flows = {name: threading.Thread() for name in ("sibling", "waiter", "main")}
    job.run.attempt.thread_or_task = flows["main"]
    job.branches.suspend(job.enter("wait", flows["waiter"]), suspend := halt())
    with pytest.raises(Suspend):
        job.branches.refuse(job.enter("late", flows[caller]), suspend)
    is_expected = any("late" in text for _, text, _ in job.parts.journal.unwritten())
    assert ("too late" in str(job.branches.last_halt()), is_expected, job.warnings) == (runs_again, runs_again, [])


def test_a_step_that_comes_after_the_end_of_the_run_gets_a_warning(job):
    job.branches.suspend(job.enter("wait", threading.Thread()), suspend := signal())
    job.branches.close()
    with pytest.raises(Suspend):
        job.branches.refuse(job.enter("late", threading.Thread()), suspend)
    assert (job.suspension, len(job.warnings)) == ((0, True, True), 1)


def test_code_that_handles_a_suspension_neither_waits_again_nor_gets_another_run(job):
    job.branches.suspend(job.enter("wait", threading.Thread()), suspend := signal())
    call = job.enter("clean up", threading.Thread())
    try:
        raise suspend
    except Suspend:
        with pytest.raises(Suspend):
            job.branches.check_may_wait(call, is_new=False)
        with pytest.raises(Suspend):
            job.branches.refuse(call, suspend)
    assert job.suspension == (0, True, True)


@pytest.mark.parametrize(("waits_for_it", "runs_again"), [(True, False), (False, True)])
def test_a_late_step_is_a_reaction_to_the_suspension_if_its_branch_was_waiting_for_the_wait(job, waits_for_it, runs_again):
    suspend = signal()

    async def wait():
        job.branches.suspend(job.enter("wait", asyncio.current_task()), suspend)
        raise suspend

    async def main():
        job.run.attempt.thread_or_task = asyncio.current_task()
        waiting = asyncio.create_task(wait())
        await (asyncio.wait([waiting]) if waits_for_it else asyncio.sleep(0))
        with pytest.raises(Suspend):
            job.branches.refuse(job.enter("late", asyncio.current_task()), suspend)
        waiting.exception()

    asyncio.run(main())
    assert ("too late" in str(job.branches.last_halt())) == runs_again
