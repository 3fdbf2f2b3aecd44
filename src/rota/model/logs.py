"""The stored log of a job."""

from __future__ import annotations

from msgspec import Struct

MAX_RUNS = 10
"""A job keeps the logs of this many runs."""


class LogRow(Struct, frozen=True, array_like=True, gc=False):
    """What one run of a job has logged."""

    job: str
    claim: int
    attempt: int
    data: str
    """The lines, in the form of `rota.rules.logs`. It is opaque to stores."""
