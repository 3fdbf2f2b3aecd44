"""What the completer writes, keeps and reports, also for jobs that finished in a transaction."""

import pytest

from rota import Limit, State, StoreUnavailable
from rota._utils.clock import SECOND, monotonic
from rota.errors import StoreError
from rota.execution.attempt import Attempt
from rota.execution.limits.rates import Reservation
from rota.model import SUCCEEDED, Again, ClaimRequest, Cooldown, Failed, Failure, Released, Settled, Succeeded

FAILED = Failed(Failure("OSError", "no"))
NONE = frozenset()


def reported(worker):
    return [(call.args[0], type(call.args[1].outcome)) for call in worker.hooks.ended.call_args_list]


def test_unacknowledged_outcomes_are_sent_again_first_and_under_their_own_worker_id(parts):
    worker = parts()
    first, second, later, old = [(attempt, SUCCEEDED) for attempt in worker.claim(4)]
    worker.completer.add(later)
    worker.completer.resend([("earlier", [old]), (worker.id, [first]), (worker.id, [second]), ("idle", [])])
    assert worker.completer.pending == {worker.id: [first, second, later], "earlier": [old]}


def test_an_outage_keeps_the_outcomes_that_were_not_written(parts):
    worker = parts()
    written, left = worker.claim(2)
    for attempt in (written, left):
        worker.completer.add((attempt, FAILED))
    worker.link.inject(lambda call, message: None if message == "requests" and worker.called("finish") else 0.0)
    with pytest.raises(StoreUnavailable):
        worker.completer.write_singly(worker.id)
    assert (worker.completer.buffered(worker.id), reported(worker)) == ([(left, FAILED)], [(written, Failed)])


@pytest.mark.parametrize("outcome", [SUCCEEDED, FAILED, Again(FAILED.failure, 0)], ids=["succeeded", "failed", "again"])
@pytest.mark.parametrize("written", [False, True])
def test_a_rejected_outcome_is_reported_only_if_a_request_that_lost_its_reply_wrote_it(parts, outcome, written):
    worker = parts()
    [attempt] = worker.claim()
    attempt.stop_clock()
    worker.write(attempt, outcome if written else Released("rescued"))
    worker.completer.resend([(worker.id, [(attempt, outcome)])])
    worker.completer.report([(attempt, outcome)], [worker.completer.completion(attempt, outcome)], NONE)
    assert reported(worker) == [(attempt, type(outcome))] * written


@pytest.mark.parametrize("lost", [None, "job", "registration"])
def test_a_deleted_job_counts_as_written_only_while_nobody_else_can_have_ended_it(parts, lost):
    worker = parts()
    [attempt] = worker.claim()
    worker.write(attempt, SUCCEEDED)
    worker.replies["get"] = []
    if lost == "job":
        attempt.lose_lease()
    elif lost == "registration":
        worker.store.leave(worker.id)
    worker.completer.add((attempt, SUCCEEDED))
    worker.completer.write_singly(worker.id)
    assert len(reported(worker)) == (lost is None)


def test_an_outcome_stays_buffered_until_the_store_can_show_whether_it_has_it(parts):
    worker = parts()
    outcomes = counted, unknown = [(attempt, SUCCEEDED) for attempt in worker.claim(2)]
    worker.completer.note_error()
    worker.link.inject(lambda call, message: None)
    worker.completer.report(outcomes, [worker.completer.completion(*each) for each in outcomes], frozenset({counted[0].job.id}))
    assert (worker.completer.buffered(worker.id), reported(worker)) == ([unknown], [(counted[0], type(SUCCEEDED))])


def test_only_new_progress_of_a_job_that_did_not_succeed_costs_a_request(parts):
    worker = parts()
    silent, succeeded, failed = worker.claim(3)
    for attempt, outcome in ((silent, FAILED), (succeeded, SUCCEEDED), (failed, FAILED)):
        if attempt is not silent:
            attempt.report_progress("1")
        worker.completer.add((attempt, outcome))
    for _ in range(2):
        worker.completer.write_progress(worker.id)
    assert [[report.id for report in args[1]] for args in worker.called("heartbeat")] == [[failed.job.id]]


def test_a_job_that_ran_at_most_once_is_never_written_as_released(parts):
    worker = parts(at_most_once=True)
    [attempt] = worker.claim()
    attempt.send_start()
    attempt.begin()
    assert type(worker.completer.completion(attempt, Released("shut down")).outcome) is Failed


@pytest.mark.parametrize(
    ("ran", "outcome", "paid_for", "refund"),
    [
        (False, Released("x"), 1.0, [-5]),
        (True, Released("x"), 1.0, []),
        (False, FAILED, 1.0, []),
        (False, Released("x"), 0.05, []),
    ],
    ids=["unused", "ran", "failed", "too late"],
)
def test_a_cost_is_refunded_only_for_a_job_that_is_released_in_time_and_unstarted(parts, ran, outcome, paid_for, refund):
    worker = parts(function=lambda units=5: None, rate=Limit("10/s", name="api", cost=lambda units: units))
    [attempt] = worker.claim()
    attempt.reserve(Reservation(rates=(("api", ""),), start_by=0.0, misses=0, paid_until={"api": monotonic() + paid_for}))
    if ran:
        attempt.begin()
    assert [charge.units for charge in worker.completer.completion(attempt, outcome).charges] == refund


