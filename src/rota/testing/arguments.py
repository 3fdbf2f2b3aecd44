"""A job's arguments as tests look at them: each by the name of its parameter."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from inspect import Parameter
from typing import Any

import msgspec

from rota.app import Rota
from rota.codec.wire import revive
from rota.errors import ArgumentsError
from rota.task import Task
from rota.testing.values import in_short, written


def named(app: Rota, task: str, text: str) -> Mapping[str, object]:
    """What a job was called with, by the names of its task's parameters where its code is here, defaults included."""
    known = app.tasks.get(task)
    if known is not None:
        try:
            return _spread(known, known.signature.by_name(text))
        except ArgumentsError:  # it was sent by its name, and does not fit
            pass
    plain = msgspec.json.decode(text)
    by_position = plain.pop("*", []) if isinstance(plain, dict) else [plain]
    numbered: dict[str, object] = {f"argument {number}": value for number, value in enumerate(by_position, 1)}
    return numbered | (plain if isinstance(plain, dict) else {})


def wanted(task: Task[..., Any, Any], args: Mapping[str, object]) -> Mapping[str, object]:
    """Some arguments of a task that a test names, as its jobs have them.

    Raises `ArgumentsError` for a name that the task does not take, and for a value that does not fit.
    """
    return {name: _fitting(task, name, value) for name, value in args.items()}


def check_names(app: Rota, args: Iterable[str], found: Iterable[Mapping[str, object]]) -> None:
    """Refuse the name of an argument that no task of the app takes, and none of these jobs has. Raises `ArgumentsError`."""
    strange = [name for name in args if app.tasks and not any(_takes(task, name) for task in app.tasks.values())]
    if strange and not any(strange[0] in each for each in found):
        raise ArgumentsError(
            f"no task of this app has a parameter {strange[0]!r}, and no job has such an argument: see its name"
        )


def _spread(task: Task[..., Any, Any], arguments: dict[str, object]) -> dict[str, object]:
    """The same with those of `**kwargs` among the others, as they were given."""
    last = next((each.name for each in _parameters(task).values() if each.kind is Parameter.VAR_KEYWORD), None)
    more = arguments.get(last) if last is not None else None
    if not isinstance(more, dict) or more.keys() & arguments.keys() - {last}:
        return arguments
    return {name: value for name, value in arguments.items() if name != last} | more


def _parameters(task: Task[..., Any, Any]) -> Mapping[str, Parameter]:
    return task.signature._resolve().signature.parameters


def _takes(task: Task[..., Any, Any], name: str) -> bool:
    parameters = _parameters(task)
    return name in parameters or any(each.kind is Parameter.VAR_KEYWORD for each in parameters.values())


def _fitting(task: Task[..., Any, Any], name: str, value: object) -> object:
    form = task.signature._resolve()
    if not _takes(task, name):
        takes = ", ".join(form.names) or "none"
        raise ArgumentsError(f"{task.name} has no parameter {name!r}: its parameters are {takes}")
    kinds = dict(zip(form.names, msgspec.structs.fields(form.struct), strict=True))
    if name not in kinds or form.signature.parameters[name].kind is Parameter.VAR_KEYWORD:
        return value
    try:
        return msgspec.json.decode(written(value), type=kinds[name].type, dec_hook=revive)
    except Exception as error:
        said = f"{task.name} takes no {name}={in_short(value)}: {error}; pass what the annotation says"
        raise ArgumentsError(said) from error
