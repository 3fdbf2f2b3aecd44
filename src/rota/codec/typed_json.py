"""Checks JSON that a person typed into a form or a command."""

from __future__ import annotations

import re
from contextlib import suppress
from typing import TYPE_CHECKING

from rota._utils.lazy_modules import LazyModule
from rota.errors import ConfigError

if TYPE_CHECKING:
    import json
else:
    json = LazyModule("json")

MAX_DEPTH = 200
"""The code that validates and compares values recurses, with several frames for each level."""
_STRING_OR_BRACKET = re.compile(r'"(?:[^"\\]++|\\.)*+"?|([\[{])|([\]}])')
_STRING_OR_BRACE = re.compile(r'("(?:[^"\\]++|\\.)*+"?)(\s*+:)?|[{}]')


class RefusedJson(ConfigError):
    """Typed JSON has a key twice, or is nested too deeply."""


def check_typed(text: str) -> None:
    """Raise `RefusedJson` for a repeated key or deep nesting. Text that is not JSON is left to the caller."""
    if not text.lstrip().startswith(("[", "{")):
        return
    if is_too_deep(text):
        raise RefusedJson(f"the JSON is nested more than {MAX_DEPTH} levels deep: flatten it")
    objects: list[set[str]] = []  # decoding the values would take many times the memory of the text
    for found in _STRING_OR_BRACE.finditer(text):
        if found[0] == "{":
            objects.append(set())
        elif not objects:
            continue
        elif found[0] == "}":
            objects.pop()
        elif found[2]:
            key = found[1][1:-1]
            if "\\" in key:
                with suppress(ValueError):
                    key = json.loads(found[1])
            if key in objects[-1]:
                raise RefusedJson(f"a JSON object has the key {key!r} more than once: keep only one")
            objects[-1].add(key)


def is_too_deep(text: str, limit: int = MAX_DEPTH) -> bool:
    """Return whether JSON has more than `limit` levels, without decoding it."""
    if text.count("[") + text.count("{") <= limit:
        return False
    depth = 0
    for found in _STRING_OR_BRACKET.finditer(text):
        depth += bool(found[1]) - bool(found[2])
        if depth > limit:
            return True
    return False
