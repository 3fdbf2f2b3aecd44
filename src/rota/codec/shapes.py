"""Describes the JSON that a type accepts, and checks input from a person or an HTTP client against that description.

A check refuses a field that the type would drop, and otherwise never what the type accepts. What only the application can
decide, such as the input of a validator, passes.
"""

from __future__ import annotations

import datetime
import math
from collections.abc import Callable, Iterator
from contextlib import suppress
from decimal import Decimal
from enum import Enum, EnumType, Flag
from functools import lru_cache, partial
from operator import attrgetter
from pathlib import PurePath
from typing import Annotated, Any, NamedTuple, get_origin
from uuid import UUID

import msgspec
from msgspec import Raw, Struct
from msgspec import inspect as info
from msgspec.structs import replace

from rota.codec.converters.base import Native, Reference, Subclass
from rota.codec.converters.containers import Array, Map, Record, Tuple, WholeMap
from rota.codec.converters.converter import Converter
from rota.codec.converters.pydantic import Pydantic
from rota.codec.converters.unions import TAG, Union
from rota.codec.values import brief
from rota.errors import ArgumentsError

MAX_NAME = 200


class Shape(Struct, frozen=True, omit_defaults=True):
    """The JSON that a type accepts. Descriptions are stored, so a `kind` that this release does not know accepts anything."""

    kind: str = "any"
    """One of `SCALARS` or `_LAX`, or `enum`, `union`, `array`, `tuple`, `map` or `object`. A `reference` is never stored."""
    label: str = ""
    """The name to show for a type that is not checked, or for the class of an object whose keys are all known."""
    parts: list[Shape] = []
    """The members of a union, the items of a tuple, the type of the values in an array or a map, or a reference's target."""
    fields: dict[str, Shape] = {}
    optional: list[str] = []
    """The fields whose own names may be missing."""
    required_aliases: dict[str, list[str]] = {}
    """For each of those that has no default, the keys that can take the place of its name."""
    closed: bool = False
    """Whether the type itself refuses other keys than its `fields`."""
    values: list[Any] = []
    """An enum's values, or the field that each of an object's `names` fills, if any."""
    names: list[str] = []
    """The names of an enum's `values` unless those are all strings, the tags of a union's parts, or an object's aliases."""
    limits: dict[str, Any] = {}
    """The arguments of a scalar's or an array's `msgspec.Meta`. With `lax`, the constraints of a core schema."""
    lax: bool = False
    """Whether Pydantic reads the scalar, which converts values such as "1"."""

    def is_required(self, field: str) -> bool:
        return field not in self.optional or field in self.required_aliases


class Mismatch(NamedTuple):
    message: str
    is_unknown_field: bool = False


def field_check(converter: Converter) -> Callable[[bytes | Raw, str], None]:
    """Return a function of JSON and its path, which raises `ArgumentsError` for a field that its class would drop.

    It leaves other mismatches to the converter.
    """
    describer = Describer(math.inf)
    shape = describer.describe(converter, math.inf)

    def check(text: bytes | Raw, path: str) -> None:
        if not describer.has_objects:
            return
        for mismatch in Checker().mismatches(shape, Raw(text), path):
            if mismatch.is_unknown_field:
                raise ArgumentsError(f"{mismatch.message}: correct or remove it")

    return check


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
_LENGTHS = ("min_length", "max_length")
_RULES = ("gt", "ge", "lt", "le", "multiple_of", "pattern", *_LENGTHS)
_LIMITS = (*_RULES, "tz")
_CONSTRAINTS = (
    *_RULES,
    "strict",
    "strip_whitespace",
    "coerce_numbers_to_str",
    "allow_inf_nan",
    "max_digits",
    "decimal_places",
    "tz_constraint",
    "version",
)
_LAX = ("bool", "int", "float", "str", "datetime", "date", "time", "timedelta", "decimal", "uuid")
"""The scalars of Pydantic's core schemas."""


