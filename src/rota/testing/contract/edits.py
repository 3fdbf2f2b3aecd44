"""Tests of editing a waiting job's priority, queue and due time, and a failed job's keys."""

from __future__ import annotations

import pytest

from rota._utils.clock import Micros
from rota.model import TRANSITIONS, Again, Changed, Dependency, Edit, State, Transition
from rota.model.batches import Group, with_group
from rota.stores.base import Store
from rota.testing.contract.channel_helpers import SOON
from rota.testing.contract.helpers import (
    BROKEN,
    MINUTE,
    NOW,
    STATES,
    change,
    claim,
    finish,
    found,
    having,
    ids,
    job_in,
    join,
    needs,
    new,
    put,
    queued,
    row,
    running,
    state,
)
from rota.testing.contract.limits.helpers import (
    HELD,
    MAIL,
    ONE,
    admit,
    admit_all,
    completion_of,
    job,
    join_worker,
    running_and_held,
)
from rota.testing.contract.wakeups import clone_of, sleeper_on

LATER = NOW + 10 * MINUTE
ALL = Edit(priority=7, queue="other", run_at=LATER)


def edited(store: Store, id: str, now: Micros = NOW, **fields: object) -> Changed:
    (changed,) = store.edit(Edit(**fields), [id], now=now)  # type: ignore[arg-type]
    assert changed.id == id
    return changed


