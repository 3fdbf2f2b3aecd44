"""A job is not harmed by a neighbour that ends its worker, or by a store that loses its last writes."""

from __future__ import annotations

import pytest

from rota import State
from simulation.network import Weather
from simulation.world import World


@pytest.mark.parametrize(
    ("kinds", "attempts"), [(("plain",), 5), (("batched",), 3), (("plain", "wide", "batched", "ordered"), 3)]
)
def test_only_the_jobs_that_end_their_workers_fail(kinds: tuple[str, ...], attempts: int, seed: int) -> None:
    def scenario(world: World) -> None:
        rng, fatal = world.random, []
        for _ in range(rng.randint(1, 3)):
            world.start_worker(concurrency=rng.choice((2, 8, 16)))
        for _ in range(rng.randint(1, 3)):
            culprit = rng.randrange(12)
            ids = [world.enqueue(rng.choice(kinds), seconds=rng.uniform(0.1, 0.8), fatal=each == culprit) for each in range(12)]
            fatal.append(ids[culprit])
            world.kernel.sleep(rng.uniform(0, 10))
        world.settle()
        world.settle()
        assert {row.state for row in world.app.store.get(fatal)} == {State.FAILED}
        sound = [row for row in world.app.store.get(list(world.promises.specs)) if row.id not in fatal]
        assert max(row.attempt for row in sound) <= 3, "only the first two losses use an attempt"

    World(workload="crashes", seed=seed, kinds=kinds, max_attempts=attempts).check(scenario)


@pytest.mark.parametrize("culprit", [False, True])
@pytest.mark.slow
@pytest.mark.full(unless="^0-")
def test_a_worker_is_soon_back_at_its_full_rate_after_the_last_crash(culprit: bool, seed: int) -> None:
    slots, seconds = 32, 20

    def scenario(world: World) -> None:
        kernel, runs = world.kernel, world.promises.runs
        ids = [
            world.enqueue("plain", seconds=seconds / 2 if each == 5 else seconds, fatal=culprit and each == 5)
            for each in range(slots)
        ]
        link = world.start_worker(concurrency=slots)
        for _ in range(0 if culprit else world.random.randint(2, 4)):
            started = len(runs)
            while len(runs) == started:
                kernel.sleep(1)
            kernel.sleep(1)
            world.kill(link)
            link = world.start_worker(concurrency=slots)
        while culprit and world.promises.row(ids[5]).state is not State.FAILED:
            kernel.sleep(1)
        for _ in range(7 * slots):
            world.enqueue("plain", seconds=seconds)
        kernel.sleep(4 * seconds)
        started = len(runs)
        kernel.sleep(2 * seconds)
        assert len(runs) - started >= 1.8 * slots
        kernel.sleep(8 * seconds)
        world.settle()

    World(workload="crashes", seed=seed, kinds=("plain",), max_attempts=3).check(scenario)


def test_the_items_that_share_their_last_attempt_survive_one_that_ends_the_worker(seed: int) -> None:
    def scenario(world: World) -> None:
        world.throttled = 4
        ids = [world.enqueue("few_calls", seconds=0.1, fatal=each == 2) for each in range(5)]
        world.start_worker(concurrency=1)
        world.settle()
        assert [row.id for row in world.app.store.get(ids) if row.state is State.FAILED] == [ids[2]]
        assert world.counts["kills"] == 2

    World(workload="crashes", seed=seed, kinds=("few_calls",), max_attempts=5).check(scenario)


@pytest.mark.parametrize("workers", [1, 3])
def test_no_job_ends_wrongly_when_the_store_loses_its_last_writes(workers: int, seed: int) -> None:
    """With one worker, a job whose claim was undone returns to the process in which its first run goes on."""

    def scenario(world: World) -> None:
        rng = world.random
        for _ in range(workers):
            world.start_worker(concurrency=24)
        for _ in range(4):
            world.kernel.sleep(rng.uniform(0.1, 1))
            for _ in range(8):
                world.enqueue(rng.choice(world.kinds), seconds=rng.uniform(0, 2))
            world.kernel.sleep(rng.choice((0, rng.uniform(0, 1))))
            with world.losing_writes(outage=rng.uniform(0.01, 0.2)):
                world.kernel.sleep(rng.uniform(0.01, 0.5))
        world.settle()

    World(workload="workflows", seed=seed).check(scenario)


def test_a_shared_write_loses_repeats_and_stalls_no_step(seed: int) -> None:
    def scenario(world: World) -> None:
        rng = world.random
        world.set_weather(Weather(late=0.02, lost=0.05, stall=0.005))
        for _ in range(3):
            link = world.start_worker(concurrency=8)
            for _ in range(12):
                world.enqueue("stepped", seconds=0.002)
            world.kernel.sleep(rng.uniform(0, rng.choice((0.03, 1))))
            world.kill(link)
        world.start_worker(concurrency=8)
        world.settle()
        assert world.counts["shared writes"]

    World(workload="workflows", seed=seed).check(scenario)


def test_a_shared_insert_loses_and_repeats_no_job(seed: int) -> None:
    def scenario(world: World) -> None:
        world.set_weather(Weather(late=0.02, stall=0.005))
        link = world.start_worker(concurrency=8, queues=["default"])
        link.inject(lambda call, _: None if call == "insert" and world.random.random() < 0.2 else 0.0)
        for _ in range(4):
            ids = [world.enqueue("parent", seconds=0.002) for _ in range(16)]
            world.wait_until(lambda ids=ids: all(world.promises.row(id).state.final for id in ids), every=0.1)
        assert world.counts["shared inserts"]

    World(workload="plain", seed=seed, kinds=("parent",)).check(scenario)
