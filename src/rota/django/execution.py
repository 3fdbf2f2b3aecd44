"""Runs a Django task as a Rota task: its context, its return value and the `task_started` and `task_finished` signals."""

from __future__ import annotations

import inspect
import logging
from collections.abc import Callable, Sequence
from functools import lru_cache
from typing import Any, cast

from asgiref.sync import iscoroutinefunction, sync_to_async
from django.utils.module_loading import import_string

from rota._utils.clock import Micros
from rota._utils.signatures import read_signature
from rota.app import Rota
from rota.codec.json_values import check_size
from rota.django.codec import JsonSignature
from rota.django.framework import TaskContext, has_routine_receivers, signals, task_backends
from rota.django.parameters import Parameters
from rota.django.results import row_of, set_return_value, stored_result
from rota.django.task_class import option_hint
from rota.execution.attempt import Attempt
from rota.model import AttemptRow, Failure, State
from rota.rules.retry import RetryPolicy
from rota.tasks.current_job import CurrentJob, attempt_of, current_job
from rota.tasks.declaration.decorators import as_called
from rota.tasks.hooks.registry import FailedAttempt

log = logging.getLogger("rota")

_NO_RETRY = "_rota_no_retry"
_MAX_SHAPES = 100
"""Bounds the memory for a task whose callers pass ever new keywords."""


