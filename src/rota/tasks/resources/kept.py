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
        if issubclass(type(value), dict):
            kept.extend(dict.values(value))
        elif issubclass(type(value), list | tuple):
            kept.extend(value)
        kept.extend(_attributes(value))
    return kept


def is_kept_for_all(connection: object) -> bool:
    """Return whether a resource gives this connection to every job. An item of a collection may be one of many."""
    return any(each is connection for value in _values() for each in (value, *_attributes(value)))


def _values() -> list[Any]:
    values: list[Any] = []
    for reference in list(_environments):
        if (environment := reference()) is not None:
            values.extend(environment.values.values())
    return values


def _attributes(value: Any) -> list[object]:
    """This avoids `isinstance` and `getattr`, which would evaluate a lazy proxy."""
    members: list[object] = []
    with suppress(AttributeError):
        members.extend(object.__getattribute__(value, "__dict__").values())
    for name in getattr(type(value), "__slots__", ()):
        with suppress(AttributeError):
            members.append(object.__getattribute__(value, name))
    return members
