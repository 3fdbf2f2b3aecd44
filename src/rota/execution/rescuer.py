"""Rescues the jobs of dead workers, but not of workers that an outage of the store kept from renewing their lease."""

from __future__ import annotations

from collections.abc import Callable

from rota._utils.clock import Micros
from rota.model import Filter, RescueResult, State, WorkerRow
from rota.rules.workers import leases
from rota.stores.base import Store


class Rescuer:
    """Watches the other workers' leases by the rules of `rota.rules.workers.leases`. Only one thread may use it.

    A `short_lived` process waits for the rescue before it exits, so it gives no grace period to workers without jobs.
    """

    def __init__(self, store: Store, now: Callable[[], Micros | None], short_lived: bool) -> None:
        self._store = store
        self._now = now
        self._short_lived = short_lived
        self._since: dict[str, Micros] = {}
        self._looked_at: Micros = 0
        self._exited: set[str] = set()
        self.waiting = False
        """Whether the last `rescue` was put off, because a worker whose lease has expired may still return."""

    def expire(self, worker: str) -> None:
        """End the lease of a worker whose process has exited. It gets no grace period."""
        self._store.expire(worker, self._now())
        self._exited.add(worker)

    def rescue(self, own_id: str, limit: int) -> RescueResult:
        """Rescue up to `limit` jobs. `next_in` is the time until the next call is due.

        Call it right after worker `own_id` has joined or sent a heartbeat. That write shows that the store was available, and
        its time is the one at which leases are judged, so a call that hangs through an outage takes no other worker's jobs.
        """
        self.waiting = False
        if (now := self._now()) is not None:  # a test's clock stands still, so no grace period would end
            self._exited.clear()
            return self._store.rescue(limit, now)
        workers = {worker.id: worker for worker in self._store.workers()}
        if (own := workers.pop(own_id, None)) is None:
            return RescueResult([], None)
        now = own.lease_until - own.lease
        self._exited &= {worker.claims_as for worker in workers.values()}
        others = [worker for worker in workers.values() if worker.claims_as not in self._exited]
        self._since, self._looked_at = leases.overdue_since(others, self._since, self._looked_at, now), now
        next_in = leases.next_look(others, self._since, now)
        self.waiting = any(map(self._worth_waiting_for, leases.in_grace(others, self._since, now)))
        if self.waiting:
            return RescueResult([], next_in)
        rescued = self._store.rescue(limit, now)
        return RescueResult(rescued.lost, min((each for each in (next_in, rescued.next_in) if each is not None), default=None))

    def _worth_waiting_for(self, worker: WorkerRow) -> bool:
        return not self._short_lived or bool(self._store.find(Filter((State.RUNNING,), worker=worker.claims_as), 1))
