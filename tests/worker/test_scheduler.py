"""Workers enqueue scheduled runs even without a free slot, and barely use the store between runs."""

from __future__ import annotations

import threading
import time
from datetime import UTC, datetime

import pytest

from rota import Rota, StoreUnavailable
from rota.testing import Clock
from support.workers import eventually, working
from worker.test_store_calls import Faulty, Plan


def test_a_worker_without_a_free_slot_still_enqueues_scheduled_runs() -> None:
    clock = Clock()
    begun = threading.Event()
    go = threading.Event()
    with Rota("memory://", clock=clock) as app:
        task = app.task(name="long")(lambda: begun.set() or go.wait(60))
        task.schedule("* * * * * *")
        app.drain()
        task.enqueue()
        with working(app, concurrency=1, poll=0.05):
            eventually(begun.is_set)
            clock.move(5)
            eventually(lambda: len(app.jobs()) == 6)
            go.set()


@pytest.mark.parametrize("after", [False, True])
@pytest.mark.parametrize("error", [StoreUnavailable, RuntimeError])
@pytest.mark.slow(unless="Unavailable-True|Error-False")
def test_a_scheduled_run_that_fails_or_whose_reply_is_lost_is_one_job(error: type[Exception], after: bool) -> None:
    clock = Clock(datetime(2030, 1, 1, tzinfo=UTC))
    plan = Plan(operation="enqueue_periodic", on=1, error=error("it broke"), after=after)
    with Rota("memory://", clock=clock) as app:
        app.task(name="tick")(lambda: None).schedule("* * * * * *")
        app.drain()
        clock.move(2)
        app._core.lazy_store._store = Faulty(app.store, plan)
        with working(app):
            eventually(lambda: app.schedules()[0].last_at == app.now())
        assert plan.happened.is_set()
        assert len(app.jobs()) == 2


@pytest.mark.parametrize(("operation", "calls"), [("schedules", 1), ("put_schedules", 0), ("enqueue_periodic", 0)])
@pytest.mark.slow(unless="enqueue_periodic")
def test_between_scheduled_runs_a_worker_polls_seldom_and_writes_nothing(operation: str, calls: int) -> None:
    plan = Plan(operation, on=1_000, error=RuntimeError(), after=False)
    with Rota("memory://") as app:
        task = app.task(name="seldom")(lambda: None)
        task.schedule("0 0 * feb mon#5")
        app.drain()
        app._core.lazy_store._store = Faulty(app.store, plan)
        began = time.monotonic()
        with working(app, poll=0.05):
            task.using(delay=0.3).enqueue().wait(60)
        assert 1_000 - plan.left <= calls * (1 + (time.monotonic() - began) // 30)
