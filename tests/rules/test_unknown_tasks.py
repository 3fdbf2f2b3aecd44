"""A job whose task a worker does not know is looked at again, but not for ever."""

from rota._utils.clock import SECOND
from rota.rules.outcomes import MAX_UNKNOWN_RELEASES, unknown_task_backoff


def test_the_waits_double_up_to_a_quarter_of_an_hour_and_end() -> None:
    waits = [unknown_task_backoff(excused) for excused in range(MAX_UNKNOWN_RELEASES + 1)]
    assert waits == [seconds * SECOND for seconds in (1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 900, 900)] + [None]


def test_a_job_that_was_released_often_for_other_reasons_is_not_waited_for() -> None:
    assert unknown_task_backoff(10**9) is None
