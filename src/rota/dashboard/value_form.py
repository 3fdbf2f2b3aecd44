"""Builds the form for a signal's or a message's value from the type that the job awaits, and reads it."""

from __future__ import annotations

import json
from collections.abc import Mapping

from msgspec import Struct

from rota.codec.signal_types import Shape, SignalType
from rota.codec.untyped import raw_json

_MAX_BUTTONS = 6
_TEXTS = ("str", "datetime", "date", "time", "timedelta", "UUID", "Decimal")
"""The types that are JSON strings."""
_PYTHON_WORDS = {"True": "true", "False": "false", "None": "null"}


class Input(Struct, frozen=True):
    """One field. Its name says how it is read, so that a form means the same after the type has changed."""

    name: str
    label: str
    hint: str = ""
    choices: list[tuple[str, str]] = []
    """The JSON and the label of each possible value."""
    required: bool = False


class ValueForm(Struct, frozen=True):
    """Either a button for each possible value, or fields."""

    inputs: list[Input] = []
    buttons: list[tuple[str, str]] = []
    is_object: bool = False
    is_json: bool = False


def form_for(expected: SignalType | None, *, as_json: bool = False) -> ValueForm:
    shape = Shape() if expected is None or as_json else expected.shape
    if 0 < len(choices := _choices(shape)) <= _MAX_BUTTONS:
        return ValueForm(buttons=choices)
    if shape.kind == "object":
        inputs = [_input(field, f".{name}", name, name not in shape.optional) for name, field in shape.fields.items()]
        return ValueForm(inputs, is_object=True)
    if choices or shape.kind in (*_TEXTS, "int", "float"):
        return ValueForm([_input(shape, "", "Value", required=True)])
    return ValueForm([Input("value", "Value as JSON")], is_json=True)


def read_value(form: Mapping[str, str]) -> str:
    """Return the submitted value as JSON. Raises `ArgumentsError` if a field of an object has invalid JSON."""
    if "object" not in form:
        return _json(form.get("value", "")) or json.dumps(form.get("text"), ensure_ascii=False)
    members = []
    for field, text in form.items():
        kind, _, name = field.partition(".")
        if kind == "text" or (kind == "optional" and text):
            members.append((name, json.dumps(text, ensure_ascii=False)))
        elif kind == "value" and text.strip():
            members.append((name, bytes(raw_json(_json(text))).decode()))
    return "{" + ",".join(f"{json.dumps(name, ensure_ascii=False)}:{value}" for name, value in members) + "}"


def _json(text: str) -> str:
    return _PYTHON_WORDS.get(text.strip(), text.strip())


def _input(shape: Shape, suffix: str, label: str, required: bool) -> Input:
    optional = "" if required else ", optional"
    if choices := _choices(shape):
        return Input(f"value{suffix}", label, optional.removeprefix(", "), choices, required)
    kinds = [part.kind for part in shape.parts if part.kind != "None"] if shape.kind == "union" and not required else []
    kind = kinds[0] if len(kinds) == 1 else shape.kind
    if kind in _TEXTS:
        return Input(("text" if required else "optional") + suffix, label, kind + optional, required=required and kind != "str")
    return Input(f"value{suffix}", label, (kind if kind in ("int", "float") else "JSON") + optional, required=required)


def _choices(shape: Shape) -> list[tuple[str, str]]:
    """Return every value of a type, unless it has too many to list."""
    match shape.kind:
        case "bool":
            return [("true", "Yes"), ("false", "No")]
        case "None":
            return [("null", "None")]
        case "enum":
            return [(json.dumps(value, ensure_ascii=False), str(value) or '""') for value in shape.values]
        case "union" if all(parts := [_choices(part) for part in shape.parts]):
            return sorted((choice for part in parts for choice in part), key=lambda choice: choice[0] == "null")
    return []
