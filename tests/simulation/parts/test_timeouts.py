"""When an overdue job is interrupted and abandoned."""

from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from rota._utils.clock import SECOND
from rota.execution.attempt import CANCELLED, TIMED_OUT
from rota.execution.attempt_error import StepTimeout
from rota.execution.batches.call import BatchCall
from rota.model import SUCCEEDED, Again, Failed, Snoozed
from rota.worker.dispatch.bounded_fetcher import BoundedFetcher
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
    timeouts = Timeouts(worker.slots)
    hung, following = worker.hold(2)
    worker.slots.start_timer(hung)
    assert (state_after(worker, timeouts, 0.99), hung.stop) == ([], None)
    assert (state_after(worker, timeouts, 0.01), hung.stop, worker.started) == ([outcome], TIMED_OUT, [following])


def in_process():
    pass


@pytest.mark.parametrize(("function", "grace"), [(coroutine, 5), (in_process, 30)])
def test_a_job_that_can_be_interrupted_has_some_seconds_to_stop(parts, function, grace):
    worker = parts(function=function, timeout=1, isolated=function is in_process)
    timeouts = Timeouts(worker.slots)
    [hung] = worker.hold()
    worker.slots.start_timer(hung)
    assert (state_after(worker, timeouts, 1), hung.interrupted) == ([], True)
    assert [state_after(worker, timeouts, seconds) for seconds in (grace - 0.01, 0.01)] == [[], [Again]]


def test_a_job_that_is_cancelled_just_before_its_timeout_still_has_those_seconds(parts):
    worker = parts(function=coroutine, timeout=1)
    timeouts = Timeouts(worker.slots)
    [hung] = worker.hold()
    worker.slots.start_timer(hung)
    hung.interrupt(CANCELLED)
    assert [len(state_after(worker, timeouts, seconds)) for seconds in (1, 4.99, 0.01)] == [0, 0, 1]


def test_a_job_that_runs_at_most_once_fails_although_the_thread_that_decides_is_stalled(parts, monkeypatch):
    worker = parts(timeout=1, at_most_once=True)
    stall = Mock(side_effect=lambda *_: worker.sleep(1000))
    monkeypatch.setattr("rota.worker.dispatch.timeouts.conclude", stall)
    timeouts = Timeouts(worker.slots)
    [hung] = worker.hold()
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


def hold_in_sequence(worker):
    """Return a started attempt of a job in a sequence."""
    [attempt] = worker.hold()
    attempt.job = replace(attempt.job, sequence="account")
    worker.slots.start_timer(attempt)
    return attempt


@pytest.mark.parametrize(("timeout", "limit"), [(1, 60), (90, 90)])
def test_a_sequence_waits_for_the_longer_of_the_timeout_and_a_minute(parts, caplog, timeout, limit):
    worker = parts(timeout=timeout)
    timeouts = Timeouts(worker.slots)
    hung = hold_in_sequence(worker)
    following = worker.hold()
    assert (state_after(worker, timeouts, timeout), worker.started) == ([], following)
    assert (state_after(worker, timeouts, limit - 0.1), hung in worker.slots.unrecorded()) == ([], True)
    assert (state_after(worker, timeouts, 0.1), worker.slots.timed) == ([Again], set())
    assert f"later jobs have waited for {limit} s" in caplog.text


def test_the_timeout_of_a_step_sets_the_limit_of_the_wait(parts):
    worker = parts()
    timeouts = Timeouts(worker.slots)
    hung = hold_in_sequence(worker)
    hung.time_out(StepTimeout("the step timed out", is_saved=True, timeout=90 * SECOND))
    assert [state_after(worker, timeouts, seconds) for seconds in (0, 89.9, 0.1)] == [[], [], [Snoozed]]


def test_a_shutdown_ends_the_wait_at_its_deadline_with_the_timeout(parts, caplog):
    worker = parts(timeout=1)
    timeouts = Timeouts(worker.slots)
    hold_in_sequence(worker)
    state_after(worker, timeouts, 1)
    worker.shutdown.begin(5)
    for seconds, outcomes in (4.9, []), (0.1, [Again]):
        worker.sleep(seconds)
        worker.shutdown.step()
        assert state_after(worker, timeouts, 0) == outcomes
    assert "but the worker shuts down" in caplog.text


def test_a_call_with_a_debounced_item_waits_and_its_late_results_count_for_no_item(parts):
    worker = parts(timeout=1)
    timeouts = Timeouts(worker.slots)
    [leader] = worker.hold()
    [item] = worker.claim()
    item.job = replace(item.job, debounce_key="document")
    call = BatchCall(leader)
    call.others.append(item)
    worker.slots.attach(call, [])
    worker.slots.start_timer(leader)
    assert (state_after(worker, timeouts, 1), worker.slots.unrecorded()) == ([], [leader, item])
    call.outcomes[item.job.id] = SUCCEEDED
    worker.slots.end(leader, SUCCEEDED)
    assert state_after(worker, timeouts, 0.1) == [Again, Again]


def test_a_job_that_waits_for_its_thread_frees_the_slot_of_its_queue(parts):
    worker = parts(slots=2, timeout=1)
    worker.slots.queue_slots, worker.slots.prefetch = {"default": 1}, 0
    sources = (worker.app, worker.slots, worker.registration, worker.poller, worker.shutdown, worker.hooks, worker.requests)
    fetcher = BoundedFetcher(*sources, list)
    first, second = (replace(attempt.job, sequence=attempt.job.id) for attempt in worker.claim(2))
    fetcher.begin([first], worker.id, {})
    worker.slots.start_timer(fetcher.own_attempt)
    assert state_after(worker, Timeouts(worker.slots), 1) == []
    assert fetcher.begin([second], worker.id, {}) == []
