"""How the health check counts failures that are recorded only in the history."""

import pytest
from msgspec.structs import replace

from rota._utils.clock import SECOND
from rota.admin.health.problems.failures import SPANS, Period, TaskHealth, Usual, failing_task, is_outage
from rota.model import Activity
from rota.model.queries import FailedJob
from rota.rules.history.streaks import MAX_FAILURES, Streak

NOW = 1_900_000_000 * SECOND


def health(activity, failed=(), **fields):
    return TaskHealth("pay", failed, (), NOW, [Period(NOW - span, {"pay": activity}) for span in SPANS], **fields)


@pytest.mark.parametrize(("listed", "outage"), [(MAX_FAILURES, True), (MAX_FAILURES - 1, False)])
def test_a_busy_task_has_more_failures_than_its_streak_lists(listed, outage):
    failed = [
        FailedJob(str(number), "pay", "default", failed_at=NOW - SECOND, error_type="OSError", error="")
        for number in range(listed)
    ]
    streak = Streak("pay", "default", 0, NOW, NOW)
    assert is_outage(health(Activity(succeeded=600, failed=400), failed, streak=streak), Usual()) is outage


@pytest.mark.parametrize(("polls", "warns"), [(False, True), (True, False)])
def test_retries_without_any_success_are_a_warning_unless_the_jobs_poll(polls, warns):
    problem = failing_task(health(Activity(retried=5), is_polling=polls), Usual(), NOW)
    assert (problem is not None) is warns


@pytest.mark.parametrize("retried", [0, 20])
def test_retried_attempts_are_not_attributed_to_the_error_of_a_failed_job(retried):
    failed = [FailedJob("1", "pay", "default", failed_at=NOW - SECOND, error_type="OSError", error="HTTP 410")]
    problem = failing_task(health(Activity(succeeded=5, failed=1, retried=retried), failed), Usual(), NOW)
    assert problem.text.endswith(
        "A job that has not recovered: OSError: HTTP 410" if retried else "minutes): OSError: HTTP 410"
    )


def test_the_retry_of_an_outage_excludes_jobs_that_were_abandoned_before_it():
    abandoned = FailedJob(
        "old", "pay", "default", failed_at=NOW - 1_800 * SECOND, error_type="rota.signals.Abandon", error="stolen"
    )
    failed = [
        FailedJob(str(number), "pay", "default", failed_at=NOW - SECOND, error_type="OSError", error="")
        for number in range(MAX_FAILURES)
    ]
    found = health(Activity(succeeded=600, failed=400), [*failed, abandoned], streak=Streak("pay", "default", 0, NOW, NOW))
    assert abandoned.failed_at <= failing_task(found, Usual(), NOW).failed_since <= NOW - SECOND


@pytest.mark.parametrize("succeeded", [0, 30], ids=["outage", "warning"])
def test_the_example_and_the_retry_of_a_problem_belong_to_the_failures_that_raised_it(succeeded):
    def failures(error_type, message, *ages):
        return [FailedJob(f"{age}", "pay", "default", NOW - age * SECOND, error_type, message) for age in ages]

    outage = failures("OSError", "disk full", 1) + failures("OSError", "refused", 2, 3)
    earlier = failures("ValueError", "bad card", *range(1_000, 1_008)) + failures("OSError", "timed out", 2_000)
    found = health(Activity(succeeded=succeeded, failed=3), outage + earlier)
    problem = failing_task(found if succeeded else replace(found, last_success=NOW - 10 * SECOND), Usual(), NOW)
    assert (problem.severity, problem.jobs, problem.job) == ("warning" if succeeded else "critical", 3, "2")
    assert earlier[0].failed_at < problem.failed_since <= outage[-1].failed_at


@pytest.mark.parametrize("succeeded", [1, 30], ids=["outage", "warning"])
@pytest.mark.parametrize(("error_type", "age"), [("ValueError", 30), ("OSError", 600)])
def test_the_retry_of_a_problem_does_not_grow_when_its_task_recovers(succeeded, error_type, age):
    outage = [FailedJob(f"{n}", "pay", "default", NOW - (10 + n) * SECOND, "OSError", "") for n in range(6)]
    stray = FailedJob("stray", "pay", "default", NOW - age * SECOND, error_type, "")
    recovered = health(Activity(succeeded=succeeded, failed=7), [*outage, stray])
    for found in (replace(recovered, last_success=NOW - 20 * SECOND), recovered):
        problem = failing_task(found, Usual(), NOW)
        assert (problem.jobs, problem.failed_since) == (6, stray.failed_at + 1)


@pytest.mark.parametrize(("age", "errors"), [(600, {"failed": 41}), (1_800, {"failed": 40}), (1_800, {"retried": 40})])
def test_an_older_error_is_not_blamed_for_an_outage_whose_jobs_were_retried(age, errors):
    older = [FailedJob("old", "pay", "default", NOW - age * SECOND, "ValueError", "bad card")]
    streak = Streak("pay", "default", 0, NOW, NOW)
    before_they_ran = failing_task(health(Activity(**errors), older, streak=streak), Usual(), NOW)
    assert before_they_ran.text == "pay is failing: ValueError: bad card"
    assert failing_task(health(Activity(succeeded=40, **errors), older, streak=streak), Usual(), NOW) is None
