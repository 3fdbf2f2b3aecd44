"""The operations of `RedisStore` for finding and counting jobs."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from msgspec import msgpack

from rota._utils.clock import Micros
from rota.model import FINAL, Count, Filter, JobRow, State, Throughput, Unfinished
from rota.model.context_facts import OWNER
from rota.model.queries import ScanStep, TextFilter, UnfinishedCount
from rota.stores.partitions import MAX_SAMPLED
from rota.stores.redis.client import MAX_PER_SCRIPT, Client, batched
from rota.stores.redis.limits.waits import has_pauses, queued_waits, sample_held_counts
from rota.stores.redis.records import canonical_id, compact_id
from rota.stores.redis.search import find, reads, stats
from rota.stores.redis.search.failing import RedisFailures
from rota.stores.redis.search.stats import Group, RunningGroup, counters, first_dues, running, with_oldest
from rota.stores.shared.counts import with_limit_waits

_failure_times = msgpack.Decoder(list[tuple[str, int]]).decode
_error_types = msgpack.Decoder(list[tuple[str, str]]).decode

_MAX_COUNTED = 10 * MAX_PER_SCRIPT
"""Maximum number of jobs examined for the oldest due times, and again for the overdue counts."""
_overdue = msgpack.Decoder(tuple[int, list[tuple[str, str, int]]]).decode


class RedisSearch(RedisFailures):
    def find(self, which: Filter, limit: int, before: str | None = None) -> list[JobRow]:
        return find.find(self._ready(), which, limit, before)

    def counts(self) -> list[Count]:
        """`Store.counts`.

        The numbers come from counters. For unfinished jobs `oldest` is exact, unless 100,000 other jobs in the same index
        are due earlier. For finished jobs it is approximately the finish time of the oldest one still stored.
        """
        client = self._ready()
        return with_oldest(client, *counters(client))

    def unfinished(self) -> list[Unfinished]:
        """Due times are as accurate as in `counts`."""
        client = self._ready()
        stored, now = counters(client)
        waiting: dict[Group, int] = {}
        for (queue, _, state), number in stored.items():
            if state not in FINAL and state is not State.RUNNING:
                # The empty task stands for all tasks of the queue.
                group = Group(queue, "", state)
                waiting[group] = waiting.get(group, 0) + number
        dues = first_dues(client, waiting, now, by_task=False)
        rows = [Unfinished(group.queue, group.state, None, number, dues.get(group, now)) for group, number in waiting.items()]
        by_queue_and_worker: dict[tuple[str, str], list[RunningGroup]] = {}
        for each in running(client):
            by_queue_and_worker.setdefault((each.queue, each.worker), []).append(each)
        for (queue, worker), busy in by_queue_and_worker.items():
            jobs = sum(each.jobs for each in busy)
            oldest = min(each.oldest for each in busy)
            rows.append(Unfinished(queue, State.RUNNING, worker, jobs, oldest))
        return rows

    def flow(self, span: Micros, now: Micros | None = None) -> list[Throughput]:
        return stats.throughput(self._ready(), span, now)

    def latest(self, state: State, limit: int) -> list[JobRow]:
        return find.latest(self._ready(), state, limit)

    def unfinished_counts(self, now: Micros | None = None) -> list[UnfinishedCount]:
        client = self._ready()
        stored, now = counters(client, now)
        return _unfinished_counts(client, {group: jobs for group, jobs in stored.items() if group.state not in FINAL}, now)

    def sample_counts(self, now: Micros | None = None) -> list[UnfinishedCount] | None:
        client = self._ready()
        if stats.count_names(client, "held") <= MAX_SAMPLED:
            return None
        stored, now = counters(client, now)
        held = {group: jobs for group, jobs in stored.items() if group.state is State.HELD}
        others = {group: jobs for group, jobs in stored.items() if group.state not in FINAL and group not in held}
        waits = queued_waits(client, now) if has_pauses(client) else []
        counts = with_limit_waits(_unfinished_counts(client, others, now), waits)
        return counts + sample_held_counts(client, held, MAX_SAMPLED // 2, now)

    def finished_counts(self) -> list[Count]:
        client = self._ready()
        stored, now = counters(client)
        return with_oldest(client, {group: jobs for group, jobs in stored.items() if group.state in FINAL}, now)

    def scan(self, which: Filter, before: str | None = None) -> Iterator[tuple[str, bool]]:
        return self.scan_from(which, before)

    def scan_from(
        self, which: Filter, start: str | None, *, oldest_first: bool = False, attempted: bool = False
    ) -> Iterator[tuple[str, bool]]:
        steps = reads.scan(self._ready(), which, start and compact_id(start), oldest_first, attempted)
        return ((canonical_id(id), id in matching) for ids, matching in steps for id in ids)

    def scan_text(
        self, which: Filter, text: TextFilter, start: str | None, *, oldest_first: bool = False, attempted: bool = False
    ) -> Iterator[ScanStep]:
        return reads.scan_text(self._ready(), which, text, start and compact_id(start), oldest_first, attempted)

    def scan_owned(self, which: Filter, owner: str, before: str | None) -> Iterator[ScanStep]:
        """Search the text of the jobs for this owner, because there is no index of owners."""
        member = OWNER.add(None, owner)[1:-1]  # the owner's entry in a context, without the braces of the JSON object
        # One pattern, in which each character stands only for itself.
        return self.scan_text(which, TextFilter((tuple(member),), keeps_escaped=False), before)

    def scan_scheduled(self, which: Filter, after: tuple[Micros, str] | None) -> Iterator[tuple[Micros, str, bool]]:
        return reads.scan_scheduled(self._ready(), which, after)

    def failure_times(self, ids: Sequence[str]) -> dict[str, Micros]:
        client = self._ready()
        replies = (client.run("failure_times", batch) for batch in batched(map(compact_id, ids)))
        return {canonical_id(id): at for reply in replies for id, at in _failure_times(reply)}

    def error_types(self, ids: Sequence[str]) -> dict[str, str]:
        client = self._ready()
        replies = (client.run("error_types", batch) for batch in batched(map(compact_id, ids)))
        return {canonical_id(id): kind for reply in replies for id, kind in _error_types(reply)}


def _unfinished_counts(client: Client, groups: Mapping[Group, int], now: Micros) -> list[UnfinishedCount]:
    scheduled = {group: jobs for group, jobs in groups.items() if group.state is State.SCHEDULED}
    overdue = _count_overdue(client, scheduled, now)
    return [
        UnfinishedCount(each.queue, each.task, each.state, each.jobs, each.oldest, overdue[each.queue, each.task, each.state])
        for each in with_oldest(client, groups, now, _MAX_COUNTED)
    ]


def _count_overdue(client: Client, scheduled: Mapping[Group, int], now: Micros) -> Counter[tuple[str, str, State]]:
    """Count the scheduled jobs of each group that are due.

    At most `_MAX_COUNTED` due jobs are examined. The remaining due jobs are divided among the groups, in proportion to each
    group's number of unexamined jobs.
    """
    counted: Counter[tuple[str, str, State]] = Counter()
    total = offset = 0
    # `total` is the number of due jobs in all groups. It is unknown until the first call has returned.
    while scheduled and (offset == 0 or offset < min(total, _MAX_COUNTED)):
        total, rows = _overdue(client.run("count_overdue", offset, MAX_PER_SCRIPT, now=now))
        counted.update({(queue, task, State.SCHEDULED): jobs for queue, task, jobs in rows})
        offset += MAX_PER_SCRIPT
    unexamined_due = max(0, total - offset)
    unexamined_scheduled = max(1, sum(scheduled.values()) - offset)
    for group, jobs in scheduled.items():
        unexamined_in_group = max(0, jobs - counted[group])
        estimate = round(unexamined_in_group * unexamined_due / unexamined_scheduled)
        counted[group] = min(jobs, counted[group] + estimate)
    return counted
