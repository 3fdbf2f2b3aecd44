"""Detection of the optional features of a store."""

from __future__ import annotations

from enum import Enum, unique


@unique
class Feature(Enum):
    """An optional feature of a store. The value names the methods by which `supports` recognises it.

    The list is closed: a newer method of `ExtendedStore` needs no entry.
    """

    LIMITS = ("admit", "adopt")
    """Enforcing concurrency and rate limits."""
    RESERVED_STARTS = ("reserve_starts",)
    """Reserving start times under rate limits, so that round trips delay no start."""
    LIMIT_STATUS = ("rooms",)
    """Listing limit partitions with their running and held jobs."""
    TRANSACTIONAL_ENQUEUE = ("dialect",)
    """Running queries on the caller's connection. `dialect` may still raise `NotSupported` with a reason of its own."""
    TRANSACTIONAL_COMPLETION = ("finish_after",)
    """Recording attempts that completed their job in their own transaction."""
    TRANSFER = ("dump",)
    """Transferring all jobs to or from another store."""
    TRANSFER_LOCK = ("sealed",)
    """Reporting the lock that a transfer holds."""
    HISTORY = ("read_history", "put_history", "swap_history", "load_history")
    """Keeping the history of outcomes, run times, wait times and queue depth."""
    FAST_COUNTS = ("unfinished_counts", "finished_counts")
    """Counting jobs without reading every finished one."""
    SCAN = ("scan", "error_types", "failures")
    """Searching jobs and grouping failures in bounded steps."""
    LIMIT_JOBS = ("permit_holders", "held_jobs")
    """Listing the jobs that hold a limit's permits, and the jobs that it holds."""
    GATES = ("require",)
    """Shutting out the workers that are too old for a feature, when it is first used."""
    EXPIRY = ("cancel_expired", "require")
    """Honouring `NewJob.expires` and `NewJob.expires_at`."""
    DEBOUNCE = ("debounce",)
    """Honouring `NewJob.replace` and `NewJob.max_delay`."""
    ROLLING_DEPLOYS = ("retire",)
    """Honouring `ClaimRequest.skip_tasks`, and recording that a worker has stopped claiming."""
    WORKFLOWS = ("links", "steps", "followers", "waiting", "save_step")
    """Dependencies between jobs, steps and sequences."""


def supports(store: object, feature: Feature) -> bool:
    """Return whether the store has the methods of this feature. Does no I/O.

    A third-party store that lacks them keeps working without the feature.

    >>> from rota.stores import open_store
    >>> supports(open_store("memory://"), Feature.LIMITS), supports(object(), Feature.LIMITS)
    (True, False)
    """
    return all(callable(getattr(store, method, None)) for method in feature.value)
