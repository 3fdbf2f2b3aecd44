"""Django's immediate and dummy backends, extended to accept Rota's options. Neither uses a store."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import fields
from datetime import timedelta
from functools import wraps
from importlib import import_module
from typing import Any, NoReturn

from asgiref.sync import async_to_sync, iscoroutinefunction
from django.db import transaction

from rota._utils.ids import new_id
from rota.django.aliases import aliases, declare
from rota.django.codec import shown_call
from rota.django.exceptions import TaskCancelled
from rota.django.framework import PACKAGE, TaskResult, TaskResultStatus, exception, unvalidated_copy
from rota.django.results import set_return_value
from rota.django.task_class import RotaTask, immediate_call
from rota.django.tenants import immediate_schema, immediate_tenant
from rota.errors import ArgumentsError, ConfigError
from rota.model import Claimed
from rota.tasks.dependencies.outputs import Output, outputs_in
from rota.tasks.resources.scope import ResourceScope, current_scope
from rota.tasks.resources.work import Work

_Immediate: Any = import_module(f"{PACKAGE}.backends.immediate").ImmediateBackend
_Dummy: Any = import_module(f"{PACKAGE}.backends.dummy").DummyBackend
_STAND_IN = "_rota_stand_in"
"""Marks a function that runs in place of a validated task's, and must not be declared under its name."""


class ImmediateBackend(_Immediate):  # type: ignore[misc]
    """Runs each task once, during `enqueue`. Rota's options are validated and have no effect."""

    task_class = RotaTask

    def validate_task(self, task: Any) -> None:
        if not hasattr(task.func, _STAND_IN):
            super().validate_task(task)
            _check_options(task)

    def enqueue(self, task: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
        self.validate_task(task)
        parents = [parent for output in outputs_in(args, kwargs).values() for parent in _parents(output)]
        if failed := next((each for each in parents if each.status != TaskResultStatus.SUCCESSFUL), None):
            return _local(task, super().enqueue(_cancelled(task, failed), *shown_call(args, kwargs)))
        args = [_filled(value) for value in args]
        kwargs = {name: _filled(value) for name, value in kwargs.items()}
        alias = aliases.get(self.alias) or aliases.get("default")
        schema = immediate_schema(getattr(task, "job_options", {}).get("metadata") or {})
        function = immediate_tenant(schema)(_with_resources(task))
        with ExitStack() as stack:
            if alias is not None and alias.app._core.runtime.resources:
                stack.enter_context(alias.app._core.runtime.inline(lambda queue: queue == task.queue_name, needs_loop=False))
            stack.callback(immediate_call.reset, immediate_call.set((task, function)))
            return _local(task, super().enqueue(task, args, kwargs))


class DummyBackend(_Dummy):  # type: ignore[misc]
    """Records each task in `results` and runs none. Rota's options are validated and have no effect."""

    task_class = RotaTask

    def validate_task(self, task: Any) -> None:
        super().validate_task(unvalidated_copy(task, run_after=None) if isinstance(task.run_after, timedelta) else task)
        _check_options(task)

    def enqueue(self, task: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
        result = super().enqueue(task, *shown_call(args, kwargs))
        self.results[:] = [_local(task, each) if each.id == result.id else each for each in self.results]
        return _local(task, result)


class _LocalResult(TaskResult):  # type: ignore[misc]
    __slots__ = ()

    @property
    def output(self) -> Any:
        """Stand in for the return value. The output carries this result, because no store has it."""
        return Output((self.id,), frozenset([self.task.module_path]), many=False, clients=(self,))


class _ImmediateResources:
    """Owns the per-job resources of one immediate call."""

    interrupted = False

    def __init__(self, task: Any) -> None:
        self.job = Claimed(new_id(), task.module_path, task.queue_name, "{}", 1, 0, 1)

    def transaction_store(self) -> tuple[None, None]:
        return None, None

    def scope(self, *, blocking: bool) -> ResourceScope:
        return ResourceScope(Work(self, lambda *_: None), blocking=blocking)


def _local(task: Any, result: Any) -> _LocalResult:
    values = {each.name: getattr(result, each.name) for each in fields(result) if each.init}
    local = _LocalResult(**values | {"task": task})
    set_return_value(local, getattr(result, "_return_value", None))
    return local


def _parents(output: Output) -> list[_LocalResult]:
    parents = [each for each in output.clients if isinstance(each, _LocalResult)]
    if len(parents) != len(output.ids):
        raise ArgumentsError(f"ImmediateBackend cannot wait for {output!r}: run both tasks on the same backend")
    return parents


def _filled(value: object) -> object:
    if not isinstance(value, Output):
        return value
    values = [each.return_value for each in _parents(value)]
    return values if value.many else values[0]


def _cancelled(task: Any, parent: _LocalResult) -> Any:
    def cancel(*_args: object, **_kwargs: object) -> NoReturn:
        raise TaskCancelled(f"it needs the output of {parent.task.module_path}, which did not succeed")

    setattr(cancel, _STAND_IN, True)
    return unvalidated_copy(task, func=wraps(task.func, updated=())(cancel))


def _with_resources(task: Any) -> Any:
    def run(*args: Any, **kwargs: Any) -> Any:
        with _savepoint() or _ImmediateResources(task).scope(blocking=True):
            return task.func(*args, **kwargs)

    async def arun(*args: Any, **kwargs: Any) -> Any:
        async with _ImmediateResources(task).scope(blocking=False):
            return await task.func(*args, **kwargs)

    return async_to_sync(arun) if iscoroutinefunction(task.func) else run


def _savepoint() -> Any:
    """Return a savepoint if the caller is a task with an open Django transaction, which a task in its thread must share."""
    scope = current_scope()
    if scope is None or scope.transaction is None or not hasattr(scope.transaction.value, "in_atomic_block"):
        return None
    return transaction.atomic(scope.transaction.value.alias)


def _check_options(task: Any) -> None:
    try:
        declare(task)
    except ConfigError as error:
        raise exception("InvalidTask")(f"{task.module_path}: {error}") from None
