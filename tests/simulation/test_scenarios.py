"""Faults at chosen moments, with exact bounds. Every scenario is also held to all of the promises."""

from __future__ import annotations

from itertools import count

import pytest

from rota import State
from rota.errors import SchemaMismatch
from rota.model import AdmissionResult, Filter, Reserved
from rota.worker.liveness import Health
from simulation.network import Link, Weather
from simulation.promises import Bucket
from simulation.world import LEASE, TASKS, World


def running(world: World) -> int:
    return len(world.app.store.find(Filter((State.RUNNING,)), 1000))


def await_starts(world: World, more: int, by: Link) -> None:
    runs, worker = world.promises.runs, world.workers[by]
    before = len(runs)
    world.wait_until(lambda: sum(run.worker == worker.id for run in runs[before:]) >= more, every=0.005)


def test_a_job_that_lasts_many_leases_runs_once() -> None:
    def scenario(world: World) -> None:
        for _ in range(2):
            world.enqueue("plain", seconds=10 * LEASE)
            world.start_worker(concurrency=1)
        world.settle()
        assert [run.claim for run in world.promises.runs] == [1, 1]

    World(workload="plain", seed=0).check(scenario)


def test_a_killed_workers_job_starts_again_when_its_lease_expires() -> None:
    def scenario(world: World) -> None:
        world.enqueue("plain", seconds=LEASE)
        victim = world.start_worker(concurrency=1)
        await_starts(world, 1, by=victim)
        world.start_worker(concurrency=1)
        world.kill(victim)
        world.settle()
        first, second = world.promises.runs
        assert second.at - first.at == pytest.approx(LEASE, abs=0.1)

    World(workload="plain", seed=0).check(scenario)


@pytest.mark.parametrize("wakes", ["during", "after"])
@pytest.mark.parametrize("fails", [False, True], ids=["returns", "raises"])
def test_a_worker_that_wakes_after_its_lease_changes_nothing_and_goes_on(fails: bool, wakes: str) -> None:
    def scenario(world: World) -> None:
        id = world.enqueue("plain", seconds=2.0, fails=fails)
        zombie = world.start_worker(concurrency=1)
        await_starts(world, 1, by=zombie)
        zombie.freeze(LEASE + (1 if wakes == "during" else 4))
        other = world.start_worker(concurrency=1)
        world.settle()
        recorded = world.promises.row(id)
        assert (recorded.claim, recorded.worker) == (2, world.workers[other].id)
        world.stop(other, 0)
        world.enqueue("plain", seconds=0)
        world.settle()
        assert world.promises.row(id) == recorded

    World(workload="plain", seed=0).check(scenario)


@pytest.mark.parametrize("kind", ["plain", "wide"])
def test_a_worker_that_wakes_after_its_lease_starts_no_prefetched_job(kind: str) -> None:
    def scenario(world: World) -> None:
        for _ in range(100):
            world.enqueue(kind, seconds=0.002)
        zombie = world.start_worker(concurrency=1)
        world.wait_until(lambda: running(world) >= 5)
        world.kernel.sleep(0.002)  # until the reply has arrived
        zombie.freeze(3 * LEASE)
        frozen_at = world.kernel.now
        world.start_worker(concurrency=4)
        world.settle()
        world.kernel.sleep(3 * LEASE)
        assert not [run for run in world.promises.runs if run.at > frozen_at + 3 * LEASE]

    World(workload=kind, seed=0).check(scenario)


