"""When a debounced job is due."""

from __future__ import annotations

from rota._utils.clock import Micros


def debounced_due(due: Micros, wanted: Micros, max_due: Micros | None, now: Micros) -> Micros:
    """Return the new due time of a waiting job, when another call asks for `wanted`. `prelude/new_jobs.lua` does the same.

    A job that is due before and after the call keeps its position in the queue.

    >>> debounced_due(10, 15, None, 5), debounced_due(10, 15, 12, 5), debounced_due(10, 20, None, 20)
    (15, 12, 10)
    """
    capped = wanted if max_due is None else min(wanted, max_due)
    return capped if capped > now else min(capped, due)
