"""The load of each queue and task, with a bounded number of label values. Pure functions of a snapshot."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field
from itertools import islice
from typing import TypeVar

from rota._utils.clock import Micros
from rota.admin.sequences import SequenceLoad
from rota.metrics.snapshot import Snapshot
from rota.model import State
from rota.model.queries import UnfinishedCount
from rota.rules.queues.pauses import ALL_QUEUES, is_queue_paused, last_resume, pause_name

MAX_NAMES = 500
"""The most queues, and the most pairs of queue and task, that get series of their own."""
OTHER = "(other)"
"""The label value under which the rest is summed."""

K = TypeVar("K", str, tuple[str, str])


@dataclass
class Load:
    """The unfinished jobs of a queue, or of a task in a queue."""

    states: Counter[State] = field(default_factory=Counter)
    waiting: int = 0
    """Jobs that are due: queued, held by a limit, scheduled for a time that has passed, or done waiting for others."""
    wait: Micros = 0
    """How long the oldest of them has waited. Time in a paused queue does not count."""
    demand: int = 0
    """The jobs that workers could be running now."""
    ordered: list[SequenceLoad] = field(default_factory=list)
    """The backlogs of a queue's sequences. They add no demand, because more workers would not start them sooner."""

    def add(self, count: UnfinishedCount, snapshot: Snapshot) -> None:
        self.states[count.state] += count.jobs
        waiting = count.jobs if count.state in (State.QUEUED, State.HELD) else count.overdue
        self.waiting += waiting
        if is_queue_paused(count.queue, snapshot.paused) or count.task in snapshot.paused_tasks:
            return
        if waiting > count.paused:
            since = max(
                count.oldest, last_resume(count.queue, snapshot.resumed), snapshot.resumed.get(pause_name(count.task), 0)
            )
            self.wait = max(self.wait, snapshot.now - since)
        if count.state is not State.HELD:
            self.demand += count.jobs if count.state is State.RUNNING else waiting


def queue_loads(snapshot: Snapshot) -> dict[str, Load]:
    """Return the load of every known queue, idle ones included."""
    names = _first(
        (queue for queue, _ in snapshot.declared),
        (queue for worker in snapshot.workers for queue in worker.queues or ()),
        snapshot.due_schedules,
        snapshot.paused - {ALL_QUEUES},
        (count.queue for count in snapshot.counts),
        (total.queue for total in snapshot.totals or ()),
    )
    loads = {name: Load() for name in names}

    def load_of(queue: str) -> Load:
        return loads.setdefault(queue if queue in loads else OTHER, Load())

    for count in snapshot.counts:
        load_of(count.queue).add(count, snapshot)
    for sequence in snapshot.ordered.sequences:
        load_of(sequence.queue).ordered.append(sequence)
    for queue, schedules in snapshot.due_schedules.items():
        if not is_queue_paused(queue, snapshot.paused):
            load_of(queue).demand += schedules
    for count in snapshot.counts:
        # More workers cannot start held jobs sooner, but without any worker they never start.
        if (
            count.state is State.HELD
            and count.jobs > count.paused
            and not (is_queue_paused(count.queue, snapshot.paused) or count.task in snapshot.paused_tasks)
        ):
            load = load_of(count.queue)
            load.demand = max(load.demand, 1)
    return loads


def task_loads(snapshot: Snapshot) -> dict[tuple[str, str], Load]:
    """Return the load of every known pair of queue and task, idle ones included."""
    pairs = _first(
        snapshot.declared,
        ((count.queue, count.task) for count in snapshot.counts),
        ((total.queue, total.task) for total in snapshot.totals or ()),
    )
    loads = {pair: Load() for pair in pairs}
    for count in snapshot.counts:
        pair = (count.queue, count.task)
        loads.setdefault(pair if pair in loads else (OTHER, OTHER), Load()).add(count, snapshot)
    return loads


def _first(*groups: Iterable[K]) -> list[K]:
    """Return at most `MAX_NAMES` distinct names, from the earlier groups first. The choice is the same in every process."""
    return sorted(islice(dict.fromkeys(name for group in groups for name in sorted(group)), MAX_NAMES))
