"""Checks that a value survives a round trip through JSON, and error messages for values that do not."""

from __future__ import annotations

import marshal
from collections.abc import Callable, Mapping, Sequence, Set
from datetime import datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from functools import partial
from math import isfinite
from operator import eq
from typing import TYPE_CHECKING, Any, NamedTuple
from uuid import UUID

from msgspec import Raw, UnsetType

from rota._utils.lazy_modules import LazyModule
from rota._utils.type_cache import once_per_type
from rota.codec.dates import Real
from rota.codec.subclasses import as_builtin
from rota.codec.values import brief, children, describe_type, fields_of, is_model
from rota.errors import ArgumentsError

if TYPE_CHECKING:
    from rota.codec import orm_rows
else:
    orm_rows = LazyModule("rota.codec.orm_rows")

EXACT_TYPES: frozenset[type] = frozenset({str, int, float, bool, type(None), bytes, Real.date, timedelta, UUID, UnsetType})
"""Types whose equal values are interchangeable, and whose `==` runs no user code."""


class Loss(NamedTuple):
    """The first part of a value that changed in the round trip."""

    path: str
    original: object
    decoded: object

    def under(self, step: str) -> Loss:
        return self._replace(path=step + self.path)


def find_loss(original: object, decoded: object, path: str, *, annotated: bool = False) -> Loss | None:
    """Return the first part that differs, or `None` if there is none, apart from the conversions that `rota.codec` lists.

    An enum member may become its `str` or `int` only inside a container or where that type was `annotated`.
    Raises `ArgumentsError` if the value is nested beyond Python's recursion limit.
    """
    if not annotated and isinstance(original, Enum) and original is not decoded:
        return Loss(path, original, decoded)
    try:
        loss = _find(original, decoded)
    except RecursionError as error:
        raise _too_deep(path) from error
    return loss and loss.under(path)


def has_subclass(value: object) -> bool:
    """Return whether the value contains an instance of a subclass of a built-in type, which `find_loss` lets pass."""
    if type(value) in EXACT_TYPES:
        return False
    if type(value) is dict:
        return any(map(has_subclass, value)) or any(map(has_subclass, value.values()))
    if type(value) is list or type(value) is tuple:
        return any(map(has_subclass, value))
    return type(as_builtin(value)) is not type(value)


def roundtrip_error(loss: Loss) -> ArgumentsError:
    """Return an error that names the original value, the decoded value and the fix."""
    path, original, decoded = loss
    check_finite(original, path)
    if type(original) is not type(decoded):
        return ArgumentsError(
            f"{path} is {describe_type(original)} and would come back as {describe_type(decoded)}: {_hint(original, decoded)}"
        )
    if isinstance(original, Mapping):
        return ArgumentsError(
            f"{path} has keys that would not come back as they are ({brief(original)} as {brief(decoded)}): "
            "JSON's keys are strings; annotate the parameter with the type of its keys (dict[int, …])"
        )
    return ArgumentsError(
        f"{path} is {brief(original)} and would come back as {brief(decoded)}: pass a value that JSON can represent exactly"
    )


def check_finite(value: object, path: str) -> None:
    """Raise `ArgumentsError` if the value contains a NaN or an infinity, which msgspec encodes as `null`."""
    try:
        if not _has_non_finite(value):
            return
    except RecursionError as error:
        raise _too_deep(path) from error
    if isinstance(as_builtin(value), float):
        raise ArgumentsError(f"{path} is {value}, which JSON cannot hold: pass None or a string, or annotate a Decimal")
    for step, part in children(value):
        check_finite(part, path + step)


def _has_non_finite(value: object) -> bool:
    if isinstance(value, float):
        return not isfinite(value)
    if type(value) in EXACT_TYPES or type(value) is Raw:
        return False
    if isinstance(value, dict):
        return any(map(_has_non_finite, value)) or any(map(_has_non_finite, value.values()))
    if isinstance(value, list | tuple | set | frozenset):
        return any(map(_has_non_finite, value))
    if isinstance(number := as_builtin(value), float):
        return not isfinite(number)
    return any(_has_non_finite(part) for _, part in children(value))


def _too_deep(path: str) -> ArgumentsError:
    return ArgumentsError(f"{path} is nested too deeply: pass flatter data")


def _find(original: object, decoded: object) -> Loss | None:
    """The path of the result starts at `original`. Each caller prepends its own step, so a match builds no text."""
    kind = type(original)
    if kind is type(decoded) or _generic_origin(kind) is _generic_origin(type(decoded)):
        return _comparison_for(kind)(original, decoded)
    if _same_plain_data(original, decoded) or ((kind, type(decoded)) in _ACCEPTED and original == decoded):
        return None
    if type(original) is tuple and type(decoded) is list:
        return _compare_items(original, decoded)
    plain = as_builtin(original)
    if type(plain) is not kind and not _hides_values(original):
        loss = _find(plain, decoded)
        return Loss("", original, decoded) if loss and loss.original is plain else loss
    return Loss("", original, decoded)


