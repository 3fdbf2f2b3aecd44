"""Slots for one queue, the cap on prefetch, and what a crash repeats. `Promises.in_slot` checks the bounds at every start."""

from __future__ import annotations

from collections import Counter

import pytest

from rota import State
from rota.model import Filter
from simulation.network import Weather
from simulation.world import World

FAR = Weather(0.015)


def fill(world: World, queue: str, jobs: int, seconds: float, priority: int = 0) -> set[str]:
    return {world.enqueue(world.kinds[0], seconds=seconds, queue=queue, priority=priority) for _ in range(jobs)}


def claimed(world: World) -> Counter[str]:
    return Counter(row.queue for row in world.app.store.find(Filter((State.RUNNING,)), 10_000))


def starts(world: World, ids: set[str]) -> list[float]:
    return [run.at for run in world.promises.runs if run.id in ids]


@pytest.mark.parametrize("kind", ["plain", "wide", "paced", "fair"])
@pytest.mark.parametrize("queues", [None, ["video", "web"], {"video": 5, "web": 1}], ids=["all", "named", "weights"])
def test_a_slow_queue_leaves_the_other_slots_to_other_queues(kind: str, queues: object) -> None:
    def scenario(world: World) -> None:
        fill(world, "video", jobs=6, seconds=2.0)
        fill(world, "web", jobs=12, seconds=2.0)
        world.start_worker(concurrency={None: 8, "video": 2}, queues=queues)
        for moment in (1.0, 2.0):
            world.kernel.sleep(moment)
            assert claimed(world) == {"video": 2, "web": 6}
        world.settle()
        assert {run.claim for run in world.promises.runs} == {1}

    World(workload="plain", seed=0, kinds=(kind,)).check(scenario)


@pytest.mark.parametrize("kind", ["plain", "wide", "narrow"])
@pytest.mark.parametrize("queues", [None, ["video"]], ids=["all", "alone"])
def test_a_full_queue_is_not_polled_for_and_its_next_job_starts_at_once(kind: str, queues: object) -> None:
    def scenario(world: World) -> None:
        world.start_worker(concurrency={None: 4, "video": 1}, queues=queues, poll=30)
        world.kernel.sleep(2)
        videos = fill(world, "video", jobs=3, seconds=4.0)
        world.kernel.sleep(2.5)
        before = world.promises.calls["finish"] + world.promises.calls["admit"]
        world.kernel.sleep(1)
        assert world.promises.calls["finish"] + world.promises.calls["admit"] <= before + 1  # a heartbeat wakes it
        world.settle()
        first, second, third = starts(world, videos)
        assert (second - first, third - second) == pytest.approx((4, 4), abs=0.02)

    World(workload="plain", seed=0, kinds=(kind,)).check(scenario)


def test_another_worker_gets_the_jobs_of_a_full_queue() -> None:
    def scenario(world: World) -> None:
        fill(world, "video", jobs=5, seconds=2.0)
        world.start_worker(concurrency={None: 8, "video": 2})
        world.kernel.sleep(0.1)
        world.start_worker(concurrency=8)
        world.kernel.sleep(0.1)
        assert [run.claim for run in world.promises.runs] == [1] * 5
        world.settle()

    World(workload="plain", seed=0).check(scenario)


@pytest.mark.parametrize("kind", ["plain", "wide"])
@pytest.mark.parametrize("queues", [None, {"video": 1, "pdf": 1, "mail": 20}], ids=["all", "weights"])
@pytest.mark.slow(unless="all-plain")
def test_queues_with_few_slots_neither_slow_a_backlog_nor_wait_for_it(kind: str, queues: object) -> None:
    def scenario(world: World) -> None:
        mails = fill(world, "mail", jobs=400, seconds=0.04)
        world.start_worker(concurrency={None: 8, "video": 1, "pdf": 2}, queues=queues)
        world.kernel.sleep(0.5)
        since = world.kernel.now
        urgent = fill(world, "video", jobs=1, seconds=0, priority=0 if queues else 1)
        world.settle()
        assert starts(world, urgent)[0] - since < (0.3 if queues else 1.2)  # a new queue is discovered within a second
        assert starts(world, mails)[-1] - starts(world, mails)[0] < 1.15 * 400 * 0.04 / 8

    World(workload="plain", seed=0, kinds=(kind,)).check(scenario)