class Executor:
    """Declares one Django task in an app, and runs its jobs."""

    def __init__(self, app: Rota, alias: str, task: Any, options: dict[str, Any]) -> None:
        self.app = app
        self.alias = alias
        self.task = task
        self._checked_calls: set[tuple[object, ...]] = set()
        self._parameters = Parameters(task.module_path, self._without_context(as_called(task.func)))
        function = self._function()
        options = {"name": task.module_path} | options
        self.rota_task = app.task(queue=task.queue_name, priority=int(task.priority), keep_result=True, **options)(function)
        self.rota_task._sets_priority = bool(task.priority)  # Django passes 0 if a declaration has none
        self.rota_task._recorder = self._parameters
        self.rota_task.signature = JsonSignature(
            function, self._parameters, must_bind=any(limit.key or limit.cost is not None for limit in self.rota_task.limits)
        )
        self.rota_task.policy = _UnlessWorkIsDone(self.rota_task.policy)

    def check_call(self, args: list[Any], kwargs: dict[str, Any]) -> None:
        """Log a call that does not fit the function, which Django accepts. Raise `TypeError` if it has an option of the job."""
        if (shape := (len(args), *kwargs)) in self._checked_calls or len(self._checked_calls) > _MAX_SHAPES:
            return
        if hasattr(self.task.func, "__wrapped__") or hasattr(self.task.func, "__signature__"):
            return  # a decorator may supply arguments
        try:
            read_signature(self.task.func).bind(*[None] * bool(self.task.takes_context), *args, **kwargs)
        except TypeError as error:
            if hint := option_hint(name for name in kwargs if name not in self._parameters.keywords):
                raise TypeError(f"{self.task.module_path} cannot be called like this: {error}. {hint}") from None
            log.warning("%s cannot be called like this, so its job will fail: %s", self.task.module_path, error)
        self._checked_calls.add(shape)

    def succeeded(self, job: CurrentJob, value: Any) -> None:
        """Send `task_finished` for a success that the store has recorded."""
        result = self._result(job, State.SUCCEEDED)
        set_return_value(result, value)
        self._send("task_finished", result)

    def failed(self, job: CurrentJob, failure: FailedAttempt) -> None:
        """Send `task_finished` for a final failure that the store has recorded."""
        row = row_of(job, State.FAILED)
        # Not read from the store, which may delete failed jobs at once.
        details = Failure(failure.type, failure.message, failure.trace)
        ended = row.finished_at or 0
        last = AttemptRow(row.claim, row.attempt, job.worker, ended, "failed", ended - (row.claimed_at or ended), details)
        result = stored_result(self.task, self.alias, row, [*self._earlier_attempts(job), last])
        error = failure.error or RuntimeError(failure.trace or failure.reason)
        traceback = error.__traceback__
        try:
            raise error
        except BaseException:  # noqa: BLE001  # receivers take the traceback from the exception being handled
            error.__traceback__ = traceback
            self._send("task_finished", result)

    def _function(self) -> Callable[..., Any]:
        func = self.task.func

        def run(*args: Any, **kwargs: Any) -> Any:
            context = self._start() if self._needs_start() else ()
            positional, named = self._aligned(args, kwargs)
            return self._storable(func(*context, *positional, **named))

        async def arun(*args: Any, **kwargs: Any) -> Any:
            context = await sync_to_async(self._start)() if self._needs_start() else ()
            positional, named = self._aligned(args, kwargs)
            return self._storable(await func(*context, *positional, **named))

        function: Any = arun if iscoroutinefunction(func) else run
        for name in ("__module__", "__name__", "__qualname__", "__doc__"):
            setattr(function, name, getattr(func, name))
        function.__signature__ = self._without_context(func)
        function._rota_declared = func
        return function  # type: ignore[no-any-return]

    def _without_context(self, function: Callable[..., Any]) -> inspect.Signature:
        parameters = list(read_signature(function).parameters.values())
        return inspect.Signature(parameters[1:] if self.task.takes_context else parameters)

    def _aligned(self, args: Sequence[Any], kwargs: dict[str, Any]) -> tuple[Sequence[Any], dict[str, Any]]:
        job = current_job()
        call = self._parameters.aligned(job._claimed.context, args, kwargs)
        if call.warning is not None:
            _log_once(job.task, call.warning)
            cast(Attempt, attempt_of(job)).warn(call.warning)
        return call.args, call.kwargs

    def _needs_start(self) -> bool:
        return bool(self.task.takes_context) or has_routine_receivers("task_started")

    def _start(self) -> tuple[Any, ...]:
        """Send `task_started`, and return the arguments that precede the job's own."""
        result = self._result(current_job(), State.RUNNING)
        self._send("task_started", result)
        return (TaskContext(task_result=result),) if self.task.takes_context else ()

    def _storable(self, value: object) -> object:
        """Return the value, or raise if it cannot be stored: in Django that fails the task."""
        if value is not None and not inspect.isawaitable(value):  # the worker reports a missing `await`
            try:
                text = self.rota_task.signature.encode_result(value, self.app.max_payload)
                check_size(text.encode(), self.app.max_payload, f"the result of {self.rota_task.name}")
            except Exception as error:
                setattr(error, _NO_RETRY, True)
                raise
        return value

    def _result(self, job: CurrentJob, state: State) -> Any:
        return stored_result(self.task, self.alias, row_of(job, state), self._earlier_attempts(job))

    def _earlier_attempts(self, job: CurrentJob) -> list[AttemptRow]:
        if job.attempt == 1:
            return []
        return [each for each in self.app.store.attempts(job.id) if each.claim < job.attempt + job.excused]

    def _send(self, name: str, result: Any) -> None:
        """Send a signal. Django logs a receiver's exception, which must not fail the job."""
        sender = _backend_class(self.alias)
        for signal in signals(name):
            signal.send_robust(sender, task_result=result)


def _backend_class(alias: str) -> type:
    # Not `task_backends[alias]`: every job has its own context, so that would build a backend for each.
    backend: type = import_string(task_backends.settings[alias]["BACKEND"])
    return backend


class _UnlessWorkIsDone:
    """A retry policy that does not repeat a task whose only fault is its return value."""

    def __init__(self, policy: RetryPolicy) -> None:
        self._policy = policy

    def wait(self, attempt: int, error: BaseException, dice: float) -> Micros | None:
        return None if getattr(error, _NO_RETRY, False) else self._policy.wait(attempt, error, dice)


@lru_cache(256)
def _log_once(task: str, problem: str) -> None:
    log.warning("%s: %s", task, problem)
