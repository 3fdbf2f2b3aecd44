"""Finds the secrets of a Celery task in the arguments that it gets. Its job may show only a summary, or lack their names."""

from __future__ import annotations

import base64
import json
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache, partial
from inspect import Parameter, Signature
from types import ModuleType
from typing import Any, NamedTuple
from uuid import UUID

from rota._utils.signatures import read_signature
from rota.execution.secrets import Secrets, Seen
from rota.rules.celery_signatures import Path, followers, lists_at, signatures, with_names
from rota.tasks.redaction.values import UNSURE, Redactor

TaskFinder = Callable[[str], Any]
"""Returns the task of a name, or `None` if this process does not have it."""
MAPS = ("celery.map", "celery.starmap", "celery.chunks")
_UNLOCK = "celery.chord_unlock"
"""Sends a chord's callback, if the result backend cannot count a chord's tasks."""
_BY_KEYWORD = (Parameter.KEYWORD_ONLY, Parameter.VAR_KEYWORD)
_redactor = Redactor()


class _Call(NamedTuple):
    task: object
    path: Path
    """Leads to its positional arguments, or to those of each call of a map."""
    counts: Collection[int]
    """How many positional arguments it has."""
    keywords: Collection[str] = ()
    prepended: int = 0
    """How many arguments Celery puts before those: the result of an earlier task, or none."""


def secret_positions(
    task: str, args: Any, kwargs: Any, find: TaskFinder, *, nested: bool
) -> Iterator[tuple[Path, Sequence[str]]]:
    """Yield the path and the names of each list of positional arguments that has a secret.

    The paths begin with "args" or "kwargs". With `nested`, the calls in the arguments count too.
    """
    message = {"task": task, "args": args, "kwargs": kwargs}
    calls = [_call_of((), message)]
    if nested:
        arguments = {"args": args, "kwargs": kwargs}
        # A walk visits an object once, and a pickled one may be in both parts.
        inner = [each for part, value in arguments.items() for each in signatures({part: value}, in_arguments=True)]
        later = [arguments] if task == _UNLOCK else [followers(each) for _, each in inner]
        callbacks = {id(each) for _, each in signatures(later)}
        calls += [_call_of(path, each, gets_result=id(each) in callbacks) for path, each in inner]
    for call in calls:
        if not (call.counts and isinstance(call.task, str) and has_positional_secret(found := find(call.task))):
            continue
        names = _names(found, min(call.counts), max(call.counts), frozenset(call.keywords), call.prepended)
        values = (each for given in lists_at(message, call.path) for each in with_names(names, given))
        if any(value is not None and _redactor.is_secret(name, value) for name, value in values):
            yield call.path, names


def _call_of(path: Path, signature: Mapping[str, Any], *, gets_result: bool = False) -> _Call:
    task, kwargs = signature["task"], signature.get("kwargs")
    if not isinstance(kwargs, dict):
        kwargs = {}
    if task not in MAPS:
        prepended = int(gets_result and not signature.get("immutable"))
        return _Call(task, (*path, "args"), list(map(len, lists_at(signature, ["args"]))), kwargs, prepended)
    inner = kwargs.get("task")
    name = inner.get("task") if isinstance(inner, dict) else inner
    if task == "celery.map":  # each item is a first argument
        return _Call(name, (*path, "kwargs", "it"), [1])
    return _Call(name, (*path, "kwargs", "it", None), set(map(len, lists_at(kwargs, ["it", None]))))


@lru_cache(1024)
def _names(task: Any, shortest: int, longest: int, keywords: frozenset[str], prepended: int) -> Sequence[str]:
    """Return a name for each positional argument: that of a secret parameter, marked `UNSURE` if it may go to another.

    If a call has too few arguments or too many, a decorator or a caller adds or takes some, and the others may move that far.
    """
    parameters = _positional(task)
    names = [each.name for each in parameters]
    has_rest = parameters[-1].kind is Parameter.VAR_POSITIONAL
    fixed = parameters[:-1] if has_rest else parameters
    required = sum(each.default is each.empty and each.name not in keywords for each in fixed)
    least = prepended if has_rest else min(prepended, len(names) - longest)
    most = max(prepended, required - shortest)
    count = min(longest, len(names)) if has_rest else longest
    chosen = []
    for at in range(count):
        possible = names[max(0, at + least) : at + most + 1] or names[-1:]
        secret = [name for name in possible if _redactor.is_secret(name, 0)]
        chosen.append(UNSURE + secret[0] if secret and secret != possible else possible[0])
    return chosen


def arguments_seen(request: Any) -> list[Seen]:
    """Return the arguments of a decoded request, with the positional ones under the names of their parameters."""
    task, args, kwargs = request.task, request.args, request.kwargs
    try:
        positional = _signature(task).bind_partial(*args).arguments
    except TypeError:
        positional = {"": args}
    named = [*positional.items(), *kwargs.items()]
    for path, names in secret_positions(task.name, args, kwargs, task.app.tasks.get, nested=True):
        named += [each for given in lists_at({"args": args, "kwargs": kwargs}, path) for each in with_names(names, given)]
    seen = []
    for name, value in named:
        with suppress(Exception):  # an unpickled value may be circular, or have any code
            text = json.dumps(value, skipkeys=True, check_circular=False, default=partial(_as_json, {}))
            seen.append(Seen(text, str(name)))
    return seen


def secrets_of_request(request: Any) -> Secrets:
    """Return the secrets of a task whose job is not running."""
    secrets = Secrets(None)
    for each in arguments_seen(request):
        secrets.add(each)
    return secrets


@lru_cache(1024)
def has_secret_parameter(task: Any) -> bool:
    return any(map(_redactor.is_secret, _signature(task).parameters))


@lru_cache(1024)
def has_positional_secret(task: Any) -> bool:
    """Return whether a task has a positional parameter that is secret. A count such as `max_tokens` is not."""
    return task is not None and any(_redactor.is_secret(each.name, 0) for each in _positional(task))


def _positional(task: Any) -> list[Parameter]:
    return [each for each in _signature(task).parameters.values() if each.kind not in _BY_KEYWORD]


@lru_cache(1024)
def _signature(task: Any) -> Signature:
    try:
        return read_signature(task.run)
    except (TypeError, ValueError):  # a built-in function may have none
        return Signature()


def _as_json(visited: dict[int, object], value: object) -> object:
    """Convert what only another serializer carries. An object becomes its attributes, once."""
    if isinstance(value, bytes | bytearray):
        return base64.b64encode(value).decode()
    if isinstance(value, UUID):
        return str(value)
    if isinstance(value, Mapping):
        return dict(value)
    if isinstance(value, set | frozenset):
        return list(value)
    if isinstance(value, type | ModuleType) or id(value) in visited:
        return None
    visited[id(value)] = value
    return object.__getstate__(value)
