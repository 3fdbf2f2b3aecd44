"""Job timeouts that start when a test is ready for them."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from rota import CurrentJob, Job, current_job
from rota._utils.clock import monotonic
from rota.execution.attempt import Attempt, Monitor
from support.workers import eventually

StartTimeout = Callable[..., Attempt]


@pytest.fixture
def start_timeout(monkeypatch: pytest.MonkeyPatch) -> StartTimeout:
    """Hold every timeout of this process's workers, and return a function that starts that of one attempt.

    The function takes a job, by default the current one. A short timeout could otherwise pass before the task function has
    reached the line that the test is about.
    """
    held: dict[str, tuple[Attempt, Monitor, float]] = {}
    start_clock = Attempt.start_clock

    def hold(attempt: Attempt, timed: bool = True, monitor: Monitor | None = None) -> None:
        start_clock(attempt, timed, monitor)
        if attempt.deadline is not None and monitor is not None:
            seconds = attempt.deadline - monotonic()
            attempt.extend_deadline(attempt.deadline + 3600)
            held[attempt.job.id] = attempt, monitor, seconds

    def start(job: Job[Any] | CurrentJob | None = None) -> Attempt:
        id = (current_job() if job is None else job).id
        attempt, monitor, seconds = eventually(lambda: held.pop(id, None))
        attempt.extend_deadline(monotonic() + seconds)
        monitor.wakeup.notify()  # type: ignore[attr-defined]
        return attempt

    monkeypatch.setattr(Attempt, "start_clock", hold)
    return start
