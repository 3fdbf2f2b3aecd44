"""Jobs of each kind outlast several leases, while their worker runs, drains, or has given up on them."""

from __future__ import annotations

import pytest

from rota import State
from simulation.world import LEASE, World

LONG = 3 * LEASE


@pytest.mark.parametrize("kind", ["plain", "once", "ordered", "keyed", "paced", "few_calls"])
def test_a_stopping_worker_keeps_its_job_for_the_whole_shutdown_timeout(kind: str) -> None:
    def scenario(world: World) -> None:
        world.tasks_heed_stop = False
        id = world.enqueue(kind, seconds=LONG)
        stopping = world.start_worker(concurrency=1)
        world.wait_until(lambda: world.promises.runs, every=0.01)
        world.start_worker(concurrency=1)
        world.stop(stopping, 2 * LONG)
        world.settle()
        assert (world.promises.row(id).state, len(world.promises.runs)) == (State.SUCCEEDED, 1)

    World(workload="plain", seed=0, kinds=(kind,)).check(scenario)


@pytest.mark.parametrize("outage", [0, LEASE / 3])
@pytest.mark.parametrize("shutdown_timeout", [0, 1.5 * LEASE])
def test_a_task_that_cannot_be_stopped_keeps_its_permit_until_it_returns(shutdown_timeout: float, outage: float) -> None:
    def scenario(world: World) -> None:
        world.tasks_heed_stop = False
        world.enqueue("keyed", seconds=2 * LONG)
        stopping = world.start_worker(concurrency=1)
        world.wait_until(lambda: world.promises.runs, every=0.01)
        world.start_worker(concurrency=1)
        world.stop(stopping, shutdown_timeout)
        world.kernel.sleep(LONG + LEASE)
        stopping.cut_until = world.kernel.now + outage
        world.settle()
        first, second = world.promises.runs
        assert 2 * LONG <= second.at - first.at < 2 * LONG + LEASE / 2

    World(workload="concurrency", seed=0).check(scenario)


@pytest.mark.parametrize(
    ("status", "worker_lag", "state"),
    [
        (-15, 0.4, State.SUCCEEDED),
        (143, 0.1, State.SUCCEEDED),
        (-2, 0.1, State.SUCCEEDED),
        (255, -0.2, State.SUCCEEDED),
        (-15, 2.0, State.FAILED),
        (1, 0.3, State.FAILED),
    ],
)
def test_a_program_that_is_signalled_with_its_worker_costs_no_attempt(status: int, worker_lag: float, state: State) -> None:
    def scenario(world: World) -> None:
        world.tasks_heed_stop = False
        id = world.enqueue_failing_program(1.0, status)
        stopping = world.start_worker(concurrency=1)
        world.wait_until(lambda: world.promises.runs, every=0.01)
        world.kernel.sleep(1.0 + worker_lag)
        world.stop(stopping, LEASE)
        world.start_worker(concurrency=1)
        world.settle()
        assert world.promises.row(id).state is state

    World(workload="plain", seed=0, max_attempts=1).check(scenario)


def test_workers_that_are_replaced_within_the_grace_period_still_rescue() -> None:
    def scenario(world: World) -> None:
        id = world.enqueue("plain", seconds=0.01)
        victim = world.start_worker(concurrency=1)
        world.wait_until(lambda: world.promises.runs)
        world.kill(victim)
        world.kernel.sleep(2 * LEASE)
        replaced = world.start_worker(concurrency=1)
        world.kernel.sleep(0.1)
        world.stop(replaced, float("inf"))
        world.wait_until(lambda: world.promises.row(id).state is State.QUEUED, every=0.1)
        world.start_worker(concurrency=1)
        world.settle()

    World(workload="plain", seed=0).check(scenario)


def test_a_worker_that_has_left_starts_no_job_that_a_stalled_thread_still_holds() -> None:
    def scenario(world: World) -> None:
        link = world.start_worker(concurrency=1)
        world.kernel.sleep(1)
        worker = world.workers[link]
        id = worker._registration.id
        assert worker._slots.owns(id)
        world.stop(link, 0)
        world.wait_until(worker._ended.is_set, every=0.01)
        assert not worker._slots.owns(id)

    World(workload="plain", seed=0).check(scenario)
