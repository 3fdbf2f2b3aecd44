"""What a worker does when the store has lost its claims, or the steps behind a buffered outcome."""

import pytest
from msgspec.structs import replace

from rota.execution.attempt import DIVERGED_REASON, LOST, NOBODY
from rota.model import SUCCEEDED, Link, Released, State
from rota.model.workflows import Appended
from rota.worker.claim_numbers import REPEATED
from simulation.parts.test_reconciler import reconciler_of


@pytest.mark.parametrize("where", ["running", "ended", "abandoned"])
def test_no_claim_number_is_run_twice(parts, where):
    worker = parts()
    [earlier] = worker.claim()
    earlier.job = replace(earlier.job, claim=3)
    assert worker.slots.screen([earlier.job], worker.id, {}) == [earlier.job]
    worker.slots.add([earlier])
    if where == "ended":
        worker.slots.end(earlier, SUCCEEDED)
    elif where == "abandoned":
        worker.slots.abandon(earlier, SUCCEEDED)
        worker.slots.take_outcomes()
    for number in range(5_000):
        assert worker.slots.screen([replace(earlier.job, id=str(number))], worker.id, {})

    again = [worker.slots.screen([replace(earlier.job, claim=claim)], worker.id, {}) for claim in (1, 2, 3, 4)]
    assert [[job.claim for job in jobs] for jobs in again] == [[], [], [], [4]]
    assert (earlier.worker, earlier.stop) == (NOBODY, LOST if where == "running" else None)
    assert [each.job.claim for each, outcome in worker.slots.take_outcomes() if outcome is REPEATED] == [1, 2, 3]


def test_the_lost_claims_are_revoked_before_the_worker_claims_again(parts):
    worker = parts()
    kept, running = worker.hold(2)
    [in_transaction] = worker.claim()
    worker.transactional.add(in_transaction, SUCCEEDED)
    worker.rescue_job(running)
    worker.rescue_job(in_transaction)
    reconciler_of(worker).reconcile()
    assert [each.worker for each in (kept, running, in_transaction)] == [worker.id, NOBODY, NOBODY]


def test_after_an_outage_an_outcome_is_sent_only_if_its_steps_are_still_stored(parts):
    worker = parts()
    attempts = whole, _, written = worker.claim(3)
    assert worker.store.append_step(worker.id, whole.job.id, 1, (), "pay", "1") is Appended.SAVED
    worker.write(written, SUCCEEDED)
    for each in attempts:
        each.build_on([Link(each.job.id, "pay", 0, outcome=State.SUCCEEDED)], in_doubt=False)
        worker.completer.add((each, SUCCEEDED))
    worker.completer.check_read_sets(worker.id)
    assert worker.called("links") == []
    worker.completer.note_error()
    worker.completer.check_read_sets(worker.id)
    assert [outcome for _, outcome in worker.completer.buffered(worker.id)] == [SUCCEEDED, Released(DIVERGED_REASON), SUCCEEDED]


def test_an_outcome_that_is_written_singly_is_dropped_if_its_last_step_is_lost(parts):
    worker = parts()
    [attempt] = worker.claim()
    attempt.set_last_step("pay")
    worker.completer.add((attempt, SUCCEEDED))
    worker.completer.write_singly(worker.id)
    assert (worker.row(attempt).state, worker.row(attempt).reason) == (State.QUEUED, DIVERGED_REASON)
