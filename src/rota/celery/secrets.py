"""Finds the secrets of a Celery task in the arguments that it gets. Its job may show only a summary, or lack their names."""

from __future__ import annotations

import base64
import json
from collections.abc import Mapping
from contextlib import suppress
from functools import lru_cache, partial
from inspect import Signature
from types import ModuleType
from typing import Any
from uuid import UUID

from rota._utils.signatures import read_signature
from rota.execution.secrets import Secrets, Seen
from rota.tasks.redaction.values import Redactor


def arguments_seen(request: Any) -> list[Seen]:
    """Return the arguments of a decoded request, with the positional ones under the names of their parameters."""
    try:
        positional = _signature(request.task).bind_partial(*request.args).arguments
    except TypeError:
        positional = {"": request.args}
    seen = []
    for name, value in (*positional.items(), *request.kwargs.items()):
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
    return any(map(Redactor().is_secret, _signature(task).parameters))


@lru_cache(1024)
def names_for_redaction(task: Any) -> tuple[str, ...]:
    """Return the names of a task's positional parameters if one of them is secret. An unknown task has none."""
    parameters = () if task is None else _signature(task).parameters.values()
    names = tuple(each.name for each in parameters if each.kind not in (each.KEYWORD_ONLY, each.VAR_KEYWORD))
    return names if any(Redactor().is_secret(each, 0) for each in names) else ()  # `max_tokens` is a count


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