class Describer:
    """Builds one shape. Parts beyond `depth`, or beyond `parts` in all, accept anything. Both may be infinite."""

    def __init__(self, parts: float) -> None:
        self.has_objects = False
        self._left = parts
        self._definitions: dict[str, Any] = {}
        self._references: dict[object, Shape] = {}

    def describe(self, converter: Converter, depth: float, name: str = "") -> Shape:
        """`name` is shown if the converter's values are not checked."""
        if self._exhausted(depth):
            return Shape()
        match converter:
            case Native():
                return self._native(info.type_info(converter.kind), depth)
            case Pydantic():
                shape = self._pydantic(converter.adapter.core_schema, depth, {})
                return Shape(label=name) if shape.kind == "any" else shape
            case Reference():
                return self._once(converter, depth, lambda: self.describe(converter.target, depth))
            case Subclass():
                return self.describe(converter.base, depth)
            case WholeMap():
                return self.describe(converter.whole, depth)
            case Array() | Map():
                return Shape(
                    "array" if isinstance(converter, Array) else "map", parts=[self.describe(converter.item, depth - 1)]
                )
            case Tuple() if converter.repeated is None:
                return _tuple([self.describe(each, depth - 1) for each in converter.items], converter.optional)
            case Union():
                members = sorted(converter.members, key=attrgetter("name"))
                parts = [self.describe(each.converter, depth, each.name) for each in members]
                return Shape("union", parts=parts, names=[each.name for each in members])
            case Record():
                self.has_objects = True
                fields = {field.key: self.describe(field.converter, depth - 1) for field in converter.fields}
                optional = [field.key for field in converter.fields if not field.required]
                tag = getattr(getattr(converter.cls, "__struct_config__", None), "tag_field", None)
                shape = Shape("object", _label(converter.cls), fields=fields, optional=optional)
                return shape if tag is None else replace(shape, names=[tag], values=[None])
        return Shape(label=shortened(name, MAX_NAME))

    def _exhausted(self, depth: float) -> bool:
        self._left -= 1
        return depth <= 0 or self._left < 0

    def _once(self, key: object, depth: float, build: Callable[[], Shape]) -> Shape:
        """Describe a type that may contain itself. Without a limit to the depth, its shape then contains itself too."""
        if depth < math.inf:
            return build()
        if key not in self._references:
            self._references[key] = Shape("reference")
            self._references[key].parts.append(build())
        return self._references[key]

    def _native(self, kind: Any, depth: float) -> Shape:
        if self._exhausted(depth):
            return Shape()
        match kind:
            case info.Metadata():
                return self._native(kind.type, depth)
            case info.UnionType():
                return Shape("union", parts=sorted((self._native(each, depth) for each in kind.types), key=outline))
            case info.LiteralType():
                return Shape("enum", values=sorted(kind.values, key=repr))
            case info.EnumType():
                return _enum(kind.cls)
            case info.ListType() | info.VarTupleType():  # the length of a set is that without its duplicates
                return Shape("array", parts=[self._native(kind.item_type, depth - 1)], limits=_limits(kind))
            case info.CollectionType():
                return Shape("array", parts=[self._native(kind.item_type, depth - 1)])
            case info.TupleType():
                return Shape("tuple", parts=[self._native(each, depth - 1) for each in kind.item_types])
            case info.DictType():
                return Shape("map", parts=[self._native(kind.value_type, depth - 1)])
            case info.StructType() | info.DataclassType() | info.TypedDictType() | info.NamedTupleType():
                return self._once(kind.cls, depth, lambda: self._record(kind, depth))
            case info.CustomType() if isinstance(kind.cls, type) and issubclass(kind.cls, PurePath):
                return Shape("str", kind.cls.__name__)
        name = type(kind).__name__.removesuffix("Type").lower()
        if (scalar := next((each for each in SCALARS if each.lower() == name), None)) is None:
            return Shape(label=getattr(getattr(kind, "cls", None), "__name__", ""))
        return Shape(scalar, limits=_limits(kind))

    def _record(self, kind: Any, depth: float) -> Shape:
        fields = {field.encode_name: self._native(field.type, depth - 1) for field in kind.fields}
        optional = [field.encode_name for field in kind.fields if not field.required]
        if getattr(kind, "tag_field", None) is not None:
            fields = {kind.tag_field: Shape("enum", values=[kind.tag])} | fields
        if isinstance(kind, info.NamedTupleType) or getattr(kind, "array_like", False):
            return _tuple(list(fields.values()), len(optional))
        if getattr(kind, "tag_field", None) is not None:
            optional.append(kind.tag_field)
        self.has_objects = True
        name = _label(get_origin(kind.cls) or kind.cls)
        return Shape("object", name, fields=fields, optional=optional, closed=getattr(kind, "forbid_unknown_fields", False))

    def _pydantic(self, schema: Any, depth: float, config: Any) -> Shape:
        """Describe a core schema. A validator that runs before or around a part may accept anything in its place.

        `config` has the settings of the enclosing class.
        """
        if self._exhausted(depth) or schema.get("custom_init") or "on_error" in schema:
            return Shape()
        if "ref" in schema:
            self._definitions[schema["ref"]] = schema
        describe = partial(self._pydantic, config=schema.get("config", config))
        match schema:
            case {"type": "definitions"}:
                self._definitions |= {each["ref"]: each for each in schema["definitions"]}
                return describe(schema["schema"], depth)
            case {"schema_ref": ref} if ref in self._definitions:
                return self._once(ref, depth, lambda: describe(self._definitions[ref], depth))
            case {"schema": {"type": "model-fields" | "dataclass-args"} as inner, "cls": _} | ({"type": "typed-dict"} as inner):
                return self._model(schema, inner, depth)
            case (
                {"type": "model" | "default" | "function-after", "schema": inner}
                | {"json_schema": inner}
                | {"lax_schema": inner}
            ):
                return describe(inner, depth)
            case {"type": "nullable"}:
                return Shape("union", parts=[describe(schema["schema"], depth), Shape("None")])
            case {"choices": choices}:
                members = choices.values() if isinstance(choices, dict) else choices
                parts = [describe(each[0] if isinstance(each, tuple) else each, depth) for each in members]
                return Shape("union", parts=parts)
            case {"items_schema": dict(item)} | {"items_schema": [item], "variadic_item_index": 0}:
                keeps_length = schema["type"] in ("list", "tuple") and "on_error" not in item
                limits = {key: schema[key] for key in _LENGTHS if key in schema and keeps_length}
                return Shape("array", parts=[describe(item, depth - 1)], limits=limits)
            case {"items_schema": items} if "variadic_item_index" not in schema:
                return Shape("tuple", parts=[describe(each, depth - 1) for each in items])
            case {"values_schema": item}:
                return Shape("map", parts=[describe(item, depth - 1)])
            case {"type": "literal"} if all(isinstance(each, str | int) for each in schema["expected"]):
                return Shape("enum", values=sorted(schema["expected"], key=str))
            case {"type": "enum"} if all(isinstance(each.value, str) for each in schema["members"]):
                return _enum(schema["cls"])
            case {"type": "enum", "sub_type": "int"}:
                members = _enum(schema["cls"])
                return Shape("int", values=members.values, lax=True) if members.kind == "enum" else members
            case {"type": "str"} if _constraints(schema, config) == {"coerce_numbers_to_str": False}:
                return Shape("str")
            case {"type": name} if name in _LAX:
                return Shape(name, limits=_constraints(schema, config), lax=True)
        return Shape()

    def _model(self, schema: Any, inner: Any, depth: float) -> Shape:
        """Describe a model, a dataclass or a `TypedDict` that Pydantic reads. `inner` has its fields."""
        config = schema.get("config", {})
        declared = inner["fields"]
        fields, optional = {}, []
        required_aliases = {}
        computed = [each[key] for each in inner.get("computed_fields", ()) for key in ("property_name", "alias") if key in each]
        aliases: dict[str, str | None] = dict.fromkeys(computed)
        for name, field in declared.items() if isinstance(declared, dict) else ((each["name"], each) for each in declared):
            paths = _alias_paths(field) if config.get("validate_by_alias", True) else []
            aliases |= {path[0]: name for path in paths}
            fields[name] = Shape() if any(path[1:] for path in paths) else self._pydantic(field["schema"], depth - 1, config)
            if _may_default(field["schema"]) or not field.get("required", field.get("init", True)):
                optional.append(name)
            elif paths:
                optional.append(name)
                required_aliases[name] = [path[0] for path in paths]
        extra = config.get("extra_fields_behavior")  # only if the class sets it
        takes_extra = extra in ("allow", "ignore") or inner.get("extra_behavior") == "allow"
        self.has_objects = True
        label = "" if takes_extra else getattr(schema.get("cls"), "__name__", "TypedDict")
        return Shape(
            "object",
            label,
            fields=fields,
            optional=optional,
            required_aliases=required_aliases,
            closed=extra == "forbid",
            names=list(aliases),
            values=list(aliases.values()),
        )


