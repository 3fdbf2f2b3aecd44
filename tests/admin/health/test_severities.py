"""When a problem turns from a warning into an outage, on virtual time."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from rota import Abandon, Cron, Retry, Rota
from rota._utils.clock import SECOND
from rota.admin import where
from rota.admin.health.check import problems
from rota.admin.health.problems.failures import Period, TaskHealth, expiring_tasks, is_outage, retained_period, usual_rates
from rota.admin.health.wait_limits import WaitLimits
from rota.model import Activity, ClaimRequest, ScheduleRow, Start, WorkerRow
from rota.model.queries import FailedJob
from support.app_helpers import claimed, joined
from support.apps import Clock, clock

__all__ = ["clock"]

WEEK = 7 * 86_400


@pytest.fixture
def app(clock: Clock) -> Iterator[Rota]:
    with Rota("memory://", clock=clock) as app:
        yield app


def severities(app: Rota, name: str) -> list[str]:
    return [each.severity for each in app.check(jobs=True) if each.name == name]


def test_live_workers_get_a_minute_to_rescue_jobs(app: Rota, clock: Clock) -> None:
    app.send("mail")
    claimed(app, 30)
    clock.forward(30)
    assert severities(app, "lease") == ["critical"]
    joined(app, WEEK)
    clock.forward(59)
    assert severities(app, "lease") == ["warning"]
    clock.forward(1)
    assert severities(app, "lease") == ["critical"]


def test_an_unknown_task_is_critical_once_a_job_is_due_within_an_hour(app: Rota, clock: Clock) -> None:
    joined(app, WEEK, tasks=["other"])
    app.named("mail").using(delay=3_601).enqueue()
    assert severities(app, "unknown-task") == ["warning"]
    clock.forward(2)
    assert severities(app, "unknown-task") == ["critical"]
    joined(app, WEEK, tasks=["mail"])
    assert severities(app, "unknown-task") == []


@pytest.mark.parametrize(
    ("late", "declared", "expected"),
    [
        (59, ["nightly"], []),
        (119, ["nightly"], ["warning"]),
        (120, ["nightly"], ["critical"]),
        pytest.param(120, [], ["critical"], id="without the app"),
        pytest.param(120, ["hourly"], ["warning", "warning"], id="removed from the app"),
    ],
)
def test_a_declared_schedule_is_critical_after_two_minutes(late: int, declared: list[str], expected: list[str]) -> None:
    row = ScheduleRow("report", "nightly", "0 0 * * *", "UTC", worker="w", settled_at=0, next_at=0, keep_until=WEEK * SECOND)
    found = problems(
        counts=[],
        workers=[],
        running={},
        warnings=[],
        max_wait=WaitLimits(),
        now=late * SECOND,
        schedules=[row],
        declared=[("report", name) for name in declared],
    )
    assert [each.severity for each in found] == expected


def test_a_sequence_is_critical_only_while_it_is_halted(app: Rota, clock: Clock) -> None:
    errors = [Abandon("closed"), OSError("busy")]

    @app.task(retry=600)
    def post() -> None:
        raise errors.pop()

    head, _ = post.using(sequence="ada@example.com", halt=True).enqueue_many([(), ()])
    app.drain()
    assert severities(app, "sequence") == ["warning"]
    clock.forward(600)
    app.drain()
    clock.forward(WEEK)
    [problem] = [each for each in app.check(jobs=True) if each.name == "sequence"]
    assert (problem.severity, "ada@" in problem.summary, head.id in problem.summary) == ("critical", False, True)
    head.retry()
    assert "critical" not in severities(app, "sequence")


def test_a_crashing_job_is_critical_until_it_has_finished(app: Rota, clock: Clock) -> None:
    job = app.task(name="convert")(lambda: None).enqueue()
    seen = []
    for number in range(30):
        worker = f"w{number}"
        row = WorkerRow(
            worker,
            worker,
            host="host",
            pid=1,
            queues=None,
            tasks=["convert"],
            concurrency=1,
            lease=60 * SECOND,
            version="0",
            records_starts=True,
        )
        app.store.join(row, app.now())
        [claim] = app.store.claim(ClaimRequest(worker, ("default",), 1), app.now())
        app.store.record_starts(worker, [Start(claim.id, claim.claim)])
        clock.forward(61)
        app.store.rescue(10, app.now())
        seen.append(severities(app, "crashing"))
        if job.refresh().row.state.final:
            break
    assert seen == [[], [], *[["critical"]] * (len(seen) - 3), ["warning"]]
    assert ["critical"] in seen
    clock.forward(3_600)
    assert severities(app, "crashing") == []


@pytest.mark.parametrize("known", [True, False])
def test_a_stored_schedule_is_critical_after_two_minutes(app: Rota, clock: Clock, known: bool) -> None:
    digest = app.task(name="digest")(lambda: None)
    digest.save_schedule(Cron("30 * * * *", name="ada"))
    joined(app, WEEK, tasks=["digest"] * known)
    clock.forward(1_800 + 119)
    assert severities(app, "schedule") == ["warning"]
    clock.forward(1)
    assert severities(app, "schedule") == ["critical"]
    app.pause_schedule(digest, "ada")
    assert severities(app, "schedule") == []


@pytest.mark.parametrize(("jobs", "expected"), [(2, "warning"), (3, "critical")])
def test_a_long_backoff_does_not_end_an_outage_but_a_success_does(app: Rota, clock: Clock, jobs: int, expected: str) -> None:
    charge = app.task(name="charge", retry="90d")(lambda amount: 1 / amount)
    charge.enqueue(1)
    app.drain()
    clock.forward(7_200)
    charge.enqueue_many([(0,)] * jobs)
    app.drain()
    for seconds in (3_599, 1, 1, 7_200, 86_400):
        clock.forward(seconds)
        assert severities(app, "failing") == [expected]
    charge.enqueue(1)
    app.drain()
    for seconds in (3_700, 6 * WEEK):
        clock.forward(seconds)
        assert severities(app, "failing") == ["warning"]


def test_a_task_that_abandons_ten_jobs_in_a_row_is_an_outage(app: Rota) -> None:
    @app.task
    def charge() -> None:
        raise Abandon("no key")

    for jobs, expected in ((9, "warning"), (1, "critical")):
        charge.enqueue_many([()] * jobs)
        app.drain()
        assert severities(app, "failing") == [expected]


def test_a_stored_schedule_needs_a_worker_of_its_queue(app: Rota) -> None:
    app.task(name="digest", queue="mail")(lambda: None).save_schedule(Cron("30 * * * *", name="ada"))
    joined(app, queues=["default"])
    assert severities(app, "schedule") == ["warning"]


@pytest.mark.parametrize(("succeeded", "expected"), [(95, ["warning"]), (96, [])])
def test_expiries_are_reported_from_one_job_in_twenty(succeeded: int, expected: list[str]) -> None:
    period = Period(0, {"send_code": Activity(succeeded=succeeded, expired=5)})
    assert [each.severity for each in expiring_tasks([period], [])] == expected


def test_a_truncated_list_of_successes_shortens_the_examined_period(app: Rota) -> None:
    job = app.task(name="send_code")(lambda: None).enqueue()
    app.drain()
    assert [retained_period(since=0, succeeded=[job.refresh().row], cancelled=[], limit=limit).since for limit in (1, 2)] == [
        app.now(),
        0,
    ]


@pytest.mark.parametrize(("seconds", "expected"), [(599, ["warning"]), (600, [])])
def test_a_restarted_embedded_worker_is_a_warning_for_ten_minutes(seconds: int, expected: list[str]) -> None:
    row = WorkerRow(
        "w",
        "w",
        host="host",
        pid=1,
        queues=None,
        tasks=[],
        concurrency=1,
        lease=WEEK * SECOND,
        version="0",
        lease_until=WEEK * SECOND,
        trouble="OSError",
    )
    assert [
        each.severity
        for each in problems(counts=[], workers=[row], running={}, warnings=[], max_wait=WaitLimits(), now=seconds * SECOND)
    ] == expected


def test_only_the_queue_without_a_worker_is_unserved(app: Rota) -> None:
    joined(app, queues=["default"], tasks=["mail"])
    for queue in ("default", "sms"):
        app.named("mail").using(queue=queue).enqueue()
    assert [each.queue for each in app.check()] == ["sms"]


@pytest.mark.parametrize(("others", "expected"), [(4, ["critical"]), (5, ["warning"])])
def test_without_history_only_the_time_that_the_retained_successes_cover_counts(
    clock: Clock, monkeypatch: pytest.MonkeyPatch, others: int, expected: list[str]
) -> None:
    monkeypatch.setattr("rota.admin.health.problems.failures.MAX_EXAMINED", 5)
    with Rota("memory://", clock=clock, history=False) as app:
        app.task(name="charge", retry=False)(lambda: 1 / 0).enqueue_many([()] * 3)
        app.drain()
        clock.forward(60)
        app.task(name="other")(lambda: None).enqueue_many([()] * others)
        app.drain()
        assert severities(app, "failing") == expected


@pytest.mark.parametrize(("jobs", "expected"), [(10, False), (11, True)])
def test_a_task_whose_attempts_often_fail_needs_more_failures_in_a_row(jobs: int, expected: bool) -> None:
    retrying = [
        FailedJob(str(number), "poll", "default", failed_at=1, error_type="OSError", error="") for number in range(jobs)
    ]
    usual = usual_rates(Activity(succeeded=60, retried=40 + jobs), [Activity(retried=jobs)])
    assert (
        is_outage(TaskHealth("poll", failed=[], retrying=retrying, last_success=0, periods=[Period(2, {})] * 3), usual)
        is expected
    )


def test_a_warning_counts_the_failures_of_the_last_hour_and_ends_when_nearly_all_succeed(app: Rota, clock: Clock) -> None:
    charge = app.task(name="charge", retry=False)(lambda amount: 1 / amount)
    for _ in range(2):
        clock.forward(3_600)
        charge.enqueue(0)
        app.drain()
    [problem] = app.check(jobs=True)
    assert (problem.severity, problem.jobs, "(1 of 1 attempts in 15 minutes)" in problem.text) == ("warning", 1, True)
    charge.enqueue_many([(1,)] * 20)
    app.drain()
    assert app.check(jobs=True) == []


def test_errors_without_a_success_are_a_warning_although_their_job_is_gone(app: Rota) -> None:
    app.task(name="charge", retry=0.0, max_attempts=5)(lambda: 1 / 0).enqueue()
    app.drain()
    app.change_all("delete", where("failed"))
    assert [(each.severity, "none has succeeded" in each.text) for each in app.check(jobs=True)] == [("warning", True)]


def test_deleting_jobs_that_failed_twice_ends_an_outage(app: Rota) -> None:
    app.task(name="charge", retry=False)(lambda: 1 / 0).enqueue_many([()] * 3)
    for action in ("retry", "delete"):
        app.drain()
        assert severities(app, "failing") == ["critical"]
        app.change_all(action, where("failed"))
    assert severities(app, "failing") == ["warning"]


def test_retrying_all_jobs_successfully_ends_an_outage(app: Rota, clock: Clock) -> None:
    divisors = [0] * 6 + [1] * 6
    app.task(name="charge", retry=False)(lambda: 1 / divisors.pop(0)).enqueue_many([()] * 6)
    app.drain()
    clock.forward(60)
    app.change_all("retry", where("failed"))
    app.drain()
    assert severities(app, "failing") == []


def test_failures_that_may_not_have_been_kept_are_an_outage(tmp_path: Path, clock: Clock) -> None:
    url = f"sqlite:///{tmp_path}/jobs.db"
    with Rota(url, clock=clock, keep_failed=0) as app, Rota(url, clock=clock) as without_tasks:
        app.task(name="charge", retry=False)(lambda: 1 / 0).enqueue_many([()] * 5)
        app.drain()
        assert severities(app, "failing") == severities(without_tasks, "failing") == ["critical"]


def test_jobs_that_poll_are_not_failing(app: Rota) -> None:
    @app.task
    def poll() -> None:
        raise Retry(after=30)

    poll.enqueue_many([()] * 20)
    app.drain()
    assert severities(app, "failing") == []
