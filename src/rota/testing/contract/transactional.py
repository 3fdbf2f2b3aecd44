"""Tests of `finish_after`, which settles attempts that completed in the task's own transaction and may have rolled back."""

from __future__ import annotations

import pytest

from rota.model import Completion, Settled, State, Succeeded, Transition
from rota.stores.base import Store
from rota.testing.contract.helpers import LEASE, NOW, OUTCOMES, change, claim, finish, having, join, row, running, state

NONE: frozenset[str] = frozenset()


class TransactionalCompletion:
    @pytest.mark.parametrize("outcome", OUTCOMES)
    def test_finish_after_writes_the_outcome_if_nothing_was_committed(self, store: Store, outcome: str) -> None:
        worker = join(store)
        plain, undone = running(store, worker), running(store, worker)
        assert finish(store, worker, plain, OUTCOMES[outcome])
        settled = store.finish_after(worker, [Completion(undone.id, undone.claim, OUTCOMES[outcome])], now=NOW)
        assert settled == Settled(done=NONE, counted=frozenset({undone.id}), open=NONE)
        assert state(store, undone.id) == state(store, plain.id)
        assert len(store.attempts(undone.id)) == len(store.attempts(plain.id))

    @pytest.mark.parametrize("outcome", OUTCOMES)
    def test_finish_after_leaves_a_job_whose_success_was_committed_unchanged(self, store: Store, outcome: str) -> None:
        having(store, "transactions")
        worker = join(store)
        done = running(store, worker)
        assert finish(store, worker, done, Succeeded('"paid"'))
        before = row(store, done.id)
        settled = store.finish_after(worker, [Completion(done.id, done.claim, OUTCOMES[outcome])], now=NOW + 1)
        assert settled == Settled(done=frozenset({done.id}), counted=NONE, open=NONE)
        assert (row(store, done.id), store.attempts(done.id)) == (before, [])

    @pytest.mark.parametrize("since", ["retried", "cancelled", "claimed", "succeeded", *OUTCOMES])
    def test_finish_after_reports_a_committed_success_although_the_job_was_retried_manually_since(
        self, store: Store, since: str
    ) -> None:
        having(store, "transactions")
        worker, other = join(store), join(store)
        done = running(store, worker)
        assert finish(store, worker, done, Succeeded())
        change(store, Transition.RETRY, done.id)
        if since == "cancelled":
            change(store, Transition.CANCEL, done.id)
        elif since != "retried":
            (again,) = claim(store, other)
            if since != "claimed":
                assert finish(store, other, again, OUTCOMES.get(since, Succeeded()))
        before = row(store, done.id)
        settled = store.finish_after(worker, [Completion(done.id, done.claim, OUTCOMES["again"])], now=NOW)
        assert settled == Settled(done=frozenset({done.id}), counted=NONE, open=NONE)
        assert row(store, done.id) == before

    @pytest.mark.parametrize("since", ["claimed", "succeeded", "retried"])
    def test_finish_after_reports_no_success_for_a_lost_attempt_whatever_happened_to_the_job_since(
        self, store: Store, since: str
    ) -> None:
        stale = join(store)
        claimed = running(store, stale)
        store.rescue(10, now=NOW + LEASE)
        fresh = join(store, now=NOW + LEASE)
        (taken,) = claim(store, fresh, now=NOW + LEASE)
        if since != "claimed":
            assert finish(store, fresh, taken, Succeeded(), now=NOW + LEASE)
        if since == "retried":
            change(store, Transition.RETRY, claimed.id)
        settled = store.finish_after(stale, [Completion(claimed.id, claimed.claim, Succeeded())], now=NOW + LEASE)
        assert settled == Settled(done=NONE, counted=NONE, open=NONE)

    def test_finish_after_reports_nothing_for_a_deleted_job(self, store: Store) -> None:
        """Another attempt may have succeeded and been deleted."""
        worker = join(store)
        gone = running(store, worker)
        assert finish(store, worker, gone, Succeeded(), keep=False)
        settled = store.finish_after(worker, [Completion(gone.id, gone.claim, OUTCOMES["again"])], now=NOW)
        assert settled == Settled(done=NONE, counted=NONE, open=NONE)
        assert state(store, gone.id) is None

    @pytest.mark.parametrize("outcome", OUTCOMES)
    def test_completing_an_attempt_that_was_taken_over_changes_nothing(self, store: Store, outcome: str) -> None:
        stale = join(store)
        claimed = running(store, stale)
        store.rescue(10, now=NOW + LEASE)
        fresh = join(store, now=NOW + LEASE)
        (taken,) = claim(store, fresh, now=NOW + LEASE)
        before = row(store, claimed.id)
        for worker, number in ((stale, claimed.claim), (stale, taken.claim), (fresh, claimed.claim)):
            settled = store.finish_after(worker, [Completion(claimed.id, number, OUTCOMES[outcome])], now=NOW + LEASE)
            assert settled == Settled(done=NONE, counted=NONE, open=NONE)
        assert row(store, claimed.id) == before
        assert finish(store, fresh, taken, Succeeded(), now=NOW + LEASE)
        assert (
            store.finish_after(stale, [Completion(claimed.id, claimed.claim, OUTCOMES[outcome])], now=NOW + LEASE).done == NONE
        )

    @pytest.mark.parametrize("outcome", sorted(OUTCOMES.keys() - {"succeeded"}))
    def test_finish_after_reports_nothing_for_an_attempt_that_ended_without_success(self, store: Store, outcome: str) -> None:
        worker = join(store)
        job = running(store, worker)
        assert finish(store, worker, job, OUTCOMES[outcome])
        before = row(store, job.id)
        settled = store.finish_after(worker, [Completion(job.id, job.claim, Succeeded())], now=NOW)
        assert settled == Settled(done=NONE, counted=NONE, open=NONE)
        assert row(store, job.id) == before

    def test_finish_after_cancels_a_job_whose_cancellation_was_requested_unless_it_succeeded(self, store: Store) -> None:
        worker = join(store)
        again, succeeded = running(store, worker), running(store, worker)
        for job in (again, succeeded):
            change(store, Transition.CANCEL, job.id)
        completions = [Completion(again.id, 1, OUTCOMES["again"]), Completion(succeeded.id, 1, Succeeded())]
        assert store.finish_after(worker, completions, now=NOW).counted == {again.id, succeeded.id}
        assert (state(store, again.id), state(store, succeeded.id)) == (State.CANCELLED, State.SUCCEEDED)

    def test_finish_after_without_completions_returns_an_empty_result(self, store: Store) -> None:
        assert store.finish_after(join(store), [], now=NOW) == Settled(NONE, NONE, NONE)
