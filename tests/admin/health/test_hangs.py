"""Stuck queues and hung jobs are reported and explained, and deployments that are merely busy are not."""

from __future__ import annotations

from typing import Any

import pytest
from msgspec import json

from dashboard.shop import client_of, text
from rota import Job, Limit, Rota
from rota._utils.clock import SECOND
from rota.admin import Problem, audit
from rota.admin.explain import explanation
from rota.admin.health.check import check_jobs
from rota.admin.health.problems.kinds import HANGS
from rota.admin.stacks import last_stack
from rota.metrics import exposition
from rota.model import Activity, ClaimRequest, Histogram, Released, Report, SeriesRow
from rota.model.logs import LogRow
from rota.rules.history.rollup import MINUTE, PENDING, Batch, floor
from rota.rules.logs import encode_entries
from rota.stores.shared import stacks
from rota.stores.shared.series import SeriesTable
from rota.testing.contract.helpers import finish
from support.app_helpers import claimed, joined
from support.apps import Clock

pytestmark = pytest.mark.all_stores

WEEK = 7 * 86_400


def declare(app: Rota, name: str, **options: Any) -> Any:
    return app.task(name=name, **options)(lambda tenant="": None)


def succeeded(app: Rota, task: str, seconds: float, queue: str = "default") -> None:
    """Record in the history that a job of this run time has just succeeded."""
    activity = Activity(succeeded=1, run=Histogram.of([int(seconds * SECOND)]))
    batch = Batch("", 0, [(floor(app.now(), MINUTE), queue, task, activity)])
    app.store.put_series(SeriesRow(PENDING, app.now(), json.encode(batch).decode()))


def admit(app: Rota, slots: int = 2) -> None:
    app.store.admit(ClaimRequest(joined(app, WEEK), ("default",), slots, slots), app._core.limit_registry, app.now())


def problems(app: Rota) -> list[Problem]:
    return [each for each in check_jobs(app.store, app.now(), tasks=app.tasks) if each.trouble in HANGS]


def found(app: Rota) -> list[tuple[str, str | None]]:
    return [(each.name, each.job) for each in problems(app)]


def explained(app: Rota, job: Job[Any]) -> str:
    return str(explanation(app.store, app._core.limit_registry, job.refresh().row, app.now(), app.tasks))


@pytest.mark.parametrize(
    ("usual", "options", "after"), [(1, {}, 300), (600, {}, 3_000), (None, {}, 3_600), (1, {"timeout": 7_200}, 7_260)]
)
def test_a_job_is_long_running_once_it_exceeds_its_usual_duration_or_timeout_by_a_margin(
    clocked: Rota, clock: Clock, usual: int | None, options: dict[str, int], after: int
) -> None:
    job = declare(clocked, "fetch", **options).enqueue()
    if usual:
        succeeded(clocked, "fetch", usual)
    claimed(clocked, WEEK)
    clock.forward(after - 1)
    assert found(clocked) == []
    clock.forward(1)
    assert (found(clocked), clocked.check()) == ([("long-running", job.id)], [])
    assert 'rota_problems{trouble="long-running"} 1.0' in exposition(clocked)[0].decode()
    clock.forward(WEEK)
    assert found(clocked) == [], "the job of a dead worker is a problem of its lease"


def test_a_job_that_reports_progress_is_not_long_running(clocked: Rota, clock: Clock) -> None:
    job = declare(clocked, "fetch").enqueue()
    worker, claim = claimed(clocked, WEEK)
    clock.forward(7_200)
    for progress in ('{"done":1}', f'{{"done":2,"at":{clocked.now()}}}'):
        clocked.store.heartbeat(worker, [Report(job.id, claim.claim, progress)], clocked.now())
        assert found(clocked) == []
    clock.forward(3_600)
    assert found(clocked) == [("long-running", job.id)]


@pytest.mark.parametrize(("by_operator", "after"), [(True, 60), (False, 200)])
def test_an_ignored_cancellation_is_reported(clocked: Rota, clock: Clock, by_operator: bool, after: int) -> None:
    job = declare(clocked, "fetch", timeout=900).enqueue()
    claimed(clocked, WEEK)
    clock.forward(100)
    job.cancel()
    if by_operator:
        audit.record(clocked.store, "ada", "dashboard", "cancel", "cancelled it", clocked.now(), ids=[job.id])
    clock.forward(after - 1)
    assert found(clocked) == []
    clock.forward(1)
    assert found(clocked) == [("ignored-cancel", job.id)]
    for remedy in ("raise_if_stopping", "ends the attempt at 2030-01-01 00:15:00", "restart worker w", "isolated=True"):
        assert remedy in explained(clocked, job)


def test_a_starved_queue_is_reported_and_one_that_is_busy_is_not(clocked: Rota, clock: Clock) -> None:
    declare(clocked, "export", queue="exports").enqueue_many([()] * 3)
    succeeded(clocked, "export", 600, "exports")
    clock.forward(1)
    first, _ = declare(clocked, "sync", queue="sync").enqueue_many([()] * 2)
    claimed(clocked, WEEK, "exports")
    clock.forward(299)
    assert found(clocked) == []
    clock.forward(120)
    [problem] = problems(clocked)
    assert (problem.name, problem.queue, problem.jobs, problem.job) == ("stuck-queue", "sync", 2, first.id)
    for words in (
        "taken, by 1 job of export (queue 'exports')",
        "--queues sync=1,exports=1, which apply among jobs of equal priority",
    ):
        assert (words in problem.text, words in explained(clocked, first)) == (True, True)
    assert "older jobs wait: 2 jobs of export" in explained(clocked, first)
    clocked.pause("sync")
    assert (found(clocked), "export" in explained(clocked, first)) == ([], False)
    clocked.resume("sync")
    assert found(clocked) == []
    clock.forward(300)
    assert found(clocked) == [("stuck-queue", first.id)]
    succeeded(clocked, "sync", 1, "sync")
    assert found(clocked) == []


