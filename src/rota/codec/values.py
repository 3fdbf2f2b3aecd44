"""Looks into Python values, and describes them in messages."""

from __future__ import annotations

import dataclasses
import sys
from collections.abc import Iterator, Mapping
from enum import Enum

import msgspec

from rota._utils.text import safe_repr
from rota._utils.type_cache import once_per_type


def children(value: object) -> Iterator[tuple[str, object]]:
    """Yield the direct children of a value, each with its path segment. A mapping's keys are children too."""
    if isinstance(value, Mapping):
        for key, item in value.items():
            yield f"[key {brief(key)}]", key
            yield f"[{brief(key)}]", item
    elif isinstance(value, list | tuple):
        yield from ((f"[{index}]", item) for index, item in enumerate(value))
    elif isinstance(value, set | frozenset):
        yield from ((f"[{brief(item)}]", item) for item in value)
    elif isinstance(value, Enum):
        return
    else:
        for name in fields_of(type(value)):
            if (item := getattr(value, name, msgspec.UNSET)) is not msgspec.UNSET:
                yield f".{name}", item


@once_per_type
def fields_of(kind: type) -> tuple[str, ...]:
    """Return the field names of a dataclass, Struct, attrs class or Pydantic model, or an empty tuple for any other class."""
    if is_model(kind):
        return tuple(kind.model_fields)  # type: ignore[attr-defined]
    if dataclasses.is_dataclass(kind):
        return tuple(field.name for field in dataclasses.fields(kind))
    if issubclass(kind, msgspec.Struct):
        return kind.__struct_fields__
    return tuple(field.name for field in getattr(kind, "__attrs_attrs__", ()))


@once_per_type
def is_model(kind: type) -> bool:
    """Return whether the class is a Pydantic 2 model, without importing Pydantic."""
    main = sys.modules.get("pydantic.main")
    return hasattr(kind, "__pydantic_root_model__") and main is not None and issubclass(kind, main.BaseModel)


def brief(value: object) -> str:
    """Return a `repr` of at most 60 characters, or a placeholder if `repr` raises."""
    if isinstance(value, str | bytes):
        value = value[:60]
    shown = safe_repr(value)
    return shown if len(shown) <= 60 else f"{shown[:59]}…"


def describe_type(value: object) -> str:
    """Return the name of the value's type with its article: `a Path`, `an int`."""
    name = "None" if value is None else type(value).__qualname__.rpartition("<locals>.")[2]
    return name if value is None else f"{'an' if name[0] in 'aeioAEIO' else 'a'} {name}"