def _constraints(schema: Any, config: Any) -> dict[str, Any]:
    """Return the constraints of a scalar's core schema as JSON values, with those that its class's settings add."""
    if schema["type"].startswith(("date", "time")) and "val_temporal_unit" in config:  # a number may mean another time
        return {}
    found = {key: config[key] for key in ("strict", "allow_inf_nan") if key in config}
    if schema["type"] == "str":
        found["coerce_numbers_to_str"] = config.get("coerce_numbers_to_str", False)
        found |= {key.removeprefix("str_"): value for key, value in config.items() if key.startswith("str_")}
    found |= schema
    if found.get("regex_engine", config.get("regex_engine")) == "python-re" or not isinstance(found.get("pattern"), str):
        found.pop("pattern", None)  # only Pydantic's default engine takes linear time
    with suppress(TypeError):  # a bound is of a class that has no JSON form
        return {
            key: msgspec.to_builtins(found[key]) for key in _CONSTRAINTS if found.get(key) not in (None, math.inf, -math.inf)
        }
    return {}


def _limits(kind: Any) -> dict[str, Any]:
    return {key: limit for key in _LIMITS if (limit := getattr(kind, key, None)) is not None}


def _label(cls: type) -> str:
    """Return the class's name, or nothing if it is a dataclass or a `TypedDict` whose Pydantic settings take other fields."""
    return "" if getattr(cls, "__pydantic_config__", {}).get("extra") in ("allow", "ignore") else cls.__name__


