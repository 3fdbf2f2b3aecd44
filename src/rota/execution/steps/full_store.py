"""Decides when a gather tries again after a full store has refused its jobs.

At first the gather waits in its slot, because the store may be full only for a moment. Then all gathers of the process
suspend their jobs, so that the slots go to the jobs that can free memory.
"""

from __future__ import annotations

from typing import NamedTuple
from weakref import WeakKeyDictionary

_IN_SLOT_SECONDS = 5.0
_MIN_DELAY = 1.0
_MAX_DELAY = 60.0


class _Refusals(NamedTuple):
    first_at: float
    last_at: float


_refusals: WeakKeyDictionary[object, _Refusals] = WeakKeyDictionary()
"""By the app's client, the times of the first and the last refusal in the current series."""


def note_refusal(client: object, now: float) -> float | None:
    """Return the seconds for which to suspend the job, or `None` if it tries again in its slot. `now` is from `monotonic`."""
    earlier = _refusals.get(client)
    first_at = now
    # A gap of twice the longest delay begins a new series of refusals.
    if earlier is not None and now - earlier.last_at < 2 * _MAX_DELAY:
        first_at = earlier.first_at
    _refusals[client] = _Refusals(first_at, now)
    full_for = now - first_at
    if full_for < _IN_SLOT_SECONDS:
        return None
    # The delay grows with the time for which the store has been full, because the record of each run takes memory too.
    return min(max(full_for / 4, _MIN_DELAY), _MAX_DELAY)


def note_success(client: object) -> None:
    _refusals.pop(client, None)
