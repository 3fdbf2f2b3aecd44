"""Assertions and `drain_through` with dependencies, sequences and steps."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from rota import Rota, outputs
from rota.testing import Clock, assert_enqueued, assert_not_enqueued, drain_through, enqueued
from support.workflows import Flow


@pytest.fixture
def rota_under_test() -> Iterator[Rota]:
    with Rota("memory://") as app:
        yield app


@pytest.mark.parametrize("finished", [False, True])
def test_outputs_match_by_their_jobs(rota_app: Rota, finished: bool) -> None:
    app = rota_app
    flow = Flow(rota_app)
    one, other = flow.square.enqueue_many([(1,), (2,)])
    job = flow.total.enqueue(outputs([one, other]), extra=one.output)
    by_name = app.send("flow.square", other.output)
    unknown = app.send("elsewhere", 1, one.output)
    if finished:
        app.drain(["squares"])
    assert assert_enqueued(flow.total, extra=one.output, parts=outputs([one, other])) == job
    assert assert_enqueued(flow.square, n=other.output) == by_name
    assert assert_enqueued(app.named("elsewhere"), 1, one.output) == unknown
    assert enqueued(app, task=flow.total, args={"extra": one.output}) == enqueued(app, args={"extra": one.output}) == [job]
    assert_not_enqueued(flow.total, outputs([other, one]), one.output)
    assert_not_enqueued(app.named("elsewhere"), 1, None)
    with pytest.raises(AssertionError, match=f"extra: <output of job {one.id}>, expected <output of job {other.id}>"):
        assert_enqueued(flow.total, outputs([one, other]), other.output)
    with pytest.raises(AssertionError, match="parts: <outputs of 2 jobs>, expected"):
        assert_enqueued(flow.total, [1, 4])


def test_outputs_are_matched_among_variadic_arguments(rota_app: Rota) -> None:
    @rota_app.task
    def add(first: int, *more: int, **named: int) -> None: ...

    one, other = Flow(rota_app).square.enqueue_many([(1,), (2,)])
    job = add.enqueue(one.output, other.output, 3, one.output, last=other.output)
    assert assert_enqueued(add, one.output, other.output, 3, one.output, last=other.output) == job
    assert_not_enqueued(add, one.output, one.output, 3, other.output, last=other.output)


def test_after_when_sequence_and_delay_are_compared(rota_app: Rota, rota_clock: Clock) -> None:
    square = Flow(rota_app).square
    one, other = square.using(sequence="a").enqueue_many([(1,), (2,)])
    job = square.using(after=[one, other], when="ended", sequence="a", delay=60, expires=5).enqueue(3)
    assert assert_enqueued(square.using(after=[other, one], when="ended", sequence="a", delay=60, expires=5), 3) == job
    for wrong in ({"after": one}, {"after": [one, other], "when": "succeeded"}, {"sequence": "b"}, {"delay": 1}):
        assert_not_enqueued(square.using(**wrong), 3)
    rota_clock.move(seconds=1)
    rota_app.drain()
    with pytest.raises(AssertionError, match="delay: no longer known, because the job waited for other jobs"):
        assert_not_enqueued(square.using(delay=0), 2)


def test_drain_through_wakes_a_sleeping_job_and_runs_its_followers(rota_app: Rota) -> None:
    flow = Flow(rota_app)
    job = flow.total.enqueue(flow.checkout.enqueue().output)
    drain_through(rota_app, hours=23)
    assert job.refresh().status == "scheduled"
    drain_through(rota_app, hours=1)
    assert job.result() == 13
