"""The beginning of a large JSON value, which a page shows in its place."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any

from rota._utils.lazy_modules import LazyModule

if TYPE_CHECKING:
    import json
else:
    json = LazyModule("json")

_TOKEN = re.compile(r'"(?:[^"\\]|\\u[0-9a-fA-F]{4}|\\[^u])*+(?P<quote>")?|[][{}:,]|[^][{}:,"\s]+')
OPEN = "\0open"
"""A key that `closed` adds to each object whose end is missing."""


class Cut(str):
    """The beginning of a JSON text."""

    __slots__ = ()


def cut(text: Any, length: int) -> Any:
    """Return a text that is longer than `length` as a `Cut`, and anything else unchanged."""
    return Cut(text[:length]) if isinstance(text, str) and len(text) > length else text


def closed(text: Cut) -> str:
    """Complete the text to JSON. An unfinished string ends in an ellipsis. An unfinished key or number is left out.

    >>> closed(Cut('[1,["ab')), closed(Cut("[1,23"))
    ('[1,["ab…"]]', '[1]')
    """
    stack: list[str] = []
    end, tail, previous = 0, "", ""
    for found in _TOKEN.finditer(text):
        char = found[0][0]
        is_key = stack[-1:] == ["{"] and previous in "{,"
        previous = char
        if char in "[{":
            stack.append(char)
        elif char in "]}":
            del stack[-1:]
        elif char == '"' and not found["quote"]:
            end, tail = (end, "") if is_key else (found.end(), '…"')
            break
        elif char in ":," or is_key or (char != '"' and found.end() == len(text)):
            continue
        end = found.end()
    parts = [text[:end] + tail]
    for bracket in reversed(stack):
        parts.append("]" if bracket == "[" else f"{'' if parts[-1].endswith('{') else ','}{json.dumps(OPEN)}:0}}")
    return "".join(parts)
