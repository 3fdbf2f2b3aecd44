"""The reconciler, which finds out which jobs the store considers claimed by this worker: after a lost reply, and regularly."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import accumulate

from rota._utils import lock_waits
from rota._utils.clock import SECOND, monotonic
from rota.errors import SchemaMismatch
from rota.execution.attempt import Attempt
from rota.model import HeartbeatResult, Report
from rota.stores.base import Store
from rota.tasks.app_protocol import App
from rota.worker.batches import BatchFiller
from rota.worker.dispatch.completer import Completer
from rota.worker.dispatch.transactional import TransactionalCompletions, is_finished
from rota.worker.registration import Registration
from rota.worker.slots import Slots

_RECHECK_DELAY = 5.0
"""Seconds after a lost connection to reconcile again: until then the server may still execute pending requests."""
_LATE_RECHECKS = (10.0, 30.0, 60.0, 120.0, 300.0, 600.0)
"""Seconds between further rechecks. A proxy that stalled may deliver a claim long after the worker gave up on it."""
_ROUTINE_LEASES = 5
"""The most leases between rechecks. A failover behind a pooler, or a dropped delivery, orphans a job without any error."""


class Reconciler:
    """Tracks whether reconciliation is due, and performs it. Used only by the dispatcher thread."""

    def __init__(
        self,
        app: App,
        store: Store,
        slots: Slots,
        registration: Registration,
        completer: Completer,
        transactional: TransactionalCompletions,
        shut_out: Callable[[SchemaMismatch], None],
        batches: BatchFiller,
    ) -> None:
        self._app = app
        self._store = store
        self._slots = slots
        self._registration = registration
        self._completer = completer
        self._transactional = transactional
        self._shut_out = shut_out
        self._batches = batches
        self.needed = False
        """Whether the store may have assigned jobs to this worker that the worker never received."""
        self.again_at: float | None = None
        """When to reconcile again, from `monotonic`. `None` if no lost request can still be running."""
        self._late: list[float] = []
        """When to schedule each further recheck."""
        self._routine_interval = _ROUTINE_LEASES * registration.row.lease / SECOND
        self._routine_at = monotonic() + self._routine_interval
        """When to schedule a recheck if nothing else has."""

    @property
    def active(self) -> bool:
        """Whether reconciliation is due now or later. A job that the store delivers meanwhile would look orphaned."""
        return self.needed or self.again_at is not None

    @property
    def next_at(self) -> float:
        """When `update` is next due, from `monotonic`."""
        return self._routine_at if self.again_at is None else self.again_at

    def begin(self) -> None:
        """Record a lost connection. Its pending requests may have run, may have failed or may still run."""
        self.needed = True
        self.again_at = monotonic() + _RECHECK_DELAY
        self._late = [self.again_at + delay for delay in accumulate(_LATE_RECHECKS)]

    def update(self) -> None:
        """Mark reconciliation as needed if the recheck is due."""
        if self._batches.lost_reply:
            self._batches.lost_reply = False
            self.begin()
        now = monotonic()
        if self.again_at is not None:
            if now >= self.again_at:
                self.needed = True
                self.again_at = None
                self._routine_at = now + self._routine_interval
        elif self._late and now >= self._late[0]:
            del self._late[0]
            self.again_at = now + _RECHECK_DELAY  # meanwhile deliveries stop: see `active`
        elif now >= self._routine_at:
            self.again_at = now + _RECHECK_DELAY

    def reconcile(self) -> None:
        """Make the store and this worker agree on which jobs the worker holds."""
        worker = self._registration.id
        with lock_waits.holding(self._batches.claiming):
            attempts = [attempt for attempt in self._slots.unrecorded() if attempt.worker == worker]
            ended = [attempt for attempt, _ in self._completer.pending.get(worker, ())]
            before = monotonic()
            known = self._compare(worker, attempts, [*ended, *self._transactional.attempts, *self._slots.still_claimed])
        if known:
            self._registration.renewed_at = before
        else:
            self._registration.needs_rejoin = True

    def _compare(self, worker: str, unrecorded: Sequence[Attempt], ended: Sequence[Attempt]) -> bool:
        """Release jobs that only the store assigns to this worker, and drop jobs that the store no longer assigns to it.

        `unrecorded` attempts may be dropped. `ended` attempts are kept, because their outcomes are still to be written. Returns
        whether the store knows this worker.
        """
        self._store.reconcile(worker, [attempt.job.id for attempt in (*unrecorded, *ended)], self._app.now())
        # A crashed server may have lost its latest claims. Another worker has those jobs now, or soon will.
        unresolved = [attempt for attempt in self._transactional.attempts if attempt.worker == worker]
        latest = {attempt.job.id: attempt for attempt in sorted((*unrecorded, *unresolved), key=lambda each: each.job.claim)}
        reports = [Report(attempt.job.id, attempt.job.claim) for attempt in latest.values()]
        try:
            result = self._store.heartbeat(worker, reports, self._app.now())
        except SchemaMismatch as error:  # the store still accepts the outcomes of running jobs
            self._shut_out(error)
            result = HeartbeatResult(alive=True)
        for attempt in (*unrecorded, *unresolved):
            if attempt.job.id in result.lost and not is_finished(self._store, attempt):
                if result.alive:  # otherwise this id never claims again
                    attempt.revoke()
                if attempt not in unresolved:
                    attempt.lose_lease()
        self.needed = False
        return result.alive
