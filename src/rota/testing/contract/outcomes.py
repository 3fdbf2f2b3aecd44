"""Tests of attempt outcomes, the fencing of stale claims, and the records of attempts."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from rota._utils.clock import SECOND
from rota.model import (
    Again,
    Cancelled,
    Completion,
    Failed,
    Failure,
    FinishResult,
    Outcome,
    Released,
    Report,
    Snoozed,
    State,
    Succeeded,
    Transition,
)
from rota.stores.base import Store
from rota.testing.contract.helpers import (
    BROKEN,
    LEASE,
    MINUTE,
    NOW,
    OUTCOMES,
    change,
    claim,
    claim_request,
    finish,
    ids,
    join,
    new,
    put,
    queued,
    row,
    running,
    state,
)

LATER = NOW + 5 * SECOND
FINAL = ("succeeded", "failed", "cancelled")


class Outcomes:
    @pytest.mark.parametrize(
        ("outcome", "expected", "reason"),
        [
            (Succeeded('{"a":1}'), State.SUCCEEDED, None),
            (Succeeded(), State.SUCCEEDED, None),
            (Failed(BROKEN), State.FAILED, "it broke"),
            (Cancelled("not wanted"), State.CANCELLED, "not wanted"),
        ],
        ids=["success with a result", "success", "failure", "cancellation"],
    )
    def test_a_final_outcome_ends_the_job(self, store: Store, outcome: Outcome, expected: State, reason: str | None) -> None:
        worker = join(store)
        job = new(task="shop.send", queue="mail", args='[[1],{"a":2}]', priority=2, max_attempts=3, key="k")
        put(store, job)
        (claimed,) = claim(store, worker, queues=("mail",))
        assert finish(store, worker, claimed, outcome, now=LATER, took=123)
        kept = row(store, job.id)
        assert (kept.state, kept.finished_at, kept.took, kept.claimed_at) == (expected, LATER, 123, NOW)
        assert (kept.task, kept.queue, kept.args, kept.key) == ("shop.send", "mail", '[[1],{"a":2}]', "k")
        assert (kept.priority, kept.max_attempts, kept.claim, kept.excused, kept.attempt) == (2, 3, 1, 0, 1)
        assert kept.result == ('{"a":1}' if outcome == Succeeded('{"a":1}') else None)
        assert (reason or "") in (kept.reason or "")
        assert (kept.created_at, kept.worker) == (NOW, worker)

    @pytest.mark.parametrize(
        ("outcome", "wait"),
        [
            (Again(BROKEN, wait=SECOND), SECOND),
            (Snoozed(wait=SECOND), SECOND),
            (Released("shutting down", wait=SECOND), SECOND),
            (Again(BROKEN, wait=0), 0),
            (Snoozed(wait=0), 0),
            (Released("shutting down"), 0),
        ],
        ids=["again", "snoozed", "released", "again at once", "snoozed for nothing", "released at once"],
    )
    def test_a_retry_snooze_or_release_requeues_the_job(self, store: Store, outcome: Outcome, wait: int) -> None:
        worker = join(store)
        claimed = running(store, worker)
        assert finish(store, worker, claimed, outcome, now=LATER)
        kept = row(store, claimed.id)
        assert kept.state == (State.SCHEDULED if wait else State.QUEUED)
        assert (kept.worker, kept.finished_at, kept.claim) == (None, None, 1)
        assert kept.attempt == (1 if isinstance(outcome, Again) else 0)
        if wait:
            assert kept.due == LATER + wait
        else:
            assert kept.due <= LATER
            assert ids(claim(store, worker, now=LATER)) == [claimed.id]

    def test_a_failed_attempt_leaves_its_reason_with_the_waiting_job(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker)
        finish(store, worker, claimed, Again(Failure("ValueError", "the first try broke"), wait=0))
        assert "the first try broke" in str(row(store, claimed.id).reason)

    @pytest.mark.parametrize("outcome", FINAL)
    def test_a_finished_job_that_is_not_kept_is_deleted(self, store: Store, outcome: str) -> None:
        worker = join(store)
        kept, dropped = running(store, worker), running(store, worker)
        completions = [
            Completion(kept.id, kept.claim, OUTCOMES[outcome]),
            Completion(dropped.id, dropped.claim, OUTCOMES[outcome], keep=False),
        ]
        assert store.finish(worker, completions, now=NOW).counted == {kept.id, dropped.id}
        assert (state(store, kept.id), state(store, dropped.id)) == (outcome, None)
        assert store.attempts(dropped.id) == []

    @pytest.mark.parametrize("outcome", ["again", "snoozed", "released"])
    def test_a_requeued_job_is_kept_although_keep_is_false(self, store: Store, outcome: str) -> None:
        worker = join(store)
        claimed = running(store, worker)
        assert finish(store, worker, claimed, OUTCOMES[outcome], keep=False)
        assert state(store, claimed.id) in ("scheduled", "queued")

    def test_outcomes_of_every_kind_are_written_together(self, store: Store) -> None:
        worker = join(store)
        claims = {name: running(store, worker) for name in OUTCOMES}
        completions = [Completion(claimed.id, claimed.claim, OUTCOMES[name]) for name, claimed in claims.items()]
        assert store.finish(worker, completions, now=NOW) == FinishResult(frozenset(end.id for end in completions), [])
        states = {name: state(store, claimed.id) for name, claimed in claims.items()}
        expected = {"again": "scheduled", "snoozed": "scheduled", "released": "queued"}
        assert states == {name: expected.get(name, name) for name in OUTCOMES}

    def test_one_round_trip_finishes_and_claims(self, store: Store) -> None:
        worker = join(store)
        old = running(store, worker)
        jobs = [new(priority=priority) for priority in (1, 3, 2)]
        put(store, *jobs)
        reply = store.finish(worker, [Completion(old.id, old.claim, Succeeded())], claim_request(worker, 2), now=LATER)
        assert (reply.counted, ids(reply.claimed)) == (frozenset({old.id}), [jobs[1].id, jobs[2].id])
        assert row(store, jobs[1].id).claimed_at == LATER
        reply = store.finish(worker, [], claim_request(worker, 2), now=LATER)
        assert (reply.counted, ids(reply.claimed)) == (frozenset(), [jobs[0].id])

    def test_a_finish_without_completions_returns_an_empty_result(self, store: Store) -> None:
        assert store.finish(join(store), [], now=NOW) == FinishResult(frozenset(), [])

    @pytest.mark.parametrize("outcome", OUTCOMES)
    def test_the_outcome_of_an_attempt_that_another_worker_took_over_changes_nothing(self, store: Store, outcome: str) -> None:
        stale = join(store)
        claimed = running(store, stale, key="k")
        store.rescue(10, now=NOW + LEASE)
        fresh = join(store, now=NOW + LEASE)
        (taken,) = claim(store, fresh, now=NOW + LEASE)
        before = row(store, claimed.id)
        assert not finish(store, stale, claimed, OUTCOMES[outcome], now=NOW + LEASE, keep=False)
        assert not finish(store, stale, taken, OUTCOMES[outcome], now=NOW + LEASE, keep=False)
        assert not finish(store, fresh, claimed, OUTCOMES[outcome], now=NOW + LEASE, keep=False)
        assert row(store, claimed.id) == before
        assert finish(store, fresh, taken, Succeeded(), now=NOW + LEASE)

    @pytest.mark.parametrize("outcome", OUTCOMES)
    def test_the_outcome_of_an_earlier_claim_of_the_same_worker_changes_nothing(self, store: Store, outcome: str) -> None:
        worker = join(store)
        first = running(store, worker)
        finish(store, worker, first, Released("shutting down"))
        (second,) = claim(store, worker)
        before = row(store, first.id)
        assert not finish(store, worker, first, OUTCOMES[outcome], keep=False)
        assert row(store, first.id) == before
        assert finish(store, worker, second, OUTCOMES[outcome])

    @pytest.mark.parametrize("outcome", OUTCOMES)
    def test_an_outcome_counts_once(self, store: Store, outcome: str) -> None:
        worker = join(store)
        claimed = running(store, worker)
        assert finish(store, worker, claimed, OUTCOMES[outcome])
        before = row(store, claimed.id)
        attempts = store.attempts(claimed.id)
        assert not finish(store, worker, claimed, OUTCOMES[outcome])
        assert not finish(store, worker, claimed, Succeeded())
        assert (row(store, claimed.id), store.attempts(claimed.id)) == (before, attempts)

    def test_releases_of_an_unknown_task_are_counted_until_an_attempt_or_a_manual_retry(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker)
        for unknown_releases in (1, 2):
            finish(store, worker, claimed, Released("no such task", unknown_releases=unknown_releases))
            (claimed,) = claim(store, worker)
            assert claimed.unknown_releases == unknown_releases
        finish(store, worker, claimed, Released("no such task", unknown_releases=3))
        change(store, Transition.RETRY, claimed.id)
        (claimed,) = claim(store, worker)
        assert claimed.unknown_releases == 0
        finish(store, worker, claimed, Released("no such task", unknown_releases=1))
        (claimed,) = claim(store, worker)
        finish(store, worker, claimed, Again(BROKEN, 0))
        (claimed,) = claim(store, worker)
        assert claimed.unknown_releases == 0

    def test_a_claim_from_before_a_manual_retry_changes_nothing(self, store: Store) -> None:
        worker = join(store)
        first = running(store, worker)
        finish(store, worker, first, OUTCOMES["failed"])
        change(store, Transition.RETRY, first.id)
        (second,) = claim(store, worker)
        assert second.claim > first.claim
        assert not finish(store, worker, first, Succeeded())
        assert state(store, first.id) == State.RUNNING

    def test_stale_outcomes_do_not_stop_the_others_of_their_batch(self, store: Store) -> None:
        worker = join(store)
        good = running(store, worker)
        stale = running(store, worker)
        unknown = new()
        finish(store, worker, stale, Succeeded("1"))
        completions = [
            Completion(stale.id, stale.claim, OUTCOMES["failed"]),
            Completion(good.id, good.claim, Succeeded()),
            Completion(unknown.id, 1, Succeeded()),
        ]
        assert store.finish(worker, completions, now=NOW).counted == {good.id}
        assert (row(store, stale.id).result, state(store, good.id), state(store, unknown.id)) == ("1", "succeeded", None)

    @pytest.mark.parametrize("result", [None, "7"])
    def test_each_success_of_a_batch_is_fenced_and_has_its_own_time(self, store: Store, result: str | None) -> None:
        worker = join(store)
        done, again, foreign = running(store, worker), running(store, worker), running(store, join(store))
        finish(store, worker, done, Succeeded(), took=9)
        finish(store, worker, again, OUTCOMES["released"])
        assert ids(claim(store, worker)) == [again.id]
        one, other = running(store, worker), running(store, worker)
        jobs = (done, one, again, foreign, other)
        completions = [Completion(job.id, job.claim, Succeeded(result), took) for took, job in enumerate(jobs)]
        assert store.finish(worker, completions, now=NOW).counted == {one.id, other.id}
        assert [state(store, job.id) for job in jobs] == ["succeeded", "succeeded", "running", "running", "succeeded"]
        assert [row(store, job.id).took for job in (done, one, other)] == [9, 1, 4]
        assert store.finish(worker, completions, now=NOW).counted == set()

    def test_a_success_stores_the_same_fields_with_and_without_a_result(self, store: Store) -> None:
        worker = join(store)
        kept = []
        for result in (None, "7"):
            job = running(
                store, worker, queue="mail", priority=3, run_at=NOW - 1, max_attempts=9, key="k", context='{"tenant":1}'
            )
            store.heartbeat(worker, [Report(job.id, job.claim, '{"done":1}')], now=NOW)
            finish(store, worker, job, Succeeded(result), now=LATER, took=5)
            kept.append(replace(row(store, job.id), id="", result=None))
        assert kept[0] == kept[1]

    def test_a_late_outcome_counts_if_the_job_was_not_rescued(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker)
        assert finish(store, worker, claimed, Succeeded(), now=NOW + 10 * LEASE)

    @pytest.mark.parametrize("outcome", OUTCOMES)
    def test_a_job_whose_cancellation_was_requested_is_not_requeued(self, store: Store, outcome: str) -> None:
        worker = join(store)
        claimed = running(store, worker)
        change(store, Transition.CANCEL, claimed.id)
        assert finish(store, worker, claimed, OUTCOMES[outcome], keep=outcome in FINAL)
        assert state(store, claimed.id) == (outcome if outcome in FINAL else State.CANCELLED)

    @pytest.mark.parametrize(
        ("outcome", "failure"),
        [
            ("failed", BROKEN),
            ("again", BROKEN),
            ("snoozed", None),
            ("released", None),
            ("cancelled", None),
        ],
    )
    def test_an_attempt_that_did_not_succeed_is_recorded(self, store: Store, outcome: str, failure: Failure | None) -> None:
        worker = join(store)
        claimed = running(store, worker)
        finish(store, worker, claimed, OUTCOMES[outcome], now=LATER, took=55)
        (attempt,) = store.attempts(claimed.id)
        assert (attempt.claim, attempt.attempt, attempt.worker) == (1, 1, worker)
        assert (attempt.ended_at, attempt.outcome, attempt.took) == (LATER, outcome, 55)
        if failure:
            assert attempt.failure == failure

    def test_attempts_are_returned_oldest_first_and_a_success_adds_none(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker)
        for outcome in (Again(BROKEN, 0), Released("x"), Snoozed(0), Again(BROKEN, 0)):
            finish(store, worker, claimed, outcome)
            (claimed,) = claim(store, worker)
        finish(store, worker, claimed, Succeeded())
        recorded = [(each.claim, each.attempt, each.outcome) for each in store.attempts(claimed.id)]
        assert recorded == [(1, 1, "again"), (2, 2, "released"), (3, 2, "snoozed"), (4, 2, "again")]

    def test_a_job_that_never_failed_has_no_recorded_attempts(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker)
        finish(store, worker, claimed, Succeeded())
        assert store.attempts(claimed.id) == store.attempts(queued(store)) == store.attempts(new().id) == []

    def test_attempts_belong_to_their_job(self, store: Store) -> None:
        worker = join(store)
        one, two = running(store, worker), running(store, worker)
        finish(store, worker, one, Failed(Failure("A", "of one", "trace of one")), now=NOW + MINUTE)
        finish(store, worker, two, Failed(Failure("B", "of two", "trace of two")), now=NOW + MINUTE)
        assert [each.failure for each in store.attempts(one.id)] == [Failure("A", "of one", "trace of one")]
        assert [each.failure for each in store.attempts(two.id)] == [Failure("B", "of two", "trace of two")]