def test_held_jobs_are_stuck_only_behind_a_hung_job(clocked: Rota, clock: Clock) -> None:
    holder, held = declare(clocked, "export", concurrency=1).enqueue_many([()] * 2)
    admit(clocked)
    clock.forward(3_599)
    assert found(clocked) == []
    clock.forward(1)
    assert found(clocked) == [("stuck-queue", held.id), ("long-running", holder.id)]


@pytest.mark.parametrize(
    ("options", "forecast"),
    [
        ({"rate": "1/h"}, "≈ 10 h at its limit"),
        ({"rate": Limit("1/h", burst=4)}, "≈ 7 h at its limit"),
        ({"rate": Limit("1/h", key=lambda tenant: tenant)}, "≈ 5 h at its limit"),
        ({"concurrency": 2}, "≈ 50 min at its limit"),
    ],
)
def test_a_forecast_takes_limits_into_account(clocked: Rota, options: dict[str, Any], forecast: str) -> None:
    declare(clocked, "export", **options).enqueue_many([("ab"[number % 2],) for number in range(11)])
    succeeded(clocked, "export", 600)
    admit(clocked, 11)
    assert forecast in text(client_of(clocked).get("/queues"))


def test_a_queues_page_lists_its_backlog_by_task(clocked: Rota, clock: Clock) -> None:
    declare(clocked, "export", concurrency=1).enqueue_many([()] * 3)
    admit(clocked, 3)
    declare(clocked, "mail").enqueue_many([()] * 5)
    declare(clocked, "elsewhere", queue="other").enqueue()
    clock.forward(30)
    page = text(client_of(clocked).get("/?queue=default"))
    assert ("mail 5 0 0 0 30 s export 2 2 1 0 30 s" in page, "elsewhere" in page) == (True, False)


def test_a_queue_behind_a_job_within_its_timeout_is_not_stuck(clocked: Rota, clock: Clock) -> None:
    transcode = declare(clocked, "transcode", timeout="1h")
    transcode.enqueue_many([(), ()])
    claimed(clocked, WEEK)
    clock.forward(3_000)
    assert found(clocked) == []
    transcode.using(queue="other").enqueue()
    clock.forward(300)
    assert [(each.queue, each.severity) for each in problems(clocked)] == [("other", "warning")]
    clock.forward(360)
    assert {(each.name, each.severity) for each in problems(clocked)} == {
        ("stuck-queue", "critical"),
        ("long-running", "warning"),
    }


def test_a_job_that_keeps_logging_is_not_long_running(clocked: Rota, clock: Clock) -> None:
    declare(clocked, "export").enqueue_many([(), ()])
    worker, claim = claimed(clocked, WEEK)
    clock.forward(7_200)
    data = encode_entries([(1, clocked.now(), "INFO", "shop", "page 900")])
    clocked.store.save_logs(worker, [LogRow(claim.id, claim.claim, 1, data)])
    clock.forward(299)
    assert found(clocked) == []
    clock.forward(3_301)
    assert [name for name, _ in found(clocked)] == ["stuck-queue", "long-running"]


def test_an_ignored_cancellation_is_timed_from_the_first_request_of_the_running_attempt(clocked: Rota, clock: Clock) -> None:
    job = declare(clocked, "fetch", timeout=900).enqueue()

    def cancel() -> None:
        job.cancel()
        audit.record(clocked.store, "ada", "dashboard", "cancel", "cancelled it", clocked.now(), ids=[job.id])

    cancel()
    clock.forward(1)
    job.retry()
    claimed(clocked, WEEK)
    clock.forward(100)
    cancel()
    clock.forward(59)
    assert found(clocked) == []
    cancel()
    clock.forward(1)
    assert found(clocked) == [("ignored-cancel", job.id)]


def test_the_last_line_of_a_log_counts_as_progress_of_its_job(clocked: Rota, clock: Clock) -> None:
    _, silent = declare(clocked, "export").enqueue_many([(), ()])
    worker, claim = claimed(clocked, WEEK)
    claimed(clocked, WEEK)
    began = clocked.now()
    clock.forward(7_200)
    data = encode_entries([(1, began, "INFO", "shop", "page 1"), (2, clocked.now(), "INFO", "shop", "page 900")])
    clocked.store.save_logs(worker, [LogRow(claim.id, claim.claim, 1, data)])
    assert [(each.name, each.job, each.jobs) for each in problems(clocked)] == [("long-running", silent.id, 1)]


def test_each_stuck_queue_is_reported_although_another_queue_makes_progress(clocked: Rota, clock: Clock) -> None:
    oldest = {queue: declare(clocked, queue, queue=queue).enqueue_many([(), ()])[0].id for queue in "abc"}
    joined(clocked, WEEK)
    clock.forward(600)
    succeeded(clocked, "a", 1, "a")
    assert sorted((each.queue, each.job) for each in problems(clocked)) == [("b", oldest["b"]), ("c", oldest["c"])]


def test_the_stack_of_an_earlier_run_is_not_shown(clocked: Rota) -> None:
    job = declare(clocked, "fetch").enqueue()
    worker, claim = claimed(clocked, WEEK)
    stacks.reply(SeriesTable(clocked.store), stack := stacks.Stack(job.id, claim.claim, clocked.now(), "in fetch"))
    assert last_stack(clocked.store, job.refresh().row) == stack
    finish(clocked.store, worker, claim, Released("later"))
    claimed(clocked, WEEK)
    assert last_stack(clocked.store, job.refresh().row) is None
