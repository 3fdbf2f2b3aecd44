"""Checks JSON that a person typed into a form or a command."""

from __future__ import annotations

import re
from collections import Counter
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from rota._utils.lazy_modules import LazyModule
from rota.errors import ConfigError

if TYPE_CHECKING:
    import json
else:
    json = LazyModule("json")

MAX_DEPTH = 200
"""The code that validates and compares values recurses, with several frames for each level."""
_STRING_OR_BRACKET = re.compile(r'"(?:[^"\\]++|\\.)*+"?|([\[{])|([\]}])')


class RefusedJson(ConfigError):
    """Typed JSON has a key twice, or is nested too deeply."""


def check_typed(text: str) -> None:
    """Raise `RefusedJson` for a repeated key or deep nesting. Text that is not JSON is left to the caller."""
    if text.lstrip().startswith(("[", "{")) and is_too_deep(text):
        raise RefusedJson(f"the JSON is nested more than {MAX_DEPTH} levels deep: flatten it")
    repeated: list[str] = []

    def note_repeats(pairs: list[tuple[str, Any]]) -> None:
        repeated.extend(key for key, count in Counter(key for key, _ in pairs).items() if count > 1)

    with suppress(ValueError):
        json.loads(text, object_pairs_hook=note_repeats, parse_int=str)
    if repeated:
        raise RefusedJson(f"a JSON object has the key {repeated[0]!r} more than once: keep only one")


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
