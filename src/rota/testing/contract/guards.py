"""Tests that an operation treats a job by its present state, and not by what an earlier state left behind."""

from __future__ import annotations

from itertools import product
from typing import Any

import pytest

from rota._utils.clock import SECOND
from rota._utils.ids import new_id
from rota.model import Adopted, Again, Claimed, ClaimRequest, Edit, Released, Rotation, Snoozed, State, Succeeded, Transition
from rota.model.workflows import NEVER
from rota.stores.base import Store
from rota.testing.contract import limit_helpers as limited
from rota.testing.contract.helpers import (
    BROKEN,
    MINUTE,
    NOW,
    OUTCOMES,
    change,
    claim,
    finish,
    having,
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
from rota.testing.contract.limit_helpers import MAIL, NONE, ONE
from rota.testing.contract.signals import LISTENS, OK, waiting_for_ok
from rota.testing.contract.transfer import exported, load
from rota.testing.contract.workflow_helpers import after, is_waiting, settle
from rota.testing.limit_cases import DeclaredLimits

_MANY = ("default", *map(str, range(30)))
_REQUESTS: dict[str, dict[str, Any]] = {
    "one queue": {},
    "many queues": {"queues": _MANY},
    "skipping a task": {"skip_tasks": {"default": ("skipped",)}},
    "limited": {},
    "limited, many queues": {"queues": _MANY},
    "limited, skipping a task": {"skip_tasks": {"default": ("skipped",)}},
}


def _among_other_states(store: Store, fair: str | None = None) -> list[str]:
    """Import queued jobs, each after a running, a scheduled and a held one. Return the queued ones in claim order."""
    jobs = [
        exported(wanted, priority=priority, due=due, args="[[],{}]", key=None, key_waiting=False, fair=fair)
        for priority, due, _, wanted in product(
            (1, 0, -1), (NOW - 2, NOW - 1), range(2), (State.RUNNING, State.SCHEDULED, State.HELD, State.QUEUED)
        )
    ]
    load(store, *jobs)
    return [each.job.id for each in jobs if each.job.state is State.QUEUED]


class StateGuards:
    @pytest.mark.parametrize("how", _REQUESTS)
    @pytest.mark.parametrize("limit", [3, 12])
    def test_claim_passes_over_jobs_in_other_states(self, store: Store, how: str, limit: int) -> None:
        having(store, "load", "retire", "admit")
        expected, worker = _among_other_states(store), limited.join_worker(store)
        fields: dict[str, Any] = {"queues": ("default",), "limit": limit, "slots": limit} | _REQUESTS[how]
        taken: list[Claimed] = []
        for at in range(0, len(expected) + 1, limit):
            request = ClaimRequest(worker, behind={"default": taken[-1]} if taken else {}, **fields)
            taken = list(store.admit(request, NONE, NOW).claimed if "limited" in how else store.claim(request, NOW))
            assert ids(taken) == expected[at : at + limit]

    @pytest.mark.parametrize("fair", [None, "tenant"])
    def test_turns_pass_over_jobs_in_other_states(self, store: Store, fair: str | None) -> None:
        having(store, "load", "backlogs")
        expected, worker = _among_other_states(store, fair), limited.join_worker(store)
        request = ClaimRequest(worker, ("default",), 3, 3, rotation=Rotation(by_key=True))
        assert [job.id for _ in range(5) for job in store.admit(request, NONE, NOW).claimed] == expected

    def test_counted_parent_does_not_count_again_when_it_is_deleted(self, store: Store) -> None:
        store = having(store, "save_step")
        parent = running(store, worker := join(store))
        follower = queued(store, after=after(parent.id, queued(store)))
        finish(store, worker, parent, Succeeded())
        settle(store)
        change(store, Transition.DELETE, parent.id)
        settle(store)
        assert is_waiting(store, follower)

    def test_debounced_job_without_parents_has_no_second_due_time(self, store: Store) -> None:
        store = having(store, "debounce")
        id = queued(store, key="k")
        store.debounce(new(key="k", delay=MINUTE), NOW)
        assert (row(store, id).due, row(store, id).not_before) == (NOW + MINUTE, None)

    def test_running_job_neither_expires_nor_counts_as_retrying(self, store: Store) -> None:
        store = having(store, "cancel_expired", "retrying")
        worker = join(store)
        job = running(store, worker, expires=SECOND)
        assert (store.cancel_expired(9, NOW + MINUTE), state(store, job.id)) == (0, State.RUNNING)
        finish(store, worker, job, Again(BROKEN, 0))
        claim(store, worker)
        assert store.retrying(9) == []

    def test_finished_job_keeps_its_count_of_attempts(self, store: Store) -> None:
        store = having(store, "reset_attempts")
        worker = join(store)
        finish(store, worker, running(store, worker), Again(BROKEN, 0))
        finish(store, worker, job := claim(store, worker)[0], OUTCOMES["failed"])
        store.reset_attempts(worker, job.id, job.claim)
        assert row(store, job.id).attempt == 2

    def test_retry_keeps_the_due_time_only_of_a_job_that_is_queued_and_due(self, store: Store) -> None:
        due, overdue, early = queued(store, NOW - 9), queued(store, NOW - 9, delay=1), queued(store, NOW + 9)
        store.change(Transition.RETRY, [due, overdue, early], now=NOW)
        assert [row(store, id).due for id in (due, overdue, early)] == [NOW - 9, NOW, NOW]

    def test_deleting_a_finished_job_leaves_its_key_to_the_next_holder(self, store: Store) -> None:
        finished = job_in(store, State.FAILED, join(store), key="k")
        holder = queued(store, key="k")
        change(store, Transition.DELETE, finished.id)
        assert ids(put(store, new(key="k"))) == [holder]

    def test_imported_finished_job_takes_no_key(self, store: Store) -> None:
        having(store, "load")
        holder = queued(store, key="k")
        assert load(store, exported(State.FAILED, key="k")) == 1
        assert ids(put(store, new(key="k"))) == [holder]

    def test_pruned_job_leaves_no_attempts_or_steps(self, store: Store) -> None:
        store = having(store, "save_step")
        worker = join(store)
        stepped, repeated = running(store, worker), running(store, worker)
        store.save_step(worker, stepped.id, stepped.claim, "step", "1", now=NOW)
        finish(store, worker, repeated, Released("shutting down"))
        for job in (stepped, *claim(store, worker)):
            finish(store, worker, job, Succeeded())
        assert store.prune({State.SUCCEEDED: 0}, 9, NOW + 1) == {State.SUCCEEDED: 2}
        assert (store.steps(stepped.id), store.attempts(repeated.id)) == ([], [])

    def test_finished_job_is_not_adopted(self, store: Store) -> None:
        job = job_in(store, State.FAILED, join(store))
        store.adopt([Adopted(job.id, job.claim, ((MAIL, ""),))], now=NOW)
        assert store.rooms() == []

    def test_requeued_job_holds_no_permit(self, store: Store) -> None:
        store = having(store, "permit_holders")
        worker = limited.join_worker(store)
        put(store, limited.job())
        limited.admit_all(store, worker, ONE)
        store.reconcile(worker, [], NOW)
        assert store.permit_holders(MAIL, "", 9) == []

    def test_job_that_a_limit_has_released_is_no_longer_held(self, store: Store) -> None:
        store = having(store, "held_jobs")
        worker = limited.join_worker(store)
        put(store, limited.job(), released := limited.job(), held := limited.job())
        limited.succeed(store, worker, *limited.admit_all(store, worker, ONE))
        limited.admit(store, worker, ONE, queues=("elsewhere",))
        assert (state(store, released.id), row(store, released.id).held_by) == (State.QUEUED, None)
        assert (store.held_jobs(MAIL, "", 9), limited.running_and_held(store, MAIL)) == ([held.id], (0, 1))

    @pytest.mark.parametrize("limits", [NONE, ONE], ids=["without the limit", "with the limit"])
    def test_unknown_worker_starts_no_held_job(self, store: Store, limits: DeclaredLimits) -> None:
        worker = limited.join_worker(store)
        put(store, limited.job(), held := limited.job())
        limited.succeed(store, worker, *limited.admit_all(store, worker, ONE))
        assert limited.admit(store, new_id(), limits).claimed == []
        assert ids(limited.admit_all(store, worker, ONE)) == [held.id]

    @pytest.mark.parametrize("how", ["retry", "edit"])
    @pytest.mark.parametrize("outcome", [Snoozed(MINUTE, listens=True), LISTENS[1]], ids=["with children", "without deadline"])
    def test_job_that_listens_can_be_made_due(self, store: Store, how: str, outcome: Snoozed) -> None:
        """Only a job that has children and no deadline must go on waiting."""
        store = having(store, "signal")
        job = running(store, worker := join(store))
        store.save_step(worker, job.id, job.claim, OK, "{}", [] if outcome.parked else [new()], NOW)
        finish(store, worker, job, outcome)
        if how == "retry":
            change(store, Transition.RETRY, job.id, NOW + 1)
        else:
            store.edit(Edit(delay=0), [job.id], NOW + 1)
        found = row(store, job.id)
        assert (found.state, found.due, found.not_before) == (State.QUEUED, NOW + 1, None)
        assert how == "edit" or not found.listening

    @pytest.mark.parametrize("now_in", [State.QUEUED, State.RUNNING, State.CANCELLED])
    def test_signal_does_not_requeue_a_job_whose_wait_is_over(self, store: Store, now_in: State) -> None:
        store = having(store, "signal", "keep_signal")
        job = waiting_for_ok(store, worker := join(store))
        finish(store, worker, job, Snoozed(1, listens=True))
        store.promote(9, NOW + 1)
        if now_in is State.RUNNING:
            claim(store, worker, now=NOW + 1)
        elif now_in is State.CANCELLED:
            change(store, Transition.CANCEL, job.id, NOW + 1)
        assert store.keep_signal(job.id, OK, "1", NOW + 2)
        assert (state(store, job.id), row(store, job.id).due) == (now_in, NOW + 1)

    @pytest.mark.parametrize("outcome", ["succeeded", "failed"])
    def test_cancelled_follower_stays_as_it_is_when_its_parent_ends(self, store: Store, outcome: str) -> None:
        store = having(store, "save_step")
        parent = running(store, worker := join(store))
        follower = queued(store, after=after(parent.id, strict=False))
        change(store, Transition.CANCEL, follower)
        before = row(store, follower)
        finish(store, worker, parent, OUTCOMES[outcome])
        settle(store)
        assert row(store, follower) == before

    def test_promotion_counts_only_the_followers_that_it_queues(self, store: Store) -> None:
        store = having(store, "save_step")
        parent = running(store, worker := join(store))
        for delay in (0, MINUTE):
            queued(store, after=after(parent.id, strict=False), delay=delay)
        finish(store, worker, parent, OUTCOMES["failed"])
        assert store.promote(9, NOW).count == 1

    def test_cancelled_job_keeps_the_time_at_which_it_was_due(self, store: Store) -> None:
        store = having(store, "save_step")
        job = running(store, worker := join(store))
        store.save_step(worker, job.id, job.claim, "parts", None, [new()], NOW)
        finish(store, worker, job, Again(BROKEN, MINUTE))
        postponed = queued(store, run_at=NEVER)
        store.change(Transition.CANCEL, [job.id, postponed], now=NOW)
        assert [row(store, id).due for id in (job.id, postponed)] == [NOW + MINUTE, NEVER]
