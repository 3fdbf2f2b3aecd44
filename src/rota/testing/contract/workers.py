"""Tests of worker registration, listing and reconciliation, and of task declarations."""

from __future__ import annotations

from rota._utils.clock import SECOND
from rota._utils.ids import new_id
from rota.model import State, Succeeded, TaskRow, Transition
from rota.stores.base import Store
from rota.testing.contract.helpers import (
    LEASE,
    MINUTE,
    NOW,
    change,
    claim,
    finish,
    ids,
    join,
    queued,
    row,
    running,
    state,
    worker_row,
)


class Workers:
    def test_workers_returns_the_fields_that_a_worker_joined_with(self, store: Store) -> None:
        worker = worker_row(
            name="w-1", host="box", pid=42, queues=["a", "b"], tasks=["t.one", "t.two"], concurrency=3, version="9"
        )
        store.join(worker, now=NOW)
        (seen,) = store.workers()
        assert (seen.id, seen.name, seen.host, seen.pid, seen.version) == (worker.id, "w-1", "box", 42, "9")
        assert (seen.queues, seen.tasks, seen.concurrency, seen.lease) == (["a", "b"], ["t.one", "t.two"], 3, LEASE)
        assert (seen.started_at, seen.lease_until, seen.asleep) == (NOW, NOW + LEASE, False)

    def test_workers_returns_the_limits_of_each_worker(self, store: Store) -> None:
        declared = [None, [], [("mail", "partner"), ("post", "partner")]]
        for later, limits in enumerate(declared):
            join(store, limits=limits, now=NOW + later)
        assert [worker.limits for worker in store.workers()] == declared

    def test_workers_returns_the_error_of_a_crashed_worker(self, store: Store) -> None:
        join(store, now=NOW)
        join(store, trouble="RuntimeError: it broke\0", concurrency=0, queues=[], now=NOW + 1)
        plain, crashed = store.workers()
        assert (plain.trouble, plain.crashed) == (None, False)
        assert crashed.trouble is not None
        assert crashed.trouble.startswith("RuntimeError: it broke")
        assert (crashed.crashed, crashed.queues) == (True, [])

    def test_a_worker_of_all_queues_differs_from_a_worker_of_no_queue(self, store: Store) -> None:
        join(store, queues=None, now=NOW)
        join(store, queues=[], now=NOW + 1)
        assert [seen.queues for seen in store.workers()] == [None, []]

    def test_workers_are_listed_oldest_first_until_they_leave(self, store: Store) -> None:
        young, old, gone = join(store, now=NOW + SECOND), join(store, now=NOW), join(store, now=NOW - SECOND)
        store.leave(gone, now=NOW)
        assert [seen.id for seen in store.workers()] == [old, young]

    def test_a_worker_with_an_expired_lease_is_listed_until_a_rescue_removes_it(self, store: Store) -> None:
        worker = join(store)
        store.rescue(10, now=NOW + LEASE - 1)
        assert [seen.id for seen in store.workers()] == [worker]
        store.rescue(10, now=NOW + LEASE)
        assert store.workers() == []

    def test_two_workers_with_the_same_name_host_and_pid_are_distinct(self, store: Store) -> None:
        first, second = join(store, name="same", host="same", pid=1), join(store, name="same", host="same", pid=1)
        claimed = running(store, first)
        store.leave(second, now=NOW)
        assert (state(store, claimed.id), row(store, claimed.id).worker) == (State.RUNNING, first)

    def test_a_worker_that_leaves_releases_its_jobs_without_using_an_attempt(self, store: Store) -> None:
        worker, other = join(store), join(store)
        held = [running(store, worker, max_attempts=1) for _ in range(3)]
        kept = running(store, other)
        store.leave(worker, now=NOW + SECOND)
        for claimed in held:
            back = row(store, claimed.id)
            assert (back.state, back.worker, back.claim, back.attempt) == (State.QUEUED, None, 1, 0)
            assert [each.outcome for each in store.attempts(claimed.id)] in ([], ["released"])
        assert row(store, kept.id).worker == other
        taken = claim(store, other, now=NOW + SECOND)
        assert sorted(ids(taken)) == sorted(ids(held))
        assert {(each.claim, each.attempt) for each in taken} == {(2, 1)}

    def test_leaving_cancels_a_job_whose_cancellation_was_requested(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker)
        change(store, Transition.CANCEL, claimed.id)
        store.leave(worker, now=NOW)
        assert state(store, claimed.id) == State.CANCELLED

    def test_a_worker_that_left_can_write_nothing(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker)
        store.leave(worker, now=NOW)
        before = row(store, claimed.id)
        assert not finish(store, worker, claimed, Succeeded())
        assert not store.heartbeat(worker, [], now=NOW).alive
        assert row(store, claimed.id) == before

    def test_leaving_twice_or_without_having_joined_changes_nothing(self, store: Store) -> None:
        worker = join(store)
        id = queued(store)
        store.leave(worker, now=NOW)
        store.leave(worker, now=NOW)
        store.leave(new_id(), now=NOW)
        assert (store.workers(), state(store, id)) == ([], State.QUEUED)

    def test_reconciling_requeues_the_claimed_jobs_that_the_worker_never_received(self, store: Store) -> None:
        worker, other = join(store), join(store)
        kept, unreported, theirs = running(store, worker), running(store, worker, max_attempts=1), running(store, other)
        before = sorted(store.get([kept.id, theirs.id]), key=lambda job: job.id)
        assert store.reconcile(worker, [kept.id], now=NOW + SECOND) == 1
        assert sorted(store.get([kept.id, theirs.id]), key=lambda job: job.id) == before
        back = row(store, unreported.id)
        assert (back.state, back.worker, back.claim, back.attempt) == (State.QUEUED, None, 1, 0)
        assert not finish(store, worker, unreported, Succeeded())
        assert [(each.id, each.claim, each.attempt) for each in claim(store, other)] == [(unreported.id, 2, 1)]

    def test_reconciling_changes_nothing_if_the_worker_has_all_its_jobs(self, store: Store) -> None:
        worker = join(store)
        held = [running(store, worker).id for _ in range(3)]
        waiting = queued(store)
        assert store.reconcile(worker, [*held, waiting, new_id()], now=NOW) == 0
        assert [state(store, id) for id in (*held, waiting)] == ["running"] * 3 + ["queued"]

    def test_reconciling_cancels_a_job_whose_cancellation_was_requested(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker)
        change(store, Transition.CANCEL, claimed.id)
        store.reconcile(worker, [], now=NOW)
        assert state(store, claimed.id) == State.CANCELLED

    def test_reconciling_for_an_unknown_worker_does_nothing(self, store: Store) -> None:
        running(store, join(store))
        assert store.reconcile(new_id(), [], now=NOW) == 0

    def test_an_idle_worker_is_listed_as_asleep(self, store: Store) -> None:
        worker, other = join(store, now=NOW), join(store, now=NOW + 1)
        store.set_idle(worker, asleep=True)
        assert {seen.id: seen.asleep for seen in store.workers()} == {worker: True, other: False}
        store.set_idle(worker, asleep=False)
        assert {seen.id: seen.asleep for seen in store.workers()} == {worker: False, other: False}

    def test_set_idle_does_not_register_an_unknown_worker(self, store: Store) -> None:
        worker = join(store)
        store.leave(worker, now=NOW)
        store.set_idle(worker, asleep=True)
        store.set_idle(new_id(), asleep=True)
        assert store.workers() == []

    def test_set_idle_does_not_renew_the_lease(self, store: Store) -> None:
        worker = join(store)
        store.set_idle(worker, asleep=True)
        assert [seen.lease_until for seen in store.workers()] == [NOW + LEASE]

    def test_the_last_declaration_of_a_task_counts(self, store: Store) -> None:
        store.declare(
            [TaskRow("a", queue="one", priority=1, max_attempts=5), TaskRow("b", queue="two", priority=-2, max_attempts=9)]
        )
        store.declare([TaskRow("a", queue="three", priority=3, max_attempts=1)])
        assert store.declared("a") == TaskRow("a", queue="three", priority=3, max_attempts=1)
        assert store.declared("b") == TaskRow("b", queue="two", priority=-2, max_attempts=9)

    def test_the_last_of_two_declarations_of_a_task_in_one_call_counts(self, store: Store) -> None:
        store.declare(
            [TaskRow("a", queue="one", priority=1, max_attempts=5), TaskRow("a", queue="two", priority=2, max_attempts=6)]
        )
        assert store.declared("a") == TaskRow("a", queue="two", priority=2, max_attempts=6)

    def test_declared_returns_none_for_an_undeclared_task(self, store: Store) -> None:
        store.declare([])
        assert store.declared("a") is None

    def test_declarations_outlive_the_worker(self, store: Store) -> None:
        worker = join(store)
        store.declare([TaskRow("a", queue="one", priority=1, max_attempts=5)])
        store.leave(worker, now=NOW + MINUTE)
        assert store.declared("a") == TaskRow("a", queue="one", priority=1, max_attempts=5)
