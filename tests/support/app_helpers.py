"""Small helpers that many tests of the app share."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from rota import Job, Rota
from rota._utils.clock import SECOND
from rota._utils.ids import new_id
from rota.model import AdmissionResult, Claimed, ClaimRequest, WorkerRow

WORDS = (
    "Mail Out",
    "ÄÖÜ-queue",
    "a'b\"c",
    "%s",
    "q" * 200,
    "*",
    "a:b",
    "{x}",
    "'; drop table rota_jobs; --",
    "日本 🎉",
    "a\\b",
    " ",
)
"""Names that some database, shell or format would trip over, and that are allowed."""

NO_NAMES = ("", "q" * 201, "a\0b", "\ud800", "a\nb", "\x7f", "\x85", 7, b"mail")
"""What can be no name."""


NOT_AWAITED = (
    "{task} is synchronous but returned an awaitable (coroutine) that was never awaited: "
    "declare it with `async def`; if a decorator wraps it, use functools.wraps"
)
"""Why a job fails whose coroutine function was taken for a plain one."""


async def nothing() -> None: ...


def decorator_without_wraps(function: Callable[..., Any]) -> Callable[..., Any]:
    """A decorator without functools.wraps."""

    def around(*args: Any, **kwargs: Any) -> Any:
        return function(*args, **kwargs)

    return around


def joined(app: Rota, seconds: float = 60, queues: list[str] | None = None, tasks: list[str] | None = None) -> str:
    """The id of a worker that joins now, with a lease of so many seconds, and does nothing."""
    known = sorted(app.tasks) if tasks is None else tasks
    row = WorkerRow(
        new_id(), "w", host="here", pid=1, queues=queues, tasks=known, concurrency=1, lease=int(seconds * SECOND), version="1"
    )
    app.store.join(row, app.now())
    return row.id


def claimed(app: Rota, seconds: float = 60, queue: str = "default") -> tuple[str, Claimed]:
    """The id of a worker that has just claimed the first job of the queue, and the claim."""
    worker = joined(app, seconds)
    [claim] = app.store.claim(ClaimRequest(worker, (queue,), 1), app.now())
    return worker, claim


def admitted(app: Rota, queue: str = "default", slots: int = 1) -> tuple[str, AdmissionResult]:
    """The id of a worker that has just claimed under limits, and what it got."""
    worker = joined(app)
    assert app._core.limit_registry is not None
    return worker, app.store.admit(ClaimRequest(worker, (queue,), slots, slots), app._core.limit_registry, app.now())


def states(*jobs: Job[Any]) -> list[str]:
    return [job.refresh().status.value for job in jobs]
