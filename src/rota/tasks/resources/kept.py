"""Finds the objects that the open resources of this process keep from job to job."""

from __future__ import annotations

import threading
from contextlib import suppress
from typing import Any, Protocol
from weakref import ref


class _Environment(Protocol):
    values: dict[Any, Any]


_environments: set[ref[_Environment]] = set()
"""Unlike a `WeakSet`, a plain set can be copied while another thread adds to it."""


def register(environment: _Environment) -> None:
    _environments.add(ref(environment, _environments.discard))


def kept_for_thread() -> list[object]:
    """Return what resources keep for the calling thread in a `threading.local`."""
    kept: list[object] = []
    for value in _values():
        if issubclass(type(value), threading.local):
            kept.extend(vars(value).values())
    return kept


def kept_for_process() -> list[object]:
    """Return the values of the resources, with their items and attributes."""
    kept: list[object] = []
    for value in _values():
        kept.append(value)
        kept.extend(_members(value))
    return kept


def _values() -> list[object]:
    values: list[object] = []
    for reference in list(_environments):
        if (environment := reference()) is not None:
            values.extend(environment.values.values())
    return values


def _members(value: Any) -> list[object]:
    """This avoids `isinstance` and `getattr`, which would evaluate a lazy proxy."""
    kind = type(value)
    if issubclass(kind, dict):
        return list(dict.values(value))
    if issubclass(kind, list | tuple):
        return list(value)
    members: list[object] = []
    with suppress(AttributeError):
        members.extend(object.__getattribute__(value, "__dict__").values())
    for name in getattr(kind, "__slots__", ()):
        with suppress(AttributeError):
            members.append(object.__getattribute__(value, name))
    return members
