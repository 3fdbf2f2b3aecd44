"""Builds the form for a signal's or a message's value from the type that the job awaits, and reads it.

Its controls and their reader are those of a task's arguments.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Any

from msgspec import Struct

from rota.admin.arguments import Field, empty_field, read_field
from rota.codec.json_values import encode_json
from rota.codec.shapes import MAX_NAME, Shape, outline, shortened
from rota.codec.signal_types import SignalType
from rota.dashboard.argument_form import Control, choices_of, control_for, read_texts
from rota.dashboard.forms import typed_text
from rota.errors import ArgumentsError

_MAX_BUTTONS = 6
_PYTHON_WORDS = {"True": "true", "False": "false", "None": "null"}


class ValueForm(Struct, frozen=True):
    """A button for each possible value, or controls, or one field for JSON."""

    controls: list[Control] = []
    buttons: list[tuple[str, str]] = []
    is_object: bool = False
    is_json: bool = False


def form_for(expected: SignalType | None, *, as_json: bool = False) -> ValueForm:
    if expected is None or as_json:
        return ValueForm(is_json=True)
    shape = expected.shape
    if 0 < len(choices := choices_of(shape)) <= _MAX_BUTTONS:
        return ValueForm(buttons=choices)
    if shape.kind == "object":
        return ValueForm([_control(name, each, shape.is_required(name)) for name, each in shape.fields.items()], is_object=True)
    return ValueForm([_control("value", shape, is_required=True)])


def read_value(form: Mapping[str, str], expected: SignalType | None) -> str:
    """Return the submitted value as JSON. Raises `ArgumentsError` or `RefusedJson` if a field cannot be read."""
    shape = Shape() if expected is None else expected.shape
    if "object" in form:
        return _encode(_read_fields(form, shape))
    if "arg-value" in form:
        return _encode(_read_fields(form, Shape("object", fields={"value": shape}))["value"])
    text = typed_text(form.get("value", "")).strip()
    return _PYTHON_WORDS.get(text, text) or "null"


def _read_fields(form: Mapping[str, str], shape: Shape) -> dict[str, Any]:
    """A field that the type has lost since the form was shown is read too, so that the check of the value names it."""
    names = [key.removeprefix("arg-") for key in form if key.startswith("arg-")]
    shapes = {name: shape.fields.get(name, Shape()) for name in names}
    values = {}
    for name, text in read_texts([control_for(Field(name), shapes[name]) for name in names], form).items():
        if text:
            values[name] = read_field(name, text, shapes[name], partial(_fits, shapes[name]))
        elif name in shape.fields and shape.is_required(name):
            raise empty_field(name)
    return values


def _control(name: str, shape: Shape, is_required: bool) -> Control:
    control = control_for(Field(name), shape)
    described = "" if control.choices or control.outline or shape == Shape() else shortened(outline(shape), MAX_NAME)
    hint = ", ".join(filter(None, (described, "" if is_required else "optional")))
    return control_for(Field(name, hint=hint), shape)


def _fits(shape: Shape, value: Any) -> bool:
    return SignalType("", shape).mismatch(_encode(value)) is None


def _encode(value: Any) -> str:
    try:
        return encode_json(value).decode()
    except UnicodeEncodeError:
        raise ArgumentsError("the value has a lone surrogate: enter valid text") from None
