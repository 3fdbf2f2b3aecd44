"""How failures count that only the history has."""

import pytest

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
    failed = [FailedJob(str(number), "pay", "default", NOW - SECOND, "OSError", "") for number in range(listed)]
    streak = Streak("pay", "default", 0, NOW, NOW)
    assert is_outage(health(Activity(succeeded=600, failed=400), failed, streak=streak), Usual()) is outage


@pytest.mark.parametrize(("polls", "warns"), [(False, True), (True, False)])
def test_retries_without_any_success_are_a_warning_unless_the_jobs_poll(polls, warns):
    problem = failing_task(health(Activity(retried=5), is_polling=polls), Usual(), NOW)
    assert (problem is not None) is warns


@pytest.mark.parametrize("retried", [0, 20])
def test_retried_attempts_are_not_put_down_to_the_error_of_a_failed_job(retried):
    failed = [FailedJob("1", "pay", "default", NOW - SECOND, "OSError", "HTTP 410")]
    problem = failing_task(health(Activity(succeeded=5, failed=1, retried=retried), failed), Usual(), NOW)
    assert problem.text.endswith("For example: OSError: HTTP 410" if retried else "minutes): OSError: HTTP 410")


def test_the_retry_of_an_outage_takes_no_job_that_was_abandoned_before_it():
    abandoned = FailedJob("old", "pay", "default", NOW - 1_800 * SECOND, "rota.signals.Abandon", "stolen")
    failed = [FailedJob(str(number), "pay", "default", NOW - SECOND, "OSError", "") for number in range(MAX_FAILURES)]
    found = health(Activity(succeeded=600, failed=400), [*failed, abandoned], streak=Streak("pay", "default", 0, NOW, NOW))
    assert abandoned.failed_at <= failing_task(found, Usual(), NOW).failed_since <= NOW - SECOND
