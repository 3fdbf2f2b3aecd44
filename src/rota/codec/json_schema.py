"""Collects the JSON Schemas of converters, and names the parts that they share."""

from __future__ import annotations

import json
import logging
import re
from collections.abc import Callable, Container
from itertools import count
from pathlib import PurePath
from typing import Any, Protocol

import msgspec

log = logging.getLogger("rota")

Schema = dict[str, Any]

COMPONENTS = "#/components/schemas/"
_LOCAL = "#/$defs/"
_ONE = ("items", "additionalProperties", "propertyNames", "not", "contains", "contentSchema", "if", "then", "else")
_LISTS = ("anyOf", "oneOf", "allOf", "prefixItems")
_MAPS = ("properties", "patternProperties")


class HasSchema(Protocol):
    def json_schema(self, schemas: Schemas) -> Schema: ...


class Schemas:
    """Builds schemas that refer to `components`, to which it adds. `is_output` selects the stored form over the accepted one.

    No schema has a `default`: one may be a secret under any name, and those of the worker's code apply anyway.
    `adjust` may change each schema that is put into `components`.
    """

    def __init__(
        self, components: dict[str, Schema], *, is_output: bool = False, adjust: Callable[[Schema], Schema] = dict
    ) -> None:
        self.components, self.is_output, self._adjust = components, is_output, adjust
        self._recursive: dict[HasSchema, str] = {}

    def native(self, kind: Any) -> Schema:
        """Return the schema of an annotation that msgspec decodes."""
        return self.adopt(lambda: msgspec.json.schema(kind, schema_hook=_custom))

    def recursive(self, converter: HasSchema) -> Schema:
        """Return a reference to the schema of a converter that contains itself."""
        if converter not in self._recursive:
            name = self._recursive[converter] = free_name("Recursive", self.components)
            self.components[name] = {}
            self.components[name] = self._adjust(converter.json_schema(self))
        return {"$ref": COMPONENTS + self._recursive[converter]}

    def adopt(self, generate: Callable[[], Schema], name: str = "") -> Schema:
        """Return a library's schema, with its `$defs` moved to `components`, or an open one if the library has none.

        With `name`, the schema of an object is moved there too.
        """
        try:
            root: Schema = json.loads(json.dumps(generate(), allow_nan=False))
            parts: dict[str, Schema] = root.pop("$defs", {})
            if name and name not in parts and "properties" in root:
                parts[name], root = root, {"$ref": _LOCAL + name}
            return self._merge(root, parts)
        except Exception:  # a type's own code may raise anything
            log.debug("a type has no JSON Schema", exc_info=True)
            return {}

    def _merge(self, root: Schema, parts: dict[str, Schema]) -> Schema:
        """Share a component that is equal, with all that it refers to. Give any other part a name of its own."""
        tried: set[str] = set()
        names: dict[str, str] = {}
        clashing = list(parts)

        def published(schema: Schema) -> Schema:
            schema = {key: value for key, value in schema.items() if key not in ("default", "discriminator")}
            if schema.get("$ref", "").startswith("#"):
                schema["$ref"] = COMPONENTS + names[schema["$ref"].removeprefix(_LOCAL)]
            if "oneOf" in schema and "anyOf" not in schema:  # without the discriminator, members may overlap
                schema["anyOf"] = schema.pop("oneOf")
            if schema.get("format") == "decimal":  # validators do not know this format
                schema.setdefault("pattern", r"^([+-]?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]{1,6})?|-?Infinity|NaN)$")
            if schema.get("items") is False:  # some generators can read only an object here
                schema.setdefault("maxItems", len(schema.get("prefixItems", ())))
            if schema.get("type") == "array":
                schema["items"] = schema.get("items") or {}
            kinds = dict.fromkeys(map(type, schema.get("enum", ())))
            if len(kinds.keys() - {type(None)}) > 1 and "anyOf" not in schema:  # and only an enum of one type
                values = schema.pop("enum")
                schema["anyOf"] = [{"enum": [each for each in values if type(each) is kind]} for kind in kinds]
            if "required" in schema:  # Pydantic's computed fields are not stored
                fields = schema.get("properties", {})
                schema["required"] = [name for name in schema["required"] if not fields.get(name, {}).get("readOnly")]
            return schema

        moved: dict[str, Schema] = {}
        while clashing:
            for part in clashing:
                names[part] = free_name(part, tried)
                tried.add(names[part])
            moved = {part: self._adjust(rewrite(schema, published)) for part, schema in parts.items()}
            clashing = [part for part in parts if self.components.get(names[part], moved[part]) != moved[part]]
        self.components.update({names[part]: schema for part, schema in moved.items()})
        return dict(rewrite(root, published))


def rewrite(schema: Any, change: Callable[[Schema], Schema]) -> Any:
    """Return a schema with `change` applied to it and to every schema in it, innermost first."""
    if not isinstance(schema, dict):
        return schema
    inner = {key: rewrite(schema[key], change) for key in _ONE if key in schema}
    inner |= {key: [rewrite(each, change) for each in schema[key]] for key in _LISTS if key in schema}
    inner |= {key: {name: rewrite(each, change) for name, each in schema[key].items()} for key in _MAPS if key in schema}
    return change(schema | inner)


def free_name(wanted: str, taken: Container[str]) -> str:
    """Return an ASCII identifier like `wanted` that is not taken.

    >>> free_name("shop.send mail", {"shop_send_mail"})
    'shop_send_mail_2'
    """
    name = re.sub(r"\W|^(?=\d)", "_", wanted, flags=re.ASCII)
    return next(each for number in count(1) if (each := name if number == 1 else f"{name}_{number}") not in taken)


def _custom(cls: type) -> Schema:
    """Describe what `decode_hook` decodes. msgspec refuses an empty schema, so the open one has a title."""
    return {"type": "string"} if issubclass(cls, PurePath) else {"title": cls.__name__}
