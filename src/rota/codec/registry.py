"""The application's own types, with the functions that convert them to and from JSON values."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple, TypeVar

from rota.errors import ConfigError

T = TypeVar("T")

_BUILT_IN = frozenset(
    {f"builtins.{name}" for name in ("object", "NoneType", "bool", "int", "float", "str", "bytes", "bytearray")}
    | {f"builtins.{name}" for name in ("list", "tuple", "set", "frozenset", "dict")}
    | {f"datetime.{name}" for name in ("datetime", "date", "time", "timedelta")}
    | {"decimal.Decimal", "uuid.UUID"}
)


def register_type(cls: type[T], *, encode: Callable[[T], Any], decode: Callable[[Any], T]) -> None:
    """Allow a class in the annotations of arguments and results, for every app in this process.

    `encode` returns plain JSON values (strings, numbers, booleans, `None`, lists and dicts), and `decode` receives them. Both
    also run at enqueue, and a class's `__eq__` checks the round trip. Register the class before its tasks are first used, in a
    module that both producers and workers import. A later registration replaces an earlier one.

    >>> from fractions import Fraction
    >>> register_type(Fraction, encode=str, decode=Fraction)
    """
    if not isinstance(cls, type):
        raise ConfigError(f"register_type got {cls!r}, which is not a class: pass the class itself, without parameters")
    if f"{cls.__module__}.{cls.__qualname__}" in _BUILT_IN:
        raise ConfigError(f"{cls.__qualname__} has a fixed JSON form: register a subclass or a wrapper class instead")
    for name, function in (("encode", encode), ("decode", decode)):
        if not callable(function):
            raise ConfigError(f"register_type({cls.__qualname__}, {name}={function!r}): pass a function of one argument")
    REGISTERED[cls] = Registration(encode, decode)


class Registration(NamedTuple):
    encode: Callable[[Any], Any]
    decode: Callable[[Any], Any]


REGISTERED: dict[type, Registration] = {}


def registration_of(value: object) -> Registration | None:
    """Return the registration of the value's class or of its nearest registered base class."""
    return next((REGISTERED[cls] for cls in type(value).__mro__ if cls in REGISTERED), None) if REGISTERED else None
