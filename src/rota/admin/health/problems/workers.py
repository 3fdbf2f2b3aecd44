"""`lease`, `outcomes`, `pruning`, `fallen` and `versions`: workers that are dead, faulty or outdated."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from rota._utils.clock import SECOND, Micros
from rota.admin.health.problems.kinds import MAX_DEPLOY_DURATION, Problem, ProblemKind, Severity, ago, join_names
from rota.codec.text import one_line
from rota.model import WorkerRow

_CRASH_REPORTED_FOR: Micros = 600 * SECOND
"""How long a crash is still reported after the worker was restarted."""
_RESCUE_GRACE: Micros = 60 * SECOND
"""How long live workers may take to rescue the jobs of a dead one."""


def expired_workers(workers: Sequence[WorkerRow], now: Micros) -> list[WorkerRow]:
    """Return the workers whose lease has expired."""
    return [worker for worker in workers if worker.lease_until <= now]


def expired_leases(
    expired: Sequence[WorkerRow], running: Mapping[str, int], live: Sequence[WorkerRow], now: Micros
) -> list[Problem]:
    return [
        Problem(
            ProblemKind.LEASE,
            f"the lease of worker {worker.name} expired {ago(worker.lease_until, now)}, and no worker has rescued its jobs: "
            "start a worker",
            jobs=running[worker.id],
            severity=Severity.of(outage=not live or now - worker.lease_until >= _RESCUE_GRACE),
            subject=worker.id,
        )
        for worker in expired
    ]


def unstored_outcomes(worker: WorkerRow) -> Problem:
    text = f"worker {worker.name} {one_line(worker.trouble or '')}; its jobs stay running and may run again: see its log"
    redacted = f"worker {worker.name} cannot store outcomes; its jobs stay running and may run again: see its log"
    return Problem(ProblemKind.OUTCOMES, text, subject=worker.name, redacted=redacted)


def failed_pruning(worker: WorkerRow) -> Problem:
    text = f"worker {worker.name} {one_line(worker.trouble or '')}; the store grows until that is fixed: see its log"
    redacted = f"worker {worker.name} cannot delete finished jobs; the store grows until that is fixed: see its log"
    return Problem(ProblemKind.PRUNING, text, severity=Severity.WARNING, redacted=redacted)


def crashed_workers(workers: Sequence[WorkerRow], now: Micros) -> list[Problem]:
    found = []
    for worker in workers:
        # Skip a worker that reports no crash, that was shut out for its old version, or that was restarted long enough ago.
        if worker.trouble is None or worker.outdated or (not worker.crashed and now - worker.started_at >= _CRASH_REPORTED_FOR):
            continue
        status = "it is down until it is restarted" if worker.crashed else "it was restarted"
        found.append(
            Problem(
                ProblemKind.FALLEN,
                f"the embedded worker {worker.name} crashed ({worker.trouble}); {status}: see its log",
                severity=Severity.of(outage=worker.crashed),
                subject=worker.name,
                redacted=f"the embedded worker {worker.name} crashed; {status}: see its log",
            )
        )
    return found


def mixed_versions(live: Sequence[WorkerRow], now: Micros) -> list[Problem]:
    """Report mixed versions: a forgotten old worker does not honour newer features."""
    of_version: dict[str, list[WorkerRow]] = {}
    for worker in live:
        of_version.setdefault(worker.version, []).append(worker)
    # The time at which the last of the versions joined the others.
    since = max((min(worker.started_at for worker in workers) for workers in of_version.values()), default=now)
    if len(of_version) < 2 or now - since < MAX_DEPLOY_DURATION:
        return []
    who = "; ".join(
        f"{version}: {join_names(sorted(worker.name for worker in of_version[version]))}" for version in sorted(of_version)
    )
    text = f"workers of several versions of Rota have run side by side for more than an hour, so restart the older ones ({who})"
    return [Problem(ProblemKind.VERSIONS, text, severity=Severity.WARNING)]
