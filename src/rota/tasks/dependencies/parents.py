"""`Parent`: a finished job, as seen by a job that waited for it."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from rota._utils.threads import in_new_thread
from rota.errors import JobFailed
from rota.model import Link, State
from rota.stores.base import JournalStore
from rota.tasks.steps.saved import Step, read_steps


class Parent:
    """A job that the running job waited for, as yielded by `CurrentJob.after`."""

    __slots__ = ("_read_result", "_store", "id", "reason", "status")

    def __init__(self, link: Link, read_result: Callable[[Link], Any], store: Callable[[], JournalStore] | None = None) -> None:
        self.id = link.parent or ""
        self.status = link.outcome
        """How it ended. `None` only for a job of a `gather` that is still waited for."""
        self.reason = link.reason
        """Why it failed or was cancelled."""
        self._read_result = partial(read_result, link)
        self._store = store

    def result(self) -> Any:
        """Return its result. Raises like `Job.result`. The result outlasts the job's retention."""
        if self.status in (State.FAILED, State.CANCELLED):
            raise JobFailed(f"job {self.id} {self.status}: {self.reason}")
        return self._read_result()

    def steps(self) -> list[Step]:
        """Return its saved steps, oldest first. They are deleted with that job."""
        return [] if self._store is None else read_steps(self._store(), self.id)

    async def asteps(self) -> list[Step]:
        return await in_new_thread(self.steps)

    def __repr__(self) -> str:
        return f"<Parent {self.id} {self.status}>"
