"""Stores the error of a step as JSON, and rebuilds it so that a replay catches it with the same `except` clause.

Rebuilding imports nothing and calls no constructor of the application's.
"""

from __future__ import annotations

import sys
from contextlib import suppress
from functools import reduce
from itertools import islice
from types import SimpleNamespace
from typing import Any

import msgspec
from msgspec import Struct

from rota.codec.failures import MAX_MESSAGE_LENGTH, message_of
from rota.codec.text import clean
from rota.errors import StepFailed

_MAX_ATTRIBUTES = 50
_MAX_VALUE_BYTES = 2_000
_MAX_MEMBERS = 100


class SavedError(Struct, frozen=True, omit_defaults=True):
    """An exception as plain values."""

    classes: list[tuple[str, str]]
    """The module and name of its class, and of each base class below `Exception`."""
    message: str
    args: list[Any] | None = None
    attributes: dict[str, Any] = {}
    objects: dict[str, dict[str, Any]] = {}
    """The attributes of its other attributes, such as the status code of its response."""
    members: list[SavedError] = []
    cancelled_after: float | None = None
    """For an async step that the task itself cancelled: how many seconds it had run."""

    @property
    def summary(self) -> str:
        name = self.classes[0][1].rpartition(".")[2]
        return f"{name}: {self.message}" if self.message else name


encode_error = msgspec.json.Encoder().encode
decode_error = msgspec.json.Decoder(SavedError).decode


def save_error(error: BaseException) -> SavedError:
    """Return an exception's class, message and those of its attributes that are JSON values. Never raises."""
    kinds: list[type] = [kind for kind in type(error).__mro__ if issubclass(kind, Exception) and kind is not Exception]
    classes = [(str(kind.__module__), kind.__qualname__) for kind in kinds or [type(error)]]
    message = clean(message_of(error), MAX_MESSAGE_LENGTH)
    try:
        attributes = _plain_attributes(error)
        others = {name: value for name, value in _attributes(error).items() if name not in attributes}
        objects = {name: _plain_attributes(value, private=False) for name, value in others.items() if _attributes(value)}
        members = error.exceptions[:_MAX_MEMBERS] if isinstance(error, BaseExceptionGroup) else ()
        args = list(error.args) if _is_plain(list(error.args)) else None
        return SavedError(classes, message, args, attributes, objects, [save_error(member) for member in members])
    except Exception:  # noqa: BLE001  # the exception's own code may raise anything
        return SavedError(classes, message)


def restore_error(saved: SavedError) -> Exception:
    """Return an exception of the saved class. If that is not imported, it is a `StepFailed` with the nearest base that is."""
    for position, (module, name) in enumerate(saved.classes):
        if (kind := _find_class(module, name)) is not None:
            with suppress(Exception):  # a class that is implemented in C may refuse
                return _instance(type("StepFailed", (kind, StepFailed), {}) if position else kind, saved)
    return StepFailed(saved.summary)


def _instance(kind: type[Exception], saved: SavedError) -> Exception:
    args = [saved.message] if saved.args is None else saved.args
    if saved.members:
        args = [saved.message.rpartition(" (")[0], [restore_error(member) for member in saved.members]]
    builtin: Any = next(base for base in kind.__mro__ if base.__module__ == "builtins")

    def build(kind: type[Exception]) -> Exception:
        error: Exception = builtin.__new__(kind, *args)
        builtin.__init__(error, *args)
        vars(error).update(saved.attributes, **{name: SimpleNamespace(**value) for name, value in saved.objects.items()})
        return error

    if message_of(error := build(kind)) == saved.message:
        return error
    # Its `__str__` needs a value that was not saved.
    members = {"__str__": lambda _: saved.message, "__module__": kind.__module__, "__qualname__": kind.__qualname__}
    return build(type(kind.__name__, (kind,), members))


def _find_class(module: str, name: str) -> type[Exception] | None:
    with suppress(KeyError, TypeError):
        found = reduce(lambda owner, part: vars(owner)[part], name.split("."), sys.modules[module])
        if isinstance(found, type) and issubclass(found, Exception):
            return found
    # A class that a function defines, or that a library generates, has no path. The newest of that name is the likeliest.
    left: list[type[Exception]] = [Exception]
    while left:
        kind = left.pop()
        if (kind.__module__, kind.__qualname__) == (module, name):
            return kind
        left += type.__subclasses__(kind)
    return None


def _attributes(value: object) -> dict[str, Any]:
    found = {} if isinstance(value, type) else getattr(value, "__dict__", {})
    return dict(islice(((name, each) for name, each in found.items() if not name.startswith("__")), _MAX_ATTRIBUTES))


def _plain_attributes(value: object, *, private: bool = True) -> dict[str, Any]:
    return {name: each for name, each in _attributes(value).items() if (private or name[:1] != "_") and _is_plain(each)}


def _is_plain(value: object) -> bool:
    try:
        text = msgspec.json.encode(value)
        return len(text) <= _MAX_VALUE_BYTES and bool(msgspec.json.decode(text) == value)
    except Exception:  # noqa: BLE001  # the value's own code may raise anything
        return False
