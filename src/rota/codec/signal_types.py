"""Describes the type that a signal must have, so that a sender can check a value without the application's code.

A check never refuses a value that the type accepts. What only the application can decide, such as a validator, passes.
"""

from __future__ import annotations

import datetime
import json
from collections.abc import Iterator
from contextlib import suppress
from decimal import Decimal
from enum import Enum, Flag
from typing import Annotated, Any, get_args, get_origin
from uuid import UUID

import msgspec
from msgspec import Raw, Struct
from msgspec import inspect as info

from rota.codec.converters.annotations import is_native, is_union, members_of, name_of, unwrap
from rota.codec.converters.unions import TAG
from rota.codec.registry import REGISTERED
from rota.codec.values import brief, is_model

_MAX_BYTES = 4_000
_MAX_NAME = 200
_MAX_DEPTH = 5
_MAX_PARTS = 500
_MAX_CACHED = 256
_MAX_OUTLINE = 600


class Shape(Struct, frozen=True, omit_defaults=True):
    """The JSON that a type accepts. Descriptions are stored, so a `kind` that this release does not know accepts anything."""

    kind: str = "any"
    """A key of `SCALARS`, or `enum`, `union`, `array`, `tuple`, `map` or `object`."""
    label: str = ""
    """The name to show for a type that is not checked."""
    parts: list[Shape] = []
    """The members of a union, the items of a tuple, or the one type of the values in an array or a map."""
    fields: dict[str, Shape] = {}
    optional: list[str] = []
    closed: bool = False
    """Whether an object refuses other keys than its `fields`."""
    values: list[Any] = []
    names: list[str] = []
    """The names of an enum's `values`, unless those are all strings."""
    limits: dict[str, Any] = {}
    """The arguments of a scalar's `msgspec.Meta`."""
    lax: bool = False
    """Whether Pydantic reads the scalar, which converts values such as "1"."""


class SignalType(Struct, frozen=True):
    """A description as `describe_type` writes it. `str()` gives the name and an outline of the JSON."""

    name: str
    shape: Shape

    def __str__(self) -> str:
        outline = _outline(self.shape)
        if self.shape.kind == "any" or sorted(outline.split(" | ")) == sorted(self.name.split(" | ")):
            return self.name
        return f"{self.name} as {_shortened(outline, _MAX_OUTLINE)}"

    def mismatch(self, value: str) -> str | None:
        """Return why this JSON does not fit, or `None` if it may.

        >>> read_type(describe_type(list[int])).mismatch('[1, "2"]')
        'value[1]: expected `int`, got `str`'
        """
        return next(_mismatches(self.shape, Raw(value.strip().encode()), "value"), None)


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
        name = _shortened(name_of(kind), _MAX_NAME)
        for depth in range(_MAX_DEPTH, -1, -1):
            text = msgspec.json.encode(SignalType(name, _Describer().annotation(kind, depth)))
            if len(text) <= _MAX_BYTES:
                return text.decode()
    return None


SCALARS: dict[str, Any] = {
    "None": None,
    "bool": bool,
    "int": int,
    "float": float,
    "str": str,
    "bytes": bytes,
    "datetime": datetime.datetime,
    "date": datetime.date,
    "time": datetime.time,
    "timedelta": datetime.timedelta,
    "UUID": UUID,
    "Decimal": Decimal,
}
_LIMITS = ("gt", "ge", "lt", "le", "min_length", "max_length", "tz")
_LAX = ("bool", "int", "float", "str", "datetime", "date", "time", "timedelta")


