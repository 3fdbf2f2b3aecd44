"""Claims under limits: handovers, kept permits, and start times that were missed."""

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from rota import Limit
from rota._utils.clock import SECOND, monotonic
from rota.execution.attempt import MISSED, SHUTDOWN, Attempt
from rota.execution.limits.rates import Reservation
from rota.model import SUCCEEDED, Charge, ClaimRequest, Completion, FinishResult, Released, Reserved
from rota.stores.base.channel import ChannelFeatures
from rota.testing.contract.helpers import worker_row
from rota.worker.dispatch.fetcher import PendingRequest
from rota.worker.dispatch.limits.claims import LimitClaims
from rota.worker.dispatch.limits.expectation import Expected
from rota.worker.dispatch.limits.pacer import Pacer
from rota.worker.dispatch.limits.prefetch import PrefetchCheck

PERMIT = (("concurrency of task", ""),)
CHANNEL = SimpleNamespace(hands_over=True)


class Claims(LimitClaims):
    def __init__(self, worker, channel=CHANNEL):
        self.sent = []

        def send(_channel, id, outcomes, request):
            self.sent.append((outcomes, request))
            worker.completer.mark_sent(id)

        used = (worker.link, worker.slots, worker.fetcher, worker.limit_requests, worker.poller, worker.completer)
        super().__init__(worker.app, worker.app._core.limit_registry, *used, send=send, accept=lambda: None)
        worker.limit_requests.features = ChannelFeatures.of(channel)


def with_permit(worker):
    return Attempt(worker.claim()[0].job, worker.task, worker.id, PERMIT)


@pytest.mark.parametrize("permits", [PERMIT, (("concurrency of task", "an old key"),), ()])
def test_a_job_that_is_handed_over_starts_only_with_its_own_permits(parts, permits):
    worker = parts(concurrency=1)
    job = worker.claim()[0].job
    Claims(worker).handle_reply(
        PendingRequest(outcomes=[], completions=[], claim=None, worker=worker.id, notifications=0, sent_at=0.0),
        FinishResult(frozenset(), [job], permits={job.id: permits}),
    )
    released = [(each.permits, type(outcome)) for each, outcome in worker.completer.buffered(worker.id)]
    assert ([each.permits for each in worker.started], released) == (
        ([PERMIT], []) if permits == PERMIT else ([], [(permits, Released)])
    )


@pytest.mark.parametrize("permits", [PERMIT, ()])
def test_a_claim_is_due_when_a_freed_permit_was_not_passed_on(parts, permits):
    worker = parts(concurrency=1)
    worker.poller.should_claim = False
    sent = PendingRequest(
        outcomes=[],
        completions=[Completion("id", 1, SUCCEEDED, permits=permits)],
        claim=None,
        worker=worker.id,
        notifications=0,
        sent_at=0.0,
    )
    Claims(worker).handle_reply(sent, FinishResult(frozenset(), []))
    assert worker.poller.should_claim == bool(permits)


def test_a_claim_is_due_when_a_job_has_corrected_its_cost(parts):
    worker = parts(concurrency=1)
    worker.poller.should_claim = False
    refund = Completion("id", 1, SUCCEEDED, charges=(Charge("tokens", key="", units=-5, span=1),))
    Claims(worker).handle_reply(
        PendingRequest(outcomes=[], completions=[refund], claim=None, worker=worker.id, notifications=0, sent_at=0.0),
        FinishResult(frozenset(), []),
    )
    assert worker.poller.should_claim


@pytest.mark.parametrize("channel", [CHANNEL, object()], ids=["current", "of an earlier release"])
def test_a_handover_is_requested_only_from_a_channel_that_supports_it(parts, channel):
    worker = parts(concurrency=1)
    claims = Claims(worker, channel)
    worker.completer.add((with_permit(worker), SUCCEEDED))
    claims.exchange(channel, worker.id)
    [(_, request)] = claims.sent
    assert (request is not None, worker.called("admit")) == (channel is CHANNEL, [])


def test_a_notification_triggers_no_claim_on_a_channel_that_would_ignore_limits(parts):
    worker = parts(concurrency=1)
    worker.fetcher.observe_claim(worker.fetcher.claim_request(worker.id, finishing=False), [], 0)
    assert (worker.poller.asleep, Claims(worker).request_on_notify()) == (True, None)


def test_a_stream_of_outcomes_postpones_every_other_claim(parts):
    worker = parts(slots=2, concurrency=1)
    claims = Claims(worker)
    admits = []
    for _ in range(4):
        worker.completer.add((with_permit(worker), SUCCEEDED))
        worker.poller.claim_again()
        claims.exchange(CHANNEL, worker.id)
        admits.append(len(worker.called("admit")))
    assert admits == [0, 1, 1, 2]


