"""Lets FastAPI, Pydantic and Flask serialize a Struct. They know dataclasses, but not msgspec."""

from __future__ import annotations

import dataclasses
from functools import cache
from typing import Any, TypeVar

import msgspec

S = TypeVar("S", bound=type[msgspec.Struct])


def like_dataclass(struct: S) -> S:
    """Make the functions of `dataclasses` accept this Struct too.

    >>> @like_dataclass
    ... class Point(msgspec.Struct):
    ...     x: int
    >>> dataclasses.asdict(Point(1))
    {'x': 1}
    """
    for name in ("__dataclass_fields__", "__dataclass_params__"):
        setattr(struct, name, _DataclassAttribute(name))
    return struct


class _DataclassAttribute:
    """An attribute of the dataclass with the same fields. That is made on first use, because it would slow down the import."""

    def __init__(self, name: str) -> None:
        self._name = name

    def __get__(self, instance: object, owner: type[msgspec.Struct]) -> Any:
        return getattr(_equivalent_dataclass(owner), self._name)


@cache
def _equivalent_dataclass(struct: type[msgspec.Struct]) -> type:
    def default(field: msgspec.structs.FieldInfo) -> Any:
        given = {name: getattr(field, name) for name in ("default", "default_factory")}
        return dataclasses.field(**{name: value for name, value in given.items() if value is not msgspec.NODEFAULT})

    fields = [(field.name, field.type, default(field)) for field in msgspec.structs.fields(struct)]
    return dataclasses.make_dataclass(struct.__name__, fields, frozen=True, kw_only=True)
