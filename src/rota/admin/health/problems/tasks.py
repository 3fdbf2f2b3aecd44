"""`unknown-task` and `task-version`: jobs whose code no live worker has."""

from __future__ import annotations

from collections.abc import Sequence

from rota._utils.clock import Micros
from rota.admin.health.problems.kinds import MAX_DEPLOY_DURATION, Problem, ProblemKind, Severity
from rota.model import Count, WorkerRow
from rota.model.queries import VersionCount
from rota.rules.versions import highest_version


def unknown_tasks(unfinished: Sequence[Count], live: Sequence[WorkerRow], now: Micros) -> list[Problem]:
    # A job that a worker released is due again within minutes. The code of a job that is due much later may still be deployed
    # in time, so that job is only a warning.
    soon = {count.task for count in unfinished if count.oldest < now + MAX_DEPLOY_DURATION}
    jobs: dict[str, int] = {}
    for count in unfinished:
        serving = [worker for worker in live if worker.serves(count.queue)]
        # An unserved queue is already reported as a problem of its own.
        if serving and not any(count.task in worker.tasks for worker in serving):
            jobs[count.task] = jobs.get(count.task, 0) + count.jobs
    return [
        Problem(
            ProblemKind.UNKNOWN_TASK,
            f"no live worker of its queue knows task {task!r}: deploy its code or delete its jobs",
            number,
            task=task,
            severity=Severity.of(outage=task in soon),
        )
        for task, number in sorted(jobs.items())
    ]


def awaited_versions(counts: Sequence[VersionCount], live: Sequence[WorkerRow], now: Micros) -> list[Problem]:
    awaiting: dict[str, list[VersionCount]] = {}
    for count in counts:
        # An unserved queue and an unknown task are problems of their own.
        if (highest := highest_version(count.queue, count.task, live)) is not None and highest < count.version:
            awaiting.setdefault(count.task, []).append(count)
    found = []
    for task, own in sorted(awaiting.items()):
        first = min(own, key=lambda count: count.oldest)
        text = (
            f"jobs of {task}, such as {first.job}, began with a version that no live worker of their queue has: "
            f"deploy version {max(count.version for count in own)} or later"
        )
        severity = Severity.of(outage=first.oldest < now + MAX_DEPLOY_DURATION)
        jobs = sum(count.jobs for count in own)
        found.append(Problem(ProblemKind.TASK_VERSION, text, jobs, task=task, job=first.job, severity=severity))
    return found
