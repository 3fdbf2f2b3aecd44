"""Chunk sizes for claims under limits and for inserts. They bound how long one call occupies a worker or the store."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from itertools import chain
from operator import attrgetter

from rota.model import NewJob
from rota.model.batches import BATCH_PREFIX

MAX_STEPS = 8
"""Maximum number of passes in one claim under limits. A pass either claims jobs or rechecks the partitions of limits."""
MAX_RECHECKS = 3
"""Maximum number of those passes that recheck partitions. A recheck requeues held jobs if the partition has capacity."""
CANDIDATE_BATCH = 200
"""Candidates examined together if the first batch did not fill the slots."""
REQUEUE_FACTOR = 8
"""If other partitions blocked the jobs that a partition requeued, it requeues this many times more jobs next time."""


BASIC_FIELDS = ("id", "task", "queue", "args", "priority", "run_at", "delay", "max_attempts")
"""The fields of `NewJob` that every insert stores."""
MAX_JOBS = 2_000
"""Maximum number of jobs in one insert request."""

MAX_CHARACTERS = 8 * 1024 * 1024
"""Approximate maximum number of characters of arguments in one insert request."""


def first_batch(slots: int, starts: int, held_per_job: int) -> int:
    """Return how many candidates a claim examines first. Each candidate costs a lock and a call of its key functions.

    The arguments are the fields of `ClaimRequest`. For each slot, the claim expects to hold or prefetch `held_per_job` jobs.

    >>> first_batch(5, starts=0, held_per_job=0), first_batch(5, starts=0, held_per_job=9)
    (5, 50)
    """
    return max(slots, min(max(slots, starts) * (1 + held_per_job), CANDIDATE_BATCH))


class Peekable:
    """An iterator of jobs with one job of lookahead."""

    def __init__(self, jobs: Iterable[NewJob]) -> None:
        self.rest: Iterator[NewJob] = iter(jobs)
        """The jobs after `head`."""
        self.head = next(self.rest, None)
        """The next job; `None` at the end."""

    def chunk(self, max_jobs: int = MAX_JOBS) -> list[NewJob]:
        """Take the next jobs, up to `max_jobs` and `MAX_CHARACTERS`."""
        chunk: list[NewJob] = []
        characters = 0
        while (job := self.head) is not None and len(chunk) < max_jobs:
            characters += len(job.args)
            if chunk and characters > MAX_CHARACTERS:
                break
            chunk.append(job)
            self.head = next(self.rest, None)
        return chunk


def chunked(jobs: Iterable[NewJob], max_jobs: int = MAX_JOBS) -> Iterator[list[NewJob]]:
    """Split jobs into chunks, as `Peekable.chunk` does."""
    remaining = Peekable(jobs)
    while remaining.head is not None:
        yield remaining.chunk(max_jobs)


def peek(jobs: Iterable[NewJob]) -> tuple[NewJob | None, Iterable[NewJob]]:
    """Return the first job, if any, and all the jobs. A list stays a list."""
    if isinstance(jobs, list):
        return (jobs[0] if jobs else None), jobs
    rest = iter(jobs)
    first = next(rest, None)
    if first is None:
        return None, rest
    return first, chain([first], rest)


def has_only(*fields: str) -> Callable[[NewJob], bool]:
    """Return a test of whether a job can take a fast path that stores only these fields.

    A job passes if all its other fields have their defaults. A job that uses a new field of `NewJob` therefore takes the
    general path until a fast path lists that field. The item of a batch never passes.
    """
    others = attrgetter(*(name for name in NewJob.__struct_fields__ if name not in fields))
    defaults = others(NewJob("", "", "", ""))
    return lambda job: others(job) == defaults and not (job.context and job.context.startswith(BATCH_PREFIX))


_has_no_options = has_only(*BASIC_FIELDS, "key", "key_waiting", "context")


def has_options(job: NewJob) -> bool:
    """Return whether the job is the item of a batch, or sets a field that the fastest inserts do not store.

    Those inserts store only `BASIC_FIELDS`, a unique key and a context.
    """
    return not _has_no_options(job)


def is_linked(job: NewJob) -> bool:
    """Return whether the job has parents or a sequence."""
    return bool(job.after) or job.sequence is not None
