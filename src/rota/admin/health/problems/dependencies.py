"""`sequence` and `stranded`: jobs that another job's failure has left behind."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from rota.admin.dependencies.followers import find_stranded
from rota.admin.health.problems.failures import MAX_EXAMINED
from rota.admin.health.problems.kinds import MAX_ONE_BY_ONE, MAX_TRENDS, Problem, ProblemKind, Severity
from rota.codec.text import one_line
from rota.model import JobRow, State
from rota.stores.base import Store
from rota.stores.fallback import extended
from rota.stores.previews import previews


def stuck_sequence(head: JobRow) -> Problem:
    """Report the sequence whose later jobs wait for this one, which failed."""
    skip = "delete" if head.halted else "cancel"
    text = (
        f"sequence {head.sequence!r} stands still behind a job of {head.task} that failed "
        f"({one_line(head.reason or 'no message')[:200]}): fix and retry that job, or {skip} it"
    )
    redacted = f"a sequence stands still behind job {head.id} of {head.task}, which failed: fix and retry it, or {skip} it"
    return Problem(
        ProblemKind.SEQUENCE,
        text,
        task=head.task,
        queue=head.queue,
        job=head.id,
        severity=Severity.of(outage=head.state.final),
        subject=head.id,
        redacted=redacted,
    )


def stranded_followers(jobs: Sequence[JobRow]) -> list[Problem]:
    """Report, by task, the followers whose parent has been retried without them."""
    advice = "although their parents were retried: revive them with rota jobs retry --stranded, or delete them"
    return [
        Problem(
            ProblemKind.STRANDED, f"jobs of {task} are still cancelled, {advice}", number, task=task, severity=Severity.WARNING
        )
        for task, number in Counter(job.task for job in jobs).most_common()
    ]


def stranded_jobs(store: Store) -> list[JobRow]:
    """Return those of the 500 jobs that were cancelled last whose parent has been retried since."""
    return stranded_among(store, previews(store).latest(State.CANCELLED, MAX_EXAMINED))


def stranded_among(store: Store, cancelled: list[JobRow]) -> list[JobRow]:
    stranded = set(find_stranded(store, cancelled))
    return [job for job in cancelled if job.id in stranded]


def sequence_heads(store: Store, jobs: Sequence[JobRow]) -> list[JobRow]:
    """Return those of these jobs for which the next job of their sequence waits."""
    return [
        job
        for job in [job for job in jobs if job.sequence is not None and (job.halted or not job.state.final)][:MAX_ONE_BY_ONE]
        if (followers := extended(store).followers(job.id, MAX_TRENDS))
        and any(each.blocked and each.sequence == job.sequence for each in previews(store).get(followers))
    ]
