"""Tests of every entry of `rota.model.TRANSITIONS`, and of manual cancel, retry and delete."""

from __future__ import annotations

from collections.abc import Callable, Mapping

import pytest

from rota._utils.clock import SECOND
from rota.model import (
    TRANSITIONS,
    Again,
    Changed,
    Claimed,
    Completion,
    Edit,
    Failed,
    Outcome,
    Released,
    Snoozed,
    State,
    Succeeded,
    Transition,
)
from rota.stores.base import Store
from rota.testing.contract.helpers import (
    BROKEN,
    CLAIMED_FIRST,
    LEASE,
    MINUTE,
    NOW,
    OUTCOMES,
    STATES,
    change,
    claim,
    everything,
    finish,
    ids,
    job_in,
    join,
    new,
    put,
    queued,
    row,
    running,
    state,
)

Action = Callable[[Store, str, Claimed], object]


def _manually(transition: Transition) -> Action:
    return lambda store, worker, job: change(store, transition, job.id)


def _by_finish(outcome: Outcome) -> Action:
    """Finish the job with its last claim, and with the claim that would come next."""

    def attempt(store: Store, worker: str, job: Claimed) -> None:
        store.finish(worker, [Completion(job.id, job.claim, outcome)], now=NOW)
        store.finish(worker, [Completion(job.id, job.claim + 1, outcome)], now=NOW)

    return attempt


ACTIONS: Mapping[Transition, Action] = {
    Transition.PROMOTE: lambda store, worker, job: store.promote(10, now=NOW + MINUTE),
    Transition.CLAIM: lambda store, worker, job: claim(store, worker),
    Transition.SUCCEED: _by_finish(Succeeded()),
    Transition.FAIL: _by_finish(Failed(BROKEN)),
    Transition.AGAIN: _by_finish(Again(BROKEN, SECOND)),
    Transition.RELEASE: _by_finish(Released("shutting down")),
    Transition.SNOOZE: _by_finish(Snoozed(SECOND)),
    Transition.LOSE: lambda store, worker, job: store.rescue(10, now=NOW + LEASE),
    Transition.CANCEL: _manually(Transition.CANCEL),
    Transition.RETRY: _manually(Transition.RETRY),
    Transition.DELETE: _manually(Transition.DELETE),
    Transition.EDIT: lambda store, worker, job: store.edit(Edit(priority=1), [job.id], now=NOW),
}
"""How to attempt each transition. Only limits hold jobs, so `hold` and `held` are tested elsewhere."""

CASES = [(transition, state) for transition in ACTIONS for state in STATES]


