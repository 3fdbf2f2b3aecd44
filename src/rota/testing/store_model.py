"""A model of a store in plain Python, which real stores are compared with. It is simple, slow and not thread-safe.

It follows only the guarantees of `rota.stores.base`. Where those leave the store a choice (which jobs fit in a batch, where a
requeued job goes in its queue), the model is given the store's choice and checks that it was allowed.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from rota._utils.clock import Micros
from rota.model import (
    FINAL,
    TRANSITIONS,
    Again,
    Cancelled,
    Changed,
    ClaimRequest,
    Completion,
    Edit,
    Failed,
    Inserted,
    NewJob,
    Paused,
    Released,
    Snoozed,
    State,
    Succeeded,
    Transition,
)
from rota.rules.retry.crashes import SUSPECT_AFTER


@dataclass
class Job:
    """A job in the model."""

    id: str
    task: str
    queue: str
    priority: int
    due: Micros
    max_attempts: int
    key: str | None
    key_waiting: bool
    state: State
    claim: int = 0
    excused: int = 0
    losses: int = 0
    """The attempts that it has lost since a manual retry."""
    worker: str | None = None
    cancelling: bool = False
    finished_at: Micros | None = None
    claimed_by: str | None = None
    attempts: list[tuple[int, int, str | None]] = field(default_factory=list)
    """Claim number, attempt number and outcome of each unsuccessful attempt. The outcome is `None` if a cancel overrode it."""
    due_is_free: bool = False
    """Whether the store may choose the job's position in the queue, as long as the job is due."""

    @property
    def attempt(self) -> int:
        return self.claim - self.excused

    @property
    def holds_key(self) -> bool:
        return self.key is not None and not self.state.final

    def sort_key(self) -> tuple[int, Micros, str]:
        return (-self.priority, self.due, self.id)


