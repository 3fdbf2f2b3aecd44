"""Burst mode, in which a worker exits once its queues have no due job."""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping, Sequence

from rota._utils.clock import Micros, monotonic
from rota.model import Promoted, State
from rota.rules.queues.pauses import is_queue_paused
from rota.stores.base import Store
from rota.stores.shared.counts import unfinished_counts

log = logging.getLogger("rota")

CHECK_INTERVAL = 0.2
"""Seconds between an idle worker's checks."""


class Burst:
    """Decides when a burst is over. Only the dispatcher thread calls `step`."""

    def __init__(self, serves: Callable[[str], bool], now: Callable[[], Micros | None], stop: Callable[[], None]) -> None:
        self._serves = serves
        self._now = now
        self._stop = stop
        self._check_at = 0.0
        self._state = "busy"
        self._logged_held = False
        self.may_exit = True
        """False under a supervisor until all its processes are idle: another's job may still enqueue work for all."""
        self.report: Callable[[str], None] = lambda _state: None
        """Receives each change of state: `busy`, `idle` or `done`."""
        self.on_expired: Callable[[Promoted], object] = lambda _promoted: None

    @property
    def is_done(self) -> bool:
        return self._state == "done"

    def step(
        self, store: Store, idle: bool, claim: Callable[[], None], skipped: Mapping[str, Sequence[str]] | None = None
    ) -> None:
        """Stop the worker if it is `idle` and no job is due. Call `claim` if there are jobs to claim.

        `idle` means that no job, claim, outcome or hook is in progress in this worker. `skipped` has the tasks that it
        leaves to other workers, by queue.
        """
        if not idle:
            self._enter("busy")
        elif (began := monotonic()) >= self._check_at:
            due = self._due(store, skipped or {})
            now = monotonic()
            self._check_at = now + max(CHECK_INTERVAL / 2, 5 * (now - began))  # counting many scheduled jobs is slow
            self._enter("busy" if due else "done" if self.may_exit else "idle")
            if State.QUEUED in due:
                claim()
            elif due and not self._logged_held:
                self._logged_held = True
                log.info("burst: waiting for due jobs that a limit holds")

    def _due(self, store: Store, skipped: Mapping[str, Sequence[str]]) -> set[State]:
        """Return the states of the due jobs in the queues that this worker serves and that are not paused."""
        promoted = store.promote(1, self._now())
        if promoted.expired:
            self.on_expired(promoted)
        if promoted.count or promoted.next_in == 0:
            return {State.QUEUED}
        paused = store.paused(self._now()).queues
        jobs = set() if skipped else {(row.queue, row.state) for row in store.unfinished()}
        # Only the slower count shows which jobs are of a skipped task, or wait for a paused limit.
        if skipped or any(state is State.HELD for _, state in jobs):
            counts = [row for row in unfinished_counts(store, self._now()) if row.task not in skipped.get(row.queue, ())]
            jobs = {(row.queue, row.state) for row in counts if row.jobs > row.paused}
        served = {state for queue, state in jobs if not is_queue_paused(queue, paused) and self._serves(queue)}
        return served & {State.QUEUED, State.HELD}

    def _enter(self, state: str) -> None:
        if self._state in (state, "done"):
            return
        self._state = state
        self.report(state)
        if state == "done":
            log.info("burst: no job is due")
            self._stop()