def test_the_slot_of_an_ended_job_is_kept_for_the_successor_to_its_permit(parts):
    worker = parts(slots=3, concurrency=3)
    worker.slots.end(worker.hold()[0], SUCCEEDED)
    worker.slots.next()
    Claims(worker).exchange(CHANNEL, worker.id)
    assert [args[0].slots for args in worker.called("admit")] == [2]


def test_a_worker_that_may_claim_no_more_gives_the_kept_slot_to_a_waiting_job(parts):
    worker = parts(rate="20/s")
    claims = Claims(worker)
    worker.task.enqueue()
    claims.exchange(CHANNEL, worker.id)
    worker.sleep(0.01)
    [paced] = worker.started
    [prefetched] = worker.hold()
    worker.poller.expectation.next, worker.hooks.backlogged = Expected.HELD_JOB, True
    claims.exchange(CHANNEL, worker.id)
    worker.slots.end(paced, SUCCEEDED)
    assert worker.slots.next() is None
    claims.exchange(CHANNEL, worker.id)
    assert worker.started == [paced, prefetched]


def test_a_job_that_outlives_a_forced_stop_is_not_released(parts):
    worker = parts(slots=2, concurrency=2)
    claims = Claims(worker)
    attempts = [with_permit(worker), with_permit(worker)]
    outliving, returned = worker.slots.add(attempts)
    worker.shutdown.begin(0)
    for attempt in attempts:
        attempt.start_clock()
        attempt.interrupt(SHUTDOWN)
        worker.slots.cut_off(attempt, Released("shut down"))
    worker.slots.end(returned, SUCCEEDED)
    for ended in worker.slots.take_outcomes():
        worker.completer.add(ended)
    claims.exchange(CHANNEL, worker.id)
    assert (worker.slots.still_claimed, [each for each, _ in claims.sent[0][0]]) == ([outliving], [returned])


def test_jobs_start_only_at_their_reserved_times(parts):
    worker = parts(slots=2, rate="20/s")
    worker.task.enqueue_many([()] * 2)
    Claims(worker).exchange(CHANNEL, worker.id)
    worker.sleep(0.045)
    assert len(worker.started) == 1
    worker.sleep(0.01)
    assert len(worker.started) == 2


def missed(worker, count=1):
    attempts = worker.claim(count)
    for attempt in reversed(attempts):
        attempt.reserve(Reservation(rates=(("rate of task", ""),), start_by=0.0, misses=0, paid_until={"rate of task": 0.0}))
        attempt.request_stop(MISSED)
        worker.completer.add((attempt, Released("the worker was shut down")))
    return attempts


def test_of_the_jobs_that_missed_their_start_the_first_in_line_get_the_free_slots(parts):
    worker = parts(rate="20/s")
    claims = Claims(worker)
    first, second = missed(worker, 2)
    claims.exchange(CHANNEL, worker.id)
    worker.sleep(0.01)
    assert (worker.started, first.stop, first.rate_use.reservation.misses) == ([first], None, 1)
    assert claims.sent[0][0] == [(second, Released("it missed its start time under a rate limit", keeps_position=True))]


@pytest.mark.parametrize("obstacle", ["recorded start", "near expiry", "no start time", "shutdown"])
def test_a_job_that_missed_its_start_and_cannot_wait_is_released(parts, obstacle):
    worker = parts(rate="20/s")
    claims = Claims(worker)
    [attempt] = missed(worker)
    match obstacle:
        case "recorded start":
            attempt.send_start()
        case "near expiry":
            attempt.start_by = monotonic() + 0.09
        case "no start time":
            worker.replies["reserve_starts"] = Reserved(starts={}, now=0, intervals={})
        case "shutdown":
            worker.shutdown.begin(10)
    claims.exchange(CHANNEL, worker.id)
    assert (worker.slots.in_flight, [each for each, _ in claims.sent[0][0]]) == (set(), [attempt])


def test_only_jobs_under_a_rate_decide_how_many_reserve_a_start_for_one_slot(parts):
    worker = parts(rate="20/s")
    [paced] = missed(worker)
    [slow] = worker.claim()
    slow.start_clock()
    worker.sleep(1)
    paced.start_clock()
    worker.sleep(0.009)
    Pacer(worker.slots, worker.app._core.limit_registry).observe([paced, slow])
    assert (slow.took > SECOND, worker.slots.deferred_per_slot) == (True, 5)


def test_the_limits_of_waiting_jobs_are_checked_ten_times_a_second(parts):
    worker = parts(concurrency=100)
    check = PrefetchCheck(worker.slots, worker.link, worker.app._core.limit_registry, worker.app.now)
    check.check()
    assert check.next_at == pytest.approx(monotonic() + 0.1)