@pytest.mark.parametrize("fault", ["freeze", "outage", "loss"])
@pytest.mark.parametrize("kind", ["plain", "once", "narrow"])
@pytest.mark.slow(unless="once|plain-outage|narrow-loss")
def test_promises_hold_after_a_fault_at_each_message_of_a_job(kind: str, fault: str) -> None:
    """A freeze or an outage outlasts the lease. The message of an outage arrives after the worker has rejoined."""

    def scenario(world: World) -> None:
        def script(call: str, message: str) -> float | None:
            if call not in ("finish", "admit", "record_starts") or next(messages) != position:
                return 0.0
            world.start_worker(concurrency=1)
            if fault == "freeze":
                victim.freeze(2 * LEASE)
                injected.happened = True
            elif fault == "outage":
                victim.cut_until = world.kernel.now + 2 * LEASE - 1
            return {"freeze": 0.0, "outage": 2 * LEASE, "loss": None}[fault]

        messages = count()
        world.enqueue(kind, seconds=0.01)
        victim = world.start_worker(concurrency=1)
        injected = victim.inject(script)
        world.kernel.sleep(2 * LEASE + 0.5)
        world.settle()

    for position in range(4):
        World(workload="once" if kind == "once" else "concurrency" if kind == "narrow" else "plain", seed=position).check(
            scenario
        )


def test_a_job_that_was_rescued_before_the_record_of_its_start_runs_once() -> None:
    def scenario(world: World) -> None:
        def script(call: str, message: str) -> float:
            if (call, message) == ("record_starts", "requests") and not world.app.store.attempts(id):
                world.app.store.expire(world.workers[link].id)  # as after a failover, the worker has no reason for doubt
                world.app.store.rescue(1)
                injected.happened = True
            return 0.0

        id = world.enqueue("once", seconds=0)
        link = world.start_worker(concurrency=1)
        injected = link.inject(script)
        world.settle()
        assert [run.claim for run in world.promises.runs] == [2]

    World(workload="once", seed=0).check(scenario)


@pytest.mark.parametrize("renewal", ["join", "rejoin", "heartbeat"])
def test_a_lease_counts_from_the_request_and_not_from_its_reply(renewal: str) -> None:
    def scenario(world: World) -> None:
        def script(call: str, message: str) -> float | None:
            if (call, message) == (renewal.removeprefix("re"), "replies"):
                renewals.append(world.kernel.now)
                return LEASE / 2
            return None if call == "heartbeat" and renewals else 0.0

        renewals: list[float] = []
        link = world.start_worker(concurrency=1)
        if renewal == "rejoin":
            world.kernel.sleep(0.1)
            world.app.store.leave(world.workers[link].id)
        link.inject(script)
        world.wait_until(lambda: renewals)
        world.start_worker(concurrency=1)
        world.kernel.sleep(LEASE - 0.3)
        for _ in range(200):
            world.enqueue("plain", seconds=0.005)
        world.kernel.sleep(1)
        world.kill(link)
        world.settle()

    World(workload="plain", seed=0).check(scenario)


def test_a_claim_that_outlives_its_connection_is_released() -> None:
    def scenario(world: World) -> None:
        delays = iter([None])
        for _ in range(2):
            world.enqueue("plain", seconds=4 * LEASE)
        link = world.start_worker(concurrency=1)
        link.inject(lambda call, message: next(delays, 0.0) if call == "finish" else 0.0)
        world.settle()

    worlds = [World(workload="plain", seed=seed) for seed in range(6)]
    for world in worlds:
        world.check(scenario)
    assert any(world.counts["requests that outlive their connection"] for world in worlds)


def test_a_later_reconciliation_spares_the_jobs_of_a_pending_claim() -> None:
    def scenario(world: World) -> None:
        link = world.start_worker(concurrency=1)
        link.inject(lambda call, message: next(delays, 0.3) if (call, message) == ("finish", "replies") else 0.0)
        delays = iter([None])  # the worker reconciles now, and again after five seconds
        world.kernel.sleep(4.9)
        world.enqueue("plain", seconds=0)
        world.settle()
        assert [run.claim for run in world.promises.runs] == [1]

    World(workload="plain", seed=0).check(scenario)


