"""The text of the keys that users compute from a job's arguments: those of limit partitions, and fairness keys."""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from enum import Enum
from typing import TYPE_CHECKING
from uuid import UUID

from rota._utils.lazy_modules import LazyModule
from rota.codec.text import escape
from rota.codec.values import describe_type

if TYPE_CHECKING:
    import json
else:
    json = LazyModule("json")

KEY_LIMIT = 200
"""The maximum length of a key, because stores index it."""
KEY_TYPES = "a str, a finite number, a bool, None, a UUID, or a tuple of these"


class KeyTooLarge(ValueError):
    """A tuple or list is too large to be a key."""


def key_text(value: object) -> str:
    """Return a partition key as JSON that is the same for equal values, before and after a round trip through the store.

    A whole `float` is written as an `int`, a list like a tuple, a UUID as a string and an enum member as its value. A long key
    is truncated and ends in a digest. Raises `ValueError` for a value that cannot be a key.

    >>> key_text((7, "acme", 2.0)), key_text("7")
    ('[7,"acme",2]', '"7"')
    """
    text = _to_json(value, {})
    if len(text) <= KEY_LIMIT:
        return text
    from hashlib import sha256  # imported late: it loads megabytes of OpenSSL, and long keys are rare

    digest = sha256(text.encode()).hexdigest()[:32]
    return f"{text[: KEY_LIMIT - len(digest) - 1]}…{digest}"


def fair_text(value: object) -> str | None:
    """Return a fairness key as it is stored. It is `key_text` without a string's quotes, so `7` and `"7"` are one tenant.

    >>> fair_text("acme"), fair_text(7), fair_text((7, "eu")), fair_text(None)
    ('acme', '7', '[7,"eu"]', None)
    """
    if value is None:
        return None
    text = key_text(value)
    return text[1:-1] if len(text) > len('""') and text[0] == text[-1] == '"' else text


def sized_key(key: str) -> str:
    """Return the key under which a partition's own size is stored. `7` and `"7"` share one, as an id from a URL is a string.

    >>> sized_key('"7"'), sized_key('"007"')
    ('7', '"007"')
    """
    return key[1:-1] if re.fullmatch(r'"(0|-?[1-9][0-9]*)"', key) else key


def spellings(key: str) -> tuple[str, ...]:
    """Return the keys of the partitions to which the size stored under this key applies, unless they have another."""
    return (key,) if key.startswith('"') else (key, f'"{key}"')


def _to_json(value: object, arrays: dict[int, str]) -> str:
    """`arrays` has the text of each tuple or list that was converted already, by its `id`."""
    match value:
        case None:
            return "null"
        case Enum():
            return _to_json(value.value, arrays)
        case bool():
            return "true" if value else "false"
        case int() if abs(value) >= _MAX_INT:
            raise ValueError("a number of more than 1,000 digits")
        case int():
            return int.__repr__(value)
        case float() if not math.isfinite(value):
            raise ValueError(float.__repr__(value))
        case float():
            return int.__repr__(int(value)) if value.is_integer() else float.__repr__(value)
        case str():
            # Some stores reject control characters and lone surrogates, so these get escapes that JSON itself never writes.
            return escape(json.dumps(value, ensure_ascii=False))
        case UUID():
            return f'"{value}"'
        case tuple() | list():
            return arrays.get(id(value)) or arrays.setdefault(id(value), _to_array(value, arrays))
        case _:
            raise ValueError(describe_type(value))


def _to_array(items: Sequence[object], arrays: dict[int, str]) -> str:
    texts = []
    length = 0
    for item in items:
        texts.append(_to_json(item, arrays))
        length += len(texts[-1]) + 1
        if length > _MAX_EXPANDED:
            raise KeyTooLarge(f"{describe_type(items)} of more than {_MAX_EXPANDED:,} characters as JSON")
    return f"[{','.join(texts)}]"


_MAX_EXPANDED = 10_000_000
"""The most characters of a tuple or list. A small one can expand to any size, by containing another many times."""

_MAX_INT = 10**1_000
"""Integers from here on are rejected, well before Python's default limit on converting them to text."""
