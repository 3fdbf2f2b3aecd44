"""Refuses a task whose own source code would lose work in silence."""

from __future__ import annotations

from inspect import Parameter
from types import FunctionType
from typing import Any

from rota._introspection.mistakes.early_send import SENDS, early_send
from rota._introspection.mistakes.functions import UNDEFINED, Function
from rota._introspection.mistakes.own_key import depends_only_on_arguments, enqueues_own_key
from rota._utils.signatures import read_signature
from rota.errors import ConfigError
from rota.tasks.resources.resource import Transaction
from rota.tasks.task import Task


def check_source(task: Task[..., Any, Any]) -> None:
    """Raise `ConfigError` for a send before the task's transaction, and for an enqueue of itself that can never add a job.

    A decorated function is not examined, because its decorator may open the transaction or change the arguments.
    """
    if type(task.function) is not FunctionType:
        return
    declared = vars(task.function).get("_rota_declared", task.function)  # Django's backend wraps the user's function
    if type(declared) is FunctionType and not SENDS.isdisjoint(declared.__code__.co_names):
        function = Function(declared)
        _check_sends(task, function)
        _check_own_key(task, function)


def _check_sends(task: Task[..., Any, Any], function: Function) -> None:
    def is_sender(value: Any) -> bool:
        if issubclass(type(value), Task):
            return value._client is task._client or value.declared_on is task.declared_on
        return value is task._client.app or _is_djangos_task(value)

    if not _names_transaction(function):
        return
    hooks = (hook.function for hook in task.hooks.before_hooks(task.name))
    if any(type(each) is FunctionType and _names_transaction(Function(each)) for each in hooks):
        return
    if (found := early_send(function, _is_transaction, is_sender)) is not None:
        raise ConfigError(
            f"task {task.name} sends a job, signal or message in line {found.line}, before {found.opening} opens its "
            f"transaction, so a rollback would not undo the send: call {found.opening} first. If the send is meant to survive "
            "a rollback, make it in a step"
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
        raise ConfigError(
            f"task {task.name} enqueues itself in line {line} with the key that its running job holds, so that line can never "
            'add a job: call current_job().continue_as_new(…), raise Snooze(delay), or declare key_until="started"'
        )


def _names_transaction(function: Function) -> bool:
    return any(map(_is_transaction, function.named_values()))


def _is_transaction(value: object) -> bool:
    return type(value) is Transaction


def _is_djangos_task(value: object) -> bool:
    return hasattr(type(value), "_as_rota_task")
