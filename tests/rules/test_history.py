"""Histograms, and how batches add up to a history of bounded size."""

from __future__ import annotations

from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import astuple

from rota._utils.clock import SECOND
from rota.model import Activity, Depth, Histogram
from rota.model.histogram import EDGES
from rota.rules.history.rollup import HOUR, MAX_NAMES, MINUTE, OTHER, Batch, Index, all_series, expire, roll_up
from rota.rules.history.series import AUDIT, AUDIT_JOBS, AUDIT_SUBJECTS

NOW = 500_000 * HOUR
ONE = Activity(succeeded=1, last_success=NOW)
DURATIONS = st.lists(st.integers(100, 24 * HOUR), min_size=1, max_size=30)


def test_histogram_edges_grow_by_at_most_half() -> None:
    assert (len(EDGES), EDGES[0], EDGES[-1]) == (62, 100, 24 * HOUR)
    assert all(low < high <= 1.5 * low for low, high in pairwise(EDGES))


@pytest.mark.slow
@given(DURATIONS, DURATIONS)
def test_merged_histograms_equal_the_histogram_of_all_durations(one: list[int], other: list[int]) -> None:
    assert Histogram.merge([Histogram.of(one), Histogram(), Histogram.of(other)]) == Histogram.of(one + other)


@pytest.mark.slow
@given(DURATIONS, st.integers(1, 100))
def test_a_percentile_is_within_a_bucket_of_the_true_value(durations: list[int], percent: int) -> None:
    true = sorted(durations)[-(-len(durations) * percent // 100) - 1]
    estimate = Histogram.of(durations).percentile(percent)
    assert estimate is not None
    assert true / 1.5 <= estimate <= true * 1.5


def test_durations_outside_the_edges_are_counted() -> None:
    times = Histogram.of([-5, SECOND, SECOND + 1, 48 * HOUR])
    assert (times.min, times.at_most(SECOND), times.at_most(EDGES[-1]), times.percentile(100)) == (0, 2, 3, 48 * HOUR)
    assert (Histogram().percentile(50), Histogram().mean) == (None, None)
    with pytest.raises(ValueError, match="from 0 to 100"):
        times.percentile(101)


def test_a_batch_counts_once_unless_it_has_no_writer() -> None:
    batch, anonymous = Batch("worker", 1, [(NOW, "q", "t", ONE)]), Batch("", 1, [(NOW, "q", "t", ONE)])
    index, _ = roll_up(Index(), [batch, batch])
    assert roll_up(index, [batch]) == (index, {})
    assert roll_up(index, [anonymous, anonymous])[0].pairs == [(NOW, "q", "t", Activity(succeeded=3, last_success=NOW))]


def test_a_success_without_a_time_counts_from_the_end_of_its_minute_and_stays_there() -> None:
    old = Activity(succeeded=1)
    for index, batches in ((Index(pairs=[(NOW, "q", "t", old)]), []), (Index(), [Batch("", 1, [(NOW, "q", "t", old)])])):
        later, _ = roll_up(index, [*batches, Batch("", 2, [(NOW + HOUR, "q", "t", Activity(failed=1))])])
        assert later.pairs[0][3].last_success == NOW + MINUTE - 1


RAN = Activity(succeeded=1, run=Histogram.of([1000]), last_success=NOW)


def test_tasks_that_never_start_leave_names_free_for_tasks_that_run() -> None:
    strays = [(NOW, f"q{number}", f"t{number}", Activity(retried=1)) for number in range(600)]
    index, _ = roll_up(Index(), [Batch("", 1, strays)], {f"idle{number}": Depth(1) for number in range(600)}, NOW)
    assert sum(task != OTHER for _, _, task, _ in index.pairs) == 100
    assert (NOW, "pay", "charge", RAN) in roll_up(index, [Batch("", 1, [(NOW, "pay", "charge", RAN)])])[0].pairs


def test_names_beyond_the_cap_are_counted_as_other() -> None:
    entries = [(NOW, f"q{number % 700}", f"t{number}", RAN) for number in range(2_000)]
    index, gains = roll_up(Index(), [Batch("", 1, entries)], {f"idle{number}": Depth(1) for number in range(9)}, NOW)
    assert len(index.queues) == MAX_NAMES + 1
    assert sum(task != OTHER for _, _, task, _ in index.pairs) == MAX_NAMES
    assert sum(total.succeeded for *_, total in index.pairs) == gains[HOUR, (), NOW].activity.succeeded == 2_000
    assert gains[MINUTE, (OTHER,), NOW].depth == Depth(9)


def test_a_queue_and_task_pair_is_dropped_once_its_last_hour_has_expired() -> None:
    index, _ = roll_up(Index(), [Batch("", 1, [(NOW + 59 * MINUTE, "q", "t", ONE)])])
    assert expire(index, NOW + 720 * HOUR + 59 * MINUTE)[0] == index
    assert expire(index, NOW + 721 * HOUR)[0] == Index()


def test_every_series_of_the_audit_log_expires_and_is_transferred() -> None:
    last = {each.series: astuple(each)[-1] for each in expire(Index(), NOW + 720 * HOUR)[1]}
    assert {last.get(series) for series in (AUDIT, *AUDIT_JOBS)} == {NOW - 1}
    assert {AUDIT, AUDIT_SUBJECTS, *AUDIT_JOBS} <= set(all_series(Index()))
