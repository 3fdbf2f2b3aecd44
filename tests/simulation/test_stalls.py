"""A worker keeps its jobs only while its dispatcher makes progress, and while the store agrees on which they are."""

import logging
import math

import pytest

from rota import State
from rota.model import ClaimRequest
from rota.worker.stall_watch import StallWatch
from simulation.network import Weather
from simulation.world import LEASE, World

TOLERANCE = 2 * LEASE


@pytest.fixture(autouse=True)
def short_tolerance(monkeypatch):
    monkeypatch.setattr("rota.worker.worker.STALL_TOLERANCE", 0.0)


@pytest.fixture
def slow_log(caplog, monkeypatch):
    """Return a function that makes each line of a worker's log take so many seconds."""
    caplog.set_level("INFO", "rota")

    def slow_down(world, link, seconds):
        def wait(record):
            if world.kernel.current.process is link.process:
                world.kernel.sleep(seconds)
            return True

        monkeypatch.setattr(logging.getLogger("rota"), "filters", [wait])

    return slow_down


def states(world):
    return {row.state for row in world.app.store.get(list(world.promises.specs))}


def start_busy_worker(world):
    for _ in range(20):
        world.enqueue("plain", seconds=0.01)
    link = world.start_worker(concurrency=4)
    world.wait_until(lambda: world.promises.runs)
    return link, world.workers[link]


@pytest.mark.parametrize("fault", ["blocked log", "spin"])
def test_a_worker_whose_dispatcher_is_hung_gives_up_its_jobs_and_exits(fault, slow_log, monkeypatch):
    world = World(workload="plain", seed=0)
    world.setLevel(logging.CRITICAL + 1)
    spins = []

    def scenario(world):
        link, hung = start_busy_worker(world)
        if fault == "spin":
            monkeypatch.setattr(hung._dispatcher, "_post", lambda channel: None)
            monkeypatch.setattr(hung._dispatcher, "_sleep", lambda channel: None)
            monkeypatch.setattr(hung._dispatcher, "_may_post", lambda channel: spins.append(world.kernel.sleep(0.05)))
        else:
            slow_log(world, link, math.inf)
        world.kernel.sleep(TOLERANCE - 1)
        assert State.RUNNING in states(world)
        assert hung.health().live
        assert hung.wait(15)
        assert "the dispatcher has made no progress for 6 s" in hung.trouble
        assert not hung.health().live
        assert not world.app.store.workers()
        spins.clear()
        world.start_worker(concurrency=4)
        world.wait_until(lambda: states(world) == {State.SUCCEEDED}, every=0.1)
        world.kernel.sleep(1)
        assert not spins

    world.run(scenario)


def test_a_hung_worker_that_cannot_even_stop_renews_its_lease_no_more(slow_log, monkeypatch):
    world = World(workload="plain", seed=0)

    def scenario(world):
        link, hung = start_busy_worker(world)
        slow_log(world, link, math.inf)
        monkeypatch.setattr(hung._watchdog, "begin", lambda release_in: None)
        world.start_worker(concurrency=4)
        world.wait_until(lambda: states(world) == {State.SUCCEEDED}, every=0.1)

    world.run(scenario)


@pytest.mark.parametrize("cause", ["quiet", "long job", "outage", "refused channel", "freeze", "slow log"])
def test_a_worker_that_only_waits_stays(cause, slow_log):
    def scenario(world):
        link = world.start_worker(concurrency=20, poll=60, queues=["default"])
        worker = world.workers[link]
        worker._set_quiet(cause == "quiet")
        world.kernel.sleep(1)
        if cause == "slow log":
            slow_log(world, link, 1.0)
        for _ in range({"quiet": 0, "long job": 1}.get(cause, 20)):
            world.enqueue("plain", seconds=3 * TOLERANCE if cause == "long job" else 0.5)
        world.kernel.sleep(0.2)
        if cause == "outage":
            link.inject(lambda call, message: 2 * TOLERANCE if message == "requests" else None)
        elif cause == "refused channel":
            link.inject(lambda call, message: None if call in ("finish", "open_channel") else 0)
        elif cause == "freeze":
            link.freeze(2 * TOLERANCE)
        world.kernel.sleep(3 * TOLERANCE)
        link.restore()
        world.settle()
        assert worker.trouble is None

    World(workload="plain", seed=0).check(scenario)


def test_a_worker_that_always_awaits_a_reply_stays(caplog):
    caplog.set_level("WARNING", "rota")

    def scenario(world):
        world.set_weather(Weather(latency=0.2))
        for _ in range(100):
            world.enqueue("plain", seconds=world.random.uniform(0.2, 1.0))
        worker = world.workers[world.start_worker(concurrency=8)]
        world.settle()
        assert worker.trouble is None

    World(workload="plain", seed=0).check(scenario)


def test_a_pause_of_the_whole_process_is_no_stall():
    def scenario(world):
        watch = StallWatch()
        watch.check()
        world.kernel.sleep(3600)
        assert watch.check() < TOLERANCE

    World(workload="plain", seed=0).check(scenario)


def test_a_job_that_its_worker_never_received_runs_within_five_leases_and_a_recheck():
    world = World(workload="plain", seed=0)

    def scenario(world):
        link = world.start_worker(concurrency=1, poll=60)
        for _ in range(2):
            world.kernel.sleep(1)
            id = world.enqueue("plain", seconds=0.01)
            assert world.app.store.claim(ClaimRequest(world.workers[link].id, ("default",), 1), None)
            world.kernel.sleep(5 * LEASE + 5)
            assert world.promises.row(id).state is State.SUCCEEDED

    world.run(scenario)
