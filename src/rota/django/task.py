"""`RotaTask`: Django's `Task` with Rota's options."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, fields
from datetime import datetime, timedelta
from typing import Any, Literal, Self

from asgiref.sync import sync_to_async
from msgspec import UNSET

from rota.django.config import TASK_OPTIONS
from rota.django.framework import Task
from rota.errors import NotSupported
from rota.rules.cron import Cron
from rota.rules.intervals import Every
from rota.rules.messages import ID_UNTIL
from rota.rules.options import Options, Parents, apply
from rota.tasks.task import CALL_OPTIONS


@dataclass(frozen=True, kw_only=True, eq=False, repr=False)
class RotaTask(Task):  # type: ignore[misc]
    """The class of the tasks that `@task` makes for this backend. The options are those of `Rota.task`."""

    concurrency: Any = UNSET
    rate: Any = UNSET
    max_attempts: Any = UNSET
    retry: Any = UNSET
    timeout: Any = UNSET
    isolated: Any = UNSET
    expires: Any = UNSET
    job_options: Mapping[str, Any] = field(default_factory=dict)
    """Rota's options from `using`."""
    at_most_once: Any = UNSET
    soft_timeout: Any = UNSET
    fair: Any = UNSET
    strict_steps: Any = UNSET
    job_logs: Any = UNSET
    version: Any = UNSET
    keep_succeeded: Any = UNSET
    keep_failed: Any = UNSET
    keep_cancelled: Any = UNSET

    def using(
        self,
        *,
        priority: int | None = None,
        queue_name: str | None = None,
        run_after: datetime | timedelta | None = None,
        backend: str | None = None,
        key: str | None = None,
        key_until: Literal["finished", "started", "forever"] | float | timedelta | str | None = None,
        max_attempts: int | None = None,
        expires: float | timedelta | str | datetime | None = None,
        replace: bool | None = None,
        max_delay: float | timedelta | str | None = None,
        after: Parents | None = None,
        when: Literal["succeeded", "ended"] | None = None,
        sequence: str | None = None,
        timeout: float | timedelta | str | None = None,
        halt: bool | None = None,
        fair: object = None,
        metadata: Mapping[str, str] | None = None,
    ) -> Self:
        """Return this task with other options for its jobs. From `key` on, see `Task.using`; `after` takes results."""
        given = {name: value for name, value in locals().items() if name in CALL_OPTIONS and name != "priority"}
        job_options = {**self.job_options, **_given(**given)}
        if isinstance(after, Iterator):  # the options are applied again at each enqueue
            job_options["after"] = list(after)
        apply(Options(), job_options)  # validate now, not at enqueue time
        changes = _given(priority=priority, queue_name=queue_name, run_after=run_after, backend=backend)
        return dataclasses.replace(self, job_options=job_options, **changes)

    def post(
        self,
        name: str,
        value: object = None,
        id: str | None = None,
        *,
        args: Sequence[Any] = (),
        kwargs: Mapping[str, Any] | None = None,
        id_until: float | timedelta | str = ID_UNTIL,
    ) -> Any:
        """Add a message for the job with the `key` from `using`, and enqueue that job if there is none; see `BoundTask.post`.

        It joins the open transaction, if there is one. Returns the job's `TaskResult`, or `None` for a repeated `id`.
        """
        backend = self.get_backend()
        if not hasattr(backend, "post"):
            raise NotSupported(f"the backend {self.backend!r} has no messages: use rota.django.RotaBackend")
        return backend.post(self, (name, value, id), args, kwargs, id_until)

    async def apost(
        self,
        name: str,
        value: object = None,
        id: str | None = None,
        *,
        args: Sequence[Any] = (),
        kwargs: Mapping[str, Any] | None = None,
        id_until: float | timedelta | str = ID_UNTIL,
    ) -> Any:
        """Async version of `post`."""
        return await sync_to_async(self.post)(name, value, id, args=args, kwargs=kwargs, id_until=id_until)

    def save_schedule(self, when: str | Cron | Every, /, *args: Any, **kwargs: Any) -> None:
        """Store a schedule for this task, in the open transaction if there is one; see `Task.save_schedule`.

        A plain cron expression is in `TIME_ZONE`. Pause, resume and delete the schedule with the methods of `rota.django.app`.
        """
        backend = self.get_backend()
        if not hasattr(backend, "save_schedule"):
            raise NotSupported(f"the backend {self.backend!r} runs no schedules: use rota.django.RotaBackend")
        backend.save_schedule(self, when, args, kwargs)

    async def asave_schedule(self, when: str | Cron | Every, /, *args: Any, **kwargs: Any) -> None:
        """Async version of `save_schedule`."""
        await sync_to_async(self.save_schedule)(when, *args, **kwargs)


def declared_options(task: Any) -> dict[str, Any]:
    """Return Rota's options from a task's decorator. A task of another class has none."""
    if not isinstance(task, RotaTask):
        return {}
    return {name: value for name in TASK_OPTIONS if (value := getattr(task, name)) is not UNSET}


def unvalidated_copy(task: Any, **changes: Any) -> Any:
    """Copy a task with changes that Django might reject, such as a queue to which an operator has moved a job."""
    if all(getattr(task, name) == value for name, value in changes.items()):
        return task
    copy = object.__new__(type(task))
    for each in fields(task):
        object.__setattr__(copy, each.name, changes.get(each.name, getattr(task, each.name)))
    return copy


def _given(**options: Any) -> dict[str, Any]:
    return {name: value for name, value in options.items() if value is not None}
