"""What occupies the workers that could run a queued job, and what would let it start."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Container, Sequence
from shlex import quote
from typing import Protocol

from msgspec import Struct

from rota._utils.clock import SECOND, Micros
from rota._utils.formats import plural
from rota.model import Count, JobRow, State, WorkerRow
from rota.rules.explain.phrases import rough_duration
from rota.rules.options import timeout_in
from rota.rules.queues.choice import write_queues
from rota.rules.queues.pauses import is_paused

_MAX_LISTED = 3
_LONG: Micros = 60 * SECOND
"""The run time from which a job that occupies a slot is named."""


class Occupancy(Struct, frozen=True):
    """The load of the workers that could run the jobs of one task in `queue`."""

    queue: str
    workers: Sequence[WorkerRow]
    running: Sequence[JobRow]
    """Their jobs, of any queue. One job stands for each call of a batch."""
    rivals: Sequence[Count] = ()
    """The queued jobs of their other queues, where some have been due for longer."""

    @property
    def full(self) -> bool:
        """Whether none of the workers has a free slot for the queue."""
        taken = Counter(job.worker for job in self.running)
        capped = self.capped
        return all(taken[worker.id] >= worker.concurrency or worker in capped for worker in self.workers)

    @property
    def capped(self) -> list[WorkerRow]:
        """The workers on which the queue has all the slots that it may take."""
        taken = Counter(job.worker for job in self.running if job.queue == self.queue)
        return [each for each in self.workers if taken[each.id] >= each.queue_slots.get(self.queue, math.inf)]

    @property
    def other_queues(self) -> list[str]:
        """The other queues that take the slots, or come first when one is free."""
        names = [job.queue for job in self.running if self.full] + [count.queue for count in self.rivals]
        return [name for name, _ in Counter(names).most_common() if name != self.queue]


def able_workers(queue: str, task: str, workers: Sequence[WorkerRow], now: Micros) -> list[WorkerRow]:
    """Return the live workers that serve the queue and know the task."""
    return [
        each for each in workers if each.lease_until > now and not each.crashed and each.serves(queue) and task in each.tasks
    ]


def occupancy(
    queue: str,
    due: Micros,
    workers: Sequence[WorkerRow],
    running: Sequence[JobRow],
    counts: Sequence[Count],
    paused: Container[str],
) -> Occupancy:
    """Return the load of `workers` as it affects a job of this queue and due time."""
    slots: dict[str | None, int] = {worker.id: worker.concurrency for worker in workers}
    started = []
    for job in sorted(running, key=lambda job: (job.claimed_at or 0, job.id)):
        if slots.get(job.worker):  # a worker's further jobs are prefetched
            slots[job.worker] -= 1
            started.append(job)
    capped = {each.id for each in Occupancy(queue, workers, started).capped}
    started = [job for job in started if job.queue == queue or job.worker not in capped]  # the others are not in its way
    rivals = [
        count
        for count in counts
        if count.state is State.QUEUED
        and count.queue != queue
        and count.oldest < due
        and not is_paused(count, paused)
        and any(each.serves(count.queue) and count.task in each.tasks for each in workers if each.id not in capped)
    ]
    return Occupancy(queue, workers, started, sorted(rivals, key=lambda each: -each.jobs))


def occupancy_sentences(load: Occupancy, now: Micros) -> list[str]:
    """Explain what keeps a queued job from a slot. Returns nothing if a slot is free and no other queue comes first."""
    sentences = []
    if load.full:
        sentences.append(f"Every slot that could run it is taken, by {occupants(load)}.")
        longest = min(load.running, key=lambda job: job.claimed_at or now)
        if (ran := now - (longest.claimed_at or now)) >= _LONG:
            sentences.append(
                f"Job {longest.id} has held its slot for {rough_duration(ran)}: "
                f"see where it is with rota jobs stack {longest.id}."
            )
    if load.rivals:
        sentences.append(f"Its workers also serve other queues, where older jobs wait: {_listed(load.rivals)}.")
    return [*sentences, f"To start it sooner, {remedy(load)}."] if sentences else []


def occupants(load: Occupancy) -> str:
    """List the running jobs by task and queue, the most numerous first."""
    groups = Counter((job.queue, job.task) for job in load.running).most_common()
    return _listed([Count(queue, task, State.RUNNING, jobs, 0) for (queue, task), jobs in groups])


def remedy(load: Occupancy) -> str:
    if capped := load.capped:
        cap = quote(f"{load.queue}={capped[0].queue_slots[load.queue]}")
        return f"add workers or raise the queue's cap, which worker {capped[0].name} has reached (--concurrency {cap})"
    if not (others := load.other_queues):
        return "add workers or raise --concurrency"
    # A worker that is given weights serves only the queues that they name.
    served = dict.fromkeys([load.queue, *others, *(name for worker in load.workers for name in worker.queues or ())], 1)
    weights = f", such as --queues {quote(write_queues(served))}" if len(served) <= 2 * _MAX_LISTED else ""
    return (
        f"give the queue a worker of its own with --queues {quote(write_queues([load.queue]))}, "
        f"or let all of the workers' queues take turns with weights{weights}, which apply among jobs of equal priority"
    )


def _listed(counts: Sequence[Count]) -> str:
    parts = [f"{plural(count.jobs)} of {count.task} (queue {count.queue!r})" for count in counts[:_MAX_LISTED]]
    rest = sum(count.jobs for count in counts[_MAX_LISTED:])
    return ", ".join(parts) + (f" and {rest} more" if rest else "")


def unserved_remedy(queue: str, live: Sequence[WorkerRow]) -> str:
    """Return what to do about a queue that none of these workers serves."""
    start = f"start one with --queues {quote(queue)}"
    quiet = min((each.name for each in live if each.quiet and each.has_queue(queue)), default=None)
    return start if quiet is None else f"resume a quiet one with rota workers resume {quote(quiet)}, or {start}"


class TaskTraits(Protocol):
    """The options of a task that decide what ends its jobs. Only a process with the task's code knows them."""

    @property
    def timeout(self) -> Micros | None: ...

    @property
    def isolated(self) -> bool: ...

    @property
    def is_coroutine(self) -> bool: ...


def timeout_of(job: JobRow, task: TaskTraits | None) -> Micros | None:
    """Return the job's own timeout, or else its task's."""
    return timeout_in(job.context, None if task is None else task.timeout)


class Stall(Struct, frozen=True):
    """A worker with free slots, and the overdue jobs that it could run."""

    worker: WorkerRow
    free_slots: int
    waiting: Sequence[Count]
