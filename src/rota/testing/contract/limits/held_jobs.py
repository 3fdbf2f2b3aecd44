"""Tests of held jobs: the operations on them, the order in which they resume, and that they block no other jobs."""

from __future__ import annotations

import pytest

from rota.model import ClaimRequest, Filter, LimitRow, State, Transition
from rota.rules.limits import Limit
from rota.stores.base import Store
from rota.testing.contract.helpers import NOW, change, claim, ids, needs, put, row, state
from rota.testing.contract.limits.helpers import (
    HELD,
    MAIL,
    ONE,
    admit,
    admit_all,
    job,
    join_worker,
    mail,
    running_and_held,
    succeed,
)
from rota.testing.limit_cases import DeclaredLimits


@needs("limits")
class HeldJobs:
    def test_queues_with_held_jobs_are_discovered(self, store: Store) -> None:
        assert store.waiting_queues() == ([], [])
        worker = join_worker(store)
        limits = mail(concurrency=Limit(1, key=lambda tenant: tenant, name="tenants"))
        put(store, *(job(queue="d", priority=1, arguments={"tenant": tenant}) for tenant in (1, 2)))
        held = [job(queue=queue, arguments={"tenant": tenant}) for queue, tenant in (("a", 1), ("b", 1), ("b", 2), ("c", 2))]
        put(store, *held)
        assert store.admit(ClaimRequest(worker, ("a", "b", "c", "d"), limit=10, slots=10), limits, NOW).held == 4
        put(store, job(queue="b"), job(queue="d"))
        assert [sorted(names) for names in store.waiting_queues()] == [["b", "d"], ["a", "b", "c"]]
        change(store, Transition.CANCEL, held[0].id)
        assert sorted(store.waiting_queues()[1]) == ["b", "c"]

    def test_held_jobs_take_all_permits_that_are_freed_together(self, store: Store) -> None:
        worker = join_worker(store)
        limits = mail(concurrency=Limit(7, key=lambda tenant: tenant, name="tenants"))
        jobs = [job(arguments={"tenant": tenant}) for _ in range(15) for tenant in range(3)]
        put(store, *jobs)
        succeed(store, worker, *admit_all(store, worker, limits))
        assert sorted(ids(admit_all(store, worker, limits))) == [each.id for each in jobs[21:42]]

    def test_a_held_job_reports_the_partition_that_holds_it(self, store: Store) -> None:
        worker = join_worker(store)
        limits = mail(concurrency=Limit(1, key=lambda tenant: tenant, name="tenants"))
        jobs = [job(arguments={"tenant": 7}) for _ in range(3)]
        put(store, *jobs)
        found = admit(store, worker, limits)
        assert (ids(found.claimed), found.held) == ([jobs[0].id], 2)
        assert found.permits == {jobs[0].id: (("tenants", "7"),)}
        assert [(each.state, each.held_by) for each in store.get([jobs[1].id])] == [(State.HELD, ("tenants", "7"))]
        assert {each.id: each.held_by for each in store.find(Filter(states=HELD), 10)} == {
            each.id: ("tenants", "7") for each in jobs[1:]
        }
        assert {(each.state, each.jobs) for each in store.counts()} == {(State.RUNNING, 1), (State.HELD, 2)}
        assert store.partitions() == [LimitRow("tenants", "7", running=1, held=2)]
        succeed(store, worker, *found.claimed)
        assert row(store, jobs[0].id).held_by is None

    def test_a_held_job_is_not_claimed_without_limits(self, store: Store) -> None:
        worker = join_worker(store)
        put(store, job(), job())
        admit(store, worker, ONE)
        assert claim(store, worker) == []

    @pytest.mark.parametrize("transition", [Transition.CANCEL, Transition.DELETE])
    def test_a_held_job_is_cancelled_or_deleted_like_a_queued_one(self, store: Store, transition: Transition) -> None:
        worker = join_worker(store)
        jobs = [job() for _ in range(3)]
        put(store, *jobs)
        [claimed] = admit_all(store, worker, ONE)
        changed = change(store, transition, jobs[1].id)
        assert (changed.before, changed.after) == (State.HELD, State.CANCELLED if transition is Transition.CANCEL else None)
        succeed(store, worker, claimed)
        assert ids(admit_all(store, worker, ONE)) == [jobs[2].id]

    @pytest.mark.parametrize("transition", [Transition.CANCEL, Transition.DELETE])
    def test_a_job_that_a_limit_released_leaves_its_permit_to_the_next_when_it_is_cancelled_or_deleted(
        self, store: Store, transition: Transition
    ) -> None:
        worker = join_worker(store)
        jobs = [job() for _ in range(3)]
        put(store, *jobs)
        [claimed] = admit_all(store, worker, ONE)
        succeed(store, worker, claimed)
        admit(store, worker, ONE, slots=0)  # requeues the first held job without claiming it
        assert state(store, jobs[1].id) is State.QUEUED
        change(store, transition, jobs[1].id)
        assert ids(admit_all(store, worker, ONE)) == [jobs[2].id]

    def test_a_retried_held_job_is_held_again_and_keeps_its_position(self, store: Store) -> None:
        worker = join_worker(store)
        jobs = [job(run_at=NOW - 3), job(run_at=NOW - 2), job(run_at=NOW - 1)]
        put(store, *jobs)
        [claimed] = admit_all(store, worker, ONE)
        assert change(store, Transition.RETRY, jobs[1].id, now=NOW + 5).after is State.QUEUED
        assert (row(store, jobs[1].id).due, row(store, jobs[1].id).held_by) == (NOW - 2, None)
        assert admit_all(store, worker, ONE) == []
        assert state(store, jobs[1].id) is State.HELD
        succeed(store, worker, claimed)
        assert ids(admit_all(store, worker, ONE)) == [jobs[1].id]

    @pytest.mark.parametrize("waiting", [False, True])
    def test_a_held_job_keeps_its_key(self, store: Store, waiting: bool) -> None:
        worker = join_worker(store)
        first, second = job(), job(key="k", key_waiting=waiting)
        put(store, first, second)
        [claimed] = admit_all(store, worker, ONE)
        assert [each.existed for each in put(store, job(key="k"))] == [True]
        succeed(store, worker, claimed)
        [claimed] = admit_all(store, worker, ONE)
        assert (claimed.id, claimed.key) == (second.id, None if waiting else "k")
        assert [each.existed for each in put(store, job(key="k"))] == [not waiting]

    def test_thousands_of_held_jobs_of_a_key_delay_no_other_keys_job(self, store: Store) -> None:
        worker = join_worker(store)
        limits = mail(concurrency=Limit(1, key=lambda tenant: tenant))
        put(store, *(job(arguments={"tenant": 1}) for _ in range(10_000)))
        assert len(admit_all(store, worker, limits, slots=5)) == 1
        other = job(arguments={"tenant": 2}, priority=-1)
        put(store, other)
        found = admit(store, worker, limits, slots=1)
        assert ids(found.claimed) == [other.id]
        assert running_and_held(store, f"{MAIL} by tenant", "1") == (1, 9_999)

    def test_a_held_job_of_a_queue_that_nobody_claims_from_blocks_no_other_queue(self, store: Store) -> None:
        worker = join_worker(store)
        first, there, here = job(), job(queue="elsewhere", priority=1), job(priority=-1)
        put(store, first)
        [claimed] = admit_all(store, worker, ONE)
        put(store, there, here)
        admit(store, worker, ONE, queues=("default", "elsewhere"))
        assert running_and_held(store, MAIL) == (1, 2)
        succeed(store, worker, claimed)
        assert ids(admit_all(store, worker, ONE)) == [here.id]

    def test_jobs_that_a_second_limit_holds_do_not_block_other_jobs_of_their_first_limit(self, store: Store) -> None:
        worker = join_worker(store)
        limits = DeclaredLimits(
            {
                "mail": {"concurrency": [Limit(1, name="first"), Limit(1, name="second")]},
                "post": {"concurrency": Limit(1, name="first")},
                "other": {"concurrency": Limit(1, name="second")},
            }
        )
        put(store, job("post"))
        [claimed] = admit_all(store, worker, limits)
        behind = job("post")
        put(store, *(job("mail") for _ in range(20)), behind)
        assert admit_all(store, worker, limits) == []
        put(store, job("other"))
        assert len(admit_all(store, worker, limits)) == 1
        succeed(store, worker, claimed)
        assert ids(admit_all(store, worker, limits)) == [behind.id]

    def test_a_worker_that_does_not_know_the_task_leaves_its_held_jobs_alone(self, store: Store) -> None:
        worker = join_worker(store)
        put(store, *(job() for _ in range(3)))
        admit_all(store, worker, ONE)
        stranger = join_worker(store, "post")
        assert admit_all(store, stranger, DeclaredLimits({"post": {"concurrency": 1}})) == []
        assert running_and_held(store, MAIL) == (1, 2)
