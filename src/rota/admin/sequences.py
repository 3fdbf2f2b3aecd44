"""Reads the ordered backlog: the jobs that wait behind the heads of their sequences."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec import Struct

from rota._utils.clock import Micros
from rota.admin import history
from rota.model import Count, State, Unfinished
from rota.rules.sequences import wait_of
from rota.stores.base import Store
from rota.stores.previews import previews
from rota.stores.shared.resumes import resume_times

MAX_HEADS = 1_000
"""The most sequences that are examined."""
_MEAN_OVER = 3_600
"""The seconds of history from which a task's mean run time is taken."""


class SequenceLoad(Struct, frozen=True):
    """The backlog of one sequence, under the queue and task of its next job. It has no name, which may hold a secret."""

    head: str
    queue: str
    task: str
    jobs: int
    wait: Micros
    """Zero if the sequence is parked."""


class OrderedBacklog(Struct, frozen=True):
    """The sequences that have a backlog."""

    sequences: Sequence[SequenceLoad] = ()
    is_partial: bool = False
    """Whether there may be others, so that sums and longest waits are lower bounds."""

    def in_queue(self, queue: str) -> OrderedBacklog:
        return OrderedBacklog([each for each in self.sequences if each.queue == queue], self.is_partial)

    @property
    def jobs(self) -> int:
        return sum(each.jobs for each in self.sequences)

    @property
    def longest(self) -> SequenceLoad | None:
        """The sequence with the most jobs behind its head."""
        return max(self.sequences, key=lambda each: each.jobs, default=None)

    @property
    def wait(self) -> Micros:
        return max((each.wait for each in self.sequences), default=0)


def ordered_backlog(store: Store, counts: Iterable[Count | Unfinished], now: Micros) -> OrderedBacklog:
    """Read the backlog. Its jobs are scheduled, so nothing is read unless the unfinished jobs in `counts` include such."""
    if not any(count.state is State.SCHEDULED for count in counts):
        return OrderedBacklog()
    sample = store.sequence_backlogs(MAX_HEADS)
    if not sample.backlogs:
        return OrderedBacklog(is_partial=sample.is_partial)
    pauses = store.pauses()
    paused = {pause.queue for pause in pauses if pause.until is None or pause.until > now}
    resumed = resume_times(store, pauses, now)
    pause_ends = _limit_pause_ends(store, [each.head.id for each in sample.backlogs if each.head.state is State.HELD])
    loads = []
    for each in sample.backlogs:
        wait = min(wait_of(each, paused, resumed, now), max(0, now - pause_ends.get(each.head.id, 0)))
        loads.append(SequenceLoad(each.head.id, each.queue, each.task, each.jobs, wait))
    return OrderedBacklog(loads, sample.is_partial)


def _limit_pause_ends(store: Store, held: Sequence[str]) -> dict[str, Micros]:
    """Return, by the id of a held job, when the last pause of its partition ends or has ended."""
    if not held:
        return {}
    holders = {job.id: job.held_by for job in previews(store).get(held) if job.held_by is not None}
    ends = {(row.name, row.key): row.paused_until for row in store.find_partitions(list(set(holders.values())))}
    return {id: ends.get(partition) or 0 for id, partition in holders.items()}


def mean_run_times(store: Store, now: Micros) -> dict[str, Micros]:
    """Return the mean run time of each task that has run in the last hour."""
    if "history" not in store.capabilities:
        return {}
    runs = {each.name: each.activity.run for each in history.summaries(store, "task", _MEAN_OVER, None, None, now)}
    return {task: run.sum // run.count for task, run in runs.items() if run.count}
