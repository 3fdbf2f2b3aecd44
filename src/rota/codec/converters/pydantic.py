"""The converter for Pydantic 2 models and types. Pydantic is imported only after the application has imported it."""

from __future__ import annotations

import inspect
import re
import sys
from collections.abc import Callable, Iterator
from decimal import Decimal
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Literal, get_origin

import msgspec
from msgspec import Raw

from rota._utils.lazy_modules import LazyModule
from rota._utils.type_cache import once_per_type
from rota.codec.converters.converter import Converter, check_instance
from rota.codec.dates import Real
from rota.codec.roundtrip import EXACT_TYPES, check_finite, find_loss, roundtrip_error
from rota.codec.values import brief, is_model
from rota.errors import ArgumentsError

if TYPE_CHECKING:
    import json

    from rota.codec import orm_rows
    from rota.codec.json_schema import Schema, Schemas
else:
    orm_rows = LazyModule("rota.codec.orm_rows")
    json = LazyModule("json")


def is_pydantic(cls: type) -> bool:
    """Return whether the class brings its own Pydantic schema, as models and types such as `HttpUrl` do."""
    return "pydantic" in sys.modules and (
        hasattr(cls, "__get_pydantic_core_schema__")
        or hasattr(cls, "__pydantic_core_schema__")
        or cls.__module__.startswith("pydantic_core")  # `Url`, before Pydantic 2.10
    )


class Pydantic(Converter):
    """Stores the JSON that Pydantic writes, and restores the value by validating it."""

    def __init__(self, cls: type) -> None:
        from pydantic import TypeAdapter, ValidationError

        self._cls = cls
        self._invalid = ValidationError
        self.adapter: TypeAdapter[Any] = TypeAdapter(cls)
        by_name = "by_name" in inspect.signature(self.adapter.validate_json).parameters  # since Pydantic 2.11
        self._options: dict[str, Any] = {"by_name": True} if by_name else {}

    def dump(self, value: Any, path: str) -> Raw:
        raw = self.encode(value, path)
        orm_rows.warn_of_rows(value, path)
        return raw

    def encode(self, value: Any, path: str) -> Raw:
        """Like `dump`, for JSON that may never be stored."""
        if type(value) is not self._cls and is_model(self._cls):
            check_instance(value, getattr(self._cls, "__pydantic_generic_metadata__", {}).get("origin") or self._cls, path)
        errors = []
        # A field's alias for output may differ from its alias for input, and a custom serializer may need every field.
        unset = _unset_defaults(value)
        exclusions = (unset, None) if unset else (None,)
        for exclude in exclusions:
            for by_alias in (True, False):
                try:
                    return self._dump(value, path, by_alias, exclude)
                except ArgumentsError as error:
                    errors.append(error)
        check_finite(value, path)
        raise errors[0]

    def load(self, raw: Raw, path: str) -> Any:
        text = bytes(raw)
        value = self._validate(text, path)
        if _FRACTION_END.search(text) and any(repr(float(number)).encode() != number for number in _FRACTION.findall(text)):
            # Pydantic reads a JSON number through a float, even for a Decimal. It reads a string exactly.
            tree = json.loads(text, parse_float=lambda number: Raw(number.encode()))
            exact = msgspec.json.encode(_quote_decimals(tree, value))
            return value if exact == text else self._validate(exact, path)
        return value

    def json_schema(self, schemas: Schemas) -> Schema:
        from pydantic.json_schema import GenerateJsonSchema

        class Lenient(GenerateJsonSchema):
            def handle_invalid_for_json_schema(self, schema: Any, error_info: str) -> Schema:
                return {}

            def emit_warning(self, kind: Any, detail: str) -> None:
                """Its warnings are about defaults, which are left out, and about parts that stay open."""

        mode: Any = "serialization" if schemas.is_output else "validation"
        return schemas.adopt(lambda: self.adapter.json_schema(mode=mode, schema_generator=Lenient), self._cls.__name__)

    def _dump(self, value: Any, path: str, by_alias: bool, exclude: Any) -> Raw:
        try:
            raw = Raw(self.adapter.dump_json(value, by_alias=by_alias, exclude=exclude, round_trip=True, warnings=False))
        except Exception as error:
            raise ArgumentsError(f"{path} cannot be stored: {error}") from error
        if loss := find_loss(value, self.load(raw, path), path):
            if hasattr(loss.original, "get_secret_value"):
                raise ArgumentsError(
                    f"{loss.path} is a secret, which Pydantic masks: look it up in the task, "
                    "or give the field a serializer to store it in plain text"
                )
            raise roundtrip_error(loss)
        return raw

    def _validate(self, text: bytes, path: str) -> Any:
        try:
            return self.adapter.validate_json(text, **self._options)
        except self._invalid as error:
            first = error.errors()[0]
            steps = "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in first["loc"])
            raise ArgumentsError(f"{path}{steps}: {first['msg']}; pass a value of the annotated type") from None
        except Exception as error:
            raise ArgumentsError(f"{path}: the type's own validation rejected it: {brief(error)}") from error


