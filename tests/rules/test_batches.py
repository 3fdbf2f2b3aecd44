"""How failures and lost attempts reduce the size of a batch's call."""

import pytest

from rota.model import Claimed
from rota.rules.batches import call_size, is_last_retry


@pytest.mark.parametrize(
    ("attempt", "losses", "spared", "size"),
    [
        (1, 0, 0, 100),
        (1, 0, 3, 13),
        (5, 0, 0, 100),
        (5, 0, 1, 1),
        (3, 2, 1, 13),
        (3, 2, 2, 1),
        (3, 0, None, 25),
    ],
)
def test_only_shared_failures_and_losses_halve_a_call(attempt, losses, spared, size):
    job = Claimed("id", "task", "default", "{}", claim=attempt, excused=0, max_attempts=5, losses=losses, spared=spared)
    assert call_size(100, job) == size


@pytest.mark.parametrize(("attempt", "max_attempts", "is_last"), [(1, 1, False), (2, 3, False), (3, 3, True)])
def test_a_single_allowed_attempt_is_not_a_last_retry(attempt, max_attempts, is_last):
    assert is_last_retry(Claimed("id", "task", "default", "{}", claim=attempt, excused=0, max_attempts=max_attempts)) is is_last
