"""Error messages for JSON that does not match the type annotations."""

from __future__ import annotations

import re
from collections.abc import Mapping
from datetime import date, time, timedelta
from decimal import Decimal
from typing import Any
from uuid import UUID

import msgspec
from msgspec.json import Decoder

from rota.codec.values import brief, children

_MAX_SEARCH_BYTES = 1_000_000
"""Larger payloads are not searched for the offending key, because each step of the search decodes the whole payload."""


def describe_mismatch(
    error: Exception, payload: bytes | str, decoder: Decoder[Any], root: str, names: Mapping[str, str], given: object = None
) -> str:
    """Describe where and why `decoder` rejected the payload, such as "order.items[2].price: expected `int`, got `str`".

    `names` maps the keys of the outermost JSON object to parameter names. `root` is the name of that object. `given`
    is the value from which the payload was encoded, so that a `Decimal` or a date in it is not called a `str`.
    """
    if not isinstance(error, msgspec.MsgspecError):
        return f"{root}: the type's own validation rejected it: {brief(error)}"
    found = _LOCATION.fullmatch(str(error))
    if found is None:
        return f"{root}: {_format_message(str(error))}"
    message, at_key, path = found["message"], found["key"], found["path"]
    steps = _STEP.findall(path) + (["[...]"] if at_key else [])
    if "[...]" in steps and len(payload) <= _MAX_SEARCH_BYTES:
        steps = _resolve_keys(steps, str(error), payload, decoder)
    if not at_key and is_stored_as_text(value := _part_at(given, steps)) and message.endswith(("got `str`", *_EXAMPLES)):
        expected = message.removesuffix(", got `str`").replace("Invalid RFC3339 encoded", "expected a")
        message = f"{expected}, got {brief(value)}"
    if steps and names and (label := steps[0].removeprefix(".")) in names:
        root, steps = names[label], steps[1:]
    return f"{root}{''.join(steps)}: {'key ' if at_key else ''}{_format_message(message)}"


def is_stored_as_text(value: object) -> bool:
    """Return whether a decoder's error would call this value a `str`, although the caller passed none."""
    return isinstance(value, (Decimal, date, time, timedelta, UUID, bytes))


def _part_at(value: object, steps: list[str]) -> object:
    """Follow a path in the JSON through the value that it was encoded from. Return `None` where they differ."""
    for step in steps:
        if isinstance(value, set | frozenset):
            value = list(value)
        parts = dict(children(value))
        # JSON has a `TypedDict`'s keys as fields, and other keys as text.
        value = next((parts[each] for each in (step, f"[{step[1:]!r}]", step.replace("'", "")) if each in parts), None)
    return value


_LOCATION = re.compile(r"(?P<message>.*) - at (?P<key>`key` in )?`\$(?P<path>.*)`", re.DOTALL)
_STEP = re.compile(r"\.[^.\[\]]+|\[\d+\]|\[\.\.\.\]")


def _format_message(message: str) -> str:
    hint = next((f", which is written {example}" for kind, example in _EXAMPLES.items() if message.endswith(kind)), "")
    return message[:1].lower() + message[1:] + hint


_EXAMPLES = {
    "RFC3339 encoded datetime": "2030-01-31T09:00:00+01:00",
    "RFC3339 encoded date": "2030-01-31",
    "RFC3339 encoded time": "09:00:00",
}


def _resolve_keys(steps: list[str], message: str, payload: bytes | str, decoder: Decoder[Any]) -> list[str]:
    """Fill in the mapping keys that msgspec omits from its error paths, as far as they can be found."""
    named: list[str] = []
    try:
        node = tree = msgspec.json.decode(payload)
        for step in steps:
            if step != "[...]":
                node = node[int(step[1:-1]) if step[0] == "[" else step[1:]]
                named.append(step)
                continue
            _bisect_entries(node, tree, message, decoder)
            [(key, node)] = node.items()
            named.append(f"[{brief(key)}]")
    except (LookupError, TypeError, ValueError, AttributeError):  # msgspec's errors subclass ValueError
        pass  # the path was misread: keep the keys found so far and leave the rest unresolved
    return named + steps[len(named) :]


def _bisect_entries(node: dict[str, Any], tree: Any, message: str, decoder: Decoder[Any]) -> None:
    """Bisect the entries of `node`, a mapping inside `tree`, until only one that causes the error remains."""
    entries = list(node.items())
    while len(entries) > 1:
        half = len(entries) // 2
        _set_entries(node, entries[:half])
        entries = entries[:half] if _decode_error(tree, decoder) == message else entries[half:]
    _set_entries(node, entries)
    if _decode_error(tree, decoder) != message:
        raise LookupError


def _set_entries(node: dict[str, Any], entries: list[tuple[str, Any]]) -> None:
    node.clear()
    node.update(entries)


def _decode_error(tree: Any, decoder: Decoder[Any]) -> str:
    try:
        decoder.decode(msgspec.json.encode(tree))
    except Exception as error:  # noqa: BLE001  # a type's own code may raise anything
        return str(error) if isinstance(error, msgspec.MsgspecError) else ""
    return ""
