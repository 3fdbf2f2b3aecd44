"""How many jobs the fetcher claims, and which of them it starts."""

import pytest

from rota import Limit
from rota.model import SUCCEEDED, AdmissionResult, Completion, Handover, Released
from rota.rules.workers.prefetch import MAX_WAIT_SECONDS
from rota.worker.dispatch.fetcher import PendingRequest

TERMS = Handover((), {})


def admission(held=0, reserved=False):
    return AdmissionResult([], {}, held=held, reserved=reserved, more=False, next_in=None)


def speed_up(worker):
    """Report so many fast jobs that the worker wants eight for each slot."""
    [attempt] = worker.claim()
    worker.sleep(0.001)
    done = Completion(attempt.job.id, 1, SUCCEEDED)
    worker.fetcher.observe_completions(
        PendingRequest(
            outcomes=[(attempt, SUCCEEDED)] * 100,
            completions=[done] * 100,
            claim=None,
            worker=worker.id,
            notifications=0,
            sent_at=0.0,
        )
    )


def test_pending_claims_count_against_the_slots(parts):
    worker = parts(slots=5)
    worker.hold()
    worker.pending_claim(3)
    assert (worker.fetcher.free_slots(), worker.limit_requests.spare_slots(0), worker.fetcher.claim_size()) == (1, 1, 1)


def test_a_slot_is_spare_once_its_job_has_ended_unless_another_waits_for_it(parts):
    worker = parts()
    first, second = worker.hold(2)
    worker.slots.end(first, SUCCEEDED)
    assert worker.limit_requests.spare_slots(1) == 0
    worker.slots.end(worker.slots.next(), SUCCEEDED)
    assert (second in worker.slots.in_flight, worker.limit_requests.spare_slots(1), worker.limit_requests.spare_slots(0)) == (
        False,
        1,
        0,
    )


@pytest.mark.parametrize(("ended", "size"), [(1, 1), (3, 2)])
def test_a_handover_takes_no_more_jobs_than_freed_permits_or_slots(parts, ended, size):
    worker = parts(slots=2)
    request = worker.limit_requests.handover(worker.id, TERMS, ended)
    assert (request.limit, request.skip_paused) == (size, True)


@pytest.mark.parametrize("obstacle", ["shutdown", "new id", "no slot", "hook backlog"])
def test_nothing_is_claimed_that_the_worker_must_not_start(parts, obstacle):
    worker = parts()
    id = worker.id
    assert worker.fetcher.claim_request(id, finishing=True)
    match obstacle:
        case "shutdown":
            worker.shutdown.begin(10)
        case "new id":
            worker.rejoin()
        case "no slot":
            worker.hold()
        case "hook backlog":
            worker.hooks.backlogged = True
    assert (worker.fetcher.claim_request(id, finishing=True), worker.limit_requests.handover(id, TERMS, 1)) == (None, None)
    assert worker.fetcher.should_claim() == (obstacle == "new id")


@pytest.mark.parametrize("obstacle", ["paused task", "turns"])
def test_there_is_no_handover_where_it_would_pick_the_wrong_job(parts, obstacle):
    worker = parts()
    if obstacle == "turns":
        worker.poller.turns.saw_key()
    else:
        worker.app.pause_task("task")
    assert worker.limit_requests.handover(worker.id, TERMS, 1) is None


def test_a_notification_triggers_a_claim_once_the_worker_is_idle(parts):
    worker = parts()
    assert worker.fetcher.request_on_notify() is None
    worker.fetcher.observe_claim(worker.fetcher.claim_request(worker.id, finishing=False), [], 0)
    assert worker.fetcher.request_on_notify() is not None


@pytest.mark.parametrize(("limit", "held", "size"), [(100, 0, 7), (100, 1, 0), (1, 0, 0)])
def test_limited_jobs_are_prefetched_only_under_a_wide_limit_that_is_not_full(parts, limit, held, size):
    worker = parts(concurrency=limit)
    speed_up(worker)
    worker.hold()
    worker.fetcher.limit_prefetch.observe_admission(admission(held=held), 0)
    assert worker.fetcher.claim_size() == size


def test_near_a_full_limit_the_permits_of_unwritten_outcomes_count(parts):
    worker = parts(concurrency=100)
    speed_up(worker)
    sent, ended = worker.hold(2)
    worker.slots.end(sent, SUCCEEDED)
    worker.requests.append(
        PendingRequest(
            outcomes=worker.slots.take_outcomes(), completions=[], claim=None, worker=worker.id, notifications=0, sent_at=0.0
        )
    )
    worker.slots.end(ended, SUCCEEDED)
    worker.fetcher.limit_prefetch.observe_admission(admission(reserved=True), 8)
    assert worker.fetcher.claim_size() == 6 - 2


def test_after_a_release_no_job_of_a_pending_claim_overtakes_the_released_ones(parts):
    worker = parts()
    running, waiting = worker.hold(2)
    [behind] = worker.claim()
    worker.pending_claim(0)
    worker.sleep(MAX_WAIT_SECONDS)
    worker.fetcher.release_overdue()
    [(released, outcome)] = worker.slots.take_outcomes()
    assert (released, outcome.keeps_position) == (waiting, True)
    worker.slots.end(running, SUCCEEDED)
    worker.slots.next()
    assert (worker.fetcher.claim_size(), worker.limit_requests.handover(worker.id, TERMS, 1)) == (0, None)
    [(rejected, outcome)] = worker.fetcher.begin([behind.job], worker.id, {})
    assert (rejected.job, type(outcome), outcome.keeps_position, worker.started) == (behind.job, Released, True, [])
    worker.requests.clear()
    worker.poller.should_claim = False
    assert (worker.fetcher.claim_size(), worker.poller.should_claim) == (1, True)
    assert worker.fetcher.begin([behind.job], worker.id, {}) == []


def test_an_attempt_carries_the_id_and_permits_of_its_claim_and_the_error_of_its_key(parts):
    worker = parts(function=lambda number=0: None, concurrency=Limit(1, key=lambda number: 1 / number))
    [job] = [each.job for each in worker.claim()]
    id = worker.id
    permits = (("limit", "key"),)
    worker.app._core.limit_registry.instances(job.id, job.task, job.args)
    worker.rejoin()
    worker.fetcher.begin([job], id, {job.id: permits})
    [attempt] = worker.started
    assert (attempt.worker, attempt.permits, attempt.start_error is not None) == (id, permits, True)


def test_the_dispatcher_thread_takes_one_job_at_a_time(parts):
    worker = parts(slots=2)
    jobs = [each.job for each in worker.claim(2)]
    for job in jobs:
        worker.fetcher.begin([job], worker.id, {})
    assert [each.job for each in (worker.fetcher.own_attempt, *worker.started)] == jobs


def test_nothing_is_claimed_for_a_slot_that_a_hung_job_keeps(parts):
    worker = parts()
    for _ in range(2):  # the first one's slot is reassigned
        [hung] = worker.hold()
        worker.slots.abandon(hung, Released("hung"))
    assert worker.fetcher.claim_size() == 0
    worker.slots.wakeup.wait(0)
    worker.slots.end(hung, SUCCEEDED)
    worker.slots.next()
    assert (worker.slots.wakeup.wait(0), worker.fetcher.claim_size()) == (True, 1)
