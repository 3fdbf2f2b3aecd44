"""`stats`, and the problems that `check` reports."""

from __future__ import annotations

import asyncio

import pytest

from rota import ConfigError, Rota, State
from rota._utils.clock import SECOND
from rota._utils.ids import new_id
from rota.admin.health.problems.kinds import Problem, ProblemKind, Severity
from rota.model import WorkerRow
from support.app_helpers import claimed, joined
from support.apps import Clock

pytestmark = pytest.mark.all_stores


def test_an_empty_store_has_every_state_and_nothing_in_it(app: Rota) -> None:
    stats = app.stats()
    assert stats.states == dict.fromkeys(State, 0)
    assert (stats.counts, stats.oldest_wait, stats.workers) == ([], None, [])
    scheme = app.url.partition(":")[0]
    assert stats.facts["store"] == {"postgresql": "postgres", "unix": "redis"}.get(scheme, scheme)


def test_jobs_are_counted_by_queue_task_and_state(app: Rota) -> None:
    app.named("pack").using(queue="goods").enqueue_many([(1,), (2,)])
    app.named("pack").using(queue="goods", delay=60).enqueue(3)
    app.named("ship").enqueue().cancel()
    stats = asyncio.run(app.astats())
    assert {(count.queue, count.task, count.state.value, count.jobs) for count in stats.counts} == {
        ("goods", "pack", "queued", 2),
        ("goods", "pack", "scheduled", 1),
        ("default", "ship", "cancelled", 1),
    }
    assert (stats.states[State.QUEUED], stats.states[State.SCHEDULED], stats.states[State.CANCELLED]) == (2, 1, 1)


def test_the_oldest_wait_counts_from_when_the_job_was_due(clocked: Rota, clock: Clock) -> None:
    clocked.named("t").using(delay=10).enqueue()
    assert clocked.stats().oldest_wait is None
    clock.forward(15)
    # No worker is there to promote it, so it is scheduled still; it waits all the same.
    assert clocked.stats().oldest_wait == 5 * SECOND
    clocked.run_one(["other"])
    clock.forward(1)
    assert clocked.stats().oldest_wait == 6 * SECOND


def test_workers_are_listed(app: Rota) -> None:
    id = joined(app, queues=["mail"])
    assert [worker.id for worker in app.workers()] == [worker.id for worker in asyncio.run(app.aworkers())] == [id]
    assert [worker.queues for worker in app.stats().workers] == [["mail"]]


def troubles(app: Rota, max_wait: float | None = None) -> dict[ProblemKind, int]:
    """What `check` finds: how many jobs each trouble concerns."""
    found = app.check(max_wait)
    assert found == asyncio.run(app.acheck(max_wait))
    assert all(problem.text for problem in found)
    return {problem.trouble: problem.jobs for problem in found}


def test_check_reports_no_problem_for_an_empty_store(clocked: Rota) -> None:
    assert clocked.check(max_wait=0) == []


def test_no_problem_is_reported_while_a_worker_serves_the_waiting_jobs(clocked: Rota) -> None:
    clocked.send("t")
    joined(clocked, tasks=["t"])
    assert clocked.check(max_wait=60) == []


def test_jobs_of_a_worker_whose_lease_expired_are_reported(clocked: Rota, clock: Clock) -> None:
    clocked.send("t")
    worker, _ = claimed(clocked, seconds=30)
    joined(clocked, seconds=10)  # it holds nothing, so nothing of its is late
    assert troubles(clocked) == {}
    clock.forward(32)
    text = "the lease of worker w expired 2 s ago, and no worker has rescued its jobs: start a worker"
    assert clocked.check() == [Problem(ProblemKind.LEASE, text, 1, subject=worker)]


def test_running_jobs_of_a_live_worker_are_not_reported_when_another_lease_expires(clocked: Rota, clock: Clock) -> None:
    joined(clocked, seconds=10)
    clocked.send("t")
    claimed(clocked, seconds=600)
    clock.forward(60)
    assert troubles(clocked) == {}


