"""Rates with bursts, costs and reserved start times."""

from __future__ import annotations

from typing import Any

import pytest

from rota._utils.clock import SECOND
from rota.errors import ConfigError
from rota.rules.limits import Limit, effective_sizes, limits_of
from rota.rules.limits.admission import HORIZON, Candidate, Usage, admit, intervals, starts_until
from rota.rules.limits.partitions import Partition
from rota.rules.limits.sizes import Concurrency, Rate

A, B, C = map(Partition, "abc")
MS = SECOND // 1000
BUCKET = Rate(10, SECOND, burst=10, has_costs=True)


def jobs(count: int, *partitions: Partition) -> list[Candidate]:
    return [Candidate(str(number), partitions) for number in range(count)]


def test_only_jobs_under_a_rate_are_admitted_beyond_the_slots() -> None:
    sizes = {"a": Rate(100, SECOND), "b": Concurrency(9)}
    assert admit(jobs(9, A), sizes, usage={}, now=0, slots=1, starts=3).starts == {"0": 0, "1": 10 * MS, "2": 20 * MS}
    unpaced = admit(jobs(9, B), sizes, usage={}, now=0, slots=1, starts=3)
    assert (unpaced.admitted, unpaced.starts) == (["0"], {})


def test_a_reserved_start_is_the_last_start_of_its_rate() -> None:
    assert admit(jobs(3, A), {"a": Rate(100, SECOND)}, usage={}, now=0, slots=9, starts=9).usage[A] == Usage(3, 20 * MS)


def test_without_reservations_a_rate_gives_no_start_time_and_prefetches_nothing() -> None:
    admission = admit(jobs(3, A), {"a": BUCKET}, usage={}, now=0, slots=9, at_once=2)
    assert (admission.admitted, admission.starts) == (["0", "1"], {})


def test_the_fastest_of_the_rates_that_are_not_ready_holds_the_job() -> None:
    sizes = {"a": Rate(1000, SECOND), "b": Rate(20, SECOND), "c": Rate(50, SECOND)}
    usage = {B: Usage(started_at=0), C: Usage(started_at=0)}
    assert [held.by for held in admit(jobs(1, A, B, C), sizes, usage=usage, now=0, slots=9, starts=9).held] == [C]


def test_a_slow_rate_without_a_bucket_reserves_beyond_the_slots() -> None:
    assert admit(jobs(1, A), {"a": Rate(1, SECOND)}, usage={}, now=0, slots=0, starts=1).admitted == ["0"]


def test_a_cost_that_is_replenished_exactly_within_the_horizon_is_reserved_beyond_the_slots() -> None:
    assert BUCKET.span(1) == HORIZON
    assert admit(jobs(1, A), {"a": BUCKET}, usage={}, now=0, slots=0, starts=1).admitted == ["0"]


def test_a_cheaper_job_does_not_lower_the_cost_that_a_rate_waits_for() -> None:
    admission = admit(jobs(1, A), {"a": BUCKET}, usage={A: Usage(started_at=0, used=10, wanted=8)}, now=0, slots=9)
    assert (admission.usage[A].wanted, admission.again_at) == (8, 800 * MS)


def test_a_rate_without_costs_records_no_wanted_cost() -> None:
    admission = admit(jobs(1, A), {"a": Rate(1, SECOND)}, usage={A: Usage(started_at=0)}, now=0, slots=9)
    assert (admission.admitted, admission.usage) == ([], {})


@pytest.mark.parametrize(
    ("rate", "used", "wanted", "expected"),
    [
        (Rate(10, SECOND), None, None, 5),
        (Rate(10, SECOND), 7, None, 0),
        (Rate(10, SECOND), 2, 2, 4),
        (BUCKET, 4, None, 11),
        (BUCKET, 4, 3, 3),
        (BUCKET, 4, 99, 1),
    ],
)
def test_starts_until_counts_the_held_jobs_that_can_start_within_half_a_second(
    rate: Rate, used: int | None, wanted: int | None, expected: int
) -> None:
    usage = Usage(started_at=SECOND, used=used, wanted=wanted)
    assert starts_until(rate, usage, SECOND, SECOND + 500 * MS) == expected


def test_the_pacing_interval_of_a_token_bucket_is_one_second() -> None:
    assert intervals({"a": Rate(10, SECOND), "b": BUCKET, "c": Concurrency(1)}) == {"a": 100 * MS, "b": SECOND}


@pytest.mark.parametrize("order", [1, -1])
def test_a_shared_rate_has_costs_if_any_of_its_tasks_does(order: int) -> None:
    plain = limits_of("plain", rate=Limit("1/s", name="shared"))
    expensive = limits_of("expensive", rate=Limit("1/s", name="shared", cost=lambda size: size))
    assert expensive[0].cost_arguments == {"size"}
    assert effective_sizes((*plain, *expensive)[::order], {}) == {"shared": Rate(1, SECOND, has_costs=True)}


@pytest.mark.parametrize(
    ("size", "options", "message"),
    [
        (2, {"burst": 2}, "limits concurrency"),
        (2, {"cost": lambda size: size}, "limits concurrency"),
        *(("1/s", {"burst": burst}, "pass a whole number") for burst in (0, -1, 1.5, True, 2**31)),
        ("1/s", {"cost": -3}, "pass a whole number"),
        ("1/s", {"cost": lambda *sizes: 3}, "the same cost"),
    ],
)
def test_an_invalid_burst_or_cost_is_refused(size: int | str, options: dict[str, Any], message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        Limit(size, **options)
