"""Builds the form for a signal's or a message's value from the type that the job awaits, and reads it."""

from __future__ import annotations

import json
from collections.abc import Mapping
from functools import reduce
from operator import or_

import msgspec
from msgspec import Struct

from rota.codec.cells.numbers import Numbers
from rota.codec.cells.row_fields import Field
from rota.codec.cells.values import CellType, Spelling
from rota.codec.shapes import SCALARS, Shape, outline, shortened
from rota.codec.signal_types import SignalType
from rota.codec.untyped import raw_json
from rota.dashboard.forms import typed_text
from rota.errors import ArgumentsError

MAX_OUTLINE = 1_000
_MAX_BUTTONS = 6
_CELL = "cell:"
"""Begins the name of a field that is read like a cell. Its types follow, and a question mark if it may be left out."""
_EXAMPLES = {"datetime": "2030-01-31 14:30", "date": "2030-01-31", "timedelta": "90s", "int": "1234"}
_EXAMPLES |= dict.fromkeys(("float", "Decimal"), "1234.5")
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
    if choices or _scalars(shape):
        return ValueForm([_input(shape, "", "Value", required=True)])
    return ValueForm([Input("value", "Value as JSON")], is_json=True)


def read_value(form: Mapping[str, str]) -> str:
    """Return the submitted value as JSON. Raises `ArgumentsError` if a field cannot be read."""
    values = {}
    for field, sent in form.items():
        kind, _, name = field.partition(".")
        text = typed_text(sent)
        if kind == "value" and text.strip():
            values[name] = bytes(raw_json(_json(text))).decode() if "object" in form else _json(text)
        elif kind == "text" or (kind == "optional" and text):
            values[name] = json.dumps(text, ensure_ascii=False)
        elif kind.startswith(_CELL) and (text.strip() or not kind.endswith("?")):
            values[name] = _cell(kind.removeprefix(_CELL).removesuffix("?").split("|"), name, text)
    if "object" not in form:
        return values.get("", "null")
    return "{" + ",".join(f"{json.dumps(name, ensure_ascii=False)}:{value}" for name, value in values.items()) + "}"


def _json(text: str) -> str:
    return _PYTHON_WORDS.get(text.strip(), text.strip())


def _cell(kinds: list[str], name: str, text: str) -> str:
    """Read a field as a cell of a file is read. The advice about a file's options is replaced."""
    kind = reduce(or_, (SCALARS.get(each, str) or type(None) for each in kinds))
    try:
        return msgspec.json.encode(CellType(Field(kind, False), Spelling(), Numbers(None)).read(text)).decode()
    except ArgumentsError as error:
        problem = str(error) if text.strip() else "the field is empty: fill it in"
        if " --" in problem:
            problem = f"{problem.rpartition(': ')[0]}: write it like {' or '.join(filter(None, map(_EXAMPLES.get, kinds)))}"
        raise ArgumentsError(f"{name or 'value'}: {problem}") from None


def _scalars(shape: Shape) -> list[str]:
    """Return the members of a type that has only scalars which a cell can hold."""
    kinds = [part.kind for part in shape.parts] if shape.kind == "union" else [shape.kind]
    return kinds if all(kind in SCALARS and kind != "bytes" for kind in kinds) else []


def _input(shape: Shape, suffix: str, label: str, required: bool) -> Input:
    optional = "" if required else ", optional"
    if choices := choices_of(shape):
        return Input(f"value{suffix}", label, optional.removeprefix(", "), choices, required)
    if not (kinds := _scalars(shape)):
        described = "" if shape.kind == "any" else f": {shortened(outline(shape), MAX_OUTLINE)}"
        return Input(f"value{suffix}", label, f"JSON{described}{optional}", required=required)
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
