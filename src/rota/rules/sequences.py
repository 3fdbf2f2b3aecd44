"""Whether a sequence is moving or parked, and how late the jobs behind its head are."""

from __future__ import annotations

from collections.abc import Container, Mapping

from rota._utils.clock import Micros
from rota.model import State
from rota.model.workflows import Head, SequenceBacklog
from rota.rules.queues.pauses import is_paused, last_resume, pause_name


def is_moving(head: Head, paused: Container[str], now: Micros) -> bool:
    """Return whether a sequence waits only for workers to get through its jobs. Otherwise it is parked.

    A retry parks its sequence while it is queued and while it runs too, or a head that is retried over days would raise an
    alert at each attempt. A scheduled head that is due is as good as queued: every head is in that state for a moment.
    """
    is_due = head.state in (State.QUEUED, State.HELD, State.RUNNING) or (head.state is State.SCHEDULED and head.due <= now)
    is_retry = head.attempt > (1 if head.state is State.RUNNING else 0)
    return is_due and not is_retry and not is_paused(head, paused)


def wait_of(backlog: SequenceBacklog, paused: Container[str], resumed: Mapping[str, Micros], now: Micros) -> Micros:
    """Return how long the next job of a moving sequence has been due, or zero. Time before a resume does not count."""
    if not is_moving(backlog.head, paused, now) or is_paused(backlog, paused):
        return 0
    since = backlog.due
    for job in (backlog.head, backlog):
        since = max(since, last_resume(job.queue, resumed), resumed.get(pause_name(job.task), 0))
    return max(0, now - since)


def lag_of(wait: Micros, jobs: int, mean_run: Micros | None) -> Micros:
    """Return a sequence's wait, or the time to run its backlog if that is known and shorter.

    A sequence that was parked for long has a long wait, but needs nobody's help if it catches up soon.

    >>> lag_of(600, 10, 5), lag_of(600, 1_000, 5), lag_of(600, 10, None)
    (50, 600, 600)
    """
    return wait if mean_run is None else min(wait, jobs * mean_run)
