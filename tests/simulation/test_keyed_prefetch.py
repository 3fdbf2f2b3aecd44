"""With one job at a time for each customer, a worker prefetches the jobs of other customers."""

import pytest

from simulation.test_bounds import FAR, claimed, fill
from simulation.world import World


@pytest.mark.parametrize(("beside", "prefetch", "is_ahead"), [((), None, True), ((), 0, False), (("paced",), None, False)])
def test_spare_keys_are_prefetched(beside, prefetch, is_ahead):
    def scenario(world):
        world.set_weather(FAR)
        fill(world, "default", 90, 0.02)
        world.start_worker(4, prefetch=prefetch)
        held = []
        world.wait_until(lambda: held.append(claimed(world).total()) or len(world.promises.runs) == 90, every=0.01)
        assert (max(held) > 8) if is_ahead else (max(held) <= 8)
        world.settle()

    World("plain", 0, ("customer", *beside)).check(scenario)


def test_jobs_that_are_released_behind_slow_ones_keep_the_order_of_their_key(seed):
    def scenario(world):
        world.set_weather(FAR)
        for number in range(120):
            world.enqueue("customer", 2 if 60 <= number < 72 else 0.005)
        world.start_worker(2)
        world.start_worker(2)
        world.settle()
        numbers = [world.promises.specs[run.id].number for run in world.promises.runs]
        assert sorted(numbers, key=lambda number: number // 3) == list(range(120))
        assert max(run.claim for run in world.promises.runs) > 1

    World("customers", seed).check(scenario)
