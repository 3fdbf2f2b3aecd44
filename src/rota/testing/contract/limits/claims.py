"""Tests of which jobs `admit` claims or leaves, and what it reports."""

from __future__ import annotations

from rota._utils.ids import new_id
from rota.model import AdmissionResult, State
from rota.stores.base import Store
from rota.testing.contract.helpers import NOW, ids, needs, new, put, row, state
from rota.testing.contract.limits.helpers import ONE, TWO, admit, job, join_worker, mail


@needs("limits")
class LimitClaims:
    def test_limited_jobs_need_a_free_slot_and_other_jobs_may_be_prefetched(self, store: Store) -> None:
        worker = join_worker(store)
        free = [job("other", priority=2) for _ in range(3)]
        limited = [job(priority=1) for _ in range(3)]
        put(store, *free, *limited, job("other"))
        found = admit(store, worker, mail(concurrency=10), slots=2, limit=5)
        # The third job is prefetched. The next one has a limit and needs a free slot.
        assert ids(found.claimed) == [each.id for each in free]
        assert not found.more
        assert {state(store, each.id) for each in limited} == {State.QUEUED}
        found = admit(store, worker, mail(concurrency=10), slots=2, limit=5)
        assert ids(found.claimed) == [each.id for each in limited[:2]]

    def test_admit_reports_that_it_left_limited_jobs_that_could_not_start_at_once(self, store: Store) -> None:
        worker = join_worker(store)
        jobs = [job() for _ in range(5)]
        put(store, *jobs)
        found = admit(store, worker, mail(concurrency=4), at_once=0)
        assert (ids(found.claimed), found.reserved, found.more) == ([each.id for each in jobs[:2]], True, False)
        found = admit(store, worker, mail(concurrency=4), at_once=1)
        assert (ids(found.claimed), found.reserved, found.held) == ([jobs[2].id], True, 0)
        found = admit(store, worker, mail(concurrency=4))
        assert (ids(found.claimed), found.reserved, found.held) == ([jobs[3].id], False, 1)

    def test_a_claim_under_limits_brings_all_that_a_worker_needs(self, store: Store) -> None:
        worker = join_worker(store)
        heavy = '[[],{"a":"%s"}]' % ("x" * 100_000)
        given = [
            new(task="mail", args=heavy, priority=2, max_attempts=3, key="k", run_at=NOW - 5),
            new(task="other", args=heavy, priority=1, key="l", key_waiting=True),
        ]
        put(store, *given)
        first, second = admit(store, worker, TWO).claimed
        assert (first.id, first.task, first.queue, first.args) == (given[0].id, "mail", "default", heavy)
        assert (first.claim, first.excused, first.attempt, first.max_attempts) == (1, 0, 1, 3)
        assert (first.priority, first.due, first.key) == (2, NOW - 5, "k")
        assert (second.args, second.key) == (heavy, None)
        kept = row(store, first.id)
        assert (kept.state, kept.worker, kept.claim, kept.claimed_at) == (State.RUNNING, worker, 1, NOW)

    def test_admit_claims_nothing_for_an_unknown_worker(self, store: Store) -> None:
        queued = job()
        put(store, queued)
        assert admit(store, new_id(), ONE) == AdmissionResult(
            claimed=[], permits={}, held=0, reserved=False, more=False, next_in=None
        )
        assert state(store, queued.id) is State.QUEUED