pydantic_converter: Callable[[type], Pydantic] = lru_cache(maxsize=256)(Pydantic)

_SCALARS = EXACT_TYPES | {Decimal, Real.datetime}
_FRACTION_END = re.compile(rb"[.eE][-+\d]\d*\s*[,\]}]")
"""Rules most payloads out in a third of the time that `_FRACTION` takes."""
_FRACTION = re.compile(rb"[:,\[]\s*(-?\d+(?:\.\d+(?:[eE][-+]?\d+)?|[eE][-+]?\d+))(?=\s*[,\]}])")


def model_keys(cls: Any) -> frozenset[str]:
    """Return the names under which a model accepts its fields."""
    return frozenset(key for name, field in cls.model_fields.items() for key in _keys(name, field))


def _keys(name: str, field: Any) -> Iterator[str]:
    return (key for key in (field.validation_alias, field.alias, name) if isinstance(key, str))


def _unset_defaults(value: object) -> dict[Any, Any]:
    """Return an `exclude` tree of the fields that were left at a constant default, so that they are still unset when loaded."""
    tree: dict[Any, Any] = {}
    if is_model(kind := type(value)):
        model: Any = value
        if model.__pydantic_root_model__:
            return _unset_defaults(model.root)
        values = model.__dict__
        for name, optional in _fields(kind):
            if optional and name not in model.__pydantic_fields_set__ and _is_default(optional, values.get(name)):
                tree[name] = True
            elif type(part := values.get(name)) not in _SCALARS and (below := _unset_defaults(part)):
                tree[name] = below
    elif isinstance(value, dict | list | tuple):
        parts = value.items() if isinstance(value, dict) else enumerate(value)
        for key, part in parts:
            if type(part) not in _SCALARS and (below := _unset_defaults(part)):
                tree[key] = below
    return tree


@once_per_type
def _fields(cls: Any) -> tuple[tuple[str, Any], ...]:
    """Return the name of each field of a model, with its `FieldInfo` if it has a default."""
    return tuple((name, None if field.is_required() else field) for name, field in cls.model_fields.items())


def _is_default(field: Any, item: object) -> bool:
    if get_origin(field.annotation) is Literal:  # it may be the discriminator of a union
        return False
    if field.default_factory is not None:
        return field.default_factory in (list, dict, set) and not item
    return find_loss(item, field.default, "") is None


def _quote_decimals(node: Any, value: Any) -> Any:
    """Return the JSON tree with a string in place of each number that became a `Decimal` in `value`."""
    if isinstance(node, Raw) and isinstance(value, Decimal):
        return bytes(node).decode()
    if is_model(type(value)):
        if value.__pydantic_root_model__:
            return _quote_decimals(node, value.root)
        fields = type(value).model_fields.items()
        value = {key: value.__dict__.get(name) for name, field in fields for key in _keys(name, field)}
    elif hasattr(value, "__dataclass_fields__"):
        value = {name: getattr(value, name, None) for name in value.__dataclass_fields__}
    if isinstance(node, dict) and isinstance(value, dict):
        by_text = {str(key): item for key, item in value.items()}
        return {key: _quote_decimals(item, by_text.get(key)) for key, item in node.items()}
    if isinstance(node, list) and isinstance(value, list | tuple) and len(node) == len(value):
        return [_quote_decimals(*pair) for pair in zip(node, value, strict=True)]
    return node
