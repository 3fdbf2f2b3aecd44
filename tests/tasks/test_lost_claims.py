"""A run whose claim is lost stops at its next write, and stores nothing."""

import pytest

from rota import current_job
from rota.model import Released
from rota.testing.contract.helpers import MINUTE, finish
from support.workers import eventually


def emit(job, child):
    job.emit("log", 1)
    job.step("flush", int)


WRITES = {
    "step": lambda job, child: job.step("charge", int),
    "sleep": lambda job, child: job.sleep("nap", 0),
    "gather": lambda job, child: job.gather("all", child, [()]),
    "receive": lambda job, child: job.receive("go", timeout=0),
    "emit": emit,
}


def lose_claim(app):
    job = current_job()
    [row] = app.store.get([job.id])
    assert finish(app.store, job.worker, row, Released("stalled", wait=MINUTE), now=app.now())


@pytest.mark.parametrize("write", WRITES)
def test_a_write_after_the_claim_is_lost_stops_the_run(app, write):
    child = app.task(lambda: None, name="child")
    seen = []

    @app.task
    def stalled() -> None:
        lose_claim(app)
        try:
            WRITES[write](current_job(), child)
        except BaseException as error:
            seen.append((type(error).__name__, current_job().should_stop))
            raise

    job = stalled.enqueue()
    app.run_one()
    assert (seen, app.store.links(job.id, 9), [each.id for each in app.jobs()]) == ([("Halt", True)], [], [job.id])


def test_a_wait_that_is_over_stores_no_timeout_once_the_claim_is_lost(clocked, clock):
    seen = []

    @clocked.task
    def stalled() -> None:
        if seen:
            lose_claim(clocked)
        try:
            current_job().receive("go", timeout=1)
        except BaseException as error:
            seen.append((type(error).__name__, current_job().should_stop))
            raise

    stalled.enqueue()
    clocked.run_one()
    clock.forward(2)
    clocked.run_one()
    assert seen == [("Suspend", False), ("Halt", True)]


def test_a_task_that_only_emits_learns_that_its_claim_is_lost(app):
    seen = []

    @app.task
    def stalled() -> None:
        lose_claim(app)
        try:
            eventually(lambda: current_job().emit("log", 1))  # a thread writes the items
        except BaseException as error:
            seen.append(type(error).__name__)
            raise

    stalled.enqueue()
    app.run_one()
    assert seen == ["Halt"]
