"""When an overdue job is interrupted and abandoned."""

from unittest.mock import Mock

import pytest

from rota._utils.clock import SECOND
from rota.execution.attempt import TIMED_OUT
from rota.model import Again, Failed
from rota.worker.dispatch.timeouts import ALL_BLOCKED_TIMEOUT, Timeouts


async def coroutine():
    pass


def state_after(worker, timeouts, seconds):
    worker.sleep(seconds)
    timeouts.end_overdue()
    worker.sleep(0.001)
    return [type(outcome) for _, outcome in worker.slots.take_outcomes()]


@pytest.mark.parametrize(("options", "outcome"), [({}, Again), ({"at_most_once": True}, Failed)], ids=["plain", "once"])
def test_a_thread_is_abandoned_at_its_timeout_and_not_before(parts, options, outcome):
    worker = parts(timeout=1, **options)
    timeouts, (hung, following) = Timeouts(worker.slots), worker.hold(2)
    worker.slots.start_timer(hung)
    assert (state_after(worker, timeouts, 0.99), hung.stop) == ([], None)
    assert (state_after(worker, timeouts, 0.01), hung.stop, worker.started) == ([outcome], TIMED_OUT, [following])


def in_process():
    pass


@pytest.mark.parametrize("function", [coroutine, in_process])
def test_a_job_that_can_be_interrupted_has_five_seconds_to_stop(parts, function):
    worker = parts(function=function, timeout=1, isolated=function is in_process)
    timeouts, [hung] = Timeouts(worker.slots), worker.hold()
    worker.slots.start_timer(hung)
    assert (state_after(worker, timeouts, 1), hung.interrupted) == ([], True)
    assert [state_after(worker, timeouts, seconds) for seconds in (4.99, 0.01)] == [[], [Again]]


def test_a_job_that_runs_at_most_once_fails_although_the_thread_that_decides_is_stalled(parts, monkeypatch):
    worker = parts(timeout=1, at_most_once=True)
    stall = Mock(side_effect=lambda *_: worker.sleep(1000))
    monkeypatch.setattr("rota.worker.dispatch.timeouts.conclude", stall)
    timeouts, [hung] = Timeouts(worker.slots), worker.hold()
    worker.slots.start_timer(hung)
    assert [state_after(worker, timeouts, seconds) for seconds in (1, 4.99, 0.01)] == [[], [], [Failed]]
    assert stall.called


def test_a_worker_whose_slots_are_all_hung_exits_after_a_minute(parts):
    worker = parts(timeout=1)
    timeouts = Timeouts(worker.slots)
    for hung in worker.hold(2):
        worker.slots.start_timer(hung)
        state_after(worker, timeouts, 1)
    worker.sleep(ALL_BLOCKED_TIMEOUT - 0.1)
    assert timeouts.fatal_reason() is None
    worker.sleep(0.1)
    assert "every slot" in timeouts.fatal_reason()


def test_a_slow_retry_policy_decides_once_for_each_job_while_it_returns_in_time(parts):
    calls = []
    worker = parts(slots=2, timeout=1, retry=lambda *_: calls.append(worker.sleep(4)) or 77)
    timeouts = Timeouts(worker.slots)
    for count in (2, 1):
        for hung in worker.hold(count):
            worker.slots.start_timer(hung)
        for seconds in (1, 1, 5):
            worker.sleep(seconds)
            timeouts.end_overdue()
    assert ([outcome.wait for _, outcome in worker.slots.take_outcomes()], len(calls)) == ([77 * SECOND] * 3, 3)
