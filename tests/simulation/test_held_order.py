"""Held jobs start before later jobs of their partition, while a producer keeps enqueueing."""

from __future__ import annotations

import pytest

from rota._utils.clock import SECOND, machine_now
from rota.rules.limits.partitions import Partition
from rota.testing.contract.limits.helpers import start_cooldown
from simulation.network import Weather
from simulation.world import World

ARRIVALS = {
    "rate": (("slow",), 15),
    "keys": (("slow_by_key",), 40),
    "burst": (("bursty",), 25),
    "shared limit": (("order", "refund", "plain"), 40),
    "fast rate": (("paced",), 150),
    "costs": (("metered",), 45),
    "concurrency": (("narrow", "plain"), 100),
}
"""The kinds of job, and how many arrive each second: more than the limit allows."""


@pytest.mark.parametrize("workers", [1, pytest.param(3, marks=pytest.mark.slow)])
@pytest.mark.parametrize("limit", ARRIVALS)
def test_new_jobs_wait_for_held_jobs(limit: str, workers: int, seed: int) -> None:
    kinds, per_second = ARRIVALS[limit]

    def scenario(world: World) -> None:
        world.set_weather(Weather(0.001))
        for _ in range(workers):
            world.start_worker(concurrency=8)
        world.produce(per_second, seconds=1.5, job_seconds=0.05 if limit == "concurrency" else 0.005)
        assert world.app.jobs(status="held")
        world.settle()
        world.promises.check_held_jobs_started_first()

    World(workload="rate", seed=seed, kinds=kinds).check(scenario)


def test_the_jobs_that_a_cooldown_held_start_first(seed: int) -> None:
    def scenario(world: World) -> None:
        world.start_worker(concurrency=8)
        start_cooldown(world.app.store, [Partition("rate of paced")], SECOND // 2, machine_now())
        world.produce(60, seconds=1)  # less than the rate allows
        world.settle()
        world.promises.check_held_jobs_started_first()

    World(workload="rate", seed=seed).check(scenario)
