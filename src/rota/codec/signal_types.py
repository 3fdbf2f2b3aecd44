"""Describes the type that a signal must have, so that a sender can check a value without the application's code."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

import msgspec
from msgspec import Raw, Struct

from rota.codec.converters.annotations import name_of, unwrap
from rota.codec.converters.base import Native
from rota.codec.converters.build import converter_for
from rota.codec.registry import REGISTERED
from rota.codec.shapes import MAX_NAME, Checker, Describer, Shape, outline, shortened

_MAX_BYTES = 4_000
_MAX_DEPTH = 5
_MAX_PARTS = 500
_MAX_CACHED = 256
_MAX_OUTLINE = 600


class SignalType(Struct, frozen=True):
    """A description as `describe_type` writes it. `str()` gives the name and an outline of the JSON."""

    name: str
    shape: Shape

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
        for depth in range(_MAX_DEPTH, -1, -1):
            text = msgspec.json.encode(SignalType(name, Describer(_MAX_PARTS).describe(converter, depth, name)))
            if len(text) <= _MAX_BYTES:
                return text.decode()
    return None