@once_per_type
def _comparison_for(kind: type) -> Callable[[Any, Any], Loss | None]:
    """Return the function that compares two values of this type."""
    if kind in EXACT_TYPES:
        return partial(_compare_with, eq)
    if issubclass(kind, list | tuple):
        return _compare_items
    if issubclass(kind, dict):
        return _compare_dicts
    if issubclass(kind, set | frozenset):
        return _compare_sets
    if issubclass(kind, Decimal):
        return _compare_decimals
    if issubclass(kind, Real.datetime):
        return partial(_compare_with, _same_datetime)
    if issubclass(kind, time):
        return partial(_compare_with, _same_time)
    if is_model(kind):
        return partial(_compare_models, fields_of(kind))
    if names := fields_of(kind):
        return partial(_compare_fields, names)
    return partial(_compare_with, _equal)


def _hint(original: object, decoded: object) -> str:
    name = type(original).__qualname__.rpartition("<locals>.")[2]
    if orm_rows.is_row_class(type(original)):
        return "it is a row of an ORM, so use its id and load it where it is needed"
    if isinstance(original, Enum) or hasattr(original, "_fields"):
        return f"annotate the parameter with {name}"
    if isinstance(original, type(decoded)):
        return f"pass a plain {type(decoded).__name__}"
    if type(decoded) in (str, int, float, list, dict):  # the types that JSON decodes to without an annotation
        return f"annotate the parameter with its type ({name})"
    return f"pass {describe_type(decoded)}, or change the annotation"


def _same_plain_data(original: object, decoded: object) -> bool:
    # Marshal compares whole trees of built-in types, including the types, at C speed. Version 2 writes no back-references,
    # so equal data gives equal bytes. Only a match is conclusive.
    try:
        return marshal.dumps(original, 2) == marshal.dumps(decoded, 2)  # type: ignore[arg-type]
    except ValueError:
        return False


_ACCEPTED = frozenset({(int, float), (bytearray, bytes), (memoryview, bytes)})


def _generic_origin(kind: type) -> type:
    """Return `Page` for the Pydantic model `Page[Item]`, and any other class itself."""
    return getattr(kind, "__pydantic_generic_metadata__", {}).get("origin") or kind


def _hides_values(value: object) -> bool:
    """Return whether a dict subclass shows other values than it holds, as multi-value dicts do."""
    return isinstance(value, dict) and any(item is not dict.get(value, key) for key, item in value.items())


def _compare_items(original: Sequence[object], decoded: Sequence[object]) -> Loss | None:
    if _same_plain_data(original, decoded):
        return None
    if len(original) != len(decoded):
        return Loss("", original, decoded)
    for index, loss in enumerate(map(_find, original, decoded)):
        if loss:
            return loss.under(f"[{index}]")
    return None


def _compare_dicts(original: dict[object, object], decoded: dict[object, object]) -> Loss | None:
    if _same_plain_data(original, decoded):
        return None
    if len(original) != len(decoded):
        return Loss("", original, decoded)
    for (key, one), (other_key, other) in zip(original.items(), decoded.items(), strict=True):
        if _find(key, other_key):
            return Loss("", original, decoded)
        if loss := _find(one, other):
            return loss.under(f"[{brief(key)}]")
    return None


def _compare_sets(original: Set[object], decoded: Set[object]) -> Loss | None:
    if _same_plain_data(original, decoded):
        return None
    if len(original) != len(decoded):
        return Loss("", original, decoded)
    decoded_items = {item: item for item in decoded}
    for item in original:
        if item not in decoded_items:
            return Loss("", original, decoded)
        if loss := _find(item, decoded_items[item]):
            return loss.under(f"[{brief(item)}]")
    return None


def _compare_fields(names: tuple[str, ...], original: object, decoded: object) -> Loss | None:
    for name in names:
        one, other = getattr(original, name, None), getattr(decoded, name, None)
        if type(one) is type(other) and type(one) in EXACT_TYPES and one == other:
            continue
        if loss := _find(one, other):
            return loss.under(f".{name}")
    return None


def _compare_models(names: tuple[str, ...], original: object, decoded: object) -> Loss | None:
    if loss := _compare_fields(names, original, decoded):
        return loss
    one, other = getattr(original, "__pydantic_extra__", None), getattr(decoded, "__pydantic_extra__", None)
    return _find(one or {}, other or {}) if one or other else None


def _compare_decimals(original: Decimal, decoded: Decimal) -> Loss | None:
    # Compare as text: NaN equals nothing, comparing a signalling NaN raises, and 1.0 differs from 1.00.
    return None if str(original) == str(decoded) else Loss("", original, decoded)


def _compare_with(same: Callable[[Any, Any], bool], original: object, decoded: object) -> Loss | None:
    return None if same(original, decoded) else Loss("", original, decoded)


def _same_datetime(original: datetime, decoded: datetime) -> bool:
    # Avoid `==`: a time in a repeated hour equals no time in another zone, not even the same instant with a fixed offset.
    if original.tzinfo is None or decoded.tzinfo is None:
        return original.tzinfo is decoded.tzinfo and original == decoded and original.fold == decoded.fold
    return original.utcoffset() == decoded.utcoffset() and original.replace(tzinfo=None) == decoded.replace(tzinfo=None)


def _same_time(original: time, decoded: time) -> bool:
    # A zone with daylight saving time gives a `time` no offset, so it would be decoded as naive.
    zoned = (original.tzinfo is None) == (decoded.tzinfo is None)
    return zoned and original == decoded and original.utcoffset() == decoded.utcoffset() and original.fold == decoded.fold


def _equal(original: object, decoded: object) -> bool:
    try:
        return _same_plain_data(original, decoded) or bool(original == decoded)
    except Exception:  # noqa: BLE001  # a value's own `==` may raise anything; then it is not known to be equal
        return False
