"""When a job and its timeout start: after a long delay, on an idle worker, behind another job, and under a rate."""

from __future__ import annotations

from itertools import pairwise
from statistics import median

import pytest

from rota import Limit, State
from simulation.servers import SERVERS
from simulation.world import LEASE, TASKS, World


def test_jobs_due_after_several_leases_are_claimed_once_each_and_not_before() -> None:
    def scenario(world: World) -> None:
        ids = [world.enqueue("plain", seconds=0) for _ in range(10)]
        due = world.kernel.now + 2.5 * LEASE
        for id in ids:
            world.app.get(id).edit(delay=2.5 * LEASE)
        for _ in range(3):
            world.start_worker(concurrency=2)
        world.settle()
        assert [run.claim for run in world.promises.runs] == [1] * 10
        assert all(due <= run.at < due + 0.1 for run in world.promises.runs)

    World(workload="plain", seed=0).check(scenario)


@pytest.mark.parametrize("store", SERVERS)
@pytest.mark.parametrize("kinds", [("plain",), ("plain", "narrow"), ("narrow",)], ids=["no limit", "beside a limit", "limited"])
def test_an_idle_worker_starts_a_job_before_it_looks_for_new_queues(store: str, kinds: tuple[str, ...]) -> None:
    def scenario(world: World) -> None:
        def reply_delay(call: str, message: str) -> float:
            return 0.1 if call in ("queues", "waiting_queues") and message == "replies" else 0.0

        link = world.start_worker(concurrency=8, poll=60)
        world.kernel.sleep(3)
        link.inject(reply_delay)
        since = world.kernel.now
        world.enqueue(kinds[0], seconds=1)
        world.enqueue(kinds[0], seconds=0, queue="new")
        world.settle()
        declared, new = (run.at - since for run in world.promises.runs)
        assert declared < 0.05
        assert new < 0.25

    World(workload="plain", seed=0, kinds=kinds, store=store).check(scenario)


def test_the_wait_for_a_slot_does_not_count_toward_a_timeout() -> None:
    def scenario(world: World) -> None:
        for _ in range(40):  # quick jobs make the worker prefetch
            world.enqueue("plain", seconds=0)
        world.enqueue("plain", seconds=0.4)
        id = world.enqueue("timed", seconds=0.4)  # its timeout is 0.5 s
        world.start_worker(concurrency=1)
        world.kernel.sleep(0.2)
        assert (world.promises.row(id).state, len(world.promises.runs)) == (State.RUNNING, 41)
        world.settle()
        assert (world.promises.row(id).state, world.promises.row(id).claim) == (State.SUCCEEDED, 1)

    World(workload="plain", seed=0).check(scenario)


@pytest.mark.parametrize(
    ("usual_delay", "third_reply_delay", "max_intervals"), [(0.06, 0.06, 15), (0.0, 0.8, 20)], ids=["always slow", "one stall"]
)
def test_slow_records_of_starts_cause_no_burst_and_waste_few_start_times(
    monkeypatch: pytest.MonkeyPatch, usual_delay: float, third_reply_delay: float, max_intervals: int
) -> None:
    monkeypatch.setitem(TASKS, "once", {"at_most_once": True, "rate": "10/s"})

    def scenario(world: World) -> None:
        def reply_delay(call: str, message: str) -> float:
            return next(delays, usual_delay) if (call, message) == ("record_starts", "replies") else 0.0

        delays = iter([usual_delay, usual_delay, third_reply_delay])
        ids = [world.enqueue("once", seconds=0) for _ in range(10)]
        world.start_worker(concurrency=8).inject(reply_delay)
        world.settle()
        runs = world.promises.runs
        assert sorted(run.id for run in runs) == sorted(ids)
        assert min(later.at - run.at for run, later in pairwise(runs)) > 0.09
        assert runs[-1].at - runs[0].at < 0.1 * max_intervals  # the rate allows a start every 0.1 s

    World(workload="once", seed=0).check(scenario)


@pytest.mark.parametrize(
    ("rate", "quota", "period", "longest_wait"), [("10/m", 10, 60, 0.4), ("5/s", 5, 1, 0.018), ("100/s", 100, 1, 0.015)]
)
def test_a_rate_that_equals_the_quota_never_exceeds_it_and_nearly_reaches_it(
    monkeypatch: pytest.MonkeyPatch, rate: str, quota: int, period: int, longest_wait: float
) -> None:
    monkeypatch.setitem(TASKS, "once", {"at_most_once": True, "rate": rate})

    def scenario(world: World) -> None:
        def reply_delay(call: str, message: str) -> float:
            # The fourth power makes most delays short, and only a few come close to `longest_wait`.
            return longest_wait * world.random.random() ** 4 if (call, message) == ("record_starts", "replies") else 0.0

        for _ in range(quota + min(quota, 30)):
            world.enqueue("once", seconds=0)
        for _ in range(2):
            world.start_worker(concurrency=8).inject(reply_delay)
        world.kernel.sleep(period)
        world.settle()
        starts = [run.at for run in world.promises.runs]
        windows = [later - first for first, later in zip(starts, starts[quota:], strict=False)]
        assert min(windows) > period
        assert period / median(windows) >= 0.97

    World(workload="once", seed=1).check(scenario)


@pytest.mark.parametrize(("interval", "expires"), [(1, 1.6), (3, 4)], ids=["a later start is free", "none is in reach"])
def test_a_job_that_misses_its_start_time_expires_and_leaves_the_next_to_another(
    monkeypatch: pytest.MonkeyPatch, interval: int, expires: float
) -> None:
    monkeypatch.setitem(TASKS, "timed", {"rate": Limit(f"1/{interval}s", name="partner"), "expires": expires})
    monkeypatch.setitem(TASKS, "plain", {"rate": Limit(f"1/{interval}s", name="partner")})

    def scenario(world: World) -> None:
        def reply_delay(call: str, message: str) -> float:
            return next(delays, 0.0) if (call, message) == ("record_starts", "replies") else 0.0

        delays = iter([interval + 0.4])
        began = world.kernel.now
        late = world.enqueue("timed", seconds=0)
        world.promises.cancelled[late] = 0  # by its expiry
        others = [world.enqueue("plain", seconds=0) for _ in range(2)]
        world.start_worker(concurrency=8).inject(reply_delay)
        world.kernel.sleep(expires + 0.1)
        assert world.promises.row(late).expired
        world.settle()
        assert [run.id for run in world.promises.runs] == others
        assert 2 * interval < world.promises.runs[-1].at - began < 2.2 * interval

    World(workload="plain", seed=0).check(scenario)
