"""What the columns of a row can fill: a task's parameters, or the fields of its only required parameter."""

from __future__ import annotations

import inspect
import re
from collections.abc import Collection, Mapping
from typing import Any, NamedTuple, get_origin, is_typeddict

from rota.codec.converters.annotations import field_types, unwrap
from rota.codec.signature import Signature
from rota.codec.text import one_line
from rota.codec.values import fields_of, is_model
from rota.errors import ArgumentsError

_BY_DEFAULT: dict[type, Any] = {bool: bool, int: int | float, float: float}
"""How to read text for an unannotated parameter, by the type of its default. `scale=1` also takes 1.5."""


class Field(NamedTuple):
    kind: Any
    has_default: bool
    unannotated: str | None = None
    """The parameter's name, if `kind` comes from its default."""


class Record(NamedTuple):
    """A parameter whose class is built from a row."""

    parameter: str
    cls: Any
    fields: dict[str, Field]

    def arguments(self, values: dict[str, Any]) -> dict[str, Any]:
        """Return the task's keyword arguments. Raises `ArgumentsError` if the class refuses the values."""
        try:
            return {self.parameter: self.cls(**values)}
        except Exception as error:  # noqa: BLE001  # a class's own code may raise anything
            raise ArgumentsError(f"{self.cls.__name__} refuses the row ({one_line(str(error))}): correct the row") from None


def parameter_field(signature: Signature, parameter: inspect.Parameter) -> Field:
    if parameter.annotation is parameter.empty and type(parameter.default) in _BY_DEFAULT:
        return Field(_BY_DEFAULT[type(parameter.default)], True, parameter.name)
    return Field(signature.annotation(parameter.name), parameter.default is not parameter.empty)


def record_of(parameters: Mapping[str, Field]) -> Record | None:
    """Return the only required parameter, if its class has fields."""
    required = [name for name, field in parameters.items() if not field.has_default]
    if len(required) != 1:
        return None
    kind = unwrap(parameters[required[0]].kind)
    fields = record_fields(kind)
    return Record(required[0], get_origin(kind) or kind, fields) if fields else None


def field_named(fields: Collection[str], column: str) -> str | None:
    """Return the field that a column names, if exactly one fits."""
    if column in fields:
        return column
    fits = [name for name in fields if fold(name) == fold(column)]
    return fits[0] if len(fits) == 1 else None


def record_fields(kind: Any) -> dict[str, Field]:
    """Return the fields of a dataclass or a similar class, by the names that its constructor takes."""
    cls = get_origin(kind) or kind
    if is_typeddict(cls):
        return {name: Field(hint, name not in cls.__required_keys__) for name, hint in field_types(kind).items()}
    if not isinstance(cls, type) or not (fields_of(cls) or hasattr(cls, "_fields")):
        return {}
    if is_model(cls):
        model: Any = cls
        # A model ignores a value that is passed by name where it expects an alias.
        aliases = {name: each.validation_alias or name for name, each in model.model_fields.items()}
        if model.__pydantic_root_model__ or not all(isinstance(each, str) for each in aliases.values()):
            return {}
        by_name = model.model_config.get("validate_by_alias") is False
        return {
            name if by_name else aliases[name]: Field(each.annotation, not each.is_required())
            for name, each in model.model_fields.items()
        }
    hints = field_types(kind)
    return {
        name: Field(hints.get(name, Any if each.annotation is each.empty else each.annotation), each.default is not each.empty)
        for name, each in inspect.signature(cls).parameters.items()
        if each.kind in (each.POSITIONAL_OR_KEYWORD, each.KEYWORD_ONLY)
    }


def fold(name: str) -> str:
    """Return a name without case, spaces, hyphens and underscores."""
    import unicodedata  # a worker that reads no rows does without its tables

    return re.sub(r"[\s_\u200b\ufeff-]+", "", unicodedata.normalize("NFKC", name).casefold())
