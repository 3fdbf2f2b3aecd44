"""`Parent`: a finished job, as seen by a job that waited for it."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from rota.errors import JobFailed
from rota.model import Link, State


class Parent:
    """A job that the running job waited for, as yielded by `CurrentJob.after`."""

    __slots__ = ("_read_result", "id", "reason", "status")

    def __init__(self, link: Link, read_result: Callable[[Link], Any]) -> None:
        self.id = link.parent or ""
        self.status = link.outcome
        """How it ended. `None` only for a job of a `gather` that is still waited for."""
        self.reason = link.reason
        """Why it failed or was cancelled."""
        self._read_result = partial(read_result, link)

    def result(self) -> Any:
        """Return its result. Raises like `Job.result`. The result outlasts the job's retention."""
        if self.status in (State.FAILED, State.CANCELLED):
            raise JobFailed(f"job {self.id} {self.status}: {self.reason}")
        return self._read_result()

    def __repr__(self) -> str:
        return f"<Parent {self.id} {self.status}>"
