"""A worker's prefetch follows from how fast it finishes jobs."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from rota.rules.workers.prefetch import (
    MAX_PREFETCH,
    MAX_PREFETCH_SIZE,
    MeanDuration,
    Prefetch,
    count_starting_in_time,
)


def settled(slots: int, rate: float) -> Prefetch:
    """The pace of a worker that has ended jobs at this rate for long."""
    pace = Prefetch(slots)
    for _ in range(60):
        pace = pace.after(round(rate), 1.0)
    return pace


def test_a_worker_of_slow_jobs_claims_no_more_than_it_has_slots() -> None:
    pace = settled(8, rate=40)
    assert pace.target == 8
    assert [pace.claim_size(in_flight) for in_flight in (0, 5, 8)] == [8, 3, 0]


def test_a_worker_of_quick_jobs_prefetches_what_it_ends_in_the_window() -> None:
    assert settled(8, rate=10_000).target == 8 + 200


def test_no_worker_prefetches_without_bound() -> None:
    assert settled(8, rate=10_000_000).target == 8 + MAX_PREFETCH


def test_the_first_claims_are_small_and_grow_fast() -> None:
    pace = Prefetch(8)
    targets = []
    for _ in range(5):
        pace = pace.after(50_000, 1.0)
        targets.append(pace.target)
    assert targets == [64, 512, 8 + MAX_PREFETCH, 8 + MAX_PREFETCH, 8 + MAX_PREFETCH]


def test_a_worker_whose_jobs_became_slow_soon_claims_less() -> None:
    pace = settled(8, rate=50_000)
    for _ in range(12):
        pace = pace.after(8, 1.0)
    assert pace.target == 8


def test_a_free_slot_is_filled_at_once() -> None:
    assert settled(8, rate=10_000).claim_size(in_flight=7) > 0


def test_a_worker_with_enough_prefetched_jobs_does_not_make_small_claims() -> None:
    pace = settled(8, rate=10_000)
    assert pace.claim_size(in_flight=pace.target // 2 + 1) == 0
    assert pace.claim_size(in_flight=pace.target // 2) == pace.target - pace.target // 2


@pytest.mark.parametrize(("waiting", "at"), [(0, 1), (1, 1), (10, 5), (500, 250)])
def test_outcomes_are_written_at_once_when_nothing_waits_for_a_slot(waiting: int, at: int) -> None:
    assert Prefetch(8).notify_after(waiting) == at


def test_an_empty_interval_changes_no_estimate() -> None:
    pace = settled(8, rate=100)
    assert pace.after(5, 0.0) == pace


def test_a_worker_prefetches_fewer_jobs_if_their_payloads_are_large() -> None:
    pace = settled(8, rate=50_000).with_payloads(8 * 1_000_000, jobs=8)
    assert pace.claim_size(0) == 5
    assert pace.claim_size(in_flight=8 + MAX_PREFETCH_SIZE // 1_000_000) == 0
    assert pace.after(100, 1.0).claim_size(0) <= 8 + MAX_PREFETCH_SIZE / 1_000_000


def test_large_jobs_are_noticed_at_once_and_forgotten_gradually() -> None:
    pace = settled(8, rate=50_000).with_payloads(100, jobs=10).with_payloads(8_000_000, jobs=8)
    assert pace.payload_size == 1_000_000
    for _ in range(20):
        pace = pace.with_payloads(100, jobs=10)
    assert pace.claim_size(0) == settled(8, rate=50_000).claim_size(0)


def test_payloads_of_usual_size_do_not_reduce_the_prefetch() -> None:
    pace = settled(8, rate=10_000)
    assert pace.with_payloads(100 * 500, jobs=500).claim_size(0) == pace.claim_size(0)


def test_a_worker_that_has_just_claimed_slow_jobs_does_not_prefetch_whatever_its_rate() -> None:
    assert replace(settled(8, rate=50_000), job_seconds=0.5).claim_size(in_flight=5) == 3


def test_one_long_job_does_not_make_a_quick_task_slow() -> None:
    assert MeanDuration().after(0.001, jobs=1000).after(3600, jobs=1).seconds < 0.02


@pytest.mark.parametrize(
    ("running", "waiting", "count"),
    [
        ([0.5, 0.5], [0.001] * 10, 0),
        ([60.0, 0.0], [0.001] * 10, 10),
        ([-60.0, 0.0], [0.25] * 10, 4),
        ([0.0, 0.0], [0.0, 0.0, 9.0, 0.0, 9.0, 0.0], 5),
    ],
)
def test_a_job_starts_in_time_unless_the_jobs_before_it_fill_every_slot(
    running: list[float], waiting: list[float], count: int
) -> None:
    assert count_starting_in_time(2, running, waiting) == count


@pytest.mark.parametrize(("round_trip", "prefetched"), [(0.0001, 20), (0.005, 20), (0.02, 80), (0.05, 200), (30.0, 200)])
def test_a_slow_round_trip_lengthens_the_prefetch_up_to_a_fifth_of_a_second(round_trip: float, prefetched: int) -> None:
    steady = Prefetch(8, rate=1000.0, target=1000)
    for _ in range(50):
        steady = steady.with_round_trip(round_trip)
    assert steady.after(1000, 1.0).target - 8 == pytest.approx(prefetched, abs=1)
