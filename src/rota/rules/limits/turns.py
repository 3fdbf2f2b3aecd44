"""Taking turns: the order of waiting jobs between fairness keys, and between queues that have weights.

Priority always decides first. A *band* is the jobs of one queue and priority. Redis applies `by_key` on the server.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import groupby, zip_longest
from typing import NamedTuple, Protocol, TypeVar

from rota._utils.clock import Micros


class Entry(NamedTuple):
    """A waiting job of a band. Jobs without a fairness key share the empty key."""

    key: str
    due: Micros
    id: str


class Queued(Protocol):
    @property
    def queue(self) -> str: ...
    @property
    def priority(self) -> int: ...


Job = TypeVar("Job", bound=Queued)
QueueTurn = tuple[str, int]
"""The queue whose turn it is, and how many jobs it has had in that turn."""


def by_key(entries: Iterable[Entry], last: str | None, rounds: int | None = None) -> list[str]:
    """Return the ids of a band's jobs, one per key and round, oldest first within a key.

    Keys follow in ascending order after `last`, which had the last turn. Without one, the oldest job's key begins.

    >>> by_key([Entry("a", 1, "a1"), Entry("a", 2, "a2"), Entry("b", 3, "b1"), Entry("", 4, "none")], last="a")
    ['b1', 'none', 'a1', 'a2']
    """
    ordered = sorted(set(entries))
    lanes = {key: [entry.id for entry in lane][:rounds] for key, lane in groupby(ordered, lambda entry: entry.key)}
    if last is None and ordered:
        first = min(ordered, key=lambda entry: (entry.due, entry.id)).key
        keys = sorted(lanes, key=lambda key: key < first)
    else:
        keys = sorted(lanes, key=lambda key: key <= (last or ""))
    return [id for turns in zip_longest(*(lanes[key] for key in keys)) for id in turns if id is not None]


def by_weight(jobs: Iterable[Job], weights: Mapping[str, int], turn: QueueTurn | None) -> Iterator[Job]:
    """Yield the jobs by priority. Within one, queues take turns in the order of their names, `weights[queue]` jobs each.

    The jobs of a queue keep their order. A queue without a weight has 1.
    """
    for _, level in groupby(sorted(jobs, key=lambda job: -job.priority), lambda job: job.priority):
        waiting: dict[str, deque[Job]] = {}
        for job in level:
            waiting.setdefault(job.queue, deque()).append(job)
        current, taken = turn or ("", 0)
        queues = deque(sorted(waiting, key=lambda queue: (queue < current, queue)))
        while queues:
            queue = queues.popleft()
            for _ in range(min(weights.get(queue, 1) - (taken if queue == current else 0), len(waiting[queue]))):
                yield waiting[queue].popleft()
            taken = 0
            if waiting[queue]:
                queues.append(queue)


def turn_after(turn: QueueTurn | None, claimed: Sequence[Queued], weights: Mapping[str, int]) -> QueueTurn | None:
    """Return whose turn it is once these jobs have been claimed, in this order."""
    for job in claimed:
        continues = turn is not None and turn[0] == job.queue and turn[1] < weights.get(job.queue, 1)
        turn = (job.queue, turn[1] + 1 if turn and continues else 1)
    return turn
