"""A job whose task a worker does not know is released with backoff, a limited number of times."""

from rota._utils.clock import SECOND
from rota.rules.outcomes import MAX_UNKNOWN_RELEASES, unknown_task_backoff


def test_the_backoff_for_an_unknown_task_doubles_up_to_fifteen_minutes_and_then_ends() -> None:
    waits = [unknown_task_backoff(excused) for excused in range(MAX_UNKNOWN_RELEASES + 1)]
    assert waits == [seconds * SECOND for seconds in (1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 900, 900)] + [None]


def test_there_is_no_backoff_beyond_the_maximum_number_of_releases() -> None:
    assert unknown_task_backoff(10**9) is None
