"""Stores the error of a step as JSON, and rebuilds it so that a replay handles it in the same way.

Rebuilding imports nothing and calls no constructor of the application's. What could not be stored fails the job when it is
used, because any stand-in value could send the replay down another branch.
"""

from __future__ import annotations

import sys
from contextlib import suppress
from decimal import Decimal
from enum import Enum
from functools import reduce
from types import MemberDescriptorType
from typing import Any, NoReturn
from uuid import UUID

import msgspec
from msgspec import Struct

from rota.codec.dates import Real
from rota.codec.failures import MAX_MESSAGE_LENGTH, message_of
from rota.codec.text import clean
from rota.errors import StepFailed
from rota.model.control import Abandon, Halt

TYPES: dict[str, type] = {"uuid": UUID, "datetime": Real.datetime, "date": Real.date, "decimal": Decimal}
"""The types that are stored without an annotation, by their tag."""
_SCALARS: dict[str, type] = {**TYPES, "bytes": bytes}
_SEQUENCES: dict[str, type] = {"list": list, "tuple": tuple, "set": set, "frozenset": frozenset}
_MAX_DEPTH = 5
_MAX_ITEMS = 100
_MAX_VALUE_BYTES = 4_000
_MAX_VALUES = 2_000

Value = tuple[str, Any]
"""A tag, and the JSON that goes with it."""
_UNSAVED: Value = ("unsaved", None)


class SavedError(Struct, frozen=True, omit_defaults=True):
    """An exception as plain values."""

    classes: list[tuple[str, str]]
    """The module and name of its class, and of each base class below `Exception`."""
    message: str
    args: list[Value] = []
    attributes: dict[str, Value] = {}
    seconds: float = 0.0
    """How long the run had used steps when the error was raised."""
    cancelled: bool = False
    """Whether it is the task's own cancellation of an async step."""
    after: list[str] = []
    """Among concurrent steps: those that had returned by then."""
    inner_tries: dict[str, int] = {}
    """How often each step inside this one had raised by then."""

    @property
    def summary(self) -> str:
        name = self.classes[0][1].rpartition(".")[2]
        return f"{name}: {self.message}" if self.message else name


encode_error = msgspec.json.Encoder().encode
decode_error = msgspec.json.Decoder(SavedError).decode


def save_error(error: BaseException) -> SavedError:
    """Return an exception's class, message, cause, arguments and attributes. Never raises."""
    return _Saver().error(error, 0)


def restore_error(saved: SavedError) -> Exception:
    """Return an exception of the saved class. If that is not imported, it is a `StepFailed` with the nearest base that is."""
    for position, (module, name) in enumerate(saved.classes):
        if (kind := _find_class(module, name, Exception)) is not None:
            with suppress(Exception, Halt):  # a class that is implemented in C may refuse
                return _instance(type("StepFailed", (kind, StepFailed), {}) if position else kind, saved)
    return StepFailed(saved.summary)


class _Saver:
    def __init__(self) -> None:
        self._left = _MAX_VALUES

    def error(self, error: BaseException, depth: int) -> SavedError:
        kinds: list[type] = [kind for kind in type(error).__mro__ if issubclass(kind, Exception) and kind is not Exception]
        classes = [(str(kind.__module__), kind.__qualname__) for kind in kinds or [type(error)]]
        message = clean(message_of(error), MAX_MESSAGE_LENGTH)
        try:
            args = [self.value(each, depth + 1) for each in error.args[:_MAX_ITEMS]]
            return SavedError(classes, message, args, {name: self.value(each, depth + 1) for name, each in _state(error)})
        except Exception:  # noqa: BLE001  # the exception's own code may raise anything
            return SavedError(classes, message)

    def value(self, value: Any, depth: int, *, in_object: bool = False) -> Value:
        self._left -= 1
        if depth <= _MAX_DEPTH and self._left > 0:
            with suppress(Exception):  # the value's own code may raise anything
                return self._value(value, depth + 1, in_object)
        return ("json", None) if value is None else _UNSAVED

    def _value(self, value: Any, depth: int, in_object: bool) -> Value:
        kind = type(value)
        if isinstance(value, Enum):
            return "enum", (kind.__module__, kind.__qualname__, value.name)
        if isinstance(value, BaseException):
            return "error", self.error(value, depth - 1)
        if isinstance(value, str | int | float | None) or kind in _SCALARS.values():
            tag = next((tag for tag, each in _SCALARS.items() if kind is each), "json")
            text = msgspec.json.encode(value)
            fits = len(text) <= _MAX_VALUE_BYTES and msgspec.json.decode(text, type=_SCALARS.get(tag, Any)) == value
            return (tag, value) if fits else _UNSAVED
        if in_object:  # such as a response's request, with its credentials
            return _UNSAVED
        if kind is dict and len(value) <= _MAX_ITEMS:
            return "dict", [(self.value(key, depth), self.value(item, depth)) for key, item in value.items()]
        if kind in _SEQUENCES.values() and len(value) <= _MAX_ITEMS:
            return kind.__name__, [self.value(item, depth) for item in value]
        public = [(name, each) for name, each in vars(value).items() if not name.startswith("_")][:_MAX_ITEMS]
        return "object", {name: self.value(each, depth, in_object=True) for name, each in public}