@pytest.mark.parametrize(("end", "outcome"), [("done", type(SUCCEEDED)), ("counted", Failed)])
def test_a_job_is_reported_only_when_its_transaction_has_ended(parts, end, outcome):
    worker = parts()
    [attempt] = worker.claim()
    ids = frozenset({attempt.job.id})
    worker.transactional.add(attempt, FAILED)
    worker.replies["finish_after"] = Settled(NONE, NONE, ids)
    assert (worker.transactional.poll(), worker.transactional.attempts, reported(worker)) == (False, [attempt], [])
    worker.replies["finish_after"] = Settled(**{"done": NONE, "counted": NONE, "open": NONE, end: ids})
    assert not worker.transactional.poll()
    worker.sleep(0.01)
    assert (worker.transactional.poll(), worker.transactional.next_at, reported(worker)) == (True, None, [(attempt, outcome)])


def test_the_checks_of_open_transactions_back_off_and_start_over_with_each_new_one(parts):
    worker = parts()
    attempts = worker.claim(2)
    delays = []
    worker.replies["finish_after"] = Settled(NONE, NONE, frozenset(attempt.job.id for attempt in attempts))
    for attempt in attempts:
        worker.transactional.add(attempt, FAILED)
        for _ in range(9):
            worker.transactional.poll()
            delays.append(worker.transactional.next_at - monotonic())
            worker.sleep(delays[-1])
    assert delays == pytest.approx([0.01, 0.02, 0.04, 0.08, 0.16, 0.32, 0.64, 1, 1] * 2)


def test_a_rolled_back_job_is_written_under_the_worker_id_of_its_claim(parts):
    worker = parts()
    [old] = worker.claim()
    worker.rejoin()
    [new] = worker.claim()
    for attempt in (old, new):
        worker.transactional.add(attempt, FAILED)
    worker.transactional.poll()
    assert [worker.row(attempt).state for attempt in (old, new)] == [State.FAILED] * 2


def test_the_outcome_of_a_later_attempt_is_not_taken_for_that_of_an_earlier_one(parts):
    worker = parts()
    [earlier] = worker.claim()
    worker.rescue_job(earlier)
    [job] = worker.store.claim(ClaimRequest(worker.id, ("default",), 1), None)
    worker.write(Attempt(job, worker.task, worker.id), FAILED)
    worker.completer.resend([(worker.id, [(earlier, FAILED)])])
    worker.completer.write_singly(worker.id)
    assert reported(worker) == []


def test_a_success_whose_reply_was_lost_is_reported_after_a_manual_retry(parts):
    worker = parts()
    [attempt] = worker.claim()
    worker.write(attempt, SUCCEEDED)
    worker.app.retry(attempt.job.id)
    worker.completer.resend([(worker.id, [(attempt, SUCCEEDED)])])
    worker.completer.write_singly(worker.id)
    assert reported(worker) == [(attempt, type(SUCCEEDED))]


@pytest.mark.parametrize("outcome", [SUCCEEDED, FAILED, Released("x")], ids=["succeeded", "failed", "released"])
def test_the_units_that_a_job_reported_are_charged_and_its_permits_freed(parts, outcome):
    worker = parts(function=lambda units=5: None, rate=Limit("10/s", name="api", cost=lambda units: units))
    attempt = Attempt(worker.claim()[0].job, worker.task, worker.id, permits := (("narrow", ""),))
    attempt.reserve(Reservation(rates=(("api", ""),), start_by=0.0, misses=0, paid_until={"api": monotonic() + 1}))
    attempt.spend("api", 8)
    completion = worker.completer.completion(attempt, outcome)
    assert ([charge.units for charge in completion.charges], completion.permits) == ([3], permits)


def test_a_cooldown_is_written_with_the_outcome(parts):
    worker = parts(rate=Limit("10/s", name="api"))
    worker.completer.add((worker.claim()[0], Again(FAILED.failure, 0, Cooldown(("api",), 60 * SECOND))))
    worker.completer.write_singly(worker.id)
    assert [bool(row.closed_until) for row in worker.store.partitions()] == [True]


@pytest.mark.parametrize("in_transaction", [False, True])
@pytest.mark.parametrize(("outcome", "state"), [(Succeeded("1"), State.SUCCEEDED), (Released("x"), State.FAILED)])
def test_an_outcome_that_the_store_rejects_is_replaced_and_never_repeats_the_job(parts, caplog, in_transaction, outcome, state):
    caplog.set_level("CRITICAL", "rota")
    worker = parts()
    [attempt] = worker.claim()
    call = worker.link.observer

    def observer(link, name, method, args):
        if name.startswith("finish") and args[1][0].outcome is outcome:
            raise StoreError("rejected")
        return call(link, name, method, args)

    worker.link.observer = observer
    if in_transaction:
        worker.transactional.add(attempt, outcome)
        worker.transactional.poll()
    else:
        worker.completer.add((attempt, outcome))
        worker.completer.write_singly(worker.id)
    assert (worker.row(attempt).state, worker.row(attempt).result) == (state, None)
