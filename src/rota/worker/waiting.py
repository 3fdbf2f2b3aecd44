"""Warns when every slot of a worker or of a queue is occupied by a job that waits for another job."""

from __future__ import annotations

import logging
import math

from rota._utils.clock import monotonic
from rota.execution.attempt import Attempt
from rota.worker.slots import Slots

log = logging.getLogger("rota")

WARN_AFTER = 2.0
"""Seconds for which the same jobs must have been waiting."""
_RECENT = 1.5
"""Seconds after its last poll for which a job counts as waiting. `Job.wait` polls at least twice a second."""
_REPEAT_AFTER = 300.0


def waits_for_job(attempt: Attempt) -> bool:
    """Return whether the attempt's task function is in `Job.wait`."""
    return attempt.job_wait is not None and monotonic() - attempt.job_wait.polled_at < _RECENT


class WaitingSlots:
    """Tracks the jobs that are in `Job.wait`. Used only by the heartbeat thread."""

    def __init__(self, slots: Slots) -> None:
        self._slots = slots
        self._waiting: set[str] = set()
        self._since = 0.0
        self._warned_at = -math.inf

    def check(self) -> None:
        now = monotonic()
        attempts = [attempt for attempt in list(self._slots.in_flight) if waits_for_job(attempt)]
        if (waiting := {attempt.job.id for attempt in attempts}) != self._waiting:
            self._waiting = waiting
            self._since = now
        if now - self._since < WARN_AFTER or now - self._warned_at < _REPEAT_AFTER:
            return
        if len(attempts) >= self._slots.capacity:
            self._warn("every slot", self._slots.capacity, attempts)
            return
        for queue, slots in self._slots.queue_slots.items():
            own = [each for each in attempts if each.job_wait is not None and each.job.queue == each.job_wait.queue == queue]
            if len(own) >= slots:
                self._warn(f"every slot of the queue {queue}", slots, own)

    def _warn(self, which: str, slots: int, attempts: list[Attempt]) -> None:
        self._warned_at = monotonic()
        log.warning(
            "%s is waiting for other jobs (concurrency %d; in %s): this is a deadlock unless another worker runs "
            "those jobs. Enqueue the next step instead of waiting, or give the awaited tasks their own queue and worker",
            which,
            slots,
            ", ".join(sorted({attempt.job.task for attempt in attempts})),
        )