def _alias_paths(field: Any) -> list[list[Any]]:
    """Return each alias as a path of keys and indexes."""
    alias = field.get("validation_alias", [])
    if isinstance(alias, str):
        return [[alias]]
    return [alias] if alias and isinstance(alias[0], str) else alias


def _tuple(parts: list[Shape], optional: int) -> Shape:
    """Describe a tuple whose last `optional` items may be left out."""
    lengths = [Shape("tuple", parts=parts[: len(parts) - omitted]) for omitted in range(optional + 1)]
    return Shape("union", parts=lengths) if optional else lengths[0]


def _may_default(schema: Any) -> bool:
    return schema["type"] == "default" or (isinstance(schema.get("schema"), dict) and _may_default(schema["schema"]))


def _enum(cls: Any) -> Shape:
    has_fallback = getattr(cls._missing_, "__func__", None) is not Enum._missing_.__func__  # type: ignore[attr-defined]
    if issubclass(cls, Flag) or has_fallback or type(cls).__call__ is not EnumType.__call__:
        return Shape(label=cls.__name__)
    values = [member.value for member in cls]
    return Shape("enum", values=values, names=[] if all(type(each) is str for each in values) else [each.name for each in cls])


class Checker:
    """Compares one JSON value with a shape. Unless `is_strict`, an unknown field passes if its class drops it."""

    def __init__(self, is_strict: bool = True) -> None:
        self._is_strict = is_strict
        self._unions: dict[tuple[int, str, bytes], list[Mismatch]] = {}
        """Without these results, a union that contains itself would take exponential time."""

    def mismatches(self, shape: Shape, raw: Raw, path: str) -> Iterator[Mismatch]:
        while shape.kind == "reference":
            shape = shape.parts[0]
        try:
            match shape.kind:
                case "enum":
                    if msgspec.json.decode(raw) not in shape.values:
                        yield _expected(shape, path)
                case "union" if bytes(memoryview(raw)[:1]) not in b"[{":
                    yield from self._union_mismatches(shape, raw, path)
                case "union":
                    if (key := (id(shape), path, bytes(raw))) not in self._unions:
                        self._unions[key] = self._union_mismatches(shape, raw, path)
                    yield from self._unions[key]
                case "array" | "tuple":
                    items = _ITEMS.decode(raw)
                    if shape.limits:
                        msgspec.convert(items, Annotated[list, msgspec.Meta(**shape.limits)])
                    if shape.kind == "tuple" and len(items) != len(shape.parts):
                        yield Mismatch(f"{path}: expected `array` of length {len(shape.parts)}, got {len(items)}")
                        return
                    for index, item in enumerate(items):
                        yield from self.mismatches(shape.parts[index if shape.kind == "tuple" else 0], item, f"{path}[{index}]")
                case "map":
                    for name, item in _ENTRIES.decode(raw).items():
                        yield from self.mismatches(shape.parts[0], item, f"{path}[{brief(name)}]")
                case "object":
                    entries = _ENTRIES.decode(raw)
                    aliases = dict(zip(shape.names, shape.values, strict=True))
                    for name, item in entries.items():
                        if (field := aliases.get(name, name)) in shape.fields:
                            yield from self.mismatches(shape.fields[field], item, f"{path}.{name}")
                        elif name not in aliases and (shape.closed or (shape.label and self._is_strict)):
                            yield _unknown_field(shape, name, path)
                    for name in shape.fields:
                        if shape.is_required(name) and entries.keys().isdisjoint([name, *shape.required_aliases.get(name, ())]):
                            yield Mismatch(f"{path}: the field `{name}` is missing")
                case kind if kind in _LAX and shape.lax:
                    yield from _lax_mismatches(shape, raw, path)
                case kind if kind in SCALARS:
                    scalar: Any = SCALARS[kind]
                    msgspec.json.decode(raw, type=Annotated[scalar, msgspec.Meta(**shape.limits)] if shape.limits else scalar)
        except msgspec.ValidationError as error:
            yield Mismatch(f"{path}: {str(error)[:1].lower()}{str(error)[1:]}")

    def _union_mismatches(self, shape: Shape, raw: Raw, path: str) -> list[Mismatch]:
        parts = shape.parts
        with suppress(msgspec.ValidationError):
            if (entries := _ENTRIES.decode(raw)).keys() == {TAG, "value"}:
                if (tag := msgspec.json.decode(entries[TAG])) in shape.names:
                    return list(self.mismatches(parts[shape.names.index(tag)], entries["value"], path))
                return []
        found = []
        for part in parts:
            if not (mismatches := list(self.mismatches(part, raw, path))):
                return []
            if part.kind != "None":
                found.append(mismatches)
        # The members that would take the value, and drop some of its fields.
        dropping = [each for each in found if all(mismatch.is_unknown_field for mismatch in each)]
        if dropping or len(found) == 1:
            return min(dropping or found, key=len)
        return [_expected(shape, path)]