class Changing:
    @pytest.mark.parametrize(("transition", "before"), CASES)
    def test_every_transition_matches_the_table_of_transitions(
        self, store: Store, transition: Transition, before: State
    ) -> None:
        worker = join(store)
        job = job_in(store, before, worker)
        kept = row(store, job.id)
        attempts = store.attempts(job.id)
        ACTIONS[transition](store, worker, job)
        allowed = TRANSITIONS[transition].get(before)
        if allowed is None:
            assert row(store, job.id) == kept
            assert store.attempts(job.id) == attempts
        elif allowed:
            assert state(store, job.id) in allowed
        else:
            assert state(store, job.id) is None

    @pytest.mark.parametrize("transition", [Transition.CANCEL, Transition.RETRY, Transition.DELETE])
    @pytest.mark.parametrize("before", STATES)
    def test_a_change_returns_the_states_before_and_after(self, store: Store, transition: Transition, before: State) -> None:
        job = job_in(store, before, join(store))
        changed = change(store, transition, job.id)
        assert changed == Changed(job.id, before, state(store, job.id))

    @pytest.mark.parametrize("before", [State.SCHEDULED, State.QUEUED])
    def test_a_waiting_job_is_cancelled_at_once(self, store: Store, before: State) -> None:
        job = job_in(store, before, join(store))
        assert store.change(Transition.CANCEL, [job.id], now=NOW + 5) == [Changed(job.id, before, State.CANCELLED)]
        kept = row(store, job.id)
        assert (kept.state, kept.finished_at, kept.attempt) == (State.CANCELLED, NOW + 5, 0)
        assert kept.reason

    def test_cancelling_a_running_job_requests_its_cancellation(self, store: Store) -> None:
        claimed = running(store, join(store))
        assert change(store, Transition.CANCEL, claimed.id) == Changed(claimed.id, State.RUNNING, State.RUNNING)
        assert (state(store, claimed.id), row(store, claimed.id).cancelling) == (State.RUNNING, True)

    def test_a_retry_clears_the_cancellation_request(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker)
        change(store, Transition.CANCEL, claimed.id)
        finish(store, worker, claimed, OUTCOMES["cancelled"])
        change(store, Transition.RETRY, claimed.id)
        assert not row(store, claimed.id).cancelling
        (again,) = claim(store, worker)
        assert finish(store, worker, again, OUTCOMES["again"])
        assert state(store, claimed.id) == State.SCHEDULED

    @pytest.mark.parametrize("before", [State.SCHEDULED, State.SUCCEEDED, State.FAILED, State.CANCELLED])
    def test_a_retried_job_is_due_now_with_its_attempts_reset(self, store: Store, before: State) -> None:
        worker = join(store)
        job = job_in(store, before, worker, args="[[1],{}]", priority=3, max_attempts=1, task="t")
        store.change(Transition.RETRY, [job.id], now=NOW + 5)
        kept = row(store, job.id)
        assert (kept.state, kept.due, kept.attempt, kept.max_attempts) == (State.QUEUED, NOW + 5, 0, 1)
        assert (kept.task, kept.args, kept.priority, kept.created_at) == ("t", "[[1],{}]", 3, NOW)
        assert (kept.finished_at, kept.result, kept.worker) == (None, None, None)
        (again,) = claim(store, worker, now=NOW + 5)
        assert (again.id, again.claim, again.attempt, again.args) == (job.id, job.claim + 1, 1, "[[1],{}]")
        assert finish(store, worker, again, Succeeded('"second"'), now=NOW + 6)
        assert (row(store, job.id).result, row(store, job.id).finished_at) == ('"second"', NOW + 6)

    @pytest.mark.parametrize("wait", [0, MINUTE], ids=["queued", "scheduled"])
    def test_a_retry_resets_the_attempts_of_a_job_that_waits_for_its_next_attempt(self, store: Store, wait: int) -> None:
        worker = join(store)
        claimed = running(store, worker, max_attempts=2)
        finish(store, worker, claimed, Again(BROKEN, wait))
        assert change(store, Transition.RETRY, claimed.id).after is State.QUEUED
        assert row(store, claimed.id).attempt == 0
        (again,) = claim(store, worker)
        assert (again.claim, again.attempt, again.max_attempts) == (2, 1, 2)

    def test_a_retry_keeps_the_recorded_attempts(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker, max_attempts=1)
        finish(store, worker, claimed, OUTCOMES["failed"])
        change(store, Transition.RETRY, claimed.id)
        (again,) = claim(store, worker)
        finish(store, worker, again, OUTCOMES["failed"])
        assert [(each.claim, each.attempt) for each in store.attempts(claimed.id)] == [(1, 1), (2, 1)]

    def test_a_job_can_be_retried_again_and_again(self, store: Store) -> None:
        worker = join(store)
        id = queued(store)
        for number in range(1, 5):
            (claimed,) = claim(store, worker)
            assert (claimed.id, claimed.claim, claimed.attempt) == (id, number, 1)
            finish(store, worker, claimed, OUTCOMES["failed"])
            assert change(store, Transition.RETRY, id).after is State.QUEUED

    def test_a_deleted_job_leaves_no_row_attempts_or_counts(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker)
        finish(store, worker, claimed, OUTCOMES["failed"])
        assert change(store, Transition.DELETE, claimed.id) == Changed(claimed.id, before=State.FAILED, after=None)
        assert (everything(store), store.attempts(claimed.id), store.counts()) == ([], [], [])
        assert change(store, Transition.DELETE, claimed.id) == Changed(claimed.id, before=None, after=None)

    @pytest.mark.parametrize("transition", [Transition.CANCEL, Transition.RETRY, Transition.DELETE])
    def test_a_change_returns_results_in_the_order_of_the_ids_including_unknown_jobs(
        self, store: Store, transition: Transition
    ) -> None:
        worker = join(store)
        wanted = (State.FAILED, State.RUNNING, State.SUCCEEDED, State.SCHEDULED, State.QUEUED)
        jobs = {job_in(store, before, worker).id: before for before in wanted}
        unknown = new().id
        asked = [*sorted(jobs, reverse=True), unknown]
        changed = store.change(transition, asked, now=NOW)
        assert [each.id for each in changed] == asked
        assert [each.before for each in changed] == [jobs.get(id) for id in asked]
        assert [each.after for each in changed] == [state(store, id) for id in asked]

    @pytest.mark.parametrize("transition", [Transition.CANCEL, Transition.RETRY, Transition.DELETE])
    def test_only_jobs_in_the_states_asked_for_are_changed(self, store: Store, transition: Transition) -> None:
        worker = join(store)
        wanted = (State.FAILED, State.RUNNING, State.SUCCEEDED, State.SCHEDULED, State.QUEUED)
        jobs = {job_in(store, before, worker).id: before for before in wanted}
        assert {each.before: each.after for each in store.change(transition, list(jobs), NOW, [State.CANCELLED])} == {
            before: before for before in wanted
        }
        assert not any(row(store, id).cancelling for id in jobs)
        changed = store.change(transition, list(jobs), NOW, [State.FAILED, State.SCHEDULED])
        assert {each.before for each in changed if each.after != each.before} <= {State.FAILED, State.SCHEDULED}
        assert any(each.after != each.before for each in changed)

    def test_a_change_of_no_jobs_returns_an_empty_list(self, store: Store) -> None:
        assert store.change(Transition.CANCEL, [], now=NOW) == []

    def test_a_change_leaves_other_jobs_unchanged(self, store: Store) -> None:
        worker = join(store)
        others = [job_in(store, before, worker).id for before in CLAIMED_FIRST]
        before = sorted(store.get(others), key=lambda kept: kept.id)
        jobs = [new(), new(), new()]
        put(store, *jobs)
        for job, transition in zip(jobs, (Transition.CANCEL, Transition.RETRY, Transition.DELETE), strict=True):
            change(store, transition, job.id)
        assert sorted(store.get(others), key=lambda kept: kept.id) == before
        assert len(ids(everything(store))) == len(others) + 2
