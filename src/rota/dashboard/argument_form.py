"""Builds the controls for a job's arguments from their types, and reads them."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from typing import Any

from msgspec import Struct

from rota.admin.arguments import Field, check_json, shape_of, shapes_of
from rota.codec.shapes import Shape, outline, shortened
from rota.codec.text import visible
from rota.dashboard.forms import typed_text
from rota.tasks.task import Task

_MAX_OUTLINE = 1_000
_EMPTY = '""'
"""Stands for empty text, because an empty field leaves its argument out."""


class Control(Struct, frozen=True):
    """How one argument, or one field of a signal, is entered."""

    field: Field
    text: str
    """What the control holds when the form is opened."""
    is_text: bool = False
    """Whether the input is delivered as it is typed. Other input is JSON, or a word such as a date."""
    can_switch: bool = False
    """Whether a checkbox decides that, and `is_text` only gives its first state."""
    takes_null: bool = False
    """Whether the text `null` stands for `None`."""
    choices: list[tuple[str, str]] = []
    """The input and the label of each possible value."""
    outline: str = ""
    """The JSON that the type accepts, where its name does not show that."""
    is_short: bool = False


def controls_for(task: Task[..., Any, Any] | None, fields: Iterable[Field]) -> list[Control]:
    shapes = shapes_of(task)
    return [control_for(field, shape_of(shapes, field.name)) for field in fields]


def outline_of(task: Task[..., Any, Any] | None) -> str:
    """Describe the JSON object of a task's named arguments."""
    if task is None or not (shapes := shapes_of(task)):
        return ""
    named = [each for each, _ in task.signature.parameters() if task.signature.has_parameter(each.name)]
    optional = [each.name for each in named if each.default is not each.empty]
    fields = {each.name: shapes[each.name] for each in named}
    return shortened(outline(Shape("object", fields=fields, optional=optional)), _MAX_OUTLINE) if named else ""


def read_texts(controls: Iterable[Control], form: Mapping[str, str]) -> dict[str, str]:
    """Return the submitted arguments in the notation of `rota.admin.arguments`. Raises `ArgumentsError` for invalid JSON."""
    texts = {}
    for control in controls:
        name = control.field.name
        if f"arg-{name}" not in form:
            continue
        text = typed_text(form[f"arg-{name}"])
        is_text = f"json-{name}" not in form if control.can_switch else control.is_text
        if (text, is_text) == (control.text, control.is_text):
            texts[name] = control.field.text
        elif not is_text:
            check_json(name, text)
            texts[name] = text
        elif text in ("", _EMPTY) or (text == "null" and control.takes_null):
            texts[name] = text
        else:
            texts[name] = json.dumps(text)
    return texts


def control_for(field: Field, shape: Shape) -> Control:
    kinds = {part.kind for part in shape.parts} if shape.kind == "union" else {shape.kind}
    string = field.string
    if not field.secret and (choices := choices_of(shape)):
        return Control(field, field.text if string is None else json.dumps(string, ensure_ascii=False), choices=choices)
    described = shortened(outline(shape), _MAX_OUTLINE) if _has_names(shape) else ""
    is_only_text = kinds - {"None"} == {"str"}
    if string is None and is_only_text:
        if field.text not in ("", "null"):  # the stored value does not fit, and may have to become text
            return Control(field, field.text, can_switch=True)
        return Control(field, field.text, is_text=True, takes_null="None" in kinds)
    if string is None or kinds.isdisjoint(("str", "any")):
        is_short = kinds.isdisjoint(("str", "any", "array", "tuple", "map", "object")) and "\n" not in field.text
        return Control(field, field.text, outline=described, is_short=is_short)
    if "\r" in string or visible(string) != string:  # only JSON shows and keeps such characters
        return Control(field, json.dumps(string), can_switch=True, outline=described)
    text = string if string or field.secret else _EMPTY
    takes_null = is_only_text and "None" in kinds
    return Control(field, text, is_text=True, can_switch=not is_only_text, takes_null=takes_null, outline=described)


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


def _has_names(shape: Shape) -> bool:
    """Return whether a shape has an enum's values or a class's fields."""
    return shape.kind in ("enum", "object") or any(map(_has_names, shape.parts))
