"""`Order` replays saved outcomes in their saved order, and lets the task act on each before the next."""

import asyncio
import math
import threading

import pytest

from rota.execution.steps.order import Goal, Order, Waiter

pytestmark = pytest.mark.usefixtures("stopwatch")


def order_of(events, skipped=""):
    return Order({event: (at, math.inf) for at, event in enumerate(events)}, set(skipped))


def waiting(order, event=None, goal=Goal.TURN, flow=None):
    waiter = Waiter(goal, flow or object(), event)
    order.arrive(waiter.flow, event)
    order.add(waiter)
    return waiter


def pass_all(order):
    passed = []
    while (head := order.head()) is not None:
        passed.append(head)
        order.passed(head)
    return "".join(passed)


def test_steps_get_their_turns_in_the_saved_order_whatever_the_order_of_the_calls():
    order = order_of("abc")
    waiters = {event: waiting(order, event) for event in "cab"}
    for event in "abc":
        assert [name for name, waiter in waiters.items() if order.pause(waiter) is None] == [event]
        order.remove(waiters.pop(event))
        order.passed(event)
    assert order.is_replayed


def test_new_outcomes_go_before_the_saved_ones_that_are_left():
    order = order_of("ab")
    order.passed("a")
    assert [order.append("y"), order.append("x")] == ["b", "b"]
    assert pass_all(order) == "yxb"


def test_the_order_is_stalled_only_while_the_next_step_is_not_called_and_no_function_runs():
    order = order_of("ab")
    order.arrive(object(), "b")
    assert order.is_stalled
    order.running += 1
    assert not order.is_stalled
    order.running -= 1
    order.arrive(object(), "a")
    assert not order.is_stalled


def test_skipping_stops_at_a_step_that_has_been_called():
    order = order_of("abcd")
    order.arrive(object(), "c")
    assert order.skip() == ["a", "b"]
    assert pass_all(order) == "cd"


def test_skipped_steps_are_all_expected_again_once_one_of_them_comes():
    order = order_of("abc")
    order.arrive(object(), "c")
    order.skip()
    order.arrive(object(), "b")
    assert pass_all(order) == "abc"


def test_steps_that_an_earlier_run_skipped_hold_up_no_other():
    order = order_of("ab", skipped="a")
    assert order.pause(waiting(order, "b")) is None


def test_a_withdrawn_step_keeps_its_position_for_its_next_call():
    order = order_of("ab")
    order.withdraw("a")
    assert order.head() == "b"
    order.arrive(object(), "a")
    assert pass_all(order) == "ab"


def test_a_withdrawn_skipped_step_is_not_expected_again_when_another_arrives():
    order = order_of("abc", skipped="ab")
    order.arrive(object(), "a")
    order.withdraw("a")
    order.arrive(object(), "b")
    assert pass_all(order) == "bc"


def test_is_before_is_true_only_for_an_event_saved_before_the_position():
    order = order_of("ab")
    assert [order.is_before(event, (1, math.inf)) for event in ("a", "b", "other", None)] == [True, False, False, False]


def test_new_steps_are_woken_once_when_the_replay_is_over():
    order = order_of("a")
    woken = []
    for name in "xy":
        order.add(Waiter(Goal.REPLAYED, object(), wake=lambda name=name: woken.append(name)))
    order.wake()
    assert woken == []
    order.passed("a")
    order.wake()
    assert woken == ["x", "y"]


@pytest.mark.parametrize(("replayed", "seconds"), [(True, 0.025), (False, 0.002)])
def test_a_thread_has_time_to_act_on_an_outcome_before_another_gets_the_next(stopwatch, replayed, seconds):
    order = order_of("b")
    order.hand_to(threading.current_thread(), replayed=replayed)
    waiter = waiting(order, "b")
    assert order.pause(waiter) == pytest.approx(0.002)  # short, because nothing wakes it when the thread ends
    stopwatch.seconds += seconds - 0.0001
    assert order.pause(waiter) == pytest.approx(0.0001)
    stopwatch.seconds += 0.0002
    assert order.pause(waiter) is None


def test_a_thread_does_not_wait_for_itself():
    order = order_of("b")
    flow = threading.current_thread()
    order.hand_to(flow, replayed=True)
    assert order.pause(waiting(order, "b", flow=flow)) is None


@pytest.mark.parametrize("how", ["ends", "calls a step"])
def test_the_pause_is_shorter_once_the_thread_has_ended_or_called_a_step(stopwatch, how):
    order = order_of("b")
    flow = threading.current_thread()
    if how == "ends":
        flow = threading.Thread(target=int)
        flow.start()
        flow.join()
    order.hand_to(flow, replayed=True)
    if how == "calls a step":
        order.arrive(flow, None)
    waiter = waiting(order, "b")
    assert order.pause(waiter) == pytest.approx(0.002)
    stopwatch.seconds += 0.0021
    assert order.pause(waiter) is None


