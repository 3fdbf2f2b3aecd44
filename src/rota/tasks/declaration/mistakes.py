"""Refuses a task whose own source code would lose work in silence."""

from __future__ import annotations

from contextlib import suppress
from inspect import Parameter
from types import FunctionType
from typing import Any
from weakref import WeakSet

from rota._introspection.mistakes.early_send import SENDS, early_send
from rota._introspection.mistakes.functions import UNDEFINED, Function
from rota._introspection.mistakes.own_key import depends_only_on_arguments, enqueues_own_key
from rota._utils.signatures import read_signature
from rota.errors import ConfigError
from rota.tasks.resources.resource import Transaction
from rota.tasks.task import Task

_MAX_HOOK_DEPTH = 4
_accepted: WeakSet[FunctionType] = WeakSet()
"""The functions whose sends have passed. A blueprint or Django declares a task again, at a time that varies."""


class SourceMistake(ConfigError):
    """The mistake is in the task's function, so no setting is to blame."""


def check_source(task: Task[..., Any, Any]) -> None:
    """Raise `SourceMistake` for a send before the task's transaction, and for an enqueue of itself that can never add a job.

    A decorated function is not examined, because its decorator may open the transaction or change the arguments.
    """
    declared: object = task.function if task.batching is None else task.batching.function
    if type(declared) is FunctionType:
        declared = vars(declared).get("_rota_declared", declared)  # Django's backend wraps the user's function
    if type(declared) is not FunctionType or SENDS.isdisjoint(declared.__code__.co_names):
        return
    function = Function(declared)
    with suppress(RecursionError):  # the code is nested too deeply to tell
        if declared not in _accepted:
            _check_sends(task, function)
            _accepted.add(declared)
        _check_own_key(task, function)


def _check_sends(task: Task[..., Any, Any], function: Function) -> None:
    def is_sender(value: Any) -> bool:
        if issubclass(type(value), Task):
            return value._client is task._client or value._remake is not None or task._remake is not None
        return value is task._client.app or _is_djangos_task(value)

    if not any(map(_is_transaction, function.named_values())):
        return
    found = early_send(function, _is_transaction, is_sender)
    if found is not None and not any(_reaches_transaction(hook.function) for hook in task.hooks.before_hooks(task.name)):
        raise SourceMistake(
            f"task {task.name} sends a job, signal or message in line {found.line}, before {found.opening} opens its "
            f"transaction, so a rollback would not undo the send: call {found.opening} first. If the send is meant to survive "
            'a rollback, make it in a step: current_job().step("send", lambda: task.enqueue(…).id)'
        )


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
            f"task {task.name} enqueues itself in line {line} with the key that its running job holds, so that line can never "
            'add a job: call current_job().continue_as_new(…), raise Snooze(delay), or declare key_until="started"'
        )


def _reaches_transaction(value: object, depth: int = _MAX_HOOK_DEPTH) -> bool:
    """Return whether a hook names a transaction, itself or through the functions that it names."""
    if type(value) is not FunctionType or depth == 0:
        return _is_transaction(value)
    return any(_reaches_transaction(each, depth - 1) for each in Function(value).named_values())


def _is_transaction(value: object) -> bool:
    return type(value) is Transaction


def _is_djangos_task(value: object) -> bool:
    return hasattr(type(value), "_as_rota_task")
