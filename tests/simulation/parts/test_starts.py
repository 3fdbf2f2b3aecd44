"""Which starts are recorded, and what becomes of an interrupted job that runs at most once."""

import pytest
from msgspec.structs import replace

from rota._utils.clock import SECOND
from rota.execution.attempt import LOST, SHUTDOWN, Attempt
from rota.execution.starts import accept, check_store, final_outcome, needs_record, start_of
from rota.model import SUCCEEDED, Failed, Released, Start, StartResult

RELEASED = Released("shut down")


@pytest.mark.parametrize(
    ("fields", "needed"),
    [
        ({"claim": 2}, False),
        ({"claim": 3}, True),
        ({"claim": 3, "excused": 1}, False),
        ({"expires_in": SECOND}, True),
        ({"expires_in": 0}, False),
    ],
    ids=str,
)
def test_a_start_is_recorded_at_the_last_attempt_and_before_an_expiry(parts, fields, needed):
    worker = parts(max_attempts=3)
    assert needs_record(Attempt(replace(worker.claim()[0].job, **fields), worker.task)) == needed


def test_an_at_most_once_job_needs_a_start_record_unless_it_will_not_start_or_has_one(parts):
    worker = parts(at_most_once=True)
    job = replace(worker.claim()[0].job, max_attempts=5)  # enqueued before the task had the option
    fresh, stopped, recorded = (Attempt(job, worker.task) for _ in range(3))
    stopped.request_stop(SHUTDOWN)
    accept(recorded, StartResult.RECORDED)
    broken = Attempt(job, worker.task, start_error=KeyError())
    assert [needs_record(each) for each in (fresh, stopped, recorded, broken)] == [True, False, False, False]
    assert (start_of(fresh), fresh.start_sent) == (Start(job.id, job.claim, True), True)


@pytest.mark.parametrize(("result", "outcome"), [(StartResult.LOST, Released), (StartResult.REPEATED, Failed)])
def test_a_refused_start_ends_the_attempt_and_withdraws_no_other(parts, result, outcome):
    [attempt] = parts(at_most_once=True).claim()
    start_of(attempt)
    refusal = accept(attempt, result)
    assert (type(refusal), final_outcome(attempt, refusal)) == (outcome, refusal)


@pytest.mark.parametrize(
    ("stop", "withdraws"),
    [(("interrupt", SHUTDOWN), True), (("request_stop", LOST), True), (("interrupt", LOST), False)],
    ids=str,
)
def test_an_unused_start_is_withdrawn_unless_the_claim_is_lost(parts, stop, withdraws):
    [attempt] = parts(at_most_once=True).claim()
    start_of(attempt)
    getattr(attempt, stop[0])(stop[1])
    assert final_outcome(attempt, RELEASED) == replace(RELEASED, withdraws_start=withdraws)


@pytest.mark.parametrize(("once", "outcome"), [(True, Failed), (False, Released)])
def test_an_interrupted_job_fails_only_if_it_runs_at_most_once(parts, once, outcome):
    [attempt] = parts(at_most_once=once).claim()
    start_of(attempt)
    attempt.begin()
    assert (type(final_outcome(attempt, RELEASED)), final_outcome(attempt, SUCCEEDED)) == (outcome, SUCCEEDED)


def test_a_store_that_records_no_starts_serves_other_tasks(parts):
    check_store(object(), [parts().task])
