"""Decides whether an attempt's per-job resources and `wrap_jobs` contexts commit when they close."""

from __future__ import annotations

from rota.execution.attempt import Attempt
from rota.model.control import is_continue, is_wait


async def close_resources(attempt: Attempt, error: BaseException | None, *, last: bool = True) -> BaseException | None:
    """Close the per-job resources after the task has returned or raised, and return an error that this raises."""
    if (scope := attempt.resource_scope) is None:
        return None
    had_any = bool(scope.opened)
    if error is None or is_wait(error) or is_continue(error):
        error = attempt.forbids_commit()
    if (failure := await scope.close(error, last=last)) is not None:
        fail_in_closing(attempt, failure)
    if had_any and (failure or error) is not None and attempt.step_run is not None:
        attempt.step_run.enclosing.rolled_back(contexts=False)
    return failure


def commits_steps_at(attempt: Attempt, error: BaseException) -> bool:
    """Return whether this is a wait after new steps, whose writes the contexts of `wrap_jobs` must keep.

    Without such steps, the next run repeats all that a rollback undoes.
    """
    return attempt.step_run is not None and attempt.step_run.enclosing.has_new_step and is_wait(error)


def fail_in_closing(attempt: Attempt, error: BaseException) -> None:
    """Note that a resource or context has failed to close, which counts even if the job was about to be suspended."""
    if attempt.step_run is not None and isinstance(error, Exception):
        attempt.step_run.fail(error)
