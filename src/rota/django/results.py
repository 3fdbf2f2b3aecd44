"""Builds Django's `TaskResult` from Rota's records."""

from __future__ import annotations

import builtins
from collections.abc import Sequence
from datetime import datetime
from typing import Any, Generic, TypeVar, cast

import msgspec
from django.conf import settings
from django.utils import timezone

from rota._introspection.private_parts import require
from rota._utils.celery_hints import hint_attributes
from rota._utils.clock import Micros, machine_now, to_datetime
from rota.codec.failures import _STORED_NAMES
from rota.django import exceptions
from rota.django.codec import decode_call
from rota.django.framework import PACKAGE, TaskError, TaskResult, TaskResultStatus, unvalidated_copy
from rota.model import AttemptRow, Failure, JobRow, State
from rota.model.workers import row_of_claimed
from rota.tasks.current_job import CurrentJob, attempt_of
from rota.tasks.declaration.conversion import task_name
from rota.tasks.dependencies.outputs import Output

_STATUSES = {
    State.SCHEDULED: TaskResultStatus.READY,
    State.QUEUED: TaskResultStatus.READY,
    State.HELD: TaskResultStatus.READY,
    State.RUNNING: TaskResultStatus.RUNNING,
    State.SUCCEEDED: TaskResultStatus.SUCCESSFUL,
    State.FAILED: TaskResultStatus.FAILED,
    State.CANCELLED: TaskResultStatus.FAILED,
}
_CLASS_PATHS = {stored: path for path, stored in _STORED_NAMES.items()} | {
    name: f"{exceptions.__name__}.{name}" for name in ("TaskCancelled", "UnknownTask", "WorkerLost")
}
_CLASS_PATHS[_STORED_NAMES["rota.execution.isolation.child.ChildDied"]] = _CLASS_PATHS["WorkerLost"]
_CLASS_PATHS["Interrupted"] = _CLASS_PATHS["WorkerLost"]
_NOT_ATTEMPTS = ("snoozed", "released")


R = TypeVar("R")


@hint_attributes("django result")
class RotaTaskResult(TaskResult, Generic[R]):  # type: ignore[misc]
    """The `TaskResult` of this backend."""

    __slots__ = ()

    @property
    def output(self) -> R:
        """Stand in for the return value, as a whole argument of another task; see `Job.output`."""
        return cast(R, Output((self.id,), frozenset([task_name(self.task)]), many=False))


def new_result(task: Any, alias: str, id: str, args: list[Any], kwargs: dict[str, Any]) -> Any:
    """Return the result of a job that was just enqueued."""
    return RotaTaskResult(
        task=task,
        id=id,
        status=TaskResultStatus.READY,
        enqueued_at=_datetime(_id_time(id)),
        started_at=None,
        last_attempted_at=None,
        finished_at=None,
        args=args,
        kwargs=kwargs,
        backend=alias,
        errors=[],
        worker_ids=[],
    )


def stored_result(task: Any, alias: str, row: JobRow, attempts: Sequence[AttemptRow]) -> Any:
    """Return the result of a job. Attempts before a manual retry are left out, as in `JobRow.attempt`."""
    enqueued = _id_time(row.id)
    unrecorded = row.state in (State.RUNNING, State.SUCCEEDED)  # only unsuccessful attempts have a record
    count = max(0, row.attempt - unrecorded)
    counted = sorted((each for each in attempts if each.outcome not in _NOT_ATTEMPTS), key=lambda each: each.claim)
    counted = counted[-count:] if count else []
    starts = [each.ended_at - each.took for each in counted]
    workers = [""] * (count - len(counted)) + [each.worker or "" for each in counted]
    errors = [_error(each.failure) for each in counted if each.failure is not None and each.outcome != "cancelled"]
    if unrecorded:
        starts.append(row.claimed_at or enqueued)
        workers.append(row.worker or "")
    if row.state is State.CANCELLED:
        errors.append(_error(Failure("TaskCancelled", row.reason or "the job was cancelled")))
    elif row.state is State.FAILED and not errors:
        errors.append(_error(Failure("Exception", row.reason or "the job failed")))
    starts = [max(start, enqueued) for start in starts]  # the store's clock may be behind the caller's
    deferred = row.claim == 0 and row.earliest > row.created_at
    args, kwargs = decode_call(row.args)
    result: RotaTaskResult[Any] = RotaTaskResult(
        task=unvalidated_copy(
            task,
            backend=alias,
            queue_name=row.queue,
            priority=row.priority,
            run_after=_datetime(row.earliest if deferred else None),
        ),
        id=row.id,
        status=_STATUSES[row.state],
        enqueued_at=_datetime(enqueued),
        started_at=_datetime(starts[0] if starts else None),
        last_attempted_at=_datetime(starts[-1] if starts else None),
        finished_at=_datetime(max(row.finished_at or 0, enqueued, *starts) if row.state.final else None),
        args=args,
        kwargs=kwargs,
        backend=alias,
        errors=errors,
        worker_ids=workers,
    )
    if row.state is State.SUCCEEDED and row.result is not None:
        set_return_value(result, msgspec.json.decode(row.result))
    return result


def set_return_value(result: Any, value: object) -> None:
    """Give a `TaskResult` its return value, which its constructor does not take."""
    library = "Django" if PACKAGE == "django.tasks" else "django-tasks"
    require(TaskResult, "_return_value", library=library, purpose="report a task's result")
    object.__setattr__(result, "_return_value", value)


def row_of(job: CurrentJob, state: State) -> JobRow:
    """Return the record of a job in this worker, without reading the store."""
    claimed = job._claimed
    now = machine_now()
    started = now - getattr(attempt_of(job), "took", 0)
    return row_of_claimed(claimed, state=state, created_at=claimed.due, worker=job.worker, claimed_at=started, finished_at=now)


def _error(failure: Failure) -> Any:
    path = _CLASS_PATHS.get(failure.type, failure.type)
    if "." not in path:
        path = f"{'builtins' if hasattr(builtins, path) else '__main__'}.{path}"
    trace = failure.trace or f"{failure.type}: {failure.message}"
    return TaskError(exception_class_path=path, traceback=trace.rstrip("\n") + "\n")


def _id_time(id: str) -> Micros:
    """Return the time in a job's UUIDv7. An insert does not return the store's time, and every result must show the same."""
    return int(id[:8] + id[9:13], 16) * 1000 + (int(id[15:18], 16) * 1000 >> 12)


def _datetime(time: Micros | None) -> datetime | None:
    if time is None:
        return None
    aware = to_datetime(time)
    return aware if settings.USE_TZ else timezone.make_naive(aware, timezone.get_default_timezone())
