"""Limits with keys, with a name that tasks share, and several of one task: which jobs they hold together."""

from __future__ import annotations

import pytest

from rota import EventKind, Limit, Rota
from support.app_helpers import states
from support.apps import Clock

pytestmark = pytest.mark.all_stores

MINUTE = 60.0


def test_each_key_has_a_partition_of_its_own(clocked: Rota) -> None:
    @clocked.task(name="call", rate=Limit("1/m", key=lambda tenant: tenant))
    def call(tenant: str) -> None: ...

    jobs = call.enqueue_many([("a",), ("a",), ("b",), ("a",), ("c",)])
    assert [event.id for event in clocked.drain()] == [jobs[0].id, jobs[2].id, jobs[4].id]
    assert states(*jobs) == ["succeeded", "held", "succeeded", "held", "succeeded"]
    assert [(partition.key, partition.held) for partition in clocked.limits()] == [('"a"', 2), ('"b"', 0), ('"c"', 0)]


def test_a_job_that_is_sent_by_name_is_limited_like_any_other(clocked: Rota) -> None:
    @clocked.task(name="call", rate=Limit("1/m", key=lambda tenant: tenant))
    def call(tenant: str) -> None: ...

    jobs = [clocked.send("call", "a"), call.enqueue("a")]
    assert len(clocked.drain()) == 1
    assert states(*jobs) == ["succeeded", "held"]


def test_tasks_that_share_a_name_share_a_partition(clocked: Rota, clock: Clock) -> None:
    partner = Limit("1/m", name="partner")
    for name in ("one", "two"):
        clocked.task(name=name, rate=partner)(lambda: None)
    jobs = [clocked.send("one"), clocked.send("two")]
    assert [event.task for event in clocked.drain()] == ["one"]
    assert states(*jobs) == ["succeeded", "held"]
    clock.forward(MINUTE)
    assert [event.task for event in clocked.drain()] == ["two"]


def test_a_job_waits_for_all_of_its_limits(clocked: Rota, clock: Clock) -> None:
    @clocked.task(name="call", rate=[Limit("1/s", key=lambda tenant: tenant), "2/m"])
    def call(tenant: str) -> None: ...

    jobs = call.enqueue_many([("a",), ("b",)])
    assert len(clocked.drain()) == 1
    clock.forward(1)
    assert clocked.drain() == []
    clock.forward(29)
    assert len(clocked.drain()) == 1
    assert states(*jobs) == ["succeeded", "succeeded"]


def test_a_job_without_a_usable_key_fails_its_attempt_and_reports_why(clocked: Rota) -> None:
    @clocked.task(name="call", rate=Limit("1/m", key=lambda tenant: {"a": 1}[tenant]), max_attempts=1)
    def call(tenant: str) -> None: ...

    job = call.enqueue("b")
    [event] = clocked.drain()
    assert (event.kind, job.refresh().attempt) == (EventKind.FAILED, 1)
    assert (job.reason or "").startswith("the key of limit 'rate of call by tenant' raised KeyError: 'b'")


def test_a_job_whose_arguments_do_not_fit_fails_as_without_limits(clocked: Rota) -> None:
    @clocked.task(name="call", rate=Limit("1/m", key=lambda tenant: tenant), max_attempts=1)
    def call(tenant: str) -> None: ...

    job = clocked.send("call", 7)
    clocked.drain()
    assert "expected `str`" in (job.refresh().reason or "")