def test_a_queue_without_a_worker_is_reported(clocked: Rota) -> None:
    clocked.named("t").using(queue="Mail Out").enqueue_many([(), ()])
    joined(clocked, queues=["default"], tasks=["t"])
    text = "no live worker serves queue 'Mail Out': start one with --queues 'Mail Out'"
    assert clocked.check() == [Problem(ProblemKind.UNSERVED_QUEUE, text, 2, queue="Mail Out", severity=Severity.WARNING)]


def test_a_queue_whose_only_worker_is_late_is_unserved(clocked: Rota, clock: Clock) -> None:
    joined(clocked, seconds=10, tasks=["t"])
    clocked.send("t")
    assert troubles(clocked) == {}
    clock.forward(10)
    assert troubles(clocked) == {ProblemKind.UNSERVED_QUEUE: 1}


def test_due_scheduled_jobs_without_a_worker_are_reported_as_unserved_and_waiting(clocked: Rota, clock: Clock) -> None:
    clocked.named("t").using(delay=60).enqueue()
    assert troubles(clocked, max_wait=5) == {}
    clock.forward(70)
    assert troubles(clocked, max_wait=5) == {ProblemKind.UNSERVED_QUEUE: 1, ProblemKind.WAITING: 1}


def test_a_task_that_no_worker_of_its_queue_knows_is_reported(clocked: Rota) -> None:
    clocked.named("ship").using(queue="goods").enqueue()
    clocked.named("ship").using(queue="goods", delay=60).enqueue()
    joined(clocked, queues=["default"], tasks=["ship"])
    joined(clocked, queues=["goods"], tasks=["pack"])
    text = "no live worker of its queue knows task 'ship': deploy its code or delete its jobs"
    assert clocked.check() == [Problem(ProblemKind.UNKNOWN_TASK, text, 2, task="ship")]
    joined(clocked, tasks=["ship"])
    assert clocked.check() == []


def test_a_job_that_waits_too_long_is_reported(clocked: Rota, clock: Clock) -> None:
    joined(clocked, seconds=3600, tasks=["t"])
    clocked.send("t")
    clock.forward(300)
    assert troubles(clocked, max_wait=300) == {ProblemKind.STALLED: 1}
    clock.forward(1)
    text = "t on queue 'default' has waited for 5 min 1 s, longer than 5 min: add workers or check what they are running"
    assert clocked.check(max_wait=300, ignore="stalled") == [Problem(ProblemKind.WAITING, text, 1, task="t", queue="default")]
    assert clocked.check(ignore="stalled") == []


def test_workers_of_several_versions_are_reported_once_a_deploy_should_be_over(clocked: Rota, clock: Clock) -> None:
    def join(name: str, version: str, seconds: float = 9000) -> None:
        row = WorkerRow(
            new_id(),
            name,
            host="here",
            pid=1,
            queues=None,
            tasks=[],
            concurrency=1,
            lease=int(seconds * SECOND),
            version=version,
        )
        clocked.store.join(row, clocked.now())

    join("old", "0.1.0")
    join("gone", "0.0.1", seconds=60)
    clock.forward(600)
    join("new", "0.2.0")
    clock.forward(3599)
    assert clocked.check() == []
    clock.forward(1)
    join("newer", "0.2.0")
    [problem] = clocked.check()
    assert problem.trouble is ProblemKind.VERSIONS
    assert problem.text.endswith("(0.1.0: old; 0.2.0: new, newer)")


@pytest.mark.parametrize("store_url", ["postgres"], indirect=True)
def test_check_reports_a_warning_of_the_store(store_url: str) -> None:
    with Rota(f"{store_url}&options=-c%20synchronous_commit%3Doff") as app:
        [problem] = app.check()
        assert problem.trouble is ProblemKind.STORE
        assert problem.text.startswith("synchronous_commit is off")


@pytest.mark.parametrize("store_url", ["memory"], indirect=True)
@pytest.mark.parametrize("wait", [-1, "soon", float("nan"), True])
def test_max_wait_must_be_a_duration(app: Rota, wait: float) -> None:
    with pytest.raises(ConfigError, match=r"^max_wait="):
        app.check(wait)
