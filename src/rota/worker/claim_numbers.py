"""The claim numbers that a worker has had, so that no two of its runs share a fencing token."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from itertools import islice

from rota.model import Claimed, Released

REPEATED = Released("the store has lost an earlier claim of this worker", keeps_position=True)
"""The outcome of a claim whose number the worker has had. It uses no attempt, and the next claim has the next number."""

_REMEMBERED = 2_000
"""How many of the latest jobs are remembered besides the held ones, whose writes may still be on their way to the store."""


class ClaimNumbers:
    """Detects repeated claim numbers. Not thread-safe.

    A store that loses its last writes counts a job's claims again from an earlier number.
    """

    def __init__(self, held: Callable[[], Iterable[str]]) -> None:
        """`held` returns the ids of the jobs that have a run in this worker."""
        self._held = held
        self._highest: dict[str, int] = {}
        self._trim_at = 2 * _REMEMBERED

    def repeated(self, claimed: Iterable[Claimed]) -> list[Claimed]:
        """Note these claims, and return those whose number is not above all earlier ones of their job."""
        if len(self._highest) > self._trim_at:
            self._trim()
        highest = self._highest
        repeated = []
        for job in claimed:
            earlier = highest.pop(job.id, 0)
            if job.claim > earlier:
                highest[job.id] = job.claim
            else:
                highest[job.id] = earlier
                repeated.append(job)
        return repeated

    def _trim(self) -> None:
        highest = self._highest
        latest = dict(islice(highest.items(), len(highest) - _REMEMBERED, None))
        self._highest = {id: highest[id] for id in self._held() if id in highest and id not in latest} | latest
        self._trim_at = len(self._highest) + _REMEMBERED