def _state(error: BaseException) -> list[tuple[str, object]]:
    """Return an exception's attributes: its slots, such as `OSError.filename`, its `__dict__`, and its cause."""
    slots = (
        name for kind in type(error).__mro__ for name, each in vars(kind).items() if isinstance(each, MemberDescriptorType)
    )
    found = {name: value for name in slots if (value := getattr(error, name, None)) is not None} | vars(error)
    with suppress(Exception):  # a class may pickle a plainer form of its state, as psycopg's errors do
        found |= error.__reduce__()[2]  # type: ignore[arg-type]
    state = [(name, value) for name, value in found.items() if not name.startswith("__")][:_MAX_ITEMS]
    return state + [(name, value) for name in ("__cause__", "__context__") if (value := getattr(error, name)) is not None]


def _instance(kind: type[Exception], saved: SavedError) -> Exception:
    args = [_restore(each, f"{kind.__name__}.args") for each in saved.args]
    attributes = {name: _restore(each, f"{kind.__name__}.{name}") for name, each in saved.attributes.items()}
    builtin: Any = next(base for base in kind.__mro__ if base.__module__ == "builtins")

    def build(kind: type[Exception]) -> Exception:
        error: Exception = builtin.__new__(kind, *args)
        builtin.__init__(error, *args)
        for name, value in attributes.items():
            with suppress(AttributeError, TypeError):  # read-only, and set from the arguments
                BaseException.__setattr__(error, name, value)
        return error

    if message_of(error := build(kind)) == saved.message:
        return error
    # Its `__str__` needs a value that was not saved.
    members = {"__str__": lambda _: saved.message, "__module__": kind.__module__, "__qualname__": kind.__qualname__}
    return build(type(kind.__name__, (kind,), members))


def _restore(value: Value, path: str) -> Any:
    tag, data = value
    with suppress(Exception, Halt):  # its class has changed or is not imported, or a key was not saved
        match tag:
            case "json":
                return data
            case "enum":
                return _find_class(data[0], data[1], Enum)[data[2]]
            case "error":
                return restore_error(msgspec.convert(data, SavedError))
            case "dict":
                return {_restore(key, path): _restore(item, path) for key, item in data}
            case "object":
                return _Unsaved(path, {name: _restore(each, f"{path}.{name}") for name, each in data.items()})
            case _ if tag in _SEQUENCES:
                return _SEQUENCES[tag](_restore(item, path) for item in data)
            case _ if tag in _SCALARS:
                return msgspec.convert(data, _SCALARS[tag])
    return _Unsaved(path, {})


class _Unsaved:
    """Stands for a value that was not saved. It has that value's plain attributes, and any other use fails the job."""

    def __init__(self, path: str, attributes: dict[str, Any]) -> None:
        vars(self).update(attributes, _path=path)

    def __repr__(self) -> str:
        return f"<{self._path}, which was not saved>"

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):  # libraries probe for special methods
            raise AttributeError(name)
        _Unsaved(f"{self._path}.{name}", {})._fail()

    def _fail(self, *_: object) -> NoReturn:
        reason = (
            f"the task uses {self._path} of a step's saved error, but that could not be saved: read it inside the step's "
            "function, and retry the job with fresh=True (--fresh)"
        )
        raise Halt(reason, Abandon(reason))

    __eq__ = __ne__ = __hash__ = __bool__ = __len__ = __iter__ = __contains__ = __getitem__ = __call__ = _fail


def _find_class(module: str, name: str, base: type) -> Any:
    with suppress(KeyError, TypeError):
        found = reduce(lambda owner, part: vars(owner)[part], name.split("."), sys.modules[module])
        if isinstance(found, type) and issubclass(found, base):
            return found
    # A class that a function defines, or that a library generates, has no path. The newest of that name is the likeliest.
    left = [base]
    while left:
        kind = left.pop()
        with suppress(Exception):  # a metaclass may raise anything
            if (kind.__module__, kind.__qualname__) == (module, name):
                return kind
        left += type.__subclasses__(kind)
    return None
