"""Runs random operations on a store and on the model, and compares the two after every step.

def test_my_store_matches_the_model(store):
    compare(store, examples=200, steps=12)
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TypeVar

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule, run_state_machine_as_test

from rota._utils.clock import SECOND, Micros
from rota._utils.ids import new_id
from rota.model import (
    FINAL,
    Cause,
    ClaimRequest,
    Completion,
    Edit,
    Failed,
    Filter,
    JobRow,
    NewJob,
    Outcome,
    Report,
    State,
    Succeeded,
    Transition,
    WorkerRow,
)
from rota.rules.retry.crashes import SUSPECT_AFTER
from rota.stores.base import Store
from rota.testing.store_model import Job, StoreModel
from rota.testing.strategies import (
    ALL,
    BROKEN,
    LEASE,
    QUEUES,
    START,
    TASKS,
    batch_sizes,
    edits,
    machine_settings,
    new_jobs,
    outcomes,
    picks,
    queue_subsets,
)

T = TypeVar("T")

Claim = tuple[str, str, int]
"""The worker, the job id and the claim number."""

COMPARED = ("task", "queue", "state", "priority", "due", "claim", "attempt", "key", "worker", "finished_at", "cancelling")
"""The job fields on which the store and the model must agree."""


def compare(store: Store, examples: int, steps: int) -> None:
    """Run `examples` random sequences of up to `steps` operations against an empty store.

    Raises the first difference from the model, shrunk to a minimal example. Every run uses the same sequences.
    """
    run_state_machine_as_test(lambda: StoreMachine(store), settings=machine_settings(examples, steps))  # type: ignore[arg-type]


class StoreMachine(RuleBasedStateMachine):
    """One sequence of operations. It empties the store afterwards, so that all sequences can share one store."""

    def __init__(self, store: Store) -> None:
        super().__init__()
        self.store = store
        self.model = StoreModel()
        self.now = START
        self.sent: list[NewJob] = []
        self.workers: list[str] = []
        self.claims: list[Claim] = []
        """Every claim that the store has returned."""
        self.numbered: set[tuple[str, int]] = set()
        """The claim numbers used so far by the existing jobs."""
        self.ended: dict[str, tuple[State, int]] = {}
        """The state and claim number of each finished job. Only a retry or a deletion may change them."""
        assert store.find(Filter(), 1) == []

    def teardown(self) -> None:
        self.attempts_are_recorded()
        for worker in self.workers:
            self.store.leave(worker, now=self.now)
        for pause in self.store.pauses():
            self.store.resume(pause.queue, now=self.now)
        left = [row.id for row in self.store.find(Filter(), ALL)]
        assert all(each.after is None for each in self.store.change(Transition.DELETE, left, now=self.now))
        assert self.store.workers() == []

    @initialize(jobs=st.lists(new_jobs, max_size=4))
    def begin(self, jobs: list[NewJob]) -> None:
        self.join()
        self.join()
        self.insert(jobs)

    @rule(duration=st.sampled_from((1, SECOND, 30 * SECOND, LEASE)))
    def time_passes(self, duration: Micros) -> None:
        self.now += duration

    @rule(jobs=st.lists(new_jobs, min_size=1, max_size=4))
    def insert(self, jobs: list[NewJob]) -> None:
        self.sent += jobs
        assert self.store.insert(jobs, now=self.now) == self.model.insert(jobs, self.now)

    @precondition(lambda self: self.sent)
    @rule(which=picks)
    def insert_again(self, which: list[int]) -> None:
        jobs = _picked(self.sent, which)
        assert self.store.insert(jobs, now=self.now) == self.model.insert(jobs, self.now)

    @precondition(lambda self: len(self.model.leases) < 3)
    @rule()
    def join(self) -> None:
        worker = WorkerRow(new_id(), "w", "here", 1, None, list(TASKS), 8, LEASE, "1")
        self.workers.append(worker.id)
        self.store.join(worker, now=self.now)
        self.model.join(worker.id, LEASE, self.now)

    @precondition(lambda self: self.workers)
    @rule(which=st.integers(0, 5))
    def leave(self, which: int) -> None:
        (worker,) = _picked(self.workers, [which])
        self.store.leave(worker, now=self.now)
        self.model.leave(worker, self.now)

    @precondition(lambda self: self.claims)
    @rule(which=st.integers(0, 5), in_flight=picks)
    def reconcile(self, which: int, in_flight: list[int]) -> None:
        (worker,) = _picked(self.workers, [which])
        ids = [id for _, id, _ in _picked(self.claims, in_flight)]
        assert self.store.reconcile(worker, ids, now=self.now) == self.model.reconcile(worker, ids, self.now)

    @precondition(lambda self: self.workers)
    @rule(which=st.integers(0, 5))
    def heartbeat(self, which: int) -> None:
        """A worker sends a heartbeat that reports every job it has ever claimed."""
        (worker,) = _picked(self.workers, [which])
        latest = {id: claim for by, id, claim in self.claims if by == worker}
        heartbeat = self.store.heartbeat(worker, [Report(id, claim) for id, claim in latest.items()], now=self.now)
        assert heartbeat.alive == self.model.heartbeat(worker, LEASE, self.now)
        if heartbeat.alive:
            held = {job.id: job for job in self.model.claimed_by(worker)}
            kept = {id for id, claim in latest.items() if id in held and held[id].claim == claim}
            assert heartbeat.lost == latest.keys() - kept
            assert heartbeat.cancelled == {id for id in kept if held[id].cancelling}

    @rule(limit=batch_sizes)
    def promote(self, limit: int) -> None:
        due = self.model.due_for_promotion(self.now)
        promoted = self.store.promote(limit, now=self.now)
        assert promoted.count == min(limit, len(due))
        chosen = [job for job in due if self.store.get([job.id])[0].state is State.QUEUED]
        assert len(chosen) == promoted.count
        assert [job.due for job in chosen] == [job.due for job in due[: len(chosen)]]
        for job in chosen:
            job.state = State.QUEUED
        assert promoted.next_in == self.model.next_due(self.now)

    @precondition(lambda self: self.workers)
    @rule(which=st.integers(0, 5), queues=queue_subsets, limit=batch_sizes)
    def claim(self, which: int, queues: tuple[str, ...], limit: int) -> None:
        (worker,) = _picked(self.workers, [which])
        request = ClaimRequest(worker, queues, limit)
        claimed = self.store.claim(request, now=self.now)
        expected = self.model.claim(request)
        assert [(each.id, each.claim, each.attempt) for each in claimed] == [
            (job.id, job.claim, job.attempt) for job in expected
        ]
        self._note_claims(worker, expected)

    @precondition(lambda self: self._held())
    @rule(which=picks, outcome=outcomes, keep=st.booleans())
    def finish(self, which: list[int], outcome: Outcome, keep: bool) -> None:
        """A worker completes its own running attempts."""
        chosen = _picked(self._held(), which)
        self._finish(chosen, outcome, keep)

    @precondition(lambda self: self.claims)
    @rule(which=picks, outcome=outcomes)
    def finish_too_late(self, which: list[int], outcome: Outcome) -> None:
        """A worker completes past attempts, most of which have already ended."""
        held = self._held()
        chosen = _picked([claim for claim in self.claims if claim not in held] or held, which)
        self._finish(chosen, outcome, keep=False)

    @precondition(lambda self: self._held())
    @rule(which=st.integers(0, 5), by=st.integers(0, 5), off=st.sampled_from((-1, 0, 1)), outcome=outcomes)
    def finish_anothers(self, which: int, by: int, off: int, outcome: Outcome) -> None:
        """A worker completes a running attempt that may belong to another worker, with a claim number that may be wrong."""
        [(_, id, claim)] = _picked(self._held(), [which])
        (worker,) = _picked(self.workers, [by])
        self._finish([(worker, id, claim + off)], outcome, keep=False)

    @precondition(lambda self: self._held())
    @rule(which=picks, limit=batch_sizes, failed=st.booleans())
    def finish_and_claim(self, which: list[int], limit: int, failed: bool) -> None:
        chosen = _picked(self._held(), which)
        request = ClaimRequest(chosen[0][0], QUEUES, limit)
        self._finish(chosen, Failed(BROKEN) if failed else Succeeded(), request=request)

    def _finish(self, chosen: list[Claim], outcome: Outcome, keep: bool = True, request: ClaimRequest | None = None) -> None:
        """Write the outcome for the chosen claims that belong to the same worker as the first."""
        worker = chosen[0][0]
        completions = [
            Completion(id, claim, outcome, keep=keep)
            for id, claim in {id: claim for by, id, claim in chosen if by == worker}.items()
        ]
        result = self.store.finish(worker, completions, request, now=self.now)
        assert result.counted == self.model.finish(worker, completions, self.now)
        expected = self.model.claim(request) if request else []
        assert [(each.id, each.claim, each.attempt) for each in result.claimed] == [
            (job.id, job.claim, job.attempt) for job in expected
        ]
        self._note_claims(worker, expected)

    def _held(self) -> list[Claim]:
        """Return the running claims, oldest first."""
        held = {(job.worker, job.id, job.claim) for job in self.model.jobs.values() if job.state is State.RUNNING}
        return [claim for claim in self.claims if claim in held]

    @rule(which=st.integers(0, 5), limit=batch_sizes)
    def die(self, which: int, limit: int) -> None:
        """One worker sends no heartbeat for a whole lease while the others do, and then its jobs are rescued."""
        self.now += LEASE
        dead = _picked(self.workers, [which])
        for worker in self.model.leases.keys() - set(dead):
            self.store.heartbeat(worker, [], now=self.now)
            self.model.heartbeat(worker, LEASE, self.now)
        self.rescue(limit)

    @rule(limit=batch_sizes)
    def rescue(self, limit: int) -> None:
        dead = self.model.dead(self.now)
        held = sum(len(self.model.claimed_by(worker)) for worker in dead)
        rescued = self.store.rescue(limit, now=self.now)
        suspects = sum(self.model.jobs[lost.id].losses >= SUSPECT_AFTER for lost in rescued.lost)
        assert len(rescued.lost) - suspects <= min(limit, held) <= len(rescued.lost)
        for lost in rescued.lost:
            job = self.model.jobs[lost.id]
            assert (lost.worker, lost.attempt) == (job.worker, job.attempt)
            spared = any(each.cause == Cause.LOST_TOGETHER for each in self.store.attempts(lost.id)[-1:])
            assert lost.state is self.model.lose(lost.id, self.now, spared)
        # A store that rescued a full batch need not check whether the dead workers have more jobs.
        known = {seen.id for seen in self.store.workers()}
        if len(rescued.lost) >= limit and known != self.model.leases.keys() - set(dead):
            for worker in set(dead) - known:
                del self.model.leases[worker]
        else:
            self.model.forget_idle(self.now)
        ends = [max(0, lease_until - self.now) for lease_until in self.model.leases.values()]
        assert rescued.next_in == min(ends, default=None)

    @precondition(lambda self: self.sent)
    @rule(which=picks, transition=st.sampled_from((Transition.CANCEL, Transition.RETRY, Transition.DELETE)))
    def change(self, which: list[int], transition: Transition) -> None:
        self._change(transition, list(dict.fromkeys(job.id for job in _picked(self.sent, which))))

    @precondition(lambda self: self._held())
    @rule(which=picks)
    def cancel_running(self, which: list[int]) -> None:
        self._change(Transition.CANCEL, list(dict.fromkeys(id for _, id, _ in _picked(self._held(), which))))

    def _change(self, transition: Transition, ids: list[str]) -> None:
        before = {id: job.key for id, job in self.model.jobs.items() if id in ids}
        keys = [key for key in before.values() if key is not None]
        if transition is Transition.RETRY and len(keys) != len(set(keys)):
            ids = ids[:1]  # which of two jobs with one key is retried is the store's choice
        if transition in (Transition.RETRY, Transition.DELETE):
            for id in ids:
                self.ended.pop(id, None)
        assert self.store.change(transition, ids, now=self.now) == self.model.change(transition, ids, self.now)

    @precondition(lambda self: self.sent)
    @rule(which=picks, edit=edits)
    def edit(self, which: list[int], edit: Edit) -> None:
        ids = list(dict.fromkeys(job.id for job in _picked(self.sent, which)))
        assert self.store.edit(edit, ids, now=self.now) == self.model.edit(edit, ids, self.now)

    @rule(queue=st.sampled_from(QUEUES), duration=st.sampled_from((None, 1, 30 * SECOND)))
    def pause(self, queue: str, duration: Micros | None) -> None:
        self.store.pause(queue, span=duration, now=self.now)
        self.model.pause(queue, None if duration is None else self.now + duration)

    @precondition(lambda self: self.model.pauses)
    @rule(queue=st.sampled_from(QUEUES))
    def resume(self, queue: str) -> None:
        assert self.store.resume(queue, now=self.now) == self.model.resume(queue, self.now)

    @precondition(lambda self: self.workers)
    @rule(which=st.integers(0, 5), limit=batch_sizes)
    def claim_what_is_not_paused(self, which: int, limit: int) -> None:
        paused = self.store.paused(now=self.now)
        assert paused == self.model.paused(self.now)
        self.claim(which, tuple(queue for queue in QUEUES if queue not in paused.queues), limit)

    @rule(age=st.sampled_from((0, 10 * SECOND)), state=st.sampled_from(sorted(FINAL)), limit=batch_sizes)
    def prune(self, age: Micros, state: State, limit: int) -> None:
        old = self.model.prunable({state: age}, self.now)
        assert self.store.prunable({state: age}, now=self.now).get(state, 0) == len(old)
        assert self.store.prune({state: age}, limit, now=self.now).get(state, 0) == min(limit, len(old))
        left = {row.id for row in self.store.get([job.id for job in old])}
        assert len(left) == max(0, len(old) - limit)
        for job in old:
            if job.id not in left:
                del self.model.jobs[job.id]
                self.ended.pop(job.id, None)

    @invariant()
    def pauses_are_the_same(self) -> None:
        assert self.store.paused(now=self.now) == self.model.paused(self.now)

    @invariant()
    def workers_are_the_same(self) -> None:
        assert {seen.id: seen.lease_until for seen in self.store.workers()} == self.model.leases

    @invariant()
    def jobs_are_the_same(self) -> None:
        rows = self.store.find(Filter(), ALL)
        assert {row.id for row in rows} == self.model.jobs.keys()
        self.numbered = {(id, claim) for id, claim in self.numbered if id in self.model.jobs}
        for row in rows:
            job = self.model.jobs[row.id]
            self._adopt_due(job, row)
            assert _compared(row) == _compared(job)
        self._a_key_has_one_unfinished_job(rows)
        self._finished_jobs_are_unchanged(rows)

    def _a_key_has_one_unfinished_job(self, rows: Sequence[JobRow]) -> None:
        keys = [(row.task, row.key) for row in rows if row.key is not None and not row.state.final]
        assert len(keys) == len(set(keys))

    def _finished_jobs_are_unchanged(self, rows: Sequence[JobRow]) -> None:
        ended = {row.id: (row.state, row.claim) for row in rows if row.state.final}
        assert self.ended.items() <= ended.items()
        self.ended = ended

    def attempts_are_recorded(self) -> None:
        for id, job in self.model.jobs.items():
            stored = [(each.claim, each.attempt, each.outcome) for each in self.store.attempts(id)]
            assert len(stored) == len(job.attempts), (stored, job.attempts)
            for seen, known in zip(stored, job.attempts, strict=True):
                assert seen[:2] == known[:2]
                assert known[2] in (None, seen[2])

    def _note_claims(self, worker: str, jobs: Sequence[Job]) -> None:
        """Check that a job never reuses a claim number. A deleted job that is inserted again counts as new."""
        for job in jobs:
            assert (job.id, job.claim) not in self.numbered
            self.numbered.add((job.id, job.claim))
            self.claims.append((worker, job.id, job.claim))

    def _adopt_due(self, job: Job, row: JobRow) -> None:
        """Copy the due time that the store chose for a requeued job. It must not be in the future."""
        if job.due_is_free:
            assert row.due <= self.now
            job.due, job.due_is_free = row.due, False


def _picked(among: Sequence[T], which: Sequence[int]) -> list[T]:
    return [among[number % len(among)] for number in which]


def _compared(job: Job | JobRow) -> dict[str, object]:
    return {name: getattr(job, name) for name in COMPARED}
