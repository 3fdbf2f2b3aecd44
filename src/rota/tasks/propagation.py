"""Context propagation: passes context variables from the code that enqueues a job to its task function."""

from __future__ import annotations

from collections.abc import Sequence
from contextvars import ContextVar
from enum import Enum
from typing import Any

import msgspec

from rota.codec.json_values import check_size, encode_bounded, encode_json, encoding_error
from rota.codec.roundtrip import find_loss, has_subclass
from rota.codec.values import brief
from rota.errors import ArgumentsError, ConfigError
from rota.model.batches import BATCH_NAME
from rota.model.context_facts import METADATA, POSITIONAL, SCHEDULE, TIMEOUT
from rota.tasks.current_job import INHERITANCE_REMEDY, THREADS_INHERIT, CurrentJob, finished_job

_UNSET = object()


class ContextPropagator:
    """Serializes and restores an app's context variables. They are stored by name, so both sides must use the same names."""

    def __init__(self, variables: Sequence[ContextVar[Any]]) -> None:
        """Raises `ConfigError` unless `variables` is a list of context variables with distinct names."""
        self._variables: dict[str, ContextVar[Any]] = {}
        if isinstance(variables, ContextVar | str) or not isinstance(variables, Sequence):
            raise ConfigError(f"context={brief(variables)}: pass a list of context variables, for example context=[tenant]")
        for variable in variables:
            if not isinstance(variable, ContextVar):
                raise ConfigError(f"context contains {brief(variable)}, which is not a ContextVar: remove it")
            if variable.name in self._variables:
                raise ConfigError(f"two context variables are named {variable.name}: give one of them another name")
            if variable.name in (METADATA.name, SCHEDULE.name, POSITIONAL.name, BATCH_NAME):
                raise ConfigError(f"the context variable name {variable.name} is reserved for job metadata: rename it")
            if variable.name == TIMEOUT.name:
                raise ConfigError(f"the context variable name {TIMEOUT.name} is reserved for a job's timeout: rename it")
            if not _is_utf8(variable.name):
                raise ConfigError(f"the context variable {variable.name!r} has a lone surrogate in its name: rename it")
            self._variables[variable.name] = variable

    def __contains__(self, variable: object) -> bool:
        return isinstance(variable, ContextVar) and self._variables.get(variable.name) is variable

    def pack(self, args_size: int, limit: int) -> str | None:
        """Return the variables that are set as a JSON object, or `None` if none is set.

        Raises `PayloadTooLarge` if the JSON plus `args_size` bytes exceeds `limit`, and `ArgumentsError` for a value that would
        not survive serialization unchanged.
        """
        values = {}
        for name, variable in self._variables.items():
            if (value := variable.get(_UNSET)) is not _UNSET:
                values[name] = value
        if not values:
            return None
        if THREADS_INHERIT and (job := finished_job()) is not None:
            _check_not_inherited(values, job)
        try:
            text = encode_bounded(values, limit, "the propagated context")
            if _fails_round_trip(values, text):
                raise _round_trip_error(values)
        except ArgumentsError:
            raise
        except Exception as error:
            raise _encoding_error(values, error) from error
        check_size(text, limit - args_size, f"the propagated context, on top of {args_size:,} bytes of arguments,")
        return text.decode()

    def unpack(self, text: str) -> None:
        """Set the variables in the current context from this JSON object. Undeclared names are ignored.

        Raises `ArgumentsError` if the stored JSON is corrupt.
        """
        try:
            values = msgspec.json.decode(text, type=dict[str, Any])
        except (msgspec.MsgspecError, ValueError, RecursionError) as error:
            raise ArgumentsError(f"the job's propagated context cannot be read ({error}): enqueue the job again") from error
        for name, value in values.items():
            if (variable := self._variables.get(name)) is not None:
                variable.set(value)


def _check_not_inherited(values: dict[str, Any], job: CurrentJob) -> None:
    stored = msgspec.json.decode(job._claimed.context or "{}")
    if name := next((name for name, value in values.items() if stored.get(name, _UNSET) == value), None):
        raise ArgumentsError(
            f"the context variable {name} may be stale, because this thread has kept the context of job {job.id}, which has "
            f"ended: {INHERITANCE_REMEDY}"
        )


def _fails_round_trip(value: object, text: bytes) -> bool:
    """Return whether JSON would change the value or its class. An enum member, for example, can equal a string."""
    decoded = msgspec.json.decode(text)
    return bool(decoded != value) or find_loss(value, decoded, "") is not None or has_subclass(value)


def _round_trip_error(values: dict[str, Any]) -> ArgumentsError:
    name = next(name for name, value in values.items() if _fails_round_trip(value, encode_json(value)))
    shown = (
        repr(values[name]) if isinstance(values[name], Enum) else brief(values[name])
    )  # the brief form of an enum may look like a plain string
    return ArgumentsError(
        f"the context variable {name} cannot be propagated: {shown} would not survive a JSON round trip; "
        "use strings, numbers, lists or dicts"
    )


def _encoding_error(values: dict[str, Any], error: Exception) -> ArgumentsError:
    for name, value in values.items():
        try:
            encode_json(value)
        except Exception as inner:  # noqa: BLE001  # a value's own code may raise anything
            if isinstance(inner, UnicodeEncodeError):
                return ArgumentsError(
                    f"the context variable {name} cannot be stored: {brief(value)} contains a lone surrogate, which is invalid "
                    "in UTF-8: decode the source text again, for example with errors='replace'"
                )
            return encoding_error(value, f"the context variable {name}", inner)
    return ArgumentsError(f"the context variables cannot be propagated: {error}")


def _is_utf8(name: str) -> bool:
    try:
        name.encode()
    except UnicodeEncodeError:
        return False
    return True
