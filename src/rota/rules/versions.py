"""Versions of tasks: which one a job has, and which workers may run it."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from rota._utils.lazy_modules import LazyModule
from rota._utils.text import safe_repr
from rota.errors import ConfigError
from rota.model import Claimed, JobRow, Released, WorkerRow
from rota.rules.options import MAX_INT32

if TYPE_CHECKING:
    from rota.rules import outcomes
else:
    outcomes = LazyModule("rota.rules.outcomes")

_MAX_UNKNOWN_RELEASES = 10
"""The number of releases from which the backoff no longer grows."""


def check_version(version: int) -> int:
    """Validate and return a task's version. Raises `ConfigError`."""
    if type(version) is not int or not 1 <= version <= MAX_INT32:
        raise ConfigError(f"version={safe_repr(version)}: pass a whole number from 1 to {MAX_INT32}")
    return version


def is_newer(job: Claimed | JobRow, version: int) -> bool:
    """Return whether the job began with a higher version of its task than this, whose code therefore must not run it."""
    return job.version is not None and job.version > version


def newer_job_outcome(job: Claimed, version: int) -> Released:
    """Return the outcome for a job that is newer than the worker's task. It backs off like one of an unknown task.

    It never fails: its version may return with any deploy.
    """
    unknown_releases = min(job.unknown_releases, _MAX_UNKNOWN_RELEASES)
    reason = f"it needs version {job.version} of {job.task}, and this worker has version {version}"
    return Released(
        reason, outcomes.unknown_task_backoff(unknown_releases) or 0, min(unknown_releases + 1, _MAX_UNKNOWN_RELEASES)
    )


def highest_version(queue: str, task: str, live: Iterable[WorkerRow]) -> int | None:
    """Return the highest version of the task among those of these workers that serve the queue. `None` if none knows it."""
    return max((worker.version_of(task) for worker in live if worker.serves(queue) and task in worker.tasks), default=None)
