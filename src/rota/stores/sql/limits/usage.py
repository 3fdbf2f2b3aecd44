"""Locks limit partitions for a claim and reads their usage.

A stored permit may belong to a job that has ended, so the exact usage takes a count of the running jobs. A partition's jobs are
counted only if its stored permits exceed a threshold, which the caller of the query chooses.

An adopted job is a running job whose worker does not know one of its limits. Its permit was stored after it had started.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from msgspec import Struct

from rota._utils.clock import SECOND, Micros
from rota.model import ClaimRequest, Reserved
from rota.rules.limits import admission
from rota.rules.limits.admission import Usage, count_threshold, size_of
from rota.rules.limits.partitions import Partition
from rota.rules.limits.sizes import Size, read_override
from rota.stores.base import Limits
from rota.stores.base.dialect import QueryCall, Row
from rota.stores.sql.database import Send
from rota.stores.sql.rows import as_json

RECHECK_INTERVAL: Micros = 60 * SECOND
"""The longest time between two rechecks of a partition that holds jobs, unless it is paused."""

_ADOPTED_RECHECK_INTERVAL: Micros = SECOND // 20
"""The time between rechecks of a partition in which an adopted job runs. That job's worker does not report when it ends."""

PARTITION_BATCH = 100
"""Maximum number of partitions that one transaction rechecks."""

_ALWAYS_COUNT = -1
"""A threshold below any number of permits, so that the running jobs are always counted."""


class AdmissionContext(Struct, frozen=True):
    """The values that all transactions of one `admit` call share."""

    request: ClaimRequest
    limits: Limits
    names: Sequence[str]
    """The names of the limits that the worker knows."""
    now: Micros | None

    def sizes(self, overrides: Iterable[Row]) -> Mapping[str, Size]:
        return self.limits.sizes({name: read_override(size, burst) for name, size, burst in overrides})

    @property
    def any_partition_due(self) -> QueryCall:
        return "any_partition_due", {"names": self.names, "worker": self.request.worker, "now": self.now}

    @property
    def lock_due_partitions(self) -> QueryCall:
        return "due_partitions", {
            "names": self.names,
            "worker": self.request.worker,
            "limit": PARTITION_BATCH,
            "now": self.now,
        }

    @property
    def next_available(self) -> QueryCall:
        return "next_available", {"names": self.names, "now": self.now}


class PartitionState(Struct, frozen=True):
    """The state of a locked partition."""

    usage: Usage
    opens_at: Micros | None
    adopted: bool
    """Whether an adopted job is among the running jobs that were counted."""

    def available_at(self, size: Size | None, usage: Usage, now: Micros) -> Micros | None:
        """Return when the partition next has capacity at this usage.

        Returns `None` if a running job must end first. That job's worker reports the end, so no timer is needed.
        """
        at = now if size is None else admission.opens_at(size, usage, now)
        return now + _ADOPTED_RECHECK_INTERVAL if at is None and self.adopted else at

    def dormant_until(self, now: Micros) -> Micros | None:
        """Return the next recheck of a partition whose pause outlasts the usual interval, or else `None`.

        Such a partition needs neither rechecks nor an `opens_at` until its pause is about to end. There may be very many.
        """
        at = (self.usage.paused_until or 0) - RECHECK_INTERVAL
        return at if at > now else None


class PartitionUpdate(Struct, frozen=True, array_like=True, kw_only=True):
    """An entry of the query `update_partitions`, which reads the fields in this order."""

    name: str
    key: str
    started_at: Micros | None = None
    keep_until: Micros | None = None
    opens_at: Micros | None
    recheck_at: Micros | None
    used: float | None = None
    wanted: int | None
    unit_span: float | None = None


class LockedPartitions(Struct, frozen=True):
    """Locked partitions, and the time after the locks were taken."""

    states: Mapping[Partition, PartitionState]
    stale_permits: Sequence[str]
    """The ids of the permit rows whose jobs have all ended, as one JSON array for each partition in which some were found."""
    now: Micros

    @property
    def usage(self) -> Mapping[Partition, Usage]:
        return {partition: state.usage for partition, state in self.states.items()}

    def reserved(self, starts: Mapping[str, Micros], sizes: Mapping[str, Size]) -> Reserved:
        key_sizes = {partition: state.usage.key_size for partition, state in self.states.items()}
        key_intervals = admission.key_intervals(sizes, key_sizes)
        return Reserved(starts, self.now, admission.intervals(sizes), key_intervals, admission.buckets(sizes, key_sizes))


def lock_partitions(
    context: AdmissionContext, involved: Iterable[Partition], job_count: int, send: Send
) -> tuple[Mapping[str, Size], LockedPartitions]:
    """Lock the partitions in sorted order, and only then read their sizes, their usage and the time.

    The running jobs are not counted in a partition that certainly has capacity for `job_count` more jobs. The thresholds for
    the first read of the usage assume the declared sizes. The usage is read again if an override or a key's own size turns out
    to require a lower threshold.
    """
    if not (partitions := sorted(involved)):
        return {}, LockedPartitions({}, (), 0)
    declared = context.limits.sizes({})
    assumed_thresholds = {partition: count_threshold(job_count, declared.get(partition.limit)) for partition in partitions}
    _, overrides, found = send(
        [
            ("lock_partitions", {"partitions": partitions_json(partitions)}),
            ("overrides", {}),
            usage_call(assumed_thresholds, context.now),
        ]
    )
    sizes = context.sizes(overrides)
    locked = parse_usage(found)
    thresholds = {each: count_threshold(job_count, size_of(each, sizes, state.usage)) for each, state in locked.states.items()}
    if any(threshold < assumed_thresholds[partition] for partition, threshold in thresholds.items()):
        locked = parse_usage(*send([usage_call(thresholds, context.now)]))
    return sizes, locked


def count_usage_call(partitions: Iterable[Partition], now: Micros | None) -> QueryCall:
    """Return the query that reads the exact usage of partitions that are already locked."""
    return usage_call(dict.fromkeys(partitions, _ALWAYS_COUNT), now)


def usage_call(thresholds: Mapping[Partition, int], now: Micros | None) -> QueryCall:
    """Return the query that reads usage. A partition's running jobs are counted if its permits exceed its threshold."""
    return "partition_usage", {
        "partitions": as_json([(partition.limit, partition.key, threshold) for partition, threshold in thresholds.items()]),
        "now": now,
    }


def parse_usage(rows: Sequence[Row]) -> LockedPartitions:
    """Parse the rows of `usage_call`."""
    states = {}
    stale_permits = []
    times = []
    for row in rows:
        name, key, started_at, closed_until, opens_at, recheck_at, taken, running, stale, now, adopted, *rest = row
        used, wanted, paused_until, size, burst, unit_span = rest
        if running is None:  # the running jobs were not counted, so assume that all `taken` permits belong to running jobs
            running = taken
        key_size = size and read_override(size, burst)
        usage = Usage(running, started_at, closed_until, used, wanted, key_size, recheck_at, paused_until, unit_span)
        states[Partition(name, key)] = PartitionState(usage, opens_at, bool(adopted))
        if stale is not None and stale != "[]":
            stale_permits.append(stale)
        times.append(now)
    return LockedPartitions(states, stale_permits, max(times, default=0))


def partitions_json(partitions: Iterable[Partition]) -> str:
    """Encode partitions as a query parameter."""
    return as_json([(partition.limit, partition.key) for partition in partitions])