class Editing:
    @pytest.mark.parametrize("before", STATES)
    @pytest.mark.parametrize("edit", [ALL, Edit(delay=0)], ids=["all", "now"])
    def test_a_job_is_edited_only_in_the_states_that_the_table_of_transitions_allows(
        self, store: Store, before: State, edit: Edit
    ) -> None:
        made = job_in(store, before, join(store))
        kept = row(store, made.id)
        (changed,) = store.edit(edit, [made.id], now=NOW)
        assert changed == Changed(made.id, before, state(store, made.id))
        if before in TRANSITIONS[Transition.EDIT]:
            assert changed.after in TRANSITIONS[Transition.EDIT][before]
            assert row(store, made.id) != kept or edit == Edit(delay=0)
        else:
            assert row(store, made.id) == kept

    def test_an_edit_keeps_the_fields_that_it_does_not_set(self, store: Store) -> None:
        id = queued(store, priority=3, queue="mail", key="k", max_attempts=9, args="[[1],{}]", delay=MINUTE)
        was = row(store, id)
        edited(store, id, priority=-2)
        now = row(store, id)
        assert now.priority == -2
        for name in ("task", "queue", "due", "state", "key", "args", "max_attempts", "created_at", "claim"):
            assert getattr(now, name) == getattr(was, name)

    def test_a_greater_priority_brings_a_job_to_the_front(self, store: Store) -> None:
        jobs = [new(), new(), new()]
        put(store, *jobs)
        edited(store, jobs[2].id, priority=1)
        edited(store, jobs[0].id, priority=-1)
        assert ids(claim(store, join(store))) == [jobs[2].id, jobs[1].id, jobs[0].id]

    def test_a_job_is_claimed_from_the_queue_that_it_was_moved_to(self, store: Store) -> None:
        worker = join(store)
        id = queued(store)
        edited(store, id, queue="other")
        assert claim(store, worker) == []
        (claimed,) = claim(store, worker, queues=["other"])
        assert (claimed.id, claimed.queue) == (id, "other")

    def test_an_edit_to_a_later_time_makes_a_queued_job_scheduled(self, store: Store) -> None:
        worker = join(store)
        id = queued(store)
        assert edited(store, id, run_at=LATER).after is State.SCHEDULED
        assert (claim(store, worker), row(store, id).due) == ([], LATER)
        assert store.promote(10, now=LATER - 1).next_in == 1
        assert store.promote(10, now=LATER).count == 1
        assert ids(claim(store, worker, now=LATER)) == [id]

    def test_an_edit_with_no_delay_makes_a_scheduled_job_queued(self, store: Store) -> None:
        id = queued(store, delay=10 * MINUTE)
        assert edited(store, id, now=NOW + 5, delay=0) == Changed(id, State.SCHEDULED, State.QUEUED)
        assert row(store, id).due == NOW + 5
        assert ids(claim(store, join(store))) == [id]

    def test_an_edit_to_a_past_time_sets_that_due_time(self, store: Store) -> None:
        id = queued(store)
        assert edited(store, id, run_at=NOW - MINUTE).after is State.QUEUED
        assert row(store, id).due == NOW - MINUTE

    def test_the_delay_of_an_edit_counts_from_the_edit(self, store: Store) -> None:
        id = queued(store)
        edited(store, id, now=NOW + 5, delay=MINUTE)
        assert (row(store, id).due, state(store, id)) == (NOW + 5 + MINUTE, State.SCHEDULED)

    def test_only_a_postponement_moves_the_expiry(self, store: Store) -> None:
        postponed, earlier, overdue = (queued(store, delay=delay, expires=MINUTE) for delay in (0, 10 * MINUTE, 0))
        lasting = queued(store)
        store.edit(Edit(run_at=LATER), [postponed, lasting], NOW)
        edited(store, earlier, delay=MINUTE)
        edited(store, overdue, now=NOW + 5, delay=0)
        expiries = [row(store, id).expires_at for id in (postponed, earlier, overdue, lasting)]
        assert expiries == [LATER + MINUTE, LATER + MINUTE, NOW + MINUTE, None]
        store.promote(10, now=LATER)
        assert (state(store, postponed), state(store, overdue)) == (State.QUEUED, State.CANCELLED)

    def test_the_expiry_of_a_postponed_follower_or_item_moves_too(self, store: Store) -> None:
        store = having(store, "workflows")
        after = (Dependency(queued(store), strict=True),)
        followers = [queued(store, after=after, delay=delay, expires=MINUTE) for delay in (0, MINUTE)]
        item = queued(store, context=with_group(None, Group("f" * 32, size=9, wait=500)), delay=500, expires=MINUTE)
        store.edit(Edit(run_at=LATER), [*followers, item], NOW)
        assert [row(store, id).expires_at for id in (*followers, item)] == [LATER + MINUTE] * 2 + [LATER + 500 + MINUTE]

    def test_set_arguments_replaces_the_unique_key_and_the_fairness_key(self, store: Store) -> None:
        id = job_in(store, State.FAILED, join(store), args="{}", key="old").id
        assert store.set_arguments(id, "{}", "[]", "new", "acme")
        assert (found(store, key="old"), found(store, key="new")) == ([], [id])
        change(store, Transition.RETRY, id)
        assert [each.existed for each in store.insert([new(key="old"), new(key="new")], NOW)] == [False, True]
        assert row(store, id).fair == "acme"

    def test_an_edit_without_now_uses_the_stores_clock(self, store: Store) -> None:
        id = queued(store, delay=1_000_000 * MINUTE)
        (changed,) = store.edit(Edit(delay=0), [id])
        assert changed.after is State.QUEUED
        (changed,) = store.edit(Edit(delay=MINUTE), [id])
        assert changed.after is State.SCHEDULED

    def test_an_edit_keeps_the_attempt_count_and_the_reason_of_a_retrying_job(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker)
        finish(store, worker, claimed, Again(BROKEN, MINUTE))
        edited(store, claimed.id, delay=0, priority=1)
        assert (row(store, claimed.id).attempt, row(store, claimed.id).reason) == (1, "it broke")
        (again,) = claim(store, worker)
        assert (again.claim, again.attempt) == (2, 2)

    def test_an_edit_returns_results_in_the_order_of_the_ids_including_unknown_jobs(self, store: Store) -> None:
        worker = join(store)
        done = job_in(store, State.SUCCEEDED, worker).id
        unknown = new().id
        waiting = [queued(store), queued(store, delay=MINUTE)]
        changed = store.edit(Edit(queue="other"), [waiting[1], done, unknown, waiting[0]], now=NOW)
        assert changed == [
            Changed(waiting[1], State.SCHEDULED, State.SCHEDULED),
            Changed(done, State.SUCCEEDED, State.SUCCEEDED),
            Changed(unknown, before=None, after=None),
            Changed(waiting[0], State.QUEUED, State.QUEUED),
        ]
        assert set(found(store, queue="other")) == set(waiting)

    def test_only_jobs_in_the_states_asked_for_are_edited(self, store: Store) -> None:
        due, later = queued(store), queued(store, delay=MINUTE)
        store.edit(Edit(queue="other"), [due, later], NOW, [State.SCHEDULED])
        assert found(store, queue="other") == [later]

    def test_an_edit_of_no_jobs_returns_an_empty_list(self, store: Store) -> None:
        assert store.edit(ALL, [], now=NOW) == []

    def test_an_edit_leaves_other_jobs_alone(self, store: Store) -> None:
        other, id = queued(store), queued(store)
        kept = row(store, other)
        edited(store, id, priority=1, queue="other", delay=MINUTE)
        assert row(store, other) == kept

    def test_an_edit_that_makes_a_job_due_wakes_an_idle_worker(self, store: Store) -> None:
        id = queued(store, delay=10 * MINUTE)
        store.set_idle(join(store), asleep=True)
        with sleeper_on(store) as sleeper, clone_of(store) as other:
            edited(other, id, delay=0)
            assert sleeper.notified(SOON)