@pytest.mark.slow
def test_a_rate_holds_while_workers_are_frozen_and_killed() -> None:
    def scenario(world: World) -> None:
        for _ in range(250):
            world.enqueue("paced", seconds=0)
        for _ in range(2):
            workers = [world.start_worker(concurrency=2) for _ in range(2)]
            for frozen, other in (workers, workers[::-1]):
                other.freeze(0.3)  # so that the next to freeze holds the reserved start times
                await_starts(world, 15, by=frozen)
                frozen.freeze(0.4)
                world.kernel.sleep(0.45)
            for worker in workers:
                world.kill(worker)
        world.start_worker(concurrency=2)
        world.settle()
        starts = [run.at for run in world.promises.runs]
        assert max(sum(at <= each < at + 0.1 for each in starts) for at in starts) <= 100 * (0.1 + 0.02) + 1

    World(workload="rate", seed=0).check(scenario)


@pytest.mark.parametrize("latency", [0.0005, 0.01])
def test_a_backlog_drains_at_the_rate(latency: float) -> None:
    def scenario(world: World) -> None:
        world.set_weather(Weather(latency))
        for _ in range(100):
            world.enqueue("paced", seconds=0)
        world.start_worker(concurrency=8)
        world.settle()
        assert world.promises.runs[-1].at - world.promises.runs[0].at == pytest.approx(0.99 * 1.025, abs=0.02 + 5 * latency)

    World(workload="rate", seed=1, store="generic").check(scenario)