def test_a_permit_is_not_handed_over_where_a_job_needs_several(parts):
    worker = parts(concurrency=[1, Limit(2, name="shared")])
    claims = Claims(worker)
    worker.completer.add((with_permit(worker), SUCCEEDED))
    claims.exchange(CHANNEL, worker.id)
    assert claims.sent[0][1] is None


def test_a_full_limit_ends_prefetching_and_claiming(parts):
    worker = parts(slots=5, concurrency=4)
    worker.task.enqueue_many([()] * 5)
    claims = Claims(worker)
    limits = worker.app._core.limit_registry
    assert worker.fetcher.limit_prefetch.may_prefetch(limits)
    claims.exchange(CHANNEL, worker.id)
    assert (len(worker.started), worker.fetcher.limit_prefetch.may_prefetch(limits), worker.poller.asleep) == (4, False, True)


def test_jobs_without_a_rate_and_of_unknown_tasks_are_not_paced(parts):
    worker = parts(slots=3, rate="20/s")
    for task in (worker.task, worker.app.task(lambda: None, name="free"), worker.app.named("unknown")):
        task.enqueue()
    Claims(worker).exchange(CHANNEL, worker.id)
    worker.sleep(0.01)
    assert len(worker.slots.in_flight) == 2
    assert [each.job.task for each, _ in worker.completer.buffered(worker.id)] == ["unknown"]


def test_a_missed_start_changes_the_outcome_of_no_other_job(parts):
    worker = parts(rate="20/s")
    claims = Claims(worker)
    _ = missed(worker)
    [other] = worker.claim()
    worker.completer.add((other, SUCCEEDED))
    claims.exchange(CHANNEL, worker.id)
    assert claims.sent[0][0] == [(other, SUCCEEDED)]


def test_after_a_missed_start_a_job_pays_its_cost_again_only_where_its_start_has_lapsed(parts):
    rates = [Limit("100/s", name=name, burst=50, cost=lambda units: units) for name in ("lapsed", "paid")]
    worker = parts(function=lambda units=5: None, rate=rates)
    claims = Claims(worker)
    [attempt] = missed(worker)
    paid_until = {"lapsed": monotonic() + 0.5, "paid": monotonic() + 2}
    attempt.reserve(Reservation(rates=(("lapsed", ""), ("paid", "")), start_by=0.0, misses=0, paid_until=paid_until))
    claims.exchange(CHANNEL, worker.id)
    assert [(row.name, row.used) for row in worker.store.partitions()] == [("lapsed", 5)]
    assert attempt.rate_use.reservation.paid_until["paid"] == paid_until["paid"]


def test_a_missed_job_that_has_paid_all_its_rates_reserves_no_further_start(parts):
    worker = parts(rate="20/s")
    claims = Claims(worker)
    [attempt] = missed(worker)
    attempt.reserve(
        Reservation(rates=(("rate of task", ""),), start_by=0.0, misses=0, paid_until={"rate of task": monotonic() + 2})
    )
    claims.exchange(CHANNEL, worker.id)
    assert worker.called("reserve_starts") == []


def test_the_final_outcome_of_a_job_that_outlives_a_forced_stop_is_written(parts):
    worker = parts(concurrency=1)
    claims = Claims(worker)
    attempt = with_permit(worker)
    attempt.interrupt(SHUTDOWN)
    worker.slots.outliving.add(attempt)
    worker.completer.add((attempt, SUCCEEDED))
    claims.exchange(CHANNEL, worker.id)
    assert (worker.slots.still_claimed, claims.sent[0][0]) == ([], [(attempt, SUCCEEDED)])


def test_a_newer_job_with_a_start_time_is_left_to_a_newer_worker(parts):
    worker = parts(rate="10/s")
    worker.store.join(worker_row(tasks=["task"], task_versions={"task": 2}), None)
    worker.task.enqueue()
    request = ClaimRequest(worker.id, ("default",), 1, slots=1, starts=1)
    admission = worker.store.admit(request, worker.app._core.limit_registry, None)
    assert admission.starts.starts
    worker.replies["admit"] = replace(admission, claimed=[replace(admission.claimed[0], version=2)])
    Claims(worker)._admit(request)
    assert (worker.started, [outcome.keeps_position for _, outcome in worker.completer.buffered(worker.id)]) == ([], [True])


def test_no_handover_takes_the_jobs_that_are_left_to_a_newer_worker(parts):
    worker = parts(concurrency=1)
    terms = worker.app._core.limit_registry.handover
    worker.poller.foreign.by_queue = {"default": ("unknown",)}
    assert worker.limit_requests.handover(worker.id, terms, 1) is not None
    worker.poller.foreign.by_queue = {"default": ("task",)}
    assert worker.limit_requests.handover(worker.id, terms, 1) is None
