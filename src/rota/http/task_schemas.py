"""The JSON Schemas of a task's calls and results."""

from __future__ import annotations

from collections.abc import Container
from inspect import Parameter
from typing import Any

from rota.codec.converters.base import Unsupported
from rota.codec.json_schema import COMPONENTS, Schema, Schemas, rewrite
from rota.codec.schema import KEYWORD_ONLY, NAMED, POSITIONAL_ONLY, VARARGS, VARKW
from rota.errors import ArgumentsError
from rota.http.schemas import ANY, array, component, nullable, ref
from rota.tasks.redaction.values import REDACTED, Redactor
from rota.tasks.task import Task


def call_schema(task: Task[..., Any, Any], components: dict[str, Schema], fixed: Container[str]) -> Schema:
    """Return the schema of one call: with every argument by name that can be, or with more of them by position.

    The caller's grant gives the `fixed` arguments. Each part is a component, because generators need a name for its class.
    """
    schemas = Schemas(components)
    try:
        parameters = task.signature.parameters()
    except ArgumentsError:
        return _call(array(ANY), {"type": "object"})
    positional: list[Schema] = []
    named: Schema = {"type": "object", "properties": {}, "required": [], "additionalProperties": False}
    rest: Schema | None = None
    least = unnamed = 0
    follows_fixed = False
    for parameter, converter in parameters:
        schema = converter.json_schema(schemas)
        is_required = parameter.default is Parameter.empty
        if parameter.name in fixed:
            follows_fixed = True
            continue
        if parameter.kind in (POSITIONAL_ONLY, NAMED) and not follows_fixed:
            positional.append(schema)
        if parameter.kind is POSITIONAL_ONLY:
            least, unnamed = least + is_required, unnamed + 1
        elif isinstance(converter, Unsupported):  # a decorator or the default supplies it
            continue
        elif parameter.kind is VARARGS:
            rest = None if follows_fixed else schema.get("items", {})
        elif parameter.kind is VARKW:
            more = (
                components[schema["$ref"].removeprefix(COMPONENTS)] if "$ref" in schema else schema
            )  # `Unpack` of a TypedDict
            named["properties"] |= more.get("properties", {})
            named["required"] += more.get("required", [])
            named["additionalProperties"] = more.get("additionalProperties", True)
        elif parameter.kind in (NAMED, KEYWORD_ONLY):
            named["properties"][parameter.name] = schema
            named["required"] += [parameter.name] * is_required
    by_name = _call(_array(positional[:unnamed], least, None), named)
    if len(positional) == unnamed and rest is None:
        return by_name
    forms = {"by_name": by_name}
    names = [parameter.name for parameter, _ in parameters][: len(positional)]
    for count in range(unnamed + 1, len(positional) + 1) or [len(positional)]:
        left = named | {
            "properties": {name: each for name, each in named["properties"].items() if name not in names[unnamed:count]},
            "required": [name for name in named["required"] if name not in names[:count]],
        }
        if named["additionalProperties"] is not False and count > unnamed:
            left["propertyNames"] = {"not": {"enum": names[unnamed:count]}}
        forms[f"with_{count}_args"] = _call(_array(positional[:count], count, rest if count == len(positional) else None), left)
    return {"anyOf": [component(f"{task.name}_call_{name}", form, components) for name, form in forms.items()]}


def result_schema(task: Task[..., Any, Any], components: dict[str, Schema], redactor: Redactor) -> Schema:
    """Return the schema of a job's `result`, which is null until the job has succeeded."""

    def hidden(schema: Schema) -> Schema:
        is_text = schema.get("type") == "string" and schema.keys() <= {"type", "title", "description"}
        return schema if is_text or not schema else {"anyOf": [schema, {"const": str(REDACTED)}]}

    def redacted(schema: Schema) -> Schema:
        if fields := schema.get("properties"):
            fields = {name: hidden(each) if redactor.is_secret(name) else each for name, each in fields.items()}
            schema = schema | {"properties": fields}
        if isinstance(values := schema.get("additionalProperties"), dict):  # any key may be a secret one
            schema = schema | {"additionalProperties": hidden(values)}
        return schema

    if not task.keep_result:
        return {"type": "null"}
    try:
        converter = task.signature.result()
    except ArgumentsError:
        return {}
    schemas = Schemas(components, is_output=True, adjust=lambda schema: rewrite(schema, redacted))
    return nullable(rewrite(converter.json_schema(schemas), redacted))


def _array(items: list[Schema], least: int, rest: Schema | None) -> Schema:
    schema: Schema = {"type": "array", "minItems": least} | ({"prefixItems": items} if items else {})
    return schema | ({"maxItems": len(items), "items": ANY} if rest is None else {"items": rest})


def _call(args: Schema, kwargs: Schema) -> Schema:
    return {
        "type": "object",
        "properties": {"args": args, "kwargs": kwargs, "options": ref("CallOptions")},
        "required": ["args"] * bool(args.get("minItems")) + ["kwargs"] * bool(kwargs.get("required")),
        "additionalProperties": False,
    }
