"""Describes the type that a signal must have, so that a sender can check a value without the application's code."""

from __future__ import annotations

from contextlib import suppress
from enum import EnumType
from types import NoneType, UnionType
from typing import Annotated, Any, Literal, Union, get_args, get_origin

import msgspec
from msgspec import Raw, Struct

from rota.codec.converters.annotations import name_of, unwrap
from rota.codec.converters.base import Native
from rota.codec.converters.build import converter_for
from rota.codec.registry import REGISTERED
from rota.codec.shapes import MAX_NAME, SCALARS, Checker, Describer, Shape, outline, shortened
from rota.codec.type_references import loaded_type, reference_to

_MAX_BYTES = 4_000
_MAX_DEPTH = 5
_MAX_PARTS = 500
_MAX_CACHED = 256
_MAX_OUTLINE = 600
_PLAIN = (*SCALARS.values(), NoneType, Ellipsis, Any, list, tuple, set, frozenset, dict, Union, UnionType, Annotated)


class SignalType(Struct, frozen=True, omit_defaults=True):
    """A description as `describe_type` writes it. `str()` gives the name and an outline of the JSON."""

    name: str
    shape: Shape
    reference: Any = None
    """Set if the type may have rules beyond its shape: its `reference_to`, or an empty string if it has none."""

    def __str__(self) -> str:
        text = outline(self.shape)
        if self.shape.kind == "any" or sorted(text.split(" | ")) == sorted(self.name.split(" | ")):
            return self.name
        return f"{self.name} as {shortened(text, _MAX_OUTLINE)}"

    def mismatch(self, value: str, is_strict: bool = True) -> str | None:
        """Return why this JSON does not fit, or `None` if it may. With `is_strict`, an unknown field does not fit.

        >>> read_type(describe_type(list[int])).mismatch('[1, "2"]')
        'value[1]: expected `int`, got `str`'
        """
        mismatches = Checker(is_strict).mismatches(self.shape, Raw(value.strip().encode()), "value")
        return next((each.message for each in mismatches), None)

    def own_type(self) -> object | None:
        """Return the described type, if this process has loaded it and it still has this description."""
        kind = loaded_type(self.reference)
        return kind if kind is not None and read_type(describe_type(kind)) == self else None


def describe_type(kind: object) -> str | None:
    """Return a description as at most 4 kB of JSON, or `None` for `Any` or if it cannot be described. Never raises."""
    try:
        key = (kind, repr(kind), len(REGISTERED))  # `int | str` equals `str | int`
        return _described[key]
    except KeyError:
        if len(_described) >= _MAX_CACHED:
            _described.clear()
        text = _described[key] = _describe(kind)
        return text
    except Exception:  # noqa: BLE001  # an annotation's metadata may be unhashable
        return _describe(kind)


_described: dict[object, str | None] = {}


def read_type(text: str | None) -> SignalType | None:
    """Return the type that `describe_type` described, or `None` if the text is no such description."""
    try:
        return msgspec.json.decode(text or "", type=SignalType)
    except msgspec.MsgspecError:
        return None


def _describe(kind: object) -> str | None:
    with suppress(Exception):  # evaluating a class's annotations may raise anything
        if unwrap(kind) in (Any, object):
            return None
        name = shortened(name_of(kind), MAX_NAME)
        converter = converter_for(kind, name) or Native(kind)
        reference = None if _is_plain(kind) else _reference(kind)
        for depth in range(_MAX_DEPTH, -1, -1):
            text = msgspec.json.encode(SignalType(name, Describer(_MAX_PARTS).describe(converter, depth, name), reference))
            if len(text) <= _MAX_BYTES:
                return text.decode()
    return None


def _is_plain(kind: object) -> bool:
    """Return whether a type has no code of its own, so that its shape says all."""
    if (origin := get_origin(kind)) is not None:
        return origin is Literal or (origin in _PLAIN and all(map(_is_plain, get_args(kind))))
    return kind in _PLAIN or isinstance(kind, msgspec.Meta | EnumType)


def _reference(kind: object) -> Any:
    try:
        return reference_to(kind)
    except LookupError:
        return ""
