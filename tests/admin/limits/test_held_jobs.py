"""A held job is stored, shown and changed like a queued one, and `explain` reports why it does not run."""

from __future__ import annotations

from typing import Any

import pytest

from rota import Job, Limit, Rota, State
from rota.admin.health.problems.kinds import ProblemKind
from support.app_helpers import admitted, joined, states
from support.apps import Clock

pytestmark = [pytest.mark.slow, pytest.mark.all_stores]


@pytest.fixture
def held(clocked: Rota) -> Job[Any]:
    """A job that a rate holds."""

    @clocked.task(name="call", rate="1/m", concurrency=5)
    def call() -> None: ...

    _ = call.enqueue()
    job = call.using(key="k").enqueue()
    clocked.drain()
    assert states(job) == ["held"]
    return job


def test_a_held_job_keeps_its_key(clocked: Rota, held: Job[Any]) -> None:
    again = clocked.named("call").using(key="k").enqueue()
    assert (again.existed, again.id) == (True, held.id)


def test_a_held_job_is_cancelled_and_deleted_like_a_queued_one(clocked: Rota, held: Job[Any]) -> None:
    assert held.cancel() is State.CANCELLED
    assert [partition.held for partition in clocked.limits()] == [0, 0]
    held.delete()
    with pytest.raises(LookupError):
        held.refresh()


def test_a_held_job_that_is_retried_is_queued_and_held_again(clocked: Rota, held: Job[Any]) -> None:
    assert held.retry().refresh().status is State.QUEUED
    assert clocked.drain() == []
    assert states(held) == ["held"]


def test_a_held_job_is_found_counted_and_shown(clocked: Rota, clock: Clock, held: Job[Any]) -> None:
    assert [job.id for job in clocked.jobs(status="held")] == [held.id]
    assert held.row.held_by == ("rate of call", "")
    assert clocked.stats().states[State.HELD] == 1
    clock.forward(30)
    assert clocked.stats().oldest_wait == 30_000_000


def test_a_held_job_that_waits_too_long_has_its_own_message(clocked: Rota, clock: Clock, held: Job[Any]) -> None:
    joined(clocked, seconds=3600)
    clock.forward(30)
    assert clocked.check(max_wait=30) == []
    [problem] = clocked.check(max_wait=29)
    assert (problem.trouble, problem.jobs) == (ProblemKind.WAITING, 1)
    assert "has been held for 30 s" in problem.text


def test_a_held_job_reports_why_it_does_not_run(clocked: Rota, clock: Clock, held: Job[Any]) -> None:
    joined(clocked)
    clock.forward(20)
    found = held.explain()
    assert found.status is State.HELD
    due, why = found.sentences
    assert due == "It has been due for 20 s, since 2030-01-01 00:00:00+00:00."
    assert why.startswith("Limit 'rate of call' is full until 2030-01-01 00:01:00+00:00, for another 40 s: ")
    clock.forward(40)
    assert "has capacity now" in str(held.explain())


def test_explain_names_the_jobs_that_hold_the_permits_of_a_held_jobs_partition(clocked: Rota) -> None:
    @clocked.task(name="build", concurrency=Limit(1, key=lambda tenant: tenant))
    def build(tenant: str) -> None: ...

    jobs = build.enqueue_many([("a",), ("b",), ("b",), ("b",)])
    admitted(clocked, slots=2)
    assert clocked.drain() == []
    found = jobs[3].explain()
    assert found.holders == [jobs[1].id]
    assert found.room is not None
    assert (found.room.key, found.room.running, found.room.held) == ('"b"', 1, 2)
    assert f'is full for key "b": 1 of 1 running, {jobs[1].id}.' in str(found)


def test_explain_reports_a_full_limit_before_a_claim_holds_the_queued_job(clocked: Rota) -> None:
    clocked.task(name="build", concurrency=[Limit(5, key=lambda tenant: tenant), 1])(lambda tenant: None)
    first, job = clocked.send("build", "a"), clocked.send("build", "b")
    assert job.explain().room is None
    admitted(clocked)
    found = job.explain()
    assert found.status is State.QUEUED
    assert found.holders == [first.id]
    assert f"Limit 'concurrency of build' is full: 1 of 1 running, {first.id}." in found.sentences


def test_explain_names_the_permit_holders_of_a_tasks_own_limit_without_the_code(clocked: Rota, clock: Clock) -> None:
    clocked.task(name="build", concurrency=1)(lambda: None)
    jobs = [clocked.send("build") for _ in range(2)]
    admitted(clocked)
    clocked.drain()
    if clocked.url == "memory://":
        return  # nobody else can look there
    with Rota(clocked.url, clock=clock) as other:
        found = other.explain(jobs[1].id)
        assert found.holders == [jobs[0].id]
        assert "Its size is unknown without the task's code." in str(found)
