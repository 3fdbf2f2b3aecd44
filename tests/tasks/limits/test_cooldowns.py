"""A job that hits an external limit reports it, and the other jobs under its limit wait."""

from __future__ import annotations

from datetime import timedelta
from typing import Any

import pytest

from rota import EventKind, Limit, Retry, Rota
from support import isolated_tasks as isolated
from support.app_helpers import admitted, states
from support.apps import Clock

pytestmark = pytest.mark.all_stores


def test_a_reported_limit_holds_every_job_under_it_until_the_cooldown_ends(clocked: Rota, clock: Clock) -> None:
    partner = Limit("10/s", name="partner")
    statuses = [429, 200, 200]

    @clocked.task(name="send", rate=partner)
    def send() -> None:
        if statuses.pop(0) == 429:
            raise Retry(30, "busy", limit=True)

    clocked.task(name="ask", rate=partner)(lambda: None)
    job = send.enqueue()
    other = clocked.send("ask")
    assert [event.kind for event in clocked.drain()] == [EventKind.AGAIN]
    assert states(job, other) == ["scheduled", "held"]
    assert "a job hit an external limit and requested a cooldown" in str(other.explain())
    clock.forward(29)
    assert clocked.drain() == []
    clock.forward(1)
    assert len(clocked.drain()) == 1
    clock.forward(0.1)
    assert len(clocked.drain()) == 1
    assert states(job, other) == ["succeeded", "succeeded"]


def test_a_limit_reported_by_the_last_attempt_holds_the_others_too(clocked: Rota) -> None:
    @clocked.task(name="send", concurrency=5, max_attempts=1)
    def send() -> None:
        raise Retry(30, "busy", limit=True)

    jobs = send.enqueue_many([()] * 2)
    assert [event.kind for event in clocked.drain()] == [EventKind.FAILED]
    assert states(*jobs) == ["failed", "held"]


def test_a_cooldown_applies_only_to_the_key_of_its_job(clocked: Rota) -> None:
    @clocked.task(name="send", rate=Limit("1000/s", key=lambda tenant: tenant), max_attempts=1)
    def send(tenant: str) -> None:
        if tenant == "a":
            raise Retry(30, "busy", limit="rate of send by tenant")

    jobs = send.enqueue_many([("a",), ("a",), ("b",)])
    assert len(clocked.drain()) == 2
    assert states(*jobs) == ["failed", "held", "succeeded"]
    assert [partition.closed_until is not None for partition in clocked.limits()] == [True, False]


@pytest.mark.slow
def test_an_isolated_task_function_may_report_a_limit_too() -> None:
    with isolated.limited as app:
        jobs = isolated.busy.enqueue_many([()] * 2)
        assert [event.kind for event in app.drain()] == [EventKind.FAILED]
        assert states(*jobs) == ["failed", "held"]
        jobs = isolated.throttled.enqueue_many([()] * 2)
        assert [event.kind for event in app.drain()] == [EventKind.SNOOZED]
        assert "requested a cooldown" in str(jobs[1].explain())


def test_a_shorter_cooldown_does_not_shorten_a_longer_one(clocked: Rota, clock: Clock) -> None:
    waits = [60, 10]
    partner = Limit(5, name="partner")

    @clocked.task(name="send", concurrency=partner, max_attempts=1)
    def send() -> None:
        raise Retry(waits.pop(0), limit=True)

    jobs = send.enqueue_many([()] * 2)
    worker, got = admitted(clocked, slots=1)
    assert len(got.claimed) == 1
    clocked.drain()  # the other one, which closes the room for a minute
    clocked.store.leave(worker, clocked.now())
    clock.forward(59)
    assert clocked.drain() == []
    clock.forward(1)
    assert len(clocked.drain()) == 1
    assert states(*jobs) == ["failed", "failed"]


@pytest.mark.parametrize("wait", [timedelta(days=30), 1e18])
def test_a_cooldown_lasts_a_day_at_most(clocked: Rota, clock: Clock, wait: Any) -> None:
    """Nobody but time opens it again, and a partner may say anything."""
    delays = [wait]

    @clocked.task(name="call", rate="1/s", max_attempts=2)
    def call() -> None:
        if delays:
            raise Retry(delays.pop(), limit=True)

    first, second = call.enqueue_many([()] * 2)
    assert [str(event) for event in clocked.drain()] == ["failed call on attempt 1: the task asked for another attempt"]
    clock.forward(24 * 3600 - 1)
    assert clocked.drain() == []
    clock.forward(1)
    assert [str(event) for event in clocked.drain()] == ["ran call"]
    assert states(first, second) == ["scheduled", "succeeded"]
