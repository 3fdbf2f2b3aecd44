"""Workers keep the manual's promises under random faults. Replay a failure with `--seeds N -k WORKLOAD`."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from simulation.servers import SERVERS
from simulation.world import WORKLOADS, World, chaos, rushes


@pytest.mark.slow(unless="mixed")
@pytest.mark.parametrize("workload", WORKLOADS)
def test_promises_hold(workload: str, seed: int) -> None:
    store = list(SERVERS)[(list(WORKLOADS).index(workload) + seed) % len(SERVERS)]
    World(workload=workload, seed=seed, store=store).check(chaos)


@pytest.mark.slow(unless="plain|postgres")
@pytest.mark.parametrize("store", SERVERS)
@pytest.mark.parametrize("workload", ["plain", "wide"])
def test_promises_hold_in_rushes(workload: str, store: str, seed: int) -> None:
    World(workload=workload, seed=seed, store=store).check(rushes)


@pytest.mark.slow
def test_a_seed_replays_exactly_in_another_process() -> None:
    trace = World(workload="mixed", seed=1).run(chaos).trace
    program = "from simulation.world import World, chaos; print(*World(workload='mixed', seed=1).run(chaos).trace, sep='\\n')"
    environment = os.environ | {"PYTHONHASHSEED": "random"}
    replay = subprocess.run(
        [sys.executable, "-c", program],
        cwd=Path(__file__).parents[1],
        env=environment,
        capture_output=True,
        text=True,
        check=True,
    )
    assert replay.stdout.splitlines() == trace
    assert World(workload="mixed", seed=2).run(chaos).trace != trace
