"""Which of a job's attempts count as lost."""

from rota.model import AttemptRow, Cause, Claimed
from rota.rules.retry.crashes import has_blame, losses_of, recorded_losses


def test_failed_attempts_are_no_losses():
    assert losses_of(Claimed("id", "task", "default", "{}", claim=5, excused=0, max_attempts=5, losses=2)) == 2


def attempts(*outcomes, cause=None):
    return [
        AttemptRow(claim=claim, attempt=1, worker=None, ended_at=0, outcome=outcome, took=0, failure=None, cause=cause)
        for claim, outcome in enumerate(outcomes, 1)
    ]


def test_recorded_losses_are_those_since_the_last_manual_retry():
    job = Claimed("id", "task", "default", "{}", claim=9, excused=5, max_attempts=5)
    before, since = ("again", "again", "failed"), ("lost", "again", "lost", "snoozed", "released")
    assert recorded_losses(job, attempts(*before, *since)) == 2
    assert recorded_losses(job, attempts("lost", "lost", "lost", *since)) == 2


def test_only_the_latest_attempt_that_ran_puts_the_blame_on_a_job():
    assert has_blame(attempts("lost", cause=Cause.LOST_ALONE) + attempts("released", "released"))
    assert not has_blame(attempts("lost", cause=Cause.LOST_ALONE) + attempts("again"))
    assert not has_blame(attempts("lost", cause=Cause.LOST_ALONE) + attempts("lost"))
