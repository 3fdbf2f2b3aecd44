"""Reads the failed jobs in Redis, and the jobs that wait for a retry.

Retrying jobs have no index of their own, so a search for them examines a bounded number of waiting jobs.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, islice

from msgspec import msgpack

from rota._utils.clock import Micros
from rota.model import State
from rota.model.queries import MAX_ERROR_LENGTH, FailedJob, Partial
from rota.stores.partitions import MAX_SAMPLED
from rota.stores.redis.client import MAX_PER_SCRIPT, Client, batched
from rota.stores.redis.feature import RedisFeature
from rota.stores.redis.records import canonical_id
from rota.stores.redis.search import stats
from rota.stores.redis.search.reads import held_pages, index_pages

_MAX_EXAMINED = 50_000
"""`_retrying_of` examines at most this many scheduled jobs, and at most this many queued or held jobs."""
_MAX_BYTES = 4 * MAX_ERROR_LENGTH
"""How many bytes of a reason the scripts return. A character has up to four bytes."""

_reply = msgpack.Decoder(tuple[int, list[tuple[str, str, str, Micros, str, str]]]).decode


class RedisFailures(RedisFeature):
    def failures(self, limit: int) -> list[FailedJob]:
        """Return the latest `limit` failed jobs."""
        client = self._ready()
        found: dict[str, FailedJob] = {}  # by id, because a new failure shifts the pages, so that a job may be read twice
        for offset in range(0, limit, MAX_PER_SCRIPT):
            step = min(limit - offset, MAX_PER_SCRIPT)
            examined, jobs = _read(client, "failures", offset, step, _MAX_BYTES)
            found |= {job.id: job for job in jobs}
            if examined < step:
                break
        return list(found.values())

    def retrying(self, limit: int) -> list[FailedJob]:
        """Return up to `limit` retrying jobs. The result is a `Partial` if some waiting jobs were not examined."""
        return self._retrying_within(limit, waitlists=max(limit, MAX_PER_SCRIPT))

    def sample_retrying(self, limit: int) -> list[FailedJob]:
        return self._retrying_within(limit, waitlists=MAX_SAMPLED)

    def _retrying_within(self, limit: int, waitlists: int) -> list[FailedJob]:
        """Each key of a limit has held waitlists of its own, so there may be very many. Read at most this number."""
        client = self._ready()
        names = stats.names(client, "held", waitlists + 1)
        due = chain(index_pages(client, [State.QUEUED], None), held_pages(client, names))
        jobs, is_whole = _retrying(client, max(limit, MAX_PER_SCRIPT), due)
        is_whole = is_whole and len(names) <= waitlists
        return jobs[:limit] if is_whole else Partial(jobs[:limit])

    def failures_of(self, tasks: Sequence[str], queue: str | None, each: int, *, retrying: bool = False) -> list[FailedJob]:
        """Return the latest `each` failed jobs of every task. Each page asks only for the tasks that still have too few."""
        client = self._ready()
        if retrying:
            return _retrying_of(client, tasks, queue, each)
        found: dict[str, FailedJob] = {}
        counts: Counter[str] = Counter()
        offset = 0
        while wanted := {task: True for task in tasks if counts[task] < each}:
            examined, jobs = _read(client, "failures", offset, MAX_PER_SCRIPT, _MAX_BYTES, wanted, queue)
            new_jobs = (job for job in jobs if job.id not in found)
            found |= {job.id: job for job in _within(new_jobs, counts, each)}
            if examined != MAX_PER_SCRIPT:
                break
            offset += examined
        return list(found.values())


def _retrying_of(client: Client, tasks: Sequence[str], queue: str | None, each: int) -> list[FailedJob]:
    """Return up to `each` retrying jobs of every task. The result is a `Partial` if some waiting jobs were not examined."""
    # The script must test the queue too, because the index of scheduled jobs covers all queues.
    selection = (dict.fromkeys(tasks, True), queue)
    jobs, is_whole = _retrying(client, _MAX_EXAMINED, index_pages(client, [State.QUEUED, State.HELD], queue), *selection)
    kept = list(_within(jobs, Counter(), each))
    return kept if is_whole else Partial(kept)


def _retrying(client: Client, most: int, due: Iterable[list[str]], *selection: object) -> tuple[list[FailedJob], bool]:
    """Return the retrying jobs, and whether every waiting job was examined.

    This examines the first `most` scheduled jobs of all queues, and the first `most` of `due`, which has pages of the ids of
    queued and held jobs. `selection` restricts which of those jobs are returned. It is either empty, or the arguments `tasks`
    and `queue` of `retrying.lua`.
    """
    ids: set[str] = set()
    is_whole = True
    for pages in (index_pages(client, [State.SCHEDULED], None), due):
        first_ids = list(islice(chain.from_iterable(pages), most + 1))
        ids.update(first_ids[:most])
        if len(first_ids) > most:
            is_whole = False
    jobs: list[FailedJob] = []
    for batch in batched(sorted(ids, reverse=True)):
        _, found = _read(client, "retrying", batch, _MAX_BYTES, *selection)
        jobs += found
    return jobs, is_whole


def _within(jobs: Iterable[FailedJob], counts: Counter[str], each: int) -> Iterator[FailedJob]:
    """Yield up to `each` jobs per task. `counts` has the jobs seen so far, and is updated."""
    for job in jobs:
        counts[job.task] += 1
        if counts[job.task] <= each:
            yield job


def _read(client: Client, script_name: str, *arguments: object) -> tuple[int, list[FailedJob]]:
    """Run `failures.lua` or `retrying.lua`, and return the number of ids that it examined and the jobs that it selected."""
    examined, rows = _reply(client.run(script_name, *arguments))
    return examined, [
        FailedJob(canonical_id(id), task, queue, at, kind, error[:MAX_ERROR_LENGTH])
        for id, task, queue, at, kind, error in rows
    ]
