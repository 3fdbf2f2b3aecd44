"""The beginning of a large JSON value, which a page shows in its place."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any

from rota._utils.lazy_modules import LazyModule

if TYPE_CHECKING:
    import json
else:
    json = LazyModule("json")

_TOKEN = re.compile(
    r"""
    "                                            # a string: its opening quote,
    (?: [^"\\] | \\u[0-9a-fA-F]{4} | \\[^u] )*+  # its characters and complete escapes,
    (?P<closing_quote>")?                        # and its closing quote, unless it is truncated
    | [][{}:,]                                   # or punctuation
    | [^][{}:,"\s]+                              # or a number, true, false or null
    """,
    re.VERBOSE,
)
TRUNCATED_KEY = "\0open"
"""A key that `complete_json` adds to each object whose end is missing."""


class TruncatedJson(str):
    """The beginning of a JSON text."""

    __slots__ = ()


def cut(text: Any, length: int) -> Any:
    """Return a text that is longer than `length` as a `TruncatedJson`, and anything else unchanged."""
    return TruncatedJson(text[:length]) if isinstance(text, str) and len(text) > length else text


def complete_json(text: TruncatedJson) -> str:
    """Complete the text to JSON. An unfinished string ends in an ellipsis. An unfinished key or number is left out.

    >>> complete_json(TruncatedJson('[1,["ab')), complete_json(TruncatedJson("[1,23"))
    ('[1,["ab…"]]', '[1]')
    """
    open_brackets: list[str] = []
    end = 0  # of the part of the text that is kept
    string_ending = ""
    previous = ""
    for token in _TOKEN.finditer(text):
        char = token[0][0]
        is_string = char == '"'
        is_in_object = open_brackets[-1:] == ["{"]
        is_key = is_in_object and previous in "{,"
        may_be_unfinished = not is_string and token.end() == len(text)
        previous = char
        if char in "[{":
            open_brackets.append(char)
        elif char in "]}":
            del open_brackets[-1:]
        elif is_string and not token["closing_quote"]:
            if not is_key:
                end = token.end()
                string_ending = '…"'
            break
        elif char in ":," or is_key or may_be_unfinished:
            continue
        end = token.end()
    parts = [text[:end] + string_ending]
    for bracket in reversed(open_brackets):
        if bracket == "[":
            parts.append("]")
        else:
            separator = "" if parts[-1].endswith("{") else ","
            parts.append(separator + json.dumps(TRUNCATED_KEY) + ":0}")
    return "".join(parts)