class _Describer:
    """Builds one shape. Parts beyond `depth`, or beyond `_MAX_PARTS` in all, accept anything."""

    def __init__(self) -> None:
        self._left = _MAX_PARTS
        self._definitions: dict[str, Any] = {}

    def _exhausted(self, depth: int) -> bool:
        self._left -= 1
        return depth <= 0 or self._left < 0

    def annotation(self, kind: Any, depth: int) -> Shape:
        if self._exhausted(depth):
            return Shape()
        if is_native(kind):
            return self._native(info.type_info(kind), depth)
        inner = unwrap(kind)
        if is_union(inner):
            return Shape("union", parts=[self.annotation(each, depth - 1) for each in sorted(members_of(inner), key=name_of)])
        if get_origin(inner) is list and get_args(inner):
            return Shape("array", parts=[self.annotation(get_args(inner)[0], depth - 1)])
        if isinstance(inner, type) and is_model(inner) and inner not in REGISTERED:
            return self._pydantic(inner.__pydantic_core_schema__, depth)  # type: ignore[attr-defined]
        return Shape(label=_shortened(name_of(kind), _MAX_NAME))

    def _native(self, kind: Any, depth: int) -> Shape:
        if self._exhausted(depth):
            return Shape()
        match kind:
            case info.Metadata():
                return self._native(kind.type, depth)
            case info.UnionType():
                return Shape("union", parts=sorted((self._native(each, depth) for each in kind.types), key=_outline))
            case info.LiteralType():
                return Shape("enum", values=sorted(kind.values, key=repr))
            case info.EnumType():
                return _enum(kind.cls)
            case info.CollectionType():
                return Shape("array", parts=[self._native(kind.item_type, depth - 1)])
            case info.TupleType():
                return Shape("tuple", parts=[self._native(each, depth - 1) for each in kind.item_types])
            case info.DictType():
                return Shape("map", parts=[self._native(kind.value_type, depth - 1)])
            case info.NamedTupleType() | info.StructType(array_like=True):
                return Shape("array", parts=[Shape()])
            case info.StructType() | info.DataclassType() | info.TypedDictType():
                return self._record(kind, depth)
        name = type(kind).__name__.removesuffix("Type").lower()
        if (scalar := next((each for each in SCALARS if each.lower() == name), None)) is None:
            return Shape(label=getattr(getattr(kind, "cls", None), "__name__", ""))
        return Shape(scalar, limits={key: limit for key in _LIMITS if (limit := getattr(kind, key, None)) is not None})

    def _record(self, kind: Any, depth: int) -> Shape:
        fields = {field.encode_name: self._native(field.type, depth - 1) for field in kind.fields}
        optional = [field.encode_name for field in kind.fields if not field.required]
        if getattr(kind, "tag_field", None) is not None:
            fields = {kind.tag_field: Shape("enum", values=[kind.tag])} | fields
            optional.append(kind.tag_field)
        return Shape("object", fields=fields, optional=optional, closed=getattr(kind, "forbid_unknown_fields", False))

    def _pydantic(self, schema: Any, depth: int) -> Shape:
        """Describe a core schema. A validator that runs before or around a part may accept anything in its place."""
        if self._exhausted(depth):
            return Shape()
        if "ref" in schema:
            self._definitions[schema["ref"]] = schema
        match schema["type"]:
            case "definitions":
                self._definitions |= {each["ref"]: each for each in schema["definitions"]}
                return self._pydantic(schema["schema"], depth)
            case "definition-ref" if schema["schema_ref"] in self._definitions:
                return self._pydantic(self._definitions[schema["schema_ref"]], depth)
            case "model" | "default" | "function-after" if not schema.get("custom_init") and "on_error" not in schema:
                return self._pydantic(schema["schema"], depth)
            case "model-fields":
                fields, optional = {}, []
                for name, field in schema["fields"].items():
                    aliased = "validation_alias" in field  # its value may be under any of several keys
                    fields[name] = Shape() if aliased else self._pydantic(field["schema"], depth - 1)
                    if aliased or _may_default(field["schema"]):
                        optional.append(name)
                return Shape("object", fields=fields, optional=optional)
            case "nullable":
                return Shape("union", parts=[self._pydantic(schema["schema"], depth), Shape("None")])
            case "list" if "items_schema" in schema:
                return Shape("array", parts=[self._pydantic(schema["items_schema"], depth - 1)])
            case "literal" if all(type(each) is str for each in schema["expected"]):
                return Shape("enum", values=sorted(schema["expected"]))
            case name if name in _LAX:
                return Shape(name, lax=True)
        return Shape()


def _may_default(schema: Any) -> bool:
    return schema["type"] == "default" or (isinstance(schema.get("schema"), dict) and _may_default(schema["schema"]))


