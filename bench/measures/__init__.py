"""What can be measured, in the order in which it is."""

from __future__ import annotations

from bench.measures import (
    batches,
    capacity,
    claims,
    clients,
    cold,
    delivery,
    django,
    enqueue,
    enqueue_floor,
    fair,
    fastest,
    fleet,
    floor,
    footprint,
    heavy,
    herd,
    http,
    idle,
    imports,
    kill,
    latency,
    limits,
    million,
    pools,
    prune,
    queues,
    reads,
    scaling,
    schedules,
    shards,
    signals,
    steady,
    steps,
    throughput,
    transactions,
    typical,
    workflows,
)
from bench.session import Measure

MEASURES: tuple[Measure, ...] = (
    fastest.MEASURE,
    *throughput.MEASURES,
    *enqueue.MEASURES,
    enqueue_floor.MEASURE,
    http.MEASURE,
    latency.MEASURE,
    *steady.MEASURES,
    typical.MEASURE,
    *kill.MEASURES,
    *pools.MEASURES,
    *workflows.MEASURES,
    *delivery.MEASURES,
    queues.MEASURE,
    fair.MEASURE,
    batches.MEASURE,
    transactions.MEASURE,
    herd.MEASURE,
    *fleet.MEASURES,
    heavy.MEASURE,
    prune.MEASURE,
    schedules.MEASURE,
    signals.MEASURE,
    million.MEASURE,
    steps.MEASURE,
    *capacity.MEASURES,
    shards.MEASURE,
    django.MEASURE,
    *scaling.MEASURES,
    floor.MEASURE,
    *limits.MEASURES,
    clients.MEASURE,
    cold.MEASURE,
    imports.MEASURE,
    idle.MEASURE,
    *footprint.MEASURES,
    claims.MEASURE,
    reads.MEASURE,
)

NAMES = tuple(dict.fromkeys(measure.name for measure in MEASURES))
DEFAULT = ("throughput", "celery", "rate", "concurrency", "queues", "fair", "herd", "heavy", "prune")
"""What `make bench` measures, in about ten minutes."""
FOR_DEVELOPERS = (
    *("queues", "herd", "heavy", "prune", "backlog", "fan-in", "bulk", "clients"),
    *("scaling", "floor", "limits", "claims", "reads"),
)
"""The measures whose figures are only printed."""
PUBLISHED = tuple(name for name in NAMES if name not in FOR_DEVELOPERS)
