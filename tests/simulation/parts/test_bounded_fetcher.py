"""Which jobs, besides its own claims, count against a worker's queue slots and prefetch."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from rota.model import SUCCEEDED, Released
from rota.worker.dispatch.bounded_fetcher import BoundedFetcher


def bounded(worker, uncommitted=(), **bounds):
    vars(worker.slots).update(bounds)
    sources = (worker.app, worker.slots, worker.registration, worker.poller, worker.shutdown, worker.hooks, worker.requests)
    return BoundedFetcher(*sources, lambda: uncommitted)


@pytest.mark.parametrize(("slots", "bounds"), [(2, {"prefetch": 0}), (4, {"queue_slots": {"default": 2}})])
def test_a_job_that_is_delivered_beyond_a_bound_is_released(parts, slots, bounds):
    worker = parts(slots=slots)
    jobs = [attempt.job for attempt in worker.claim(3)]
    [(attempt, outcome)] = bounded(worker, **bounds).begin(jobs, worker.id, {})
    assert [each.job for each in worker.started] == jobs[:2]
    assert (attempt.job, type(outcome), outcome.keeps_position) == (jobs[2], Released, True)


def test_a_queue_that_was_left_out_is_claimed_from_once_it_has_a_slot(parts):
    worker = parts(slots=4)
    worker.registration.row = replace(worker.registration.row, queues=None)
    fetcher = bounded(worker, queue_slots={"default": 1})
    worker.slots.add(running := fetcher.attempts([worker.claim()[0].job], worker.id, {}))
    for _ in range(2):  # it claims once more after it has gone idle
        request = fetcher.claim_request(worker.id, False)
        fetcher.observe_claim(request, [], worker.poller.notifications)
    assert (request.queues, fetcher.should_claim()) == ((), False)
    worker.slots.end(running[0], SUCCEEDED)
    worker.slots.take_outcomes()
    assert fetcher.should_claim()


def test_hung_jobs_keep_no_more_slots_than_their_queue_has_and_then_end_the_worker(parts):
    worker = parts(slots=2)
    fetcher = bounded(worker, queue_slots={"default": 1})
    for reassigned in (True, True, False):
        assert (fetcher.claim_request(worker.id, False).queues, worker.slots.blocked_for()) == (("default",), 0)
        worker.slots.add(hung := fetcher.attempts([worker.claim()[0].job], worker.id, {}))
        assert worker.slots.abandon(hung[0], SUCCEEDED) is reassigned
        worker.slots.take_outcomes()
    worker.sleep(1)
    assert (fetcher.claim_request(worker.id, False), worker.slots.blocked_for() > 0) == (None, True)


def test_a_replaced_workers_jobs_keep_the_slots_of_their_queue(parts):
    worker = parts(slots=8)
    fetcher = bounded(worker, queue_slots={"default": 3})
    worker.slots.withhold(["default", "mail", "default"])
    assert fetcher.claim_request(worker.id, False).limit == 1


def test_a_job_whose_transaction_is_open_counts_against_the_prefetch(parts):
    worker = parts(slots=3)
    assert bounded(worker, worker.claim(1), prefetch=0).claim_size() == 2
