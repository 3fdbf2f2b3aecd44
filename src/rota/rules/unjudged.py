"""Which alerts stay open although the check no longer reports their problem, because nothing shows that it has ended."""

from __future__ import annotations

from collections.abc import Collection, Container, Sequence

from msgspec import Struct

from rota._utils.clock import Micros
from rota.model import Count, WorkerRow
from rota.rules.alerts import Finding
from rota.rules.hangs import GRACE
from rota.rules.health import Problem, ProblemKind, due_counts
from rota.rules.occupancy import able_workers
from rota.rules.pauses import is_paused


class Evidence(Struct, frozen=True):
    """The state of a store just after a check."""

    now: Micros
    problems: Sequence[Problem]
    counts: Sequence[Count]
    """Of the unfinished jobs."""
    live: Sequence[WorkerRow]
    paused: Collection[str]
    locked: bool
    """Whether a transfer has locked the store."""
    halted: Container[str]
    """Those of the alerts' jobs that still halt their sequence."""
    overdue: Container[str]
    """The tasks that have an overdue stored schedule."""
    idle: Container[str]
    """Those of the alerts' tasks that have had no job to show that their outage has ended."""


def is_unjudged(finding: Finding, evidence: Evidence) -> bool:
    """Return whether a problem that the check has not found may still exist."""
    now, live = evidence.now, evidence.live
    own = [each for each in evidence.counts if finding.queue in ("", each.queue) and finding.task in ("", each.task)]
    due = due_counts(own, now)
    if evidence.locked:  # the check then reports only the lock and the store's warnings
        return finding.name in set(ProblemKind) - {ProblemKind.STORE}
    match finding.name:
        case ProblemKind.UNKNOWN_TASK | ProblemKind.TASK_VERSION:
            return any(is_paused(each, evidence.paused) or not able_workers(each.queue, each.task, live, now) for each in own)
        case ProblemKind.UNSERVED_QUEUE:
            # Once the last worker has gone, one problem stands for all queues.
            return not live and any(not is_paused(each, evidence.paused) for each in due)
        case ProblemKind.SCHEDULE:
            found = {each.identity for each in evidence.problems if each.trouble is ProblemKind.SCHEDULE}
            if not finding.task:  # saved by Rota 0.3, where one problem stood for all schedules
                return bool(found)
            # Once its last worker has gone, an overdue stored schedule is only a warning within its queue's limit.
            return finding.identity in found and finding.task in evidence.overdue
        case ProblemKind.FAILING if finding.task in evidence.idle:
            return True
        case ProblemKind.WAITING:
            # A backlog that is about to end is only a warning, but its limit is still exceeded.
            return any(each.identity == finding.identity for each in evidence.problems)
        case ProblemKind.SEQUENCE:
            return finding.job in evidence.halted
        case (
            ProblemKind.FAILING
            | ProblemKind.EXPIRING
            | ProblemKind.CRASHING
            | ProblemKind.STOPPED_SCHEDULE
            | ProblemKind.STUCK_QUEUE
            | ProblemKind.BACKLOG
        ):
            # These show only while a worker tries the jobs.
            grace = GRACE if finding.name == ProblemKind.STUCK_QUEUE else 0
            workers = [worker for worker in live if now - worker.started_at >= grace]
            return bool(due) and not any(able_workers(each.queue, each.task, workers, now) for each in due)
        case _:
            return False
