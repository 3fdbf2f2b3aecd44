"""Reduction of numpy scalars, and of instances of subclasses of built-in types, to the built-in value."""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime, time, timedelta
from decimal import Decimal
from typing import Any
from uuid import UUID

from rota._utils.modules import imported_module
from rota.codec.dates import Real

_NUMPY_TYPES = (
    "ndarray", "generic", "bool_", "integer", "signedinteger", "unsignedinteger", "floating", "datetime64", "timedelta64",
)  # fmt: skip


def as_builtin(value: Any) -> object:
    """Return the value as an instance of the built-in type that it extends, or the value itself if there is none.

    Overridden methods such as `__str__` are not called. A named tuple is not reduced, because its fields would be lost.
    """
    numpy = imported_numpy()
    if numpy is not None and isinstance(value, numpy.generic):
        # `item` turns a datetime64 of nanoseconds into an int, so times are left out.
        return value.item() if value.dtype.kind in "biufUS" else value
    for base in type(value).__mro__[1:]:
        if base in _COPY and type(value) not in (bool, Real.datetime) and not hasattr(type(value), "_fields"):
            return _COPY[base](value)
    return value


def builtin_base(cls: type) -> type | None:
    """Return the built-in type whose JSON form a class can use, if it has one."""
    numpy = imported_numpy()
    if numpy is not None and issubclass(cls, numpy.generic) and not issubclass(cls, numpy.timedelta64):
        for family, base in ((numpy.bool_, bool), (numpy.integer, int), (numpy.floating, float)):
            if issubclass(cls, family):
                return base
    return next((base for base in cls.__mro__[1:] if base in _COPY), None)


def imported_numpy() -> Any:
    """Return NumPy if the program has imported it far enough to have its types, or else `None`."""
    return imported_module("numpy", *_NUMPY_TYPES)


def _datetime(value: datetime) -> datetime:
    copy = Real.datetime.combine(Real.datetime.date(value), Real.datetime.timetz(value))
    return value if getattr(value, "nanosecond", 0) else copy  # a pandas Timestamp may be finer than a datetime


def _timedelta(value: timedelta) -> timedelta:
    return value if getattr(value, "nanoseconds", 0) else timedelta.__add__(timedelta(), value)


_COPY: dict[type, Callable[[Any], object]] = {
    str: str.__str__,
    int: int.__int__,
    float: float.__float__,
    bytes: lambda value: bytes(memoryview(value)),
    dict: lambda value: dict(value.items()),
    list: list,
    tuple: tuple,
    set: set,
    frozenset: frozenset,
    Real.datetime: _datetime,
    Real.date: lambda value: Real.date(value.year, value.month, value.day),
    time: lambda value: time(value.hour, value.minute, value.second, value.microsecond, value.tzinfo, fold=value.fold),
    timedelta: _timedelta,
    Decimal: Decimal,
    UUID: lambda value: UUID(int=value.int),
}
