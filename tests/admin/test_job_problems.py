"""The problems that a check reports with `jobs=True`."""

from __future__ import annotations

import pytest
from msgspec import json

from rota import Rota
from rota.model import Activity, Depth, HistoryRow
from rota.rules.health import JOB_PROBLEMS
from rota.rules.history import INDEX, MINUTE, Batch, Cell, Index, roll_up, series_name
from support.apps import Clock, clock, clocked

pytestmark = pytest.mark.all_stores

__all__ = ["clock", "clocked"]


def found(app: Rota) -> list[tuple[str, str | None]]:
    return [(each.name, each.task or each.queue) for each in app.check(jobs=True) if each.trouble in JOB_PROBLEMS]


def test_a_failing_task_is_reported_on_request_until_it_is_put_right(clocked: Rota, clock: Clock) -> None:
    broken = [True]
    job = clocked.task(name="charge", retry="1d")(lambda: 1 / (not broken)).enqueue()
    clocked.drain()
    clock.forward(7_200)
    assert (clocked.check(), found(clocked), clocked.check(jobs=True, ignore="failing")) == ([], [("failing", "charge")], [])
    broken.clear()
    job.retry()
    clocked.drain()
    assert found(clocked) == []


def test_a_failing_task_is_reported_although_its_jobs_are_not_kept() -> None:
    with Rota("memory://", keep_failed=0) as app:
        app.task(name="charge", retry=False)(lambda: 1 / 0).enqueue_many([()] * 5)
        app.drain()
        assert found(app) == [("failing", "charge")]


def test_a_sequence_behind_a_retrying_job_is_reported(clocked: Rota) -> None:
    post = clocked.task(name="post", retry=600)(lambda amount: 1 / amount)
    head = post.using(sequence="account:7").enqueue(0)
    clocked.drain()
    assert found(clocked) == [("failing", "post")]
    post.using(sequence="account:7").enqueue(1)
    [problem] = clocked.check(jobs=True, ignore="failing")
    assert (problem.name, problem.job, "'account:7' stands still" in problem.text) == ("sequence", head.id, True)


@pytest.mark.parametrize(("depths", "growing"), [((1, 3, 5), True), ((0, 20, 15), False)])
def test_a_backlog_is_reported_while_it_grows(clocked: Rota, clock: Clock, depths: tuple[int, ...], growing: bool) -> None:
    clocked.named("mail").enqueue_many([()] * 10)
    for waiting in depths:
        sample(clocked, waiting)
        clock.forward(60)
    assert found(clocked) == [("backlog", "default")] * growing
    clocked.pause("default")
    assert found(clocked) == []


def sample(app: Rota, waiting: int) -> None:
    now = app.now()
    cell = json.encode(Cell(depth=Depth(waiting))).decode()
    app.store.put_history(HistoryRow(INDEX, 0, json.encode(Index({"default": now})).decode()))
    app.store.put_history(HistoryRow(series_name(MINUTE, ("default",)), now, cell))


def test_a_halted_sequence_is_reported(clocked: Rota) -> None:
    post = clocked.task(name="post", retry=False)(lambda amount: 1 / amount)
    head, _ = post.using(sequence="account:7", halt=True).enqueue_many([(0,), (1,)])
    clocked.drain()
    [problem] = clocked.check(jobs=True, ignore="failing")
    assert (problem.name, problem.job, problem.text.endswith("or delete it")) == ("sequence", head.id, True)


def test_stray_task_names_leave_the_history_to_tasks_that_run() -> None:
    strays = [(0, "default", f"a{number}", Activity(released=1)) for number in range(600)]
    index, _ = roll_up(Index(), [Batch("", 0, [*strays, (0, "default", "charge", Activity(succeeded=1))])])
    assert ("default", "charge") in index.scopes
