"""Which jobs a worker keeps, releases and stops after a lost reply."""

import pytest

from rota import State
from rota._utils.clock import monotonic
from rota.execution.attempt import LOST, Attempt
from rota.model import SUCCEEDED
from rota.worker.batches import BatchFiller
from rota.worker.dispatch.reconciler import Reconciler


def reconciler_of(worker):
    used = (worker.slots, worker.registration, worker.completer, worker.transactional)
    batches = BatchFiller(worker.link, worker.slots, None, worker.app.now, lambda: None)
    return Reconciler(worker.app, worker.link, *used, shut_out=pytest.fail, batches=batches)


def test_only_the_jobs_that_the_worker_never_received_are_released(parts):
    worker = parts()
    running, waiting, ended = worker.hold(3)
    buffered, in_transaction, still_claimed, orphan, known_from_earlier_lease = worker.claim(5)
    worker.slots.end(ended, SUCCEEDED)
    worker.completer.add((buffered, SUCCEEDED))
    worker.transactional.add(in_transaction, SUCCEEDED)
    worker.slots.still_claimed.append(still_claimed)
    worker.slots.add([Attempt(known_from_earlier_lease.job, worker.task, "earlier")])
    reconciler_of(worker).reconcile()
    assert {worker.row(each).state for each in (running, waiting, ended, buffered, in_transaction, still_claimed)} == {
        State.RUNNING
    }
    assert {worker.row(each).state for each in (orphan, known_from_earlier_lease)} == {State.QUEUED}


def test_only_the_jobs_whose_claims_are_lost_are_stopped(parts):
    worker = parts()
    attempts = _, lost, committed = worker.hold(3)
    worker.rescue_job(lost)
    worker.commit(committed)
    reconciler_of(worker).reconcile()
    assert [each.stop for each in attempts] == [None, LOST, None]


@pytest.mark.parametrize("known", [False, True])
def test_the_lease_is_renewed_from_the_request_and_only_if_the_store_knows_the_worker(parts, known):
    worker = parts()
    joined_at = monotonic()
    worker.sleep(1)
    if not known:
        worker.store.leave(worker.id)
    worker.link.inject(lambda call, message: 0.5)
    asked_at = monotonic()
    reconciler_of(worker).reconcile()
    assert (worker.registration.renewed_at, worker.registration.needs_rejoin) == (asked_at if known else joined_at, not known)


def test_a_lost_request_is_checked_again_and_deliveries_stop_before_each_check(parts):
    """The check at 40 s is the routine one, five leases after the last."""
    worker = parts()
    reconciler = reconciler_of(worker)
    began = monotonic()
    looks = []
    active = []
    reconciler.begin()
    for second in range(60):
        reconciler.update()
        if reconciler.active:
            active.append(second)
        if reconciler.needed:
            reconciler.reconcile()
            looks.append(second)
        worker.sleep(began + 1.001 * (second + 1) - monotonic())
    assert (looks, active) == ([0, 5, 20, 40, 50], [*range(6), *range(15, 21), *range(35, 41), *range(45, 51)])
