"""NumPy arrays, which are stored as nested lists."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Any, get_args

from msgspec import Raw

from rota._utils.modules import imported_module
from rota.codec.converters.base import ANY, check_exact_class, user_code
from rota.codec.converters.converter import Converter
from rota.codec.registry import REGISTERED
from rota.errors import ArgumentsError

if TYPE_CHECKING:
    from rota.codec.json_schema import Schema, Schemas

_KINDS = "biufU"
"""The dtypes whose elements are JSON values: booleans, numbers and text."""


class NumpyArray(Converter):
    """`ndarray`, or `NDArray[float32]`, which also restores the dtype."""

    def __init__(self, kind: Any) -> None:
        self._numpy = numpy = sys.modules["numpy"]
        scalar = next((each for part in get_args(kind)[1:] for each in get_args(part)), None)
        self._dtype = scalar if scalar in numpy.sctypeDict.values() else None

    def dump(self, value: Any, path: str) -> Raw:
        check_exact_class(value, self._numpy.ndarray, path)
        if value.dtype.kind not in _KINDS:
            raise ArgumentsError(f"{path} is an array of {value.dtype}: pass an array of numbers, booleans or text, or a list")
        raw = ANY.dump(value.tolist(), path)
        if (decoded := self.load(raw, path)).shape != value.shape or decoded.tolist() != value.tolist():
            raise ArgumentsError(
                f"{path} is an array of {value.dtype} with the shape {value.shape}, and would change as one of "
                f"{decoded.dtype} with the shape {decoded.shape}: annotate it with NDArray and its dtype, or pass a list"
            )
        return raw

    def load(self, raw: Raw, path: str) -> Any:
        plain = ANY.load(raw, path)
        with user_code(path, "numpy.array"):
            array = self._numpy.array(plain, self._dtype)
        if array.dtype.kind not in _KINDS:
            raise ArgumentsError(f"{path} is not an array: pass nested lists of numbers, booleans or text")
        return array

    def json_schema(self, schemas: Schemas) -> Schema:
        return {"type": "array", "items": {}}


def is_array_class(cls: object) -> bool:
    return (numpy := imported_module("numpy", "ndarray")) is not None and cls is numpy.ndarray


def arrays_as_lists(value: Any) -> Any:
    """Return the value with lists for its arrays, also inside dicts, lists and tuples."""
    if is_array_class(type(value)) and type(value) not in REGISTERED and value.dtype.kind in _KINDS:
        return value.tolist()
    if type(value) is dict:
        return {key: arrays_as_lists(item) for key, item in value.items()}
    return type(value)(map(arrays_as_lists, value)) if type(value) in (list, tuple) else value
