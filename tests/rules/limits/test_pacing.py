"""A reserved start time is converted to local time so that a job is never early, and a stall is noticed."""

import pytest

from rota._utils.clock import SECOND
from rota.rules.limits.pacing import ClockOffset, Preparations

KNOWN = ClockOffset().after(sent=100.0, store_now=5 * SECOND, received=100.002)


def test_a_reserved_start_is_converted_to_the_latest_possible_local_time() -> None:
    assert KNOWN.window(6 * SECOND, 0.02) == pytest.approx((101.002, 101.022))


def test_a_stall_before_the_reply_does_not_postpone_the_start_times() -> None:
    _, start_by = KNOWN.after(sent=101.0, store_now=6 * SECOND, received=101.3).window(6 * SECOND, 0.02)
    assert start_by < 101.03


def test_a_long_stall_before_the_first_reply_makes_its_jobs_late() -> None:
    start_at, start_by = ClockOffset().after(sent=100.0, store_now=5 * SECOND, received=103.0).window(5 * SECOND, 0.02)
    assert start_by < start_at


@pytest.mark.parametrize("step", [-3600, 3600])
def test_the_clock_offset_follows_a_step_of_the_stores_clock(step: int) -> None:
    now = (6 + step) * SECOND
    assert KNOWN.after(sent=101.0, store_now=now, received=101.002).window(now, 0.02) == pytest.approx((101.002, 101.022))


def test_a_job_gets_its_slot_early_enough_for_its_usual_preparation() -> None:
    assert Preparations().after(0.0, 0.25).after(1.0, 1.25).lead == 0.49


def test_one_stall_does_not_raise_the_preparation_lead_however_many_jobs_it_delays() -> None:
    waits = Preparations()
    for began in range(8):
        waits = waits.after(began, 10.0)
    assert waits.lead == 0


def test_the_bounds_of_the_clock_offset_widen_with_clock_drift() -> None:
    later = KNOWN.after(sent=199.0, store_now=105 * SECOND, received=201.002)
    assert (later.low, later.high) == pytest.approx((95 - 0.101, 95.002 + 0.101), abs=1e-5)


def test_consecutive_preparations_are_each_recorded_with_their_own_duration() -> None:
    assert Preparations().after(4.0, 4.25).after(4.25, 4.75).waits == (0.0, 0.0, 0.25, 0.5)
