"""The client's loop for a conversation, whose job marks each turn. Only the standard library is used."""

from __future__ import annotations

import time
from collections.abc import Callable
from statistics import median

import durable

_LAST_TURNS = 5
_PAUSE = 0.02
"""Seconds in which the job begins its next wait."""


def last_turns(send: Callable[[int], object], turns: int) -> float:
    """Return the median nanoseconds of the last turns, from the call to the job's mark. The job also marks its start."""
    durable.marks(1)
    took = []
    for turn in range(turns):
        time.sleep(_PAUSE)
        start = time.monotonic_ns()
        send(turn)
        took.append(durable.marks(turn + 2)[-1] - start)
    return median(took[-_LAST_TURNS:])