@needs("limits")
class EditingHeld:
    def test_an_edited_held_job_is_queued_and_held_again_while_its_limit_is_full(self, store: Store) -> None:
        worker, [first, second, _] = _one_runs(store)
        assert edited(store, second, priority=5) == Changed(second, State.HELD, State.QUEUED)
        assert admit_all(store, worker, ONE) == []
        kept = row(store, second)
        assert (kept.state, kept.priority, kept.held_by) == (State.HELD, 5, (MAIL, ""))
        assert (state(store, first), running_and_held(store, MAIL)) == (State.RUNNING, (1, 2))

    def test_a_held_job_with_a_raised_priority_is_admitted_first(self, store: Store) -> None:
        worker, [first, _, third] = _one_runs(store)
        edited(store, third, priority=1)
        _ended(store, worker, first)
        assert ids(admit_all(store, worker, ONE)) == [third]

    def test_a_postponed_held_job_does_not_block_other_held_jobs(self, store: Store) -> None:
        worker, [first, second, third] = _one_runs(store)
        assert edited(store, second, delay=MINUTE).after is State.SCHEDULED
        assert row(store, second).held_by is None
        _ended(store, worker, first)
        assert ids(admit_all(store, worker, ONE)) == [third]

    def test_a_job_that_a_limit_released_leaves_the_permit_to_others_when_it_moves_to_another_queue(self, store: Store) -> None:
        worker, [first, second, third] = _one_runs(store)
        _ended(store, worker, first)
        admit(store, worker, ONE, queues=())  # requeues the first held job without claiming it
        assert (state(store, second), state(store, third)) == (State.QUEUED, State.HELD)
        edited(store, second, queue="other")
        assert ids(admit_all(store, worker, ONE)) == [third]


def _one_runs(store: Store) -> tuple[str, list[str]]:
    """Return a worker and the ids of three jobs under a limit of one. The first is running and the others are held."""
    worker = join_worker(store)
    jobs = [job(), job(), job()]
    put(store, *jobs)
    assert ids(admit_all(store, worker, ONE)) == [jobs[0].id]
    assert set(found(store, states=HELD)) == {jobs[1].id, jobs[2].id}
    return worker, [each.id for each in jobs]


def _ended(store: Store, worker: str, id: str) -> None:
    store.finish(worker, [completion_of(row(store, id))], now=NOW)