def test_an_empty_queue_with_one_slot_does_not_shrink_the_claims_from_a_distant_store() -> None:
    def scenario(world: World) -> None:
        world.set_weather(FAR)
        mails = fill(world, "mail", jobs=300, seconds=0.04)
        world.start_worker(concurrency={None: 8, "default": 1}).ahead = 1
        world.settle()
        assert starts(world, mails)[-1] - starts(world, mails)[100] < 1.3 * 200 * 0.04 / 8

    World(workload="plain", seed=0, store="generic").check(scenario)


def test_the_other_queues_keep_their_weights() -> None:
    def scenario(world: World) -> None:
        mails = fill(world, "mail", jobs=150, seconds=0.004)
        fill(world, "reports", jobs=150, seconds=0.004)
        world.start_worker(concurrency={None: 8, "video": 1}, queues={"mail": 30, "reports": 10, "video": 1})
        world.settle()
        assert 105 <= sum(run.id in mails for run in world.promises.runs[:160]) <= 135

    World(workload="plain", seed=0).check(scenario)


def test_a_call_of_a_batch_takes_one_slot_of_its_queue() -> None:
    def scenario(world: World) -> None:
        fill(world, "video", jobs=20, seconds=2.0)
        world.start_worker(concurrency={None: 4, "video": 1}, prefetch=0)
        world.kernel.sleep(1)
        assert claimed(world) == {"video": 5}
        world.settle()
        assert world.counts["calls"] == 4

    World(workload="plain", seed=0, kinds=("few_calls",)).check(scenario)


@pytest.mark.parametrize(
    ("kind", "prefetch", "ahead"), [("plain", 0, 2), ("plain", 5, 1), ("wide", 5, 2), ("wide", 0, 1), ("paced", 5, 2)]
)
def test_a_worker_claims_no_more_jobs_than_its_slots_plus_its_prefetch(kind: str, prefetch: int, ahead: int) -> None:
    def scenario(world: World) -> None:
        world.set_weather(FAR)
        fill(world, "default", jobs=80, seconds=0.005)
        world.start_worker(concurrency=4, prefetch=prefetch).ahead = ahead
        held = []
        world.wait_until(lambda: held.append(claimed(world).total()) or len(world.promises.runs) == 80, every=0.004)
        assert max(held) == 4 + prefetch or (kind != "plain" and 4 <= max(held) < 4 + prefetch)
        world.settle()
        assert {run.claim for run in world.promises.runs} == {1}

    World(workload="plain", seed=0, kinds=(kind,)).check(scenario)


@pytest.mark.parametrize("position", [20, 33, 47])
def test_without_prefetch_a_crash_repeats_no_more_jobs_than_there_are_slots(position: int) -> None:
    def scenario(world: World) -> None:
        world.set_weather(FAR)
        fill(world, "default", jobs=100, seconds=0.005)
        victim = world.start_worker(concurrency=8, prefetch=0)
        world.wait_until(lambda: len(world.promises.runs) >= position)
        world.kill(victim)
        world.start_worker(concurrency=8)
        world.settle()
        assert 0 < len(world.promises.runs) - 100 <= 8

    World(workload="plain", seed=0).check(scenario)


@pytest.mark.parametrize("ahead", [1, 2])
def test_an_outcome_does_not_wait_for_those_of_prefetched_jobs(ahead: int) -> None:
    def scenario(world: World) -> None:
        fill(world, "default", jobs=60, seconds=0.001)
        slow = fill(world, "default", jobs=20, seconds=0.02)
        link = world.start_worker(concurrency=1)
        link.ahead, repeatable = ahead, []
        world.wait_until(lambda: starts(world, slow))
        world.kernel.sleep(0.01)
        assert claimed(world).total() > 4
        for _ in range(19):
            repeatable.append(world.promises.repeatable(link))
            world.kernel.sleep(0.02)
        assert max(repeatable) == 1
        world.settle()

    World(workload="plain", seed=0).check(scenario)
