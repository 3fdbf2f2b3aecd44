"""The problems that a check reports with `jobs=True`."""

from __future__ import annotations

import pytest
from msgspec import json

from dashboard.shop import client_of, text
from rota import Abandon, Rota
from rota._utils.clock import SECOND
from rota.admin.health.problems.kinds import JOB_PROBLEMS
from rota.metrics import exposition
from rota.model import Activity, Depth, SeriesRow, StoreWarning
from rota.rules.history.rollup import INDEX, MINUTE, Batch, Cell, Index, roll_up, series_name
from rota.stores.shared.declarations import declarations
from rota.worker import Worker
from support.apps import Clock, clock, clocked
from support.workers import eventually, working

pytestmark = [pytest.mark.slow, pytest.mark.all_stores]

__all__ = ["clock", "clocked"]


def found(app: Rota) -> list[tuple[str, str | None]]:
    return [(each.name, each.task or each.queue) for each in app.check(jobs=True) if each.trouble in JOB_PROBLEMS]


def test_a_failing_task_is_reported_on_request_until_it_succeeds_again(clocked: Rota, clock: Clock) -> None:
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
    app.store.put_series(SeriesRow(INDEX, 0, json.encode(Index({"default": now})).decode()))
    app.store.put_series(SeriesRow(series_name(MINUTE, ("default",)), now, cell))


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


def severities(app: Rota, **options: int) -> dict[str, str]:
    return {each.name: each.severity for each in app.check(jobs=True, **options) if each.trouble != "store"}


@pytest.mark.parametrize("history", [True, False])
def test_a_task_is_critical_only_if_most_of_its_jobs_fail(store_url: str, clock: Clock, history: bool) -> None:
    with Rota(store_url, clock=clock, history=history) as app:

        @app.task(name="charge", retry=False)
        def charge(error: str) -> None:
            if error:
                raise Abandon("card 4242") if error == "abandon" else KeyError("card 4242")

        charge.enqueue_many([("",)] * 9 + [("abandon",)])
        app.drain()
        assert severities(app) == {"failing": "warning"}
        clock.forward(1_200)
        charge.enqueue_many([("abandon",)] * 3)
        app.drain()
        [before] = app.check(jobs=True, ignore=StoreWarning)
        charge.enqueue_many([("bug",)] * 4)
        app.drain()
        [after] = app.check(jobs=True, ignore=StoreWarning)
    assert (before.severity, after.severity, before.identity) == ("warning", "critical", after.identity)
    assert ("4242" in after.text, "4242" in after.summary, "KeyError" in after.summary) == (True, False, True)


def test_expired_jobs_are_counted_and_reported_until_the_task_works_again(clocked: Rota, clock: Clock) -> None:
    send = clocked.task(name="send_code", queue="sms", expires=30)(lambda: None)

    def expire(jobs: int) -> None:
        send.enqueue_many([()] * jobs)
        clock.forward(31)
        clocked.drain()

    send.enqueue_many([()] * 6)
    clocked.drain()
    for jobs, expected in ((4, {}), (1, {"expiring": "warning"}), (4, {"expiring": "critical"})):
        expire(jobs)
        assert severities(clocked) == expected
    [summary] = clocked.history_by("task")
    assert (summary.activity.attempts, summary.activity.expired) == (6, 9)
    assert 'rota_jobs_expired_total{queue="sms",task="send_code"} 9.0' in exposition(clocked)[0].decode()
    clock.forward(1_000)
    assert severities(clocked) == {"expiring": "critical"}
    send.enqueue()
    clocked.drain()
    assert severities(clocked) == {}


def test_a_worker_records_a_task_whose_jobs_all_expire(app: Rota) -> None:
    jobs = app.task(name="send_code", expires=0.001)(lambda: None).enqueue_many([()] * 5)
    app.pause("default")
    worker = Worker(app)
    worker.start()
    try:
        eventually(lambda: all(job.refresh().row.state == "cancelled" for job in jobs))
    finally:
        worker.stop()
    assert [(each.name, each.activity.expired) for each in app.history_by("task")] == [("send_code", 5)]
    assert "5 expired" in text(client_of(app).get("/tasks"))
    assert "1 critical problem" in text(client_of(app).get("/"))


def test_a_worker_gets_time_to_start_for_a_job_that_has_just_arrived(clocked: Rota, clock: Clock) -> None:
    clocked.send("mail")
    clock.forward(119)
    assert severities(clocked) == {"unserved-queue": "warning"}
    assert "1 warning" in text(client_of(clocked).get("/"))
    clock.forward(1)
    assert severities(clocked) == {"unserved-queue": "critical"}
    clocked.pause("default")
    clock.forward(600)
    assert severities(clocked, max_pause=60) == {"paused": "critical"}
    clocked.resume("default")
    assert severities(clocked) == {"unserved-queue": "warning"}


def test_a_worker_records_its_schedules_and_the_time_of_a_success(app: Rota) -> None:
    report = app.task(name="report")(lambda: None)
    report.schedule("@yearly")
    job = report.enqueue()
    with working(app):
        job.wait(60)
    [total] = app.history_totals()
    assert abs(total.activity.last_success - (job.refresh().row.finished_at or 0)) < 60 * SECOND
    assert [each.schedules for each in declarations(app.store)] == [[("report", "default")]]


def test_each_queue_has_its_own_wait_limit(clocked: Rota, clock: Clock) -> None:
    for queue in ("mail", "reports", "sms"):
        clocked.named("send").using(queue=queue).enqueue()
    clock.forward(61)

    def late(max_wait: dict[str | None, int]) -> list[str | None]:
        return sorted(each.queue for each in clocked.check(max_wait) if each.name == "waiting")

    assert (late({"mail": 60}), late({None: 60, "reports": 61}), late({})) == (["mail"], ["mail", "sms"], [])