class StoreModel:
    """Jobs, worker leases and pauses, kept in dictionaries."""

    def __init__(self) -> None:
        self.jobs: dict[str, Job] = {}
        self.leases: dict[str, Micros] = {}
        self.pauses: dict[str, Micros | None] = {}
        """When each queue's pause ends."""

    def insert(self, jobs: Iterable[NewJob], now: Micros) -> list[Inserted]:
        return [self._insert_one(job, now) for job in jobs]

    def _insert_one(self, new: NewJob, now: Micros) -> Inserted:
        if new.id in self.jobs:
            return Inserted(new.id)
        if holder := self.holder(new.task, new.key):
            return Inserted(holder.id, existed=True)
        due = now + new.delay if new.run_at is None else new.run_at
        self.jobs[new.id] = Job(
            id=new.id,
            task=new.task,
            queue=new.queue,
            priority=new.priority,
            due=due,
            max_attempts=new.max_attempts,
            key=new.key,
            key_waiting=new.key_waiting,
            state=State.QUEUED if due <= now else State.SCHEDULED,
        )
        return Inserted(new.id)

    def holder(self, task: str, key: str | None) -> Job | None:
        """Return the job that currently holds this unique key of this task."""
        holders = [job for job in self.jobs.values() if job.holds_key and (job.task, job.key) == (task, key)]
        assert len(holders) <= 1, f"the key {key!r} is held by {len(holders)} jobs"
        return holders[0] if holders else None

    def join(self, worker: str, lease: Micros, now: Micros) -> None:
        self.leases[worker] = now + lease

    def heartbeat(self, worker: str, lease: Micros, now: Micros) -> bool:
        if worker not in self.leases:
            return False
        self.leases[worker] = now + lease
        return True

    def leave(self, worker: str, now: Micros) -> None:
        self.leases.pop(worker, None)
        self.reconcile(worker, (), now)

    def reconcile(self, worker: str, in_flight: Sequence[str], now: Micros) -> int:
        unreported = [job for job in self.claimed_by(worker) if job.id not in in_flight]
        for job in unreported:
            if job.cancelling:
                self._end(job, State.CANCELLED, now, None)
            else:
                self._requeue(job, "released", wait=0, now=now, excused=True)
        return len(unreported)

    def claimed_by(self, worker: str) -> list[Job]:
        return [job for job in self.jobs.values() if job.worker == worker and job.state is State.RUNNING]

    def dead(self, now: Micros) -> list[str]:
        return [worker for worker, lease_until in self.leases.items() if lease_until <= now]

    def lose(self, id: str, now: Micros, spared: bool = False) -> State:
        """Rescue the job that the store chose from a dead worker. `spared` is whether the store gave the attempt back."""
        job = self.jobs[id]
        assert job.worker in self.dead(now), f"{id} was rescued although {job.worker} is alive"
        if job.cancelling:
            self._end(job, State.CANCELLED, now, None)
        elif spared or job.attempt < job.max_attempts:
            assert not spared or job.losses >= SUSPECT_AFTER, f"one of the first losses of {id} did not count"
            job.losses += not spared
            self._requeue(job, "lost", wait=0, now=now, excused=spared)
        else:
            self._end(job, State.FAILED, now, "lost")
        return job.state

    def forget_idle(self, now: Micros) -> None:
        for worker in self.dead(now):
            if not self.claimed_by(worker):
                del self.leases[worker]

    def claim(self, request: ClaimRequest) -> list[Job]:
        if request.worker not in self.leases:
            return []
        ready = [job for job in self.jobs.values() if job.state is State.QUEUED and job.queue in request.queues]
        taken = sorted(ready, key=Job.sort_key)[: request.limit]
        for job in taken:
            job.state = State.RUNNING
            job.claim += 1
            job.worker = job.claimed_by = request.worker
            job.key = None if job.key_waiting else job.key
        return [replace(job) for job in taken]

    def finish(self, worker: str, completions: Sequence[Completion], now: Micros) -> set[str]:
        return {completion.id for completion in completions if self._finish_one(worker, completion, now)}

    def _finish_one(self, worker: str, completion: Completion, now: Micros) -> bool:
        job = self.jobs.get(completion.id)
        if job is None or job.state is not State.RUNNING or (job.worker, job.claim) != (worker, completion.claim):
            return False
        match completion.outcome:
            case Succeeded():
                self._end(job, State.SUCCEEDED, now)
            case Failed():
                self._end(job, State.FAILED, now, "failed")
            case Cancelled():
                self._end(job, State.CANCELLED, now, "cancelled")
            case Again() | Snoozed() | Released() if job.cancelling:
                self._end(job, State.CANCELLED, now, None)
            case Again(wait=wait):
                self._requeue(job, "again", wait, now, excused=False)
            case Snoozed(wait=wait):
                self._requeue(job, "snoozed", wait, now, excused=True)
            case Released(wait=wait):
                self._requeue(job, "released", wait, now, excused=True)
        if not completion.keep and isinstance(completion.outcome, Succeeded | Failed | Cancelled):
            del self.jobs[job.id]
        return True

    def due_for_promotion(self, now: Micros) -> list[Job]:
        waiting = [job for job in self.jobs.values() if job.state is State.SCHEDULED and job.due <= now]
        return sorted(waiting, key=lambda job: job.due)

    def next_due(self, now: Micros) -> Micros | None:
        return min((max(0, job.due - now) for job in self.jobs.values() if job.state is State.SCHEDULED), default=None)

    def pause(self, queue: str, until: Micros | None) -> None:
        self.pauses[queue] = until

    def resume(self, queue: str, now: Micros) -> bool:
        return queue in self.paused(now).queues and self.pauses.pop(queue, 0) != 0

    def paused(self, now: Micros) -> Paused:
        active = {queue: until for queue, until in self.pauses.items() if until is None or until > now}
        return Paused(frozenset(active), min((until - now for until in active.values() if until is not None), default=None))

    def change(self, transition: Transition, ids: Sequence[str], now: Micros) -> list[Changed]:
        return [self._change_one(transition, id, now) for id in ids]

    def _change_one(self, transition: Transition, id: str, now: Micros) -> Changed:
        job = self.jobs.get(id)
        if job is None:
            return Changed(id, None, None)
        before = job.state
        if before not in TRANSITIONS[transition]:
            return Changed(id, before, before)
        match transition:
            case Transition.DELETE:
                del self.jobs[id]
                return Changed(id, before, None)
            case Transition.CANCEL if before is State.RUNNING:
                job.cancelling = True
            case Transition.CANCEL:
                self._end(job, State.CANCELLED, now)
            case Transition.RETRY:
                self._retry(job, now)
            case _:
                raise AssertionError(f"{transition} is not a manual transition")
        return Changed(id, before, job.state)

    def edit(self, edit: Edit, ids: Sequence[str], now: Micros) -> list[Changed]:
        return [self._edit_one(edit, id, now) for id in ids]

    def _edit_one(self, edit: Edit, id: str, now: Micros) -> Changed:
        job = self.jobs.get(id)
        if job is None:
            return Changed(id, None, None)
        before = job.state
        if before not in TRANSITIONS[Transition.EDIT]:
            return Changed(id, before, before)
        job.priority = job.priority if edit.priority is None else edit.priority
        job.queue = job.queue if edit.queue is None else edit.queue
        due = edit.run_at if edit.delay is None else now + edit.delay
        if due is not None:
            job.due, job.state = due, State.SCHEDULED if due > now else State.QUEUED
        return Changed(id, before, job.state)

    def _retry(self, job: Job, now: Micros) -> None:
        if job.key is not None and self.holder(job.task, job.key) not in (None, job):
            return
        job.due_is_free = job.state is State.QUEUED
        if not job.due_is_free:
            job.due = now
        job.state, job.excused, job.losses = State.QUEUED, job.claim, 0
        job.worker = job.claimed_by = job.finished_at = None

    def prunable(self, ages: Mapping[State, Micros], now: Micros) -> list[Job]:
        return [
            job
            for job in self.jobs.values()
            if job.finished_at is not None and job.state in ages and job.finished_at < now - ages[job.state]
        ]

    def _end(self, job: Job, state: State, now: Micros, *outcomes: str | None) -> None:
        """Finish a job. Pass an outcome to record an unsuccessful attempt."""
        assert state in FINAL
        job.attempts += [(job.claim, job.attempt, outcome) for outcome in outcomes]
        job.state, job.finished_at, job.cancelling = state, now, False
        job.worker = job.claimed_by

    def _requeue(self, job: Job, outcome: str, wait: Micros, now: Micros, excused: bool) -> None:
        job.attempts.append((job.claim, job.attempt, outcome))
        job.excused += excused
        job.worker = job.claimed_by = None
        job.state = State.SCHEDULED if wait else State.QUEUED
        job.due_is_free = not wait
        if wait:
            job.due = now + wait
