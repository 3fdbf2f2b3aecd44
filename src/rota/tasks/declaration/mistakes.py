"""Refuses a task whose own source code would lose work in silence."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from inspect import Parameter
from types import FunctionType
from typing import Any
from weakref import WeakKeyDictionary

from rota._introspection.mistakes.early_send import SENDS, early_send
from rota._introspection.mistakes.functions import UNDEFINED, Function
from rota._introspection.mistakes.own_key import depends_only_on_arguments, enqueues_own_key
from rota._utils.signatures import read_signature
from rota.errors import ConfigError, RotaError
from rota.tasks.hooks.registry import When
from rota.tasks.resources.resource import Transaction
from rota.tasks.task import Task

_is_suspect: WeakKeyDictionary[FunctionType, bool] = WeakKeyDictionary()
"""Whether a function seemed to send early when it was first declared. A blueprint or Django declares it again, at any time."""


class SourceMistake(ConfigError):
    """The mistake is in the task's function, so no setting is to blame."""


def check_source(task: Task[..., Any, Any]) -> None:
    """Raise `SourceMistake` for an enqueue of the task under its job's own key, and note an early send for `check_sends`."""
    declared = _declared(task)
    if declared is None:
        return
    function = Function(declared)
    with suppress(RecursionError):  # the code is nested too deeply to tell
        if declared not in _is_suspect:
            _is_suspect[declared] = _seems_early(task, function)
        _check_own_key(task, function)


def check_sends(task: Task[..., Any, Any]) -> None:
    """Raise `SourceMistake` for a send before the task's transaction. The app must be complete.

    What was declared after the task can only clear it: a hook may open the transaction, and a job may be another app's.
    """
    declared = _declared(task)
    if declared is None or not _is_suspect.get(declared):
        return
    hooks = [*task.hooks.before_hooks(task.name), *task.hooks.of(When.ENQUEUE, task.name)]
    users_hooks = [hook.function for hook in hooks if not hook.location[0].startswith("rota.")]
    with suppress(RecursionError):
        found = early_send(Function(declared), _is_transaction, partial(_sends_to_app, task), users_hooks, is_complete=True)
        if found is not None:
            raise SourceMistake(
                f"task {task.name} sends a job, signal or message in line {found.line}, before {found.opening} opens its "
                f"transaction, so a rollback would not undo the send: call {found.opening} first. If the send is meant to "
                'survive a rollback, make it in a step: current_job().step("send", lambda: task.enqueue(…).id)'
            )
    _is_suspect[declared] = False


def _declared(task: Task[..., Any, Any]) -> FunctionType | None:
    """Return the task's function if it may send.

    A decorated function is not examined, because its decorator may open the transaction or change the arguments.
    """
    declared: object = task.function if task.batching is None else task.batching.function
    if type(declared) is FunctionType:
        declared = vars(declared).get("_rota_declared", declared)  # Django's backend wraps the user's function
    if type(declared) is not FunctionType or SENDS.isdisjoint(declared.__code__.co_names):
        return None
    return declared


def _seems_early(task: Task[..., Any, Any], function: Function) -> bool:
    def may_send_to_app(value: Any) -> bool:
        if issubclass(type(value), Task):
            return value._client is task._client or value._remake is not None or task._remake is not None
        return value is task._client.app or _is_djangos_task(value)

    if not any(map(_is_transaction, function.named_values())):
        return False
    return early_send(function, _is_transaction, may_send_to_app, (), is_complete=False) is not None


def _sends_to_app(task: Task[..., Any, Any], value: Any) -> bool:
    """Return whether a value is this task's app, or a task whose jobs go to that app."""
    app = task._client.app
    if _is_djangos_task(value):
        with suppress(RotaError):  # its backend is not Rota's
            value = value._as_rota_task()._task
    if not issubclass(type(value), Task):
        return value is app
    return value._client is task._client or (value._remake is not None and value.name in app.tasks)


def _check_own_key(task: Task[..., Any, Any], function: Function) -> None:
    options = task.options
    if not options.has_key or options.key_waiting or options.replace or task.batching is not None:
        return
    own = function.named(function.code.co_name)
    is_own = own is UNDEFINED or _is_djangos_task(own) or (issubclass(type(own), Task) and vars(own)["name"] == task.name)
    if not is_own or (task.unique_key is not None and not depends_only_on_arguments(task.unique_key.key)):
        return
    parameters = read_signature(task.function).parameters
    positional = [name for name, each in parameters.items() if each.kind <= Parameter.POSITIONAL_OR_KEYWORD]
    read = () if task.unique_key is None else task.unique_key.arguments
    if (line := enqueues_own_key(function, positional, parameters if read is None else read)) is not None:
        raise SourceMistake(
            f"task {task.name} enqueues itself in line {line} with its key unchanged, which adds no job while the running job "
            'holds that key: call current_job().continue_as_new(…), raise Snooze(delay), or declare key_until="started". '
            "If the line is for a direct call, or for a job under another key, name its key with using(key=…), or move the "
            "enqueue into a helper function"
        )


def _is_transaction(value: object) -> bool:
    return type(value) is Transaction


def _is_djangos_task(value: object) -> bool:
    return hasattr(type(value), "_as_rota_task")
