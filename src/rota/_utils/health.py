"""The health of a worker process, shared by the worker and its supervisor."""

from __future__ import annotations

from msgspec import Struct

STALL_TOLERANCE = 120.0
"""Seconds without progress after which a thread counts as hung, at the least."""


class Health(Struct, frozen=True):
    """What a worker or supervisor reports to probes."""

    live: bool = True
    """False if only a restart can help."""
    problem: str | None = None
    """Why it is not ready to run jobs, or `None` if it is."""