_ITEMS = msgspec.json.Decoder(list[Raw])
_ENTRIES = msgspec.json.Decoder(dict[str, Raw])


def _expected(shape: Shape, path: str) -> Mismatch:
    return Mismatch(f"{path}: expected {shortened(outline(shape), MAX_NAME)}")


def _unknown_field(shape: Shape, name: str, path: str) -> Mismatch:
    fields = shortened(", ".join(shape.fields), MAX_NAME)
    return Mismatch(f"{path}: {shape.label}({fields}) has no field {brief(name)}", is_unknown_field=True)


def _lax_mismatches(shape: Shape, raw: Raw, path: str) -> Iterator[Mismatch]:
    if (validator := _lax_validator(shape.kind, msgspec.json.encode(shape.limits))) is None:
        return
    try:
        value = validator.validate_json(bytes(raw))
    except ValueError as error:
        yield Mismatch(f"{path}: {error.errors()[0]['msg']}")  # type: ignore[attr-defined]  # it is Pydantic's
    else:
        if shape.values and value not in shape.values:
            yield _expected(replace(shape, kind="enum"), path)


@lru_cache(maxsize=1_024)
def _lax_validator(kind: str, constraints: bytes) -> Any:
    """Return `None` if this process has no Pydantic, or one that cannot read the constraints."""
    try:
        from pydantic_core import SchemaError, SchemaValidator
    except ImportError:
        return None
    schema: Any = {"type": kind} | msgspec.json.decode(constraints)
    with suppress(SchemaError, TypeError, ValueError):
        return SchemaValidator(schema, {"coerce_numbers_to_str": True})  # unless the constraints rule that out
    return None


def outline(shape: Shape) -> str:
    parts = [outline(part) for part in shape.parts if shape.kind != "reference"]
    match shape.kind:
        case "enum":
            return " | ".join(msgspec.json.encode(value).decode() for value in shape.values)
        case "union":
            return " | ".join(dict.fromkeys(parts))
        case "array":
            return f"[{parts[0]}, …]"
        case "tuple":
            return f"[{', '.join(parts)}]"
        case "map":
            return f"{{…: {parts[0]}}}"
        case "object":
            fields = (f'"{key}"{"?" * (not shape.is_required(key))}: {outline(field)}' for key, field in shape.fields.items())
            return f"{{{', '.join(fields)}}}"
    return shape.label or ("null" if shape.kind == "None" else shape.kind)


def shortened(text: str, most: int) -> str:
    return text if len(text) <= most else f"{text[: most - 1]}…"
