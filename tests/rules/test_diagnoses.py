"""The thresholds and figures behind the reports of hung jobs, failing tasks and backlogs."""

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from rota._utils.clock import SECOND
from rota.admin.counts import due_counts
from rota.admin.health.problems.failures import Period, TaskHealth, Usual, failing_task
from rota.admin.health.problems.hangs import has_moved, is_overlong, overlong_jobs
from rota.model import Activity, Count, JobRow, LimitRow, State
from rota.rules.limits.forecasts import time_to_admit
from rota.rules.limits.sizes import read_size
from rota.rules.limits.status import limit_status
from rota.rules.queues.pauses import is_paused, pause_name

NOW = 1_900_000_000 * SECOND
HOUR = 3_600 * SECOND


@pytest.mark.parametrize(
    ("ran", "progress", "hangs"),
    [
        (HOUR - 1, None, False),
        (HOUR, None, True),
        (9 * HOUR, f'{{"at": {NOW - HOUR + 1}}}', False),
        (9 * HOUR, f'{{"at": {NOW - HOUR}}}', True),
        (SECOND, f'{{"at": {NOW - HOUR}}}', False),
        (24 * HOUR - 1, "{}", False),
        (24 * HOUR, "{}", True),
    ],
)
def test_a_job_hangs_after_a_long_time_without_progress_in_this_attempt(ran, progress, hangs):
    job = JobRow(
        "id",
        "ship",
        "goods",
        State.RUNNING,
        priority=0,
        due=0,
        created_at=0,
        claim=1,
        excused=0,
        max_attempts=5,
        args="{}",
        claimed_at=NOW - ran,
        progress=progress,
    )
    assert is_overlong(job, task=None, usual=None, now=NOW) is hangs


def test_a_job_that_runs_past_its_timeout_in_a_sequence_is_reported_with_the_wait():
    job = JobRow(
        "id",
        "ship",
        "goods",
        State.RUNNING,
        priority=0,
        due=0,
        created_at=0,
        claim=1,
        excused=0,
        max_attempts=5,
        args="{}",
        claimed_at=NOW - HOUR - 90 * SECOND,
    )
    tasks = {"ship": SimpleNamespace(timeout=HOUR)}
    [plain], [ordered] = (overlong_jobs([each], tasks, {}, NOW) for each in (job, replace(job, sequence="order")))
    assert ["later jobs wait for its thread" in each.text for each in (plain, ordered)] == [False, True]


def test_a_queue_whose_jobs_were_only_released_or_lost_has_not_moved():
    activity = Activity(released=2, lost=1)
    assert (has_moved(activity), has_moved(replace(activity, succeeded=1))) == (False, True)


def test_a_task_is_failing_although_its_failed_jobs_are_gone():
    recent = {"ship": Activity(failed=50), "pack": Activity(failed=1), "bill": Activity(failed=50, succeeded=1)}
    recent["sync"] = Activity(retried=50, succeeded=1)
    tasks = [
        TaskHealth(task, failed=[], retrying=[], last_success=0, periods=[Period(0, recent)] * 3) for task in sorted(recent)
    ]
    assert [each.task for each in tasks if failing_task(each, Usual(), NOW)] == ["bill", "ship"]


def test_a_scheduled_job_waits_from_its_due_time_unless_its_task_or_queue_is_paused():
    due, later = (Count("goods", "ship", State.SCHEDULED, jobs=1, oldest=at) for at in (NOW, NOW + 1))
    assert due_counts([due, later], NOW) == [due]
    assert [is_paused(due, {name}) for name in ("goods", pause_name("ship"), "ship")] == [True, True, False]


@pytest.mark.parametrize(
    ("size", "facts", "seconds"),
    [
        ("2", {}, 4 * 10),
        ("2", {"running": 2}, 5 * 10),
        ("2", {"closed_until": NOW + 7 * SECOND}, 7 + 4 * 10),
        ("1/s", {}, 9),
        ("1/s", {"opens_at": NOW + 3 * SECOND}, 3 + 9),
        ("1/s", {"left": 4}, 6),
    ],
)
def test_time_to_admit_estimates_when_a_limit_has_started_ten_jobs(size, facts, seconds):
    idle = limit_status(LimitRow("dock", "", running=0, held=0), ["ship"], read_size(size), None, NOW)
    assert time_to_admit(replace(idle, **facts), 10, 10 * SECOND, NOW) == seconds * SECOND
