"""Builds the form for a signal's or a message's value from the type that the job awaits, and reads it."""

from __future__ import annotations

import json
from collections.abc import Mapping

from msgspec import Struct

from rota.admin.arguments import empty_field, read_scalar, scalars_of
from rota.codec.json_values import encode_json
from rota.codec.shapes import Shape, outline, shortened
from rota.codec.signal_types import SignalType
from rota.codec.untyped import raw_json
from rota.dashboard.forms import typed_text

MAX_OUTLINE = 1_000
_MAX_BUTTONS = 6
_CELL = "cell:"
"""Begins the name of a field that `read_scalar` reads. Its types follow, and a question mark if it may be left out."""
_PYTHON_WORDS = {"True": "true", "False": "false", "None": "null"}


class Input(Struct, frozen=True):
    """One field. Its name says how it is read, so that a form means the same after the type has changed."""

    name: str
    label: str
    hint: str = ""
    choices: list[tuple[str, str]] = []
    """The JSON and the label of each possible value."""
    required: bool = False
    is_short: bool = False
    """Whether its value never has a line break."""


class ValueForm(Struct, frozen=True):
    """Either a button for each possible value, or fields."""

    inputs: list[Input] = []
    buttons: list[tuple[str, str]] = []
    is_object: bool = False
    is_json: bool = False


def form_for(expected: SignalType | None, *, as_json: bool = False) -> ValueForm:
    shape = Shape() if expected is None or as_json else expected.shape
    if 0 < len(choices := choices_of(shape)) <= _MAX_BUTTONS:
        return ValueForm(buttons=choices)
    if shape.kind == "object":
        inputs = [_input(field, f".{name}", name, name not in shape.optional) for name, field in shape.fields.items()]
        return ValueForm(inputs, is_object=True)
    if choices or scalars_of(shape):
        return ValueForm([_input(shape, "", "Value", required=True)])
    return ValueForm([Input("value", "Value as JSON")], is_json=True)


def read_value(form: Mapping[str, str]) -> str:
    """Return the submitted value as JSON. Raises `ArgumentsError` if a field cannot be read."""
    values = {}
    for field, sent in form.items():
        kind, _, name = field.partition(".")
        text = typed_text(sent)
        if kind in ("value", "value?") and text.strip():
            values[name] = bytes(raw_json(_json(text))).decode() if "object" in form else _json(text)
        elif kind == "value" and name:
            raise empty_field(name)
        elif kind == "text" or (kind == "optional" and text):
            values[name] = json.dumps(text, ensure_ascii=False)
        elif kind.startswith(_CELL) and (text.strip() or not kind.endswith("?")):
            kinds = kind.removeprefix(_CELL).removesuffix("?").split("|")
            values[name] = encode_json(read_scalar(kinds, name or "value", text)).decode()
    if "object" not in form:
        return values.get("", "null")
    return "{" + ",".join(f"{json.dumps(name, ensure_ascii=False)}:{value}" for name, value in values.items()) + "}"


def _json(text: str) -> str:
    return _PYTHON_WORDS.get(text.strip(), text.strip())


def _input(shape: Shape, suffix: str, label: str, required: bool) -> Input:
    optional = "" if required else ", optional"
    json_name = ("value" if required else "value?") + suffix
    if choices := choices_of(shape):
        return Input(json_name, label, optional.removeprefix(", "), choices, required)
    if not (kinds := scalars_of(shape)):
        described = "" if shape.kind == "any" else f": {shortened(outline(shape), MAX_OUTLINE)}"
        return Input(json_name, label, f"JSON{described}{optional}", required=required)
    hint = " or ".join(kind for kind in kinds if kind != "None") + (", optional" if "None" in kinds else optional)
    if kinds == ["str"] or (not required and {*kinds} == {"str", "None"}):
        return Input(("text" if required else "optional") + suffix, label, hint)
    name = _CELL + "|".join(kinds) + ("" if required else "?")
    return Input(
        name + suffix, label, hint, required=required and {"str", "None"}.isdisjoint(kinds), is_short="str" not in kinds
    )


def choices_of(shape: Shape) -> list[tuple[str, str]]:
    """Return every value of a type, unless it has too many to list."""
    match shape.kind:
        case "bool":
            return [("true", "Yes"), ("false", "No")]
        case "None":
            return [("null", "None")]
        case "enum":
            labels = shape.names or [str(value) or '""' for value in shape.values]
            return [(json.dumps(value, ensure_ascii=False), label) for value, label in zip(shape.values, labels, strict=False)]
        case "union" if all(parts := [choices_of(part) for part in shape.parts]):
            return sorted((choice for part in parts for choice in part), key=lambda choice: choice[0] == "null")
    return []
