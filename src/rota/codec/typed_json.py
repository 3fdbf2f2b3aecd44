"""Checks JSON that a person typed into a form or a command."""

from __future__ import annotations

import re
from contextlib import suppress
from itertools import accumulate
from typing import TYPE_CHECKING

from rota._utils.lazy_modules import LazyModule
from rota.errors import ConfigError

if TYPE_CHECKING:
    import json
else:
    json = LazyModule("json")

MAX_DEPTH = 200
"""The code that validates and compares values recurses, with several frames for each level."""
_NOT_STRUCTURE = bytes(set(range(256)).difference(b'"[]{},'))
_STRING = re.compile(rb'"[^"]*+"?')
_DEPTH_CHANGE = bytes.maketrans(b"[{]}", b"\x01\x01\xff\xff")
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
    changes = memoryview(_structure(text.encode(errors="replace")).translate(_DEPTH_CHANGE, b",")).cast("b")
    return max(accumulate(changes, initial=0)) > limit


def has_too_many_values(data: bytes, limit: int) -> bool:
    """Return whether JSON has more than `limit` items and members at all its levels, without decoding it.

    >>> has_too_many_values(b'{"a": ["b,c", [1], []]}', 4), has_too_many_values(b'{"a": ["b,c", [1], []]}', 5)
    (True, False)
    """
    if len(data) <= limit:
        return False
    # Each value follows a comma, or the opening bracket of a container that is not empty.
    without_empty = data.translate(None, b" \t\r\n").replace(b"[]", b"").replace(b"{}", b"")
    return len(_structure(without_empty).translate(None, b"]}")) > limit


def _structure(data: bytes) -> bytes:
    """Return the brackets and commas that are outside strings."""
    unescaped = data.replace(b"\\\\", b"").replace(b'\\"', b"")
    # Removing adjacent quotes moves nothing into or out of a string, and leaves the pattern few strings to find.
    return _STRING.sub(b"", unescaped.translate(None, _NOT_STRUCTURE).replace(b'""', b""))