def test_a_thread_gives_a_coroutine_its_whole_pause_although_that_has_called_a_step(stopwatch):
    order = order_of("b")

    async def receive():
        order.hand_to(asyncio.current_task(), replayed=True)
        order.arrive(asyncio.current_task(), None)

    asyncio.run(receive())
    waiter = waiting(order, "b")
    stopwatch.seconds += 0.02
    assert order.pause(waiter) is not None


@pytest.mark.parametrize(("hides", "turns"), [(False, 0), (True, 100)])
def test_coroutines_get_turns_and_no_pause_on_a_loop_that_hides_its_callbacks(monkeypatch, hides, turns):
    if hides:
        monkeypatch.setattr("rota.execution.steps.order.has_ready_callback", lambda *_: None)

    async def pauses():
        order = order_of("b")
        order.hand_to(object(), replayed=True)
        waiter = waiting(order, "b")
        return list(iter(lambda: order.pause(waiter), None))

    assert asyncio.run(pauses()) == [0] * turns


def test_the_wait_that_ended_first_returns_first_once_no_wait_is_checking():
    order = order_of("")
    late, early = waiting(order, goal=Goal.QUIET), waiting(order, goal=Goal.QUIET)
    late.rank, early.rank = (2,), (1,)
    order.looking.add("another")
    assert order.pause(early) is not None
    order.looking.clear()
    assert (order.pause(late) is None, order.pause(early) is None) == (False, True)


def test_a_new_outcome_goes_before_the_first_saved_one_that_is_still_expected():
    order = order_of("abc")
    order.withdraw("a")
    assert order.append("x") == "b"
    assert not order.is_stalled
    assert pass_all(order) == "xbc"


def test_a_saved_step_that_gets_a_new_outcome_no_longer_belongs_to_the_replay():
    order = order_of("a")
    order.passed("a")
    order.append("a")
    assert order.is_replayed


def test_a_withdrawn_step_must_be_called_again():
    order = order_of("ab")
    order.arrive(object(), "a")
    order.withdraw("a")
    order.withdraw("a")
    order.passed("unknown")
    assert (order.is_replayed, order.skip(), order.is_replayed, order.is_stalled) == (False, ["b"], True, False)


def test_skipped_events_are_expected_again_once_one_of_them_has_passed():
    order = order_of("ab", skipped="ab")
    order.passed("b")
    assert pass_all(order) == "a"


def test_the_time_for_a_missing_step_restarts_when_another_becomes_the_next(stopwatch):
    order = order_of("abcd", skipped="a")
    restarts = []
    for change in (lambda: order.passed("d"), lambda: order.passed("b"), lambda: order.arrive(object(), "a")):
        stopwatch.seconds += 1
        change()
        restarts.append(order.moved_at == stopwatch.seconds)
    assert restarts == [False, True, True]


def test_a_step_is_woken_when_its_turn_comes():
    order = order_of("ab")
    woken = []
    waiting(order, "b").wake = lambda: woken.append("b")
    order.passed("a")
    assert woken == ["b"]


def test_the_next_wait_is_woken_when_the_previous_one_is_removed():
    order = order_of("")
    woken = []
    first, second = waiting(order, goal=Goal.QUIET), waiting(order, goal=Goal.QUIET)
    first.rank, second.rank, second.wake = (1,), (2,), lambda: woken.append("second")
    order.remove(first)
    assert (woken, order.pause(second)) == (["second"], None)


def test_new_steps_begin_only_when_the_task_has_had_time_to_act_on_the_last_saved_outcome(stopwatch):
    order = order_of("a")
    woken = []
    first, second = waiting(order, goal=Goal.REPLAYED), waiting(order, goal=Goal.REPLAYED)
    second.wake = lambda: woken.append("second")
    order.hand_to(threading.current_thread(), replayed=True)
    order.passed("a")
    assert (order.pause(first), order.pause(second), woken) == (pytest.approx(0.002), 1, [])
    stopwatch.seconds += 0.03
    assert order.pause(first) is None
    order.remove(first)
    assert (woken[-1:], order.pause(second)) == (["second"], None)


def test_a_new_step_does_not_take_the_turn_of_a_saved_one():
    order = order_of("ab")
    new, saved = waiting(order, goal=Goal.REPLAYED), waiting(order, "b", flow=threading.current_thread())
    order.hand_to(saved.flow, replayed=True)
    order.passed("a")
    assert (order.pause(new), order.pause(saved)) == (1, None)