@pytest.mark.slow
def test_a_worker_that_is_short_of_cpu_slows_down_and_then_reaches_the_rate_again(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(TASKS, "paced", {"rate": "2000/s"})
    monkeypatch.setattr("simulation.world.Bucket", lambda *_, **__: Bucket(2000))

    def scenario(world: World) -> None:
        def on_reply(result: object, latency: float) -> None:
            replied(result, latency)
            reserved = result.starts if isinstance(result, AdmissionResult) else result
            if isinstance(reserved, Reserved) and len(runs) < 400:
                reservations.append((len(runs), len(reserved.starts)))
                link.freeze(0.001 * len(reserved.starts))  # half of the CPU that the rate needs
                world.kernel.sleep(0)

        for _ in range(1000):
            world.enqueue("paced", seconds=0)
        link = world.start_worker(concurrency=8)
        runs = world.promises.runs
        reservations = list[tuple[int, int]]()
        replied, link.on_reply = link.on_reply, on_reply
        world.settle()
        assert sum(count for started, count in reservations if started >= 100) < 300 * 1.25
        assert runs[-1].at - runs[-301].at == pytest.approx(300 / 2000, abs=0.005)

    World(workload="rate", seed=0).check(scenario)


@pytest.mark.slow
def test_a_quota_in_tokens_is_used_while_workers_are_killed() -> None:
    def scenario(world: World) -> None:
        for _ in range(150):
            world.enqueue("metered", seconds=0)
        for victim in [world.start_worker(concurrency=2) for _ in range(3)][:2]:
            world.kernel.sleep(0.5)
            world.kill(victim)
            world.start_worker(concurrency=2)
        since = world.kernel.now + 1
        world.settle()
        used = sum(world.promises.specs[run.id].cost for run in world.promises.runs if since <= run.at < since + 4)
        assert used >= 4 * 300 / 1.025 - 40  # the rate has a margin, and a job that straddles the end is missing

    World(workload="tokens", seed=0).check(scenario)


def test_one_slot_starts_jobs_by_priority_and_age() -> None:
    def scenario(world: World) -> None:
        for _ in range(60):
            world.enqueue("ranked", seconds=0.001)
        world.start_worker(concurrency=1)
        world.settle()
        started = [world.promises.specs[run.id] for run in world.promises.runs]
        assert started == sorted(started, key=lambda spec: (-spec.priority, spec.number))

    World(workload="priorities", seed=0).check(scenario)


@pytest.mark.parametrize("remains", [False, True])
def test_a_worker_takes_turns_only_while_jobs_with_a_key_remain(remains: bool) -> None:
    def scenario(world: World) -> None:
        world.enqueue("fair", seconds=0)
        await_starts(world, 1, by=(link := world.start_worker(concurrency=1)))
        for _ in range(100):
            world.enqueue("plain", seconds=0.1)
        if remains:
            world.enqueue("fair", seconds=0, priority=-1)
        world.kernel.sleep(6)
        before = world.promises.calls["admit"]
        world.kernel.sleep(2)
        assert (world.workers[link]._dispatcher._poller.turns.rotation is not None) == remains
        assert world.promises.calls["admit"] == before  # no key waits at the priority of the plain jobs
        world.settle()

    World(workload="fair", seed=0).check(scenario)


def test_a_running_job_stops_within_a_second_of_its_cancellation() -> None:
    def scenario(world: World) -> None:
        id = world.enqueue("plain", seconds=1000)
        await_starts(world, 1, by=world.start_worker(concurrency=1))
        world.cancel(id)
        world.kernel.sleep(1 + 0.1 + 0.01)  # a heartbeat, the task's own check, and the round trips
        assert world.promises.row(id).state is State.CANCELLED

    World(workload="plain", seed=0).check(scenario)


def prefetch_behind_a_slow_job(world: World) -> Link:
    """Return a worker whose only slot has just started a long job, with others claimed behind it."""
    ids = [world.enqueue("plain", seconds=2.0 if number == 30 else 0.001) for number in range(60)]
    link = world.start_worker(concurrency=1)
    world.wait_until(lambda: any(run.id == ids[30] for run in world.promises.runs))
    world.kernel.sleep(0.02)  # until the earlier outcomes are written
    assert running(world) > 1
    return link


def test_prefetched_jobs_are_released_after_half_a_second_without_using_an_attempt() -> None:
    def scenario(world: World) -> None:
        prefetch_behind_a_slow_job(world)
        world.kernel.sleep(0.4)
        assert running(world) > 1
        world.kernel.sleep(0.1)
        assert running(world) == 1
        world.settle()
        assert {row.claim - row.excused for row in world.app.store.get(list(world.promises.specs))} == {1}

    World(workload="plain", seed=0).check(scenario)


def test_a_shutdown_releases_prefetched_jobs_at_once() -> None:
    def scenario(world: World) -> None:
        world.stop(prefetch_behind_a_slow_job(world), 10)
        world.kernel.sleep(0.02)
        assert running(world) == 1
        world.start_worker(concurrency=1)
        world.settle()

    World(workload="plain", seed=0).check(scenario)


def test_a_hung_job_loses_its_slot_at_its_timeout() -> None:
    def scenario(world: World) -> None:
        world.enqueue("timed", seconds=10)
        world.enqueue("plain", seconds=0)
        world.start_worker(concurrency=1)
        world.settle()
        hung, following = world.promises.runs[:2]
        assert following.at - hung.at == pytest.approx(0.5, abs=0.01)

    World(workload="plain", seed=0).check(scenario)


def test_a_stopping_worker_claims_no_new_job_and_closes_its_channel() -> None:
    def scenario(world: World) -> None:
        link = world.start_worker(concurrency=2)
        world.enqueue("timed", seconds=0.4)  # it ignores the stop request
        await_starts(world, 1, by=link)
        world.kernel.sleep(0.1)
        world.stop(link, 10)
        world.kernel.sleep(0.01)
        late = world.enqueue("plain", seconds=0)
        world.kernel.sleep(2)
        assert world.promises.row(late).claim == 0
        assert [thread for thread in world.kernel.threads if thread.process.name == "server" and thread.is_alive()] == []
        world.start_worker(concurrency=1)
        world.settle()

    World(workload="plain", seed=0).check(scenario)


def test_a_paused_task_is_not_claimed() -> None:
    def scenario(world: World) -> None:
        world.app.pause_task("timed")
        paused, other = world.enqueue("timed", seconds=0), world.enqueue("plain", seconds=0)
        world.start_worker(concurrency=1)
        world.kernel.sleep(2)
        assert (world.promises.row(paused).claim, world.promises.row(other).state) == (0, State.SUCCEEDED)
        world.app.resume_task("timed")
        world.settle()

    World(workload="plain", seed=0).check(scenario)


def test_a_retry_starts_when_it_is_due_and_not_at_the_next_poll() -> None:
    def scenario(world: World) -> None:
        world.start_worker(concurrency=1)
        world.kernel.sleep(1.2)
        world.enqueue("plain", seconds=0, fails=True)
        world.settle()
        first, second = world.promises.runs
        assert second.at - first.at == pytest.approx(0.05, abs=0.02)

    World(workload="plain", seed=0).check(scenario)


def test_an_idle_worker_claims_at_most_once_per_poll() -> None:
    def scenario(world: World) -> None:
        world.start_worker(concurrency=1)
        world.kernel.sleep(5.5)
        before = world.promises.calls.copy()
        world.kernel.sleep(10)
        calls = world.promises.calls - before
        assert 10 <= calls["queues"] <= 20  # an empty claim also looks for new queues
        assert calls["finish"] <= 10

    World(workload="plain", seed=0).check(scenario)


def test_an_idle_worker_with_limits_is_healthy_again_after_an_outage() -> None:
    def scenario(world: World) -> None:
        link = world.start_worker(concurrency=1)
        world.kernel.sleep(0.5)
        link.cut_until = world.kernel.now + 1.5
        world.kernel.sleep(1.4)
        assert world.workers[link].health() != Health()
        world.kernel.sleep(LEASE)
        assert world.workers[link].health() == Health()

    World(workload="wide", seed=0).check(scenario)


def test_a_worker_that_the_store_shuts_out_still_writes_the_outcome_of_its_running_job() -> None:
    def scenario(world: World) -> None:
        def script(call: str, message: str) -> float:
            if call == "queues":
                assert not world.promises.runs[0].returned
                link.restore()
                raise SchemaMismatch("the tables are newer")
            return 0.0

        link = world.start_worker(concurrency=2)
        id = world.enqueue("timed", seconds=0.45)  # it ignores the stop request
        await_starts(world, 1, by=link)
        world.kernel.sleep(0.1)
        link.inject(script)
        world.app.pause("other")
        world.app.resume("other")  # wakes the worker, which finds no job and looks for queues
        world.kernel.sleep(2)
        assert world.promises.row(id).state is State.SUCCEEDED

    [logged] = World(workload="plain", seed=0).run(scenario).broken
    assert "this worker exits: the tables are newer" in logged


@pytest.mark.parametrize("kind", ["batched", "few_calls"])
def test_a_throttled_call_is_retried_whole_although_other_workers_are_idle(kind: str, seed: int) -> None:
    def scenario(world: World) -> None:
        world.throttled = 4
        for _ in range(3):
            world.start_worker(concurrency=2)
        world.kernel.sleep(1)
        for _ in range(16 if kind == "batched" else 5):
            world.enqueue(kind, seconds=0.01)
        world.settle()
        assert world.counts["calls"] == (10 if kind == "batched" else 5)

    World(workload="throttled", seed=seed, kinds=(kind,), max_attempts=5).check(scenario)


def test_a_batch_stays_within_its_rate_after_a_store_error_while_it_is_filled() -> None:
    def scenario(world: World) -> None:
        link = world.start_worker(concurrency=8)
        link.inject(lambda call, message: None if call == "claim_items" else 0.0)
        for _ in range(3):
            world.enqueue("metered_calls", seconds=2)
        world.kernel.sleep(1.5)  # the bucket is full again while the first calls run
        link.restore()
        for _ in range(60):
            world.enqueue("metered_calls", seconds=0)
        world.settle()

    World(workload="metered_batches", seed=0).check(scenario)
