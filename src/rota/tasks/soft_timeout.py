"""The `soft_timeout` of a task: raises `SoftTimeout` inside an isolated task function."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from rota._utils.clock import SECOND, Duration, Micros, monotonic
from rota._utils.lazy_modules import LazyModule
from rota.errors import ConfigError, SoftTimeout
from rota.model.control import announce
from rota.rules.options import check_timeout, timeout_in
from rota.tasks.current_job import running_job

if TYPE_CHECKING:
    from rota._utils import alarm
else:
    alarm = LazyModule("rota._utils.alarm")


def check_soft_timeout(given: Duration, timeout: Micros | None, *, isolated: bool, is_coroutine: bool) -> Micros:
    """Validate and return a task's soft timeout."""
    span = check_timeout("soft_timeout", given)
    if is_coroutine:
        raise ConfigError(f"soft_timeout={given!r} is for sync tasks: in an async task, use `async with asyncio.timeout(…)`")
    if not isolated:
        raise ConfigError(f"soft_timeout={given!r} cannot interrupt a thread: add isolated=True")
    if timeout is not None and span >= timeout:
        raise ConfigError(f"soft_timeout={given!r} would never be raised: make it shorter than timeout")
    if not alarm.AVAILABLE:
        raise ConfigError(f"soft_timeout={given!r} needs POSIX signals, which this platform lacks: use timeout")
    return span


def soft_timeout_of_job(soft_timeout: Micros, task_timeout: Micros | None, job_timeout: Micros | None) -> Micros:
    """Return the soft timeout that leaves a job with its own timeout as long to clean up as its task does.

    The task's soft timeout stays if there is no such time to keep, or if keeping it would leave the job no time to run.
    """
    if task_timeout is None or job_timeout is None:
        return soft_timeout
    cleanup = task_timeout - soft_timeout
    return job_timeout - cleanup if job_timeout > cleanup else soft_timeout


def with_soft_timeout(function: Callable[..., Any], soft_timeout: Micros, timeout: Micros | None) -> Callable[..., Any]:
    """Return a function that calls this one, and raises `SoftTimeout` inside it. The two timeouts are the task's."""
    latest: tuple[object, float] = None, 0.0
    """The claim that this process runs, and its deadline. A step's retry calls the function again with the same claim."""

    def call(*args: Any, **kwargs: Any) -> Any:
        nonlocal latest
        claim = None if (job := running_job()) is None else job._claimed
        job_timeout = None if claim is None else timeout_in(claim.context)
        seconds = soft_timeout_of_job(soft_timeout, timeout, job_timeout) / SECOND
        if claim is None or claim is not latest[0]:
            latest = claim, monotonic() + seconds
        with alarm.raising_after(
            max(0, latest[1] - monotonic()), lambda: announce(SoftTimeout(f"soft timeout after {seconds:g} s"))
        ):
            return function(*args, **kwargs)

    return call
