"""Warns when a task goes on although it has created a `Retry`, `Abandon` or `Snooze`, or has got a `SoftTimeout`.

That is correct if the task caught the exception by name, so the source code decides. Without it there is no warning.
"""

from __future__ import annotations

import logging
from functools import lru_cache

from rota._introspection.call_sites import CallSite
from rota._introspection.handlers import why_lost
from rota.execution.attempt import Attempt

log = logging.getLogger("rota")


def warn_if_lost(attempt: Attempt, kind: type[Exception], stack: list[CallSite]) -> None:
    """Check an exception that was created on this stack, innermost call first, and that has not ended the attempt."""
    own = str(getattr(attempt.task.function, "__module__", "")).partition(".")[0]
    if (problem := why_lost(kind, stack, own)) is not None:
        warn(attempt, problem)


def warn(attempt: Attempt, problem: str) -> None:
    """Keep a warning with the job, and log it once for its task."""
    _log_once(attempt.task.name, problem)
    attempt.warn(problem)


@lru_cache(256)
def _log_once(task: str, problem: str) -> None:
    log.warning("%s: %s", task, problem)
