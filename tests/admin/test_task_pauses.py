"""Pausing one task while the other tasks of its queue keep running."""

from __future__ import annotations

import pytest

from rota import ConfigError, Limit, Rota
from support.app_helpers import joined, states
from support.apps import Clock
from support.workers import eventually, working

pytestmark = [pytest.mark.slow, pytest.mark.all_stores]


def test_a_paused_task_waits_in_every_queue_and_is_no_problem(clocked: Rota, clock: Clock) -> None:
    charge, ship = (clocked.task(name=name)(lambda: None) for name in ("charge", "ship"))
    first = charge.enqueue()
    other = charge.using(queue="other").enqueue()
    ship.enqueue()
    clocked.pause_task(charge, 600, by="Ada")
    assert [event.task for event in clocked.drain()] == ["ship"]
    joined(clocked, 3_600, tasks=["charge", "ship"])
    clock.forward(300)
    assert "Task 'charge' has been paused by Ada" in str(first.explain())
    assert ([(queue.name, queue.paused) for queue in clocked.queues()], clocked.check(max_wait=60)) == (
        [("default", False), ("other", False)],
        [],
    )
    assert "rota tasks resume charge" in clocked.check(max_pause=60)[0].text
    clock.forward(300)
    assert (clocked.paused_tasks(), clocked.check(max_wait=60)) == ({}, [])
    clocked.drain()
    assert states(first, other) == ["succeeded", "succeeded"]


@pytest.mark.parametrize("limit", [None, Limit(1, name="partner")], ids=["free", "shared-limit"])
def test_a_worker_skips_a_paused_task_until_it_is_resumed(app: Rota, limit: Limit | None) -> None:
    charge, ship = (app.task(name=name, concurrency=limit)(lambda number: None) for name in ("charge", "ship"))
    charges = charge.enqueue_many([(1,)] * 5)
    shipments = ship.enqueue_many([(1,)] * 5)
    app.pause_task("charge")
    with working(app, concurrency=2):
        eventually(lambda: set(states(*shipments)) == {"succeeded"})
        assert [job.refresh().row.claim for job in charges] == [0] * 5
        assert app.resume_task("charge")
        eventually(lambda: set(states(*charges)) == {"succeeded"})


def test_the_name_of_a_task_is_validated(memory: Rota) -> None:
    with pytest.raises(ConfigError, match="task"):
        memory.pause_task("")
