"""Random deployments keep their limits and their recorded scores. `make scores` records new ones."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from simulation.deployments.drawing import draw_deployment
from simulation.deployments.scores import MAX_LOSS, SEEDS, measure, read_scores

QUICK_SEEDS = {
    "a full rate with an expiry": 2,
    "a keyed rate with a priority": 10,
    "a full concurrency limit on a busy worker": 19,
    "a burst on several workers": 21,
    "fairness keys": 44,
}


@pytest.mark.parametrize(
    "number", [pytest.param(seed, marks=[] if seed in QUICK_SEEDS.values() else [pytest.mark.slow]) for seed in SEEDS]
)
def test_a_deployment_keeps_its_promises_and_its_score(number: int) -> None:
    result = measure(number)
    assert not result.broken_promises, str(result)
    recorded = read_scores().get(number)
    assert recorded is not None, "this seed has no score: run `make scores`"
    assert recorded.deployment == str(result.deployment), "this seed now draws another deployment: run `make scores`"
    if result.change_from(recorded) < -MAX_LOSS:
        pytest.fail(f"{result}, but its recorded score is {recorded.score:.2f}. If that is intended, run `make scores`.")


def test_the_quick_seeds_draw_the_deployments_that_they_are_named_for() -> None:
    drawn = {name: draw_deployment(seed) for name, seed in QUICK_SEEDS.items()}

    expiring = drawn["a full rate with an expiry"].limited
    assert expiring.limits.rate
    assert expiring.demand > 1
    assert expiring.expires

    keyed = drawn["a keyed rate with a priority"].limited
    assert keyed.limits.rate
    assert keyed.limits.keys > 1
    assert keyed.priority

    busy = drawn["a full concurrency limit on a busy worker"]
    assert busy.limited.limits.concurrency
    assert busy.limited.demand > 1
    assert busy.plain.demand > 1

    bursty = drawn["a burst on several workers"]
    assert bursty.limited.limits.burst
    assert bursty.workers > 1

    assert drawn["fairness keys"].tenants


@pytest.mark.slow
def test_a_deployment_replays_exactly_in_another_process() -> None:
    seeds = list(QUICK_SEEDS.values())
    program = f"from simulation.deployments.scores import measure; print(*map(measure, {seeds}), sep='\\n')"
    replay = subprocess.run(
        [sys.executable, "-c", program],
        cwd=Path(__file__).parents[1],
        env=os.environ | {"PYTHONHASHSEED": "random"},
        capture_output=True,
        text=True,
        check=True,
    )
    assert replay.stdout.splitlines() == [str(measure(seed)) for seed in seeds]
