"""Tests of leases: heartbeats, expiry, the rescue of orphaned jobs, and workers that return too late."""

from __future__ import annotations

import pytest

from rota._utils.clock import SECOND
from rota._utils.ids import new_id
from rota.model import HeartbeatResult, Lost, Report, RescueResult, State, Succeeded, Transition
from rota.stores.base import Store
from rota.testing.contract.helpers import (
    LEASE,
    MINUTE,
    NOW,
    OUTCOMES,
    change,
    claim,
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

EXPIRY = NOW + LEASE
"""When the lease of a worker that joined at `NOW` expires."""


class Leases:
    def test_a_heartbeat_renews_the_lease_by_the_workers_lease_duration(self, store: Store) -> None:
        quick, slow = join(store, lease=SECOND), join(store, lease=MINUTE, now=NOW + 1)
        assert store.heartbeat(quick, [], now=NOW + 900_000) == HeartbeatResult(alive=True)
        assert [(seen.id, seen.lease_until) for seen in store.workers()] == [
            (quick, NOW + 1_900_000),
            (slow, NOW + 1 + MINUTE),
        ]

    def test_a_job_is_not_rescued_while_its_worker_sends_heartbeats(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker)
        for step in range(1, 20):
            now = NOW + step * 20 * SECOND
            assert store.heartbeat(worker, [Report(claimed.id, claimed.claim)], now=now) == HeartbeatResult(alive=True)
            assert store.rescue(10, now=now).lost == []
        assert finish(store, worker, claimed, Succeeded(), now=NOW + 400 * SECOND)

    def test_a_claim_late_in_the_lease_is_protected_by_the_next_heartbeat(self, store: Store) -> None:
        worker = join(store)
        store.heartbeat(worker, [], now=EXPIRY - 1)
        claimed = running(store, worker, now=EXPIRY - 1)
        assert store.rescue(10, now=EXPIRY + LEASE - 2).lost == []
        assert state(store, claimed.id) == State.RUNNING

    def test_a_late_heartbeat_renews_the_lease_of_a_worker_that_was_not_removed_yet(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker)
        assert store.heartbeat(worker, [Report(claimed.id, 1)], now=EXPIRY + MINUTE) == HeartbeatResult(alive=True)
        assert store.rescue(10, now=EXPIRY + MINUTE).lost == []

    def test_a_heartbeat_stores_progress_where_it_changed(self, store: Store) -> None:
        worker = join(store)
        one, two = running(store, worker), running(store, worker)
        store.heartbeat(worker, [Report(one.id, 1, "[1,10]"), Report(two.id, 1)], now=NOW)
        assert (row(store, one.id).progress, row(store, two.id).progress) == ("[1,10]", None)
        store.heartbeat(worker, [Report(one.id, 1), Report(two.id, 1, "[5,10]")], now=NOW)
        assert (row(store, one.id).progress, row(store, two.id).progress) == ("[1,10]", "[5,10]")

    def test_a_heartbeat_returns_the_jobs_whose_cancellation_was_requested(self, store: Store) -> None:
        worker = join(store)
        going, cancelled = running(store, worker), running(store, worker)
        change(store, Transition.CANCEL, cancelled.id)
        reports = [Report(going.id, 1), Report(cancelled.id, 1)]
        for _ in range(2):
            assert store.heartbeat(worker, reports, now=NOW) == HeartbeatResult(alive=True, cancelled=frozenset({cancelled.id}))
        assert row(store, cancelled.id).cancelling
        assert not row(store, going.id).cancelling

    def test_a_heartbeat_returns_the_jobs_that_the_worker_no_longer_holds(self, store: Store) -> None:
        worker, other = join(store), join(store)
        mine = running(store, worker)
        theirs = running(store, other)
        waiting = queued(store)
        unknown = new().id
        done = job_done(store, worker)
        reports = [Report(id, 1, "[1,2]") for id in (mine.id, theirs.id, waiting, unknown, done)]
        heartbeat = store.heartbeat(worker, reports, now=NOW)
        assert heartbeat == HeartbeatResult(alive=True, lost=frozenset({theirs.id, waiting, unknown, done}))
        assert [each.progress for each in store.get([theirs.id, waiting, done])] == [None] * 3

    def test_a_heartbeat_returns_a_stale_claim_as_lost_although_the_same_worker_claimed_the_job_again(
        self, store: Store
    ) -> None:
        worker = join(store)
        first = running(store, worker)
        finish(store, worker, first, OUTCOMES["released"])
        (second,) = claim(store, worker)
        assert store.heartbeat(worker, [Report(first.id, first.claim, "1")], now=NOW).lost == {first.id}
        assert store.heartbeat(worker, [Report(first.id, second.claim)], now=NOW).lost == frozenset()
        assert row(store, first.id).progress is None

    @pytest.mark.parametrize("scenario", ["never joined", "left", "removed by a rescue"])
    def test_a_heartbeat_does_not_register_an_unknown_worker(self, store: Store, scenario: str) -> None:
        worker = new_id() if scenario == "never joined" else join(store)
        id = queued(store)
        claim(store, worker)
        if scenario == "left":
            store.leave(worker, now=NOW)
        store.rescue(10, now=EXPIRY)
        before = row(store, id)
        assert not store.heartbeat(worker, [Report(id, 1, "1")], now=EXPIRY).alive
        assert (store.workers(), row(store, id)) == ([], before)

    def test_a_lost_job_is_queued_at_once_while_attempts_remain(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker, max_attempts=2)
        rescued = store.rescue(10, now=EXPIRY)
        assert rescued == RescueResult(
            lost=[Lost(claimed.id, "tests.task", "default", attempt=1, worker=worker, state=State.QUEUED, name="w")],
            next_in=None,
        )
        back = row(store, claimed.id)
        assert (back.state, back.worker, back.claim, back.attempt) == (State.QUEUED, None, 1, 1)
        (again,) = claim(store, join(store, now=EXPIRY), now=EXPIRY)
        assert (again.id, again.claim, again.attempt) == (claimed.id, 2, 2)

    def test_a_job_lost_on_its_last_attempt_fails_with_the_reason_worker_lost(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker, max_attempts=1)
        rescued = store.rescue(10, now=EXPIRY)
        assert rescued.lost == [
            Lost(claimed.id, "tests.task", "default", attempt=1, worker=worker, state=State.FAILED, name="w")
        ]
        failed = row(store, claimed.id)
        assert (failed.state, failed.finished_at, failed.attempt) == (State.FAILED, EXPIRY, 1)
        assert str(failed.reason).startswith("worker lost")

    def test_released_claims_use_no_attempts_before_a_rescue(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker, max_attempts=2)
        for _ in range(3):
            finish(store, worker, claimed, OUTCOMES["released"])
            (claimed,) = claim(store, worker)
        assert [lost.state for lost in store.rescue(10, now=EXPIRY).lost] == [State.QUEUED]

    def test_a_lost_job_whose_cancellation_was_requested_is_cancelled(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker)
        change(store, Transition.CANCEL, claimed.id)
        assert [lost.state for lost in store.rescue(10, now=EXPIRY).lost] == [State.CANCELLED]
        assert (row(store, claimed.id).state, row(store, claimed.id).finished_at) == (State.CANCELLED, EXPIRY)

    @pytest.mark.parametrize("max_attempts", [1, 5])
    def test_a_lost_attempt_is_recorded(self, store: Store, max_attempts: int) -> None:
        worker = join(store)
        claimed = running(store, worker, max_attempts=max_attempts)
        store.rescue(10, now=EXPIRY)
        (attempt,) = store.attempts(claimed.id)
        assert (attempt.claim, attempt.attempt, attempt.worker) == (1, 1, worker)
        assert (attempt.ended_at, attempt.outcome) == (EXPIRY, "lost")
        assert attempt.failure is not None
        assert attempt.failure.type
        assert attempt.failure.message.startswith("worker lost")

    def test_no_job_is_rescued_before_its_workers_lease_expires(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker)
        assert store.rescue(10, now=EXPIRY - 1) == RescueResult(lost=[], next_in=1)
        assert state(store, claimed.id) == State.RUNNING
        assert len(store.rescue(10, now=EXPIRY).lost) == 1

    def test_a_long_running_job_is_not_rescued_after_a_recent_heartbeat(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker)
        store.heartbeat(worker, [Report(claimed.id, 1)], now=NOW + 1000 * LEASE)
        assert store.rescue(10, now=NOW + 1000 * LEASE).lost == []

    def test_a_rescue_returns_the_time_until_the_next_lease_expires(self, store: Store) -> None:
        assert store.rescue(10, now=NOW) == RescueResult(lost=[], next_in=None)
        join(store, lease=MINUTE)
        join(store, lease=SECOND)
        assert store.rescue(10, now=NOW) == RescueResult(lost=[], next_in=SECOND)
        assert store.rescue(10, now=NOW + SECOND) == RescueResult(lost=[], next_in=MINUTE - SECOND)
        assert store.rescue(10, now=NOW + MINUTE) == RescueResult(lost=[], next_in=None)

    def test_a_rescue_takes_no_more_than_its_limit_and_reports_that_more_jobs_remain(self, store: Store) -> None:
        workers = [join(store), join(store)]
        held = [running(store, worker).id for worker in workers for _ in range(5)]
        taken: list[str] = []
        for expected in (4, 4):
            rescued = store.rescue(4, now=EXPIRY)
            assert len(rescued.lost) == expected
            assert rescued.next_in == 0
            taken += ids_of(rescued.lost)
        rescued = store.rescue(4, now=EXPIRY)
        assert (len(rescued.lost), rescued.next_in) == (2, None)
        assert sorted(taken + ids_of(rescued.lost)) == sorted(held)
        assert store.workers() == []

    def test_the_jobs_of_a_lease_that_is_expired_early_are_rescued_at_once_and_their_attempts_count(self, store: Store) -> None:
        crashed, living = join(store), join(store)
        job, other = running(store, crashed), running(store, living)
        store.expire(crashed, now=NOW + 2)
        store.expire("nobody", now=NOW + 2)
        (lost,) = store.rescue(10, now=NOW + 2).lost
        assert (lost.id, lost.worker, lost.state) == (job.id, crashed, State.QUEUED)
        assert row(store, job.id).attempt == 1
        assert state(store, other.id) is State.RUNNING
        assert [worker.id for worker in store.workers()] == [living]

    def test_ending_an_expired_lease_does_not_extend_it(self, store: Store) -> None:
        running(store, worker := join(store))
        store.expire(worker, now=EXPIRY + MINUTE)
        assert len(store.rescue(10, now=EXPIRY).lost) == 1

    def test_only_the_jobs_of_the_dead_worker_are_lost(self, store: Store) -> None:
        dead, alive = join(store), join(store)
        gone, kept = running(store, dead), running(store, alive)
        store.heartbeat(alive, [], now=EXPIRY - 1)
        assert ids_of(store.rescue(10, now=EXPIRY).lost) == [gone.id]
        assert [seen.id for seen in store.workers()] == [alive]
        assert (row(store, kept.id).state, row(store, kept.id).worker) == (State.RUNNING, alive)

    def test_a_worker_that_a_rescue_removed_can_write_nothing(self, store: Store) -> None:
        worker = join(store)
        claimed = running(store, worker)
        store.rescue(10, now=EXPIRY)
        before = row(store, claimed.id)
        assert not store.heartbeat(worker, [Report(claimed.id, 1, "1")], now=EXPIRY).alive
        assert not finish(store, worker, claimed, Succeeded(), now=EXPIRY)
        assert claim(store, worker, now=EXPIRY) == []
        store.leave(worker, now=EXPIRY)
        assert row(store, claimed.id) == before

    def test_a_job_that_always_loses_its_worker_fails_after_its_last_attempt(self, store: Store) -> None:
        id = queued(store, max_attempts=3)
        harmless = queued(store, priority=-1)
        states = []
        for result in range(3):
            now = NOW + result * LEASE
            assert ids(claim(store, join(store, now=now), 1, now=now)) == [id]
            states += [lost.state for lost in store.rescue(10, now=now + LEASE).lost]
        assert states == [State.QUEUED, State.QUEUED, State.FAILED]
        assert ids(claim(store, join(store, now=now + LEASE), now=now + LEASE)) == [harmless]

    def test_a_retry_after_losses_starts_the_attempts_afresh(self, store: Store) -> None:
        claimed = running(store, join(store), max_attempts=1)
        store.rescue(10, now=EXPIRY)
        change(store, Transition.RETRY, claimed.id, now=EXPIRY)
        (again,) = claim(store, join(store, now=EXPIRY), now=EXPIRY)
        assert (again.attempt, again.max_attempts) == (1, 1)


def job_done(store: Store, worker: str) -> str:
    """Finish a new job on this worker without touching other jobs, and return its id."""
    job = new(queue="a queue of its own")
    put(store, job)
    (claimed,) = claim(store, worker, queues=(job.queue,))
    assert finish(store, worker, claimed, Succeeded())
    return job.id


def ids_of(losses: list[Lost]) -> list[str]:
    return [lost.id for lost in losses]
