"""When the outcome of a timed-out job waits for code that cannot be stopped, and for how long."""

from __future__ import annotations

from rota._utils.clock import SECOND, Micros
from rota.model import Claimed

_MIN_DELAY_LIMIT: Micros = 60 * SECOND


def is_ordered(job: Claimed) -> bool:
    """Return whether later jobs must run after this one, as in a sequence or a debounce."""
    return job.sequence is not None or job.debounce_key is not None


def delay_limit(timeout: Micros) -> Micros:
    """Return how long the outcome of an ordered job waits after this timeout has passed.

    A thread that never ends must not stop its sequence or its debounce for good.
    """
    return max(timeout, _MIN_DELAY_LIMIT)
