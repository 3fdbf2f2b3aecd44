"""`RotaBackend`: the backend for Django's tasks framework."""

from __future__ import annotations

import logging
from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from functools import cache
from typing import Any

from django.apps import apps
from django.conf import settings
from django.core import checks
from django.utils import timezone

from rota._utils.ids import is_id
from rota.app import Rota
from rota.django.aliases import declare, get_alias
from rota.django.codec import json_call, shown_call
from rota.django.config import Config
from rota.django.discovery import import_tasks
from rota.django.framework import BaseTaskBackend, exception, signals, unvalidated_copy
from rota.django.results import new_result, stored_result
from rota.django.task_class import RotaTask, as_call
from rota.django.transactions import ProjectApp, find_job, open_transaction
from rota.errors import ConfigError
from rota.rules.messages import call_of
from rota.rules.schedules.runs import Timing, timing_of
from rota.tasks.declaration.origin import check_may_schedule
from rota.tasks.job import Job
from rota.tasks.task import BoundTask, Calls

log = logging.getLogger("rota")


class RotaBackend(BaseTaskBackend):  # type: ignore[misc]
    """Stores Django's tasks as Rota jobs, in the caller's transaction if the store is in that database."""

    task_class = RotaTask
    supports_defer = True
    supports_async_task = True
    supports_get_result = True
    supports_priority = True

    def __init__(self, alias: str, params: dict[str, Any]) -> None:
        super().__init__(alias, params)
        self._state = get_alias(alias, self.options)

    @property
    def app(self) -> Rota:
        """The `Rota` app that all threads share for this alias."""
        return self._state.app

    def validate_task(self, task: Any) -> None:
        """Apply Django's rules and Rota's, and make the task known to workers in this process."""
        if apps.apps_ready:  # a task may be declared earlier; `enqueue` validates it again
            log_if_not_installed(self.alias)
        if not isinstance(task.run_after, datetime | timedelta | None):
            raise exception("InvalidTask")("run_after must be a datetime or a timedelta.")
        try:
            super().validate_task(unvalidated_copy(task, run_after=None) if isinstance(task.run_after, timedelta) else task)
        except Exception as error:
            invalid = exception("InvalidTask")
            if type(error) not in invalid.__bases__:
                raise
            raise invalid(*error.args) from None
        if task.func.__name__ == "<lambda>":
            raise exception("InvalidTask")("A lambda has no name by which a worker could find it: define the task with def.")
        try:
            declare(task)
        except ConfigError as error:
            raise exception("InvalidTask")(f"{task.module_path}: {error}") from None

    @property
    def config(self) -> Config:
        return self._state.config

    def bind(self, task: Any) -> BoundTask[..., Any]:
        """Return the Rota task behind a Django task, with the options from its `using`. Everything else is built on this."""
        self.validate_task(task)
        declared = self._state.executor(task.module_path).rota_task
        always_set = {"queue": task.queue_name, "priority": int(task.priority)}
        changed = {name: value for name, value in always_set.items() if value != getattr(declared.options, name)}
        return declared.using(**changed, **_due(task.run_after), **getattr(task, "job_options", {}))

    def enqueue(self, task: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
        """Store a job and return its result. If the task's unique key is taken, return the result of the existing job."""
        bound = self._in_transaction(task)
        plain_args, plain_kwargs = self._call(task, args, kwargs)
        return self._result(task, bound.enqueue(*plain_args, **plain_kwargs), plain_args, plain_kwargs)

    def enqueue_many(self, task: Any, calls: Calls) -> list[Any]:
        """Store a job for each call; see `RotaTask.enqueue_many`."""
        bound = self._in_transaction(task)
        calls = list(calls)
        checked = [self._call(task, *as_call(call)) for call in calls]
        return [self._result(task, job, *call) for job, call in zip(bound.enqueue_many(calls), checked, strict=True)]

    def post(
        self,
        task: Any,
        message: tuple[str, object, str | None],
        args: Sequence[Any],
        kwargs: Mapping[str, Any] | None,
        id_until: float | timedelta | str,
    ) -> Any:
        """Post a name, value and id to the task's key; see `RotaTask.post`."""
        bound = self._in_transaction(task)
        plain_args, plain_kwargs = self._call(task, *call_of(args, kwargs))
        job = bound.post(*message, args=plain_args, kwargs=plain_kwargs, id_until=id_until)
        return None if job is None else self._result(task, job, plain_args, plain_kwargs)

    def _in_transaction(self, task: Any) -> BoundTask[..., Any]:
        """The app of the `app` option does not join Django's transaction by itself."""
        bound = self.bind(task)
        return bound if isinstance(self.app, ProjectApp) else bound.using(connection=open_transaction(self.config))

    def _call(self, task: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> tuple[list[Any], dict[str, Any]]:
        call = json_call(args, kwargs, self.app.max_payload)
        self._state.executor(task.module_path).check_call(*call)
        return call

    def _result(self, task: Any, job: Job[Any], args: Any, kwargs: Any) -> Any:
        """Return the result of a job, and send `task_enqueued` if the job is new."""
        result = new_result(task, self.alias, job.id, *shown_call(args, kwargs))
        if job.existed:
            found = find_job(self.app, self._state.config, job.id)
            return result if found is None else stored_result(task, self.alias, *found)
        for signal in signals("task_enqueued"):
            signal.send(type(self), task_result=result)
        return result

    def schedule(self, task: Any, when: str | Timing, args: Sequence[Any], kwargs: Mapping[str, Any]) -> None:
        """Declare a schedule; see `RotaTask.schedule`."""
        check_may_schedule(task.module_path)
        bound = self.bind(task)
        bound.schedule(self._timing(bound, when, args, kwargs), *args, **kwargs)

    def save_schedule(self, task: Any, when: str | Timing, args: Sequence[Any], kwargs: Mapping[str, Any]) -> None:
        """Store a schedule; see `RotaTask.save_schedule`."""
        bound = self._in_transaction(task)
        plain_args, plain_kwargs = json_call(args, kwargs, self.app.max_payload)
        timing = self._timing(bound, when, args, kwargs)
        if self.config.schedules.get(timing.name, {}).get("task") == task.module_path:
            raise ConfigError(f"{self.config.where('schedules', timing.name)} declares this schedule: use another name")
        bound.save_schedule(timing, *plain_args, **plain_kwargs)

    def _timing(self, bound: BoundTask[..., Any], when: str | Timing, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Timing:
        """Also check the call, which no run of the schedule could report."""
        signature = bound._task.signature
        signature.by_name(signature.encode(tuple(args), kwargs, self.app.max_payload))
        return timing_of(when, zone=settings.TIME_ZONE or "UTC")

    def get_result(self, result_id: str) -> Any:
        """Return a job's result. Raises `TaskResultDoesNotExist` if there is no such job, or it has been pruned.

        For a job that a later debounced call has superseded, it is the result of that call.
        """
        id = str(result_id)
        found = find_job(self.app, self._state.config, id) if is_id(id) else None
        while found is not None and found[0].superseded_by is not None:
            found = find_job(self.app, self._state.config, found[0].superseded_by)
        if found is None or not self.app._core.client.visible([found[0]]):
            error = exception("TaskResultDoesNotExist")(result_id)
            error.add_note(
                "The job was never committed, or has been deleted. Workers delete succeeded jobs after a day, unless "
                f"{self._state.config.where('keep_succeeded')} is set."
            )
            raise error
        name = found[0].task
        if self._state.task_named(name) is None and apps.ready:
            import_tasks(self._state.config)
        if (task := self._state.task_named(name)) is None:
            raise exception("TaskResultDoesNotExist")(
                f"job {id} belongs to {name}, which is not a Django task in this process: list its module in "
                f"{self._state.config.where('imports')}"
            )
        return stored_result(task, self.alias, *found)

    def check(self, **kwargs: Any) -> list[Any]:
        """Warn if `rota.django` is not in `INSTALLED_APPS`. That app registers all other system checks."""
        return [*super().check(**kwargs), *check_installed(self.alias)]


def _due(run_after: datetime | timedelta | None) -> dict[str, Any]:
    if isinstance(run_after, timedelta):
        return {"delay": max(run_after, timedelta())}
    if run_after is not None and timezone.is_naive(run_after):
        return {"run_at": timezone.make_aware(run_after, timezone.get_default_timezone())}
    return {"run_at": run_after}


def check_installed(alias: str) -> list[Any]:
    """Return a warning if the app is not installed. Django must have loaded its app configs."""
    if apps.is_installed("rota.django"):
        return []
    return [
        checks.Warning(
            f"TASKS[{alias!r}] uses Rota, but 'rota.django' is not in INSTALLED_APPS. Tasks are enqueued, but there is no "
            "`manage.py rota` to start a worker, `manage.py migrate` does not create or upgrade Rota's tables, "
            "and Rota's settings are not checked.",
            hint="Add 'rota.django' to INSTALLED_APPS, then run `manage.py migrate`.",
            id="rota.W003",
        )
    ]


@cache
def log_if_not_installed(alias: str) -> None:
    """Log the warning once for each alias.

    Django may never call a backend's `check`: the backport must be an installed app for that, and `django.tasks` must be
    imported before the checks start.
    """
    for warning in check_installed(alias):
        if warning.id not in settings.SILENCED_SYSTEM_CHECKS:
            log.warning("(%s) %s %s", warning.id, warning.msg, warning.hint)
