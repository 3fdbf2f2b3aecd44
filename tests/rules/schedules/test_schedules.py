"""Which scheduled runs are enqueued or missed, and when a changed expression takes effect."""

from __future__ import annotations

from datetime import UTC, datetime

import pytest

from rota import Cron
from rota._utils.clock import SECOND, Micros
from rota.model import ScheduleRow
from rota.rules.schedules.runs import advance, new_schedule, paused, resumed, retimed

MINUTE = 60 * SECOND
HOUR = 60 * MINUTE
DAY = 24 * HOUR
THREE = Cron("0 3 * * *")
ROW = new_schedule("t", THREE, worker="old", now=0)


def worked(cron: Cron, row: ScheduleRow, *moments: Micros, alive: tuple[str, ...] = ()) -> tuple[list[Micros], ScheduleRow]:
    """Return the runs that a worker enqueues if it polls at these times, and the resulting row."""
    made = []
    for now in moments:
        while step := advance("t", cron, row, "new", alive, now):
            row = step.row
            made += [] if step.run_at is None else [step.run_at]
    return made, row


def test_a_poll_just_before_a_scheduled_run_changes_nothing() -> None:
    assert worked(THREE, ROW, 3 * HOUR - 15_000, 3 * HOUR - 1) == ([], ROW)


def test_polls_around_a_scheduled_run_enqueue_it_once() -> None:
    assert worked(THREE, ROW, 3 * HOUR, 3 * HOUR - 15_000, 3 * HOUR, 3 * HOUR + 1)[0] == [3 * HOUR]


def test_polls_that_are_late_by_seconds_lose_no_scheduled_run_and_shift_none() -> None:
    cron = Cron("*/2 * * * * *")
    made, row = worked(cron, new_schedule("t", cron, worker="w", now=0), *range(0, 10 * MINUTE, 7_300_001), 10 * MINUTE)
    assert (made, row.missed) == (list(range(2 * SECOND, 10 * MINUTE + 1, 2 * SECOND)), 0)


@pytest.mark.parametrize(
    ("cron", "back", "made", "missed"),
    [
        (THREE, 3 * HOUR + MINUTE, [3 * HOUR], 0),
        (THREE, 4 * HOUR, [3 * HOUR], 0),
        (THREE, 4 * HOUR + 1, [], 1),
        (THREE, 3 * DAY + 3 * HOUR, [3 * DAY + 3 * HOUR], 3),
        (Cron("0 3 * * *", catch_up=86_400), 3 * DAY, [2 * DAY + 3 * HOUR], 2),
        (Cron("0 3 * * *", catch_up=0), 3 * HOUR + 5 * SECOND, [3 * HOUR], 0),
        (Cron("0 3 * * *", catch_up=0), 3 * HOUR + 2 * MINUTE, [], 1),
        (Cron("* * * * *"), 3 * HOUR + SECOND, [3 * HOUR], 179),
        (Cron("@weekly"), 15 * DAY, [], 2),
        (Cron("* * * * * *"), 999 * DAY + 1, [999 * DAY], 10_000),
    ],
)
def test_after_downtime_the_last_scheduled_run_is_enqueued_if_it_is_within_catch_up(
    cron: Cron, back: Micros, made: list[Micros], missed: int
) -> None:
    runs, row = worked(cron, new_schedule("t", cron, worker="w", now=0), back)
    assert (runs, row.missed, row.next_at) == (made, missed, new_schedule("t", cron, worker="w", now=back).next_at)


def test_all_workers_follow_the_stored_expression_while_its_worker_is_alive() -> None:
    made, row = worked(Cron("0 4 * * *"), ROW, 3 * HOUR, 4 * HOUR, alive=("old",))
    assert (made, row.cron) == ([3 * HOUR], THREE.expression)


def test_a_new_expression_does_not_catch_up_on_earlier_times() -> None:
    made, row = worked(Cron("0 2 * * *"), ROW, 2 * HOUR + SECOND)
    assert (made, row.missed, row.next_at, row.worker) == ([], 0, DAY + 2 * HOUR, "new")


@pytest.mark.parametrize(("back", "made", "missed"), [(3 * HOUR + MINUTE, [3 * HOUR], 0), (5 * HOUR, [], 1)])
def test_overdue_runs_of_the_old_expression_are_enqueued_or_counted_first(
    back: Micros, made: list[Micros], missed: int
) -> None:
    runs, row = worked(Cron("0 2 * * *"), ROW, back)
    assert (runs, row.missed, row.next_at) == (made, missed, DAY + 2 * HOUR)


def test_a_changed_time_zone_moves_the_next_run() -> None:
    assert worked(Cron("0 3 * * *", zone="Asia/Tokyo"), ROW, 1)[1].next_at == 18 * HOUR


def test_a_run_that_the_old_and_new_expression_share_is_enqueued_once() -> None:
    both = Cron("0 3,15 * * *")
    assert worked(both, ROW, 3 * HOUR + SECOND)[0] == [3 * HOUR]
    assert worked(both, worked(THREE, ROW, 3 * HOUR)[1], 3 * HOUR - 1, 3 * HOUR)[0] == []


def test_a_schedule_recovers_from_a_clock_that_was_far_in_the_future() -> None:
    assert worked(THREE, ROW, 365 * DAY, HOUR, 3 * HOUR)[0] == [3 * HOUR]


@pytest.mark.parametrize(("hours", "made"), [(2, []), (4, [3 * HOUR])])
def test_a_new_end_keeps_the_next_run_only_if_that_comes_before_it(hours: int, made: list[Micros]) -> None:
    cron = Cron("0 3 * * *", until=datetime(1970, 1, 1, hours, tzinfo=UTC))
    row = retimed(ROW, cron, "new", HOUR)
    assert (row.ended, worked(cron, row, 3 * HOUR)[0]) == (not made, made)
    assert retimed(paused(ROW), cron, "new", HOUR).paused


def test_resuming_a_schedule_that_is_not_paused_keeps_its_overdue_run() -> None:
    assert resumed(ROW, HOUR, 3 * HOUR + MINUTE) == ROW
