"""Finds the debounced jobs that were superseded after a failed attempt, and whose work is still not done.

Each successor starts with all its attempts, so no job of a busy key ever fails permanently.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from heapq import nlargest

from msgspec import Struct
from msgspec.structs import replace

from rota._utils.clock import Micros
from rota.admin.search import Search, search_jobs
from rota.model import Activity, JobRow, State
from rota.model.queries import MAX_ERROR_LENGTH, FailedJob
from rota.rules.steps.names import split_name
from rota.stores.base import Store
from rota.stores.fallback import extended
from rota.stores.previews import previews

RETRY = "rota.signals.Retry"
"""The error type under which `Retry` is stored. A job that waits after `Retry` is polling, and has not failed."""
_MAX_SEARCHED = 5
"""The most tasks whose cancelled jobs are searched for."""


class Chain(Struct, frozen=True):
    """Jobs of one key that have superseded each other."""

    failures: list[FailedJob]
    """The superseded jobs whose last attempt counts as a failure, without their messages."""
    successor: JobRow
    """The last job, which stands for all of them."""


def failing_chains(store: Store, cancelled: Sequence[JobRow]) -> list[Chain]:
    """Return the chains among these jobs that have a failed attempt.

    A chain is left out if its last successor has succeeded or recovered, or if someone has cancelled or deleted that successor.
    """
    superseded = {job.id: job for job in cancelled if job.superseded_by is not None}
    if not superseded:
        return []
    predecessors: dict[str, list[JobRow]] = {}
    for job in superseded.values():
        predecessors.setdefault(job.superseded_by or "", []).append(job)
    ids = list({*superseded, *predecessors})
    error_types = extended(store).error_types(ids)
    ended_at = extended(store).failure_times(ids)
    chains = []
    # A chain ends at a successor that is not superseded itself. From there, walk back through all its predecessors.
    for successor in previews(store).get([id for id in predecessors if id not in superseded]):
        if _is_settled(successor):
            continue
        failures = []
        last_run = successor.id
        pending = list(predecessors[successor.id])
        while pending:
            job = pending.pop()
            pending += predecessors.get(job.id, ())
            last_run = max(last_run, job.id, key=lambda id: ended_at.get(id, 0))
            if error_types.get(job.id) and job.id in ended_at:
                failures.append(FailedJob(job.id, job.task, job.queue, ended_at[job.id], error_types[job.id], error=""))
        if _polls_of_one_job(failures, superseded) < successor.max_attempts:
            if error_types.get(last_run) == RETRY and successor.state is not State.FAILED:
                continue
            failures = [job for job in failures if job.error_type != RETRY]
        if not failures or _runs_past_a_step(store, successor):
            continue
        if error_types.get(last_run) or not _was_snoozed(store, last_run):
            chains.append(Chain(failures, successor))
    return chains


def _polls_of_one_job(failures: Sequence[FailedJob], superseded: Mapping[str, JobRow]) -> int:
    """Count the attempts that a single job would have used for these polls. It would have waited until each retry was due."""
    polls = due = 0
    for job in sorted(failures, key=lambda job: job.failed_at):
        if job.error_type == RETRY and job.failed_at >= due:
            polls += 1
            due = superseded[job.id].due
    return polls


def _runs_past_a_step(store: Store, job: JobRow) -> bool:
    """Return whether the job is running, and has saved the result of a step."""
    if job.state is not State.RUNNING:
        return False
    return any(tag == "" for _, tag in (split_name(link.name) for link in previews(store).steps(job.id)))


def _was_snoozed(store: Store, id: str) -> bool:
    """Return whether the job's last run ended in a snooze, a sleep or a wait. A run that a shutdown released proves nothing."""
    attempts, _ = extended(store).last_attempts(id, 1)
    return any(each.outcome == "snoozed" for each in attempts)


def _is_settled(successor: JobRow) -> bool:
    """Return whether the successor has succeeded, or was cancelled for another reason than being superseded or expiring."""
    if successor.state is State.CANCELLED:
        # The successor may itself have been superseded after the caller read the cancelled jobs.
        return successor.superseded_by is None and not successor.expired
    return successor.state is State.SUCCEEDED


def hidden_cancellations(
    store: Store, recent: Mapping[str, Activity], totals: Mapping[str, Activity], since: Micros
) -> list[JobRow]:
    """Return the latest cancelled jobs of the tasks that have `recent` retries and no success since the time `since`.

    This finds superseded jobs that newer cancellations have pushed out of the caller's bounded list of cancelled jobs.
    """
    suspects = [
        task for task, activity in recent.items() if activity.retried and totals.get(task, activity).last_success < since
    ]
    found = []
    for task in nlargest(_MAX_SEARCHED, suspects, key=lambda task: recent[task].retried):
        found += search_jobs(previews(store), Search((State.CANCELLED,), task=task)).jobs
    return found


def with_message(store: Store, job: FailedJob) -> FailedJob:
    """Return a superseded job with the error message of its last attempt. The job's own `reason` names only its successor."""
    attempts, _ = extended(store).last_attempts(job.id, 1)
    if not attempts or attempts[-1].failure is None:
        return job
    return replace(job, error=attempts[-1].failure.reason[:MAX_ERROR_LENGTH])
