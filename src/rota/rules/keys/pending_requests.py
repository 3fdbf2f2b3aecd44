"""Recognizes the jobs of an `Idempotency-Key` that the HTTP API has yet to confirm; see `rota.http.earlier_requests`."""

from __future__ import annotations

from rota._utils.clock import SECOND, Micros
from rota.model import JobRow, State

KEY_PREFIX = "rota.request:"
"""The start of the unique keys that it gave to such jobs."""
PENDING: Micros = 7_258_118_400 * SECOND + 1
"""The due time of an unconfirmed job, in the year 2200."""


def is_pending(row: JobRow) -> bool:
    return row.state is State.SCHEDULED and row.due == PENDING and row.claim == 0 and (row.key or "").startswith(KEY_PREFIX)