def _enum(cls: Any) -> Shape:
    if issubclass(cls, Flag) or cls._missing_.__func__ is not Enum._missing_.__func__:  # type: ignore[attr-defined]
        return Shape(label=cls.__name__)
    values = [member.value for member in cls]
    return Shape("enum", values=values, names=[] if all(type(each) is str for each in values) else [each.name for each in cls])


def _mismatches(shape: Shape, raw: Raw, path: str) -> Iterator[str]:
    try:
        match shape.kind:
            case "enum":
                if msgspec.json.decode(raw) not in shape.values:
                    yield f"{path}: expected {_shortened(_outline(shape), _MAX_NAME)}"
            case "union":
                yield from _union_mismatches(shape, raw, path)
            case "array" | "tuple":
                items = msgspec.json.decode(raw, type=list[Raw])
                if shape.kind == "tuple" and len(items) != len(shape.parts):
                    yield f"{path}: expected `array` of length {len(shape.parts)}, got {len(items)}"
                    return
                for index, item in enumerate(items):
                    yield from _mismatches(shape.parts[index if shape.kind == "tuple" else 0], item, f"{path}[{index}]")
            case "map":
                for key, item in msgspec.json.decode(raw, type=dict[str, Raw]).items():
                    yield from _mismatches(shape.parts[0], item, f"{path}[{brief(key)}]")
            case "object":
                entries = msgspec.json.decode(raw, type=dict[str, Raw])
                for key, field in shape.fields.items():
                    if key in entries:
                        yield from _mismatches(field, entries[key], f"{path}.{key}")
                    elif key not in shape.optional:
                        yield f"{path}: the field `{key}` is missing"
                if shape.closed:
                    yield from (f"{path}: the field {brief(key)} is unknown" for key in entries if key not in shape.fields)
            case kind if kind in _LAX and shape.lax:
                yield from _lax_mismatches(kind, raw, path)
            case kind if kind in SCALARS:
                scalar: Any = SCALARS[kind]
                msgspec.json.decode(raw, type=Annotated[scalar, msgspec.Meta(**shape.limits)] if shape.limits else scalar)
    except msgspec.ValidationError as error:
        yield f"{path}: {str(error)[:1].lower()}{str(error)[1:]}"


def _union_mismatches(shape: Shape, raw: Raw, path: str) -> Iterator[str]:
    with suppress(msgspec.ValidationError):
        if msgspec.json.decode(raw, type=dict[str, Raw]).keys() == {TAG, "value"}:
            return
    reasons = [next(_mismatches(part, raw, path), None) for part in shape.parts]
    if None not in reasons:
        specific = [reason for part, reason in zip(shape.parts, reasons, strict=True) if reason and part.kind != "None"]
        yield specific[0] if len(specific) == 1 else f"{path}: expected {_shortened(_outline(shape), _MAX_NAME)}"


def _lax_mismatches(kind: str, raw: Raw, path: str) -> Iterator[str]:
    try:
        from pydantic_core import SchemaValidator, ValidationError
    except ImportError:
        return
    schema: Any = {"type": kind}
    try:
        SchemaValidator(schema, {"coerce_numbers_to_str": True}).validate_json(bytes(raw))  # a model may allow that
    except ValidationError as error:
        yield f"{path}: {error.errors()[0]['msg']}"


def _outline(shape: Shape) -> str:
    parts = [_outline(part) for part in shape.parts]
    match shape.kind:
        case "enum":
            return " | ".join(json.dumps(value, ensure_ascii=False) for value in shape.values)
        case "union":
            return " | ".join(parts)
        case "array":
            return f"[{parts[0]}, …]"
        case "tuple":
            return f"[{', '.join(parts)}]"
        case "map":
            return f"{{…: {parts[0]}}}"
        case "object":
            fields = (f'"{key}"{"?" * (key in shape.optional)}: {_outline(field)}' for key, field in shape.fields.items())
            return f"{{{', '.join(fields)}}}"
    return shape.label or ("null" if shape.kind == "None" else shape.kind)


def _shortened(text: str, most: int) -> str:
    return text if len(text) <= most else f"{text[: most - 1]}…"
