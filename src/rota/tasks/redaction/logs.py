"""Finds the secret values of a job, and hides them in the lines of a log."""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any

from rota.codec.text import escape
from rota.rules.logs import CUT, LINE_BYTES
from rota.tasks.redaction.values import REDACTED

_SHORT = 4
"""A shorter secret is hidden only as a whole word."""
_MAX_SECRETS = 5_000
"""With more spellings of secrets than this, searching for them would take too long, and the whole text is hidden."""


def secrets_in(values: Iterable[tuple[str | None, Any]]) -> set[str]:
    """Return the spellings of what is hidden in these values, each given as JSON and in its redacted form."""
    secrets: set[str] = set()
    for text, shown in values:
        with suppress(ValueError, RecursionError):
            secrets.update(form for value in _hidden(json.loads(text or "null"), shown) for form in _spellings(value))
    return secrets


def occurring(secrets: set[str], texts: list[str]) -> set[str]:
    """Return the secrets that are in these lines, or may begin in one that was cut."""
    whole, cut = "\n".join(texts), "\n".join(text for text in texts if text.endswith(CUT))
    return {each for each in secrets if each in whole or each[:_SHORT] in cut}


def masked(texts: list[str], secrets: set[str]) -> list[str]:
    """Return the lines without the secrets."""
    if len(secrets) > _MAX_SECRETS:
        return [str(REDACTED)] * len(texts)
    whole = "\n".join(texts)
    present = sorted((each for each in secrets if each[:_SHORT] in whole), key=len, reverse=True)
    if not present:
        return texts
    pattern = re.compile(
        "|".join(re.escape(each) if len(each) >= _SHORT else rf"(?<!\w){re.escape(each)}(?!\w)" for each in present)
    )
    return [pattern.sub(str(REDACTED), _without_cut_secret(text, present)) for text in texts]


def _hidden(value: Any, shown: Any) -> Iterator[str]:
    """Yield the strings and numbers of `value` that are redacted in `shown`."""
    hidden = shown is REDACTED
    if isinstance(value, dict) and (hidden or isinstance(shown, dict)):
        for key, item in value.items():
            yield from _hidden(item, shown if hidden else shown.get(key))
    elif isinstance(value, list) and (hidden or isinstance(shown, list)):
        for item, shown_item in zip(value, [shown] * len(value) if hidden else shown, strict=False):
            yield from _hidden(item, shown_item)
    elif hidden and value is not None and not isinstance(value, bool):
        yield str(value)


def _spellings(secret: str) -> set[str]:
    """Return how a secret appears in a log: as it is, line by line, inside a `repr` or JSON, and decoded from base64."""
    forms = {secret, *secret.splitlines(), repr(secret)[1:-1], json.dumps(secret)[1:-1]}
    forms.add(repr(f'"{secret}')[2:-1])  # inside a text with both kinds of quotes
    with suppress(ValueError):
        data = base64.b64decode(secret, validate=True)
        if len(data) >= _SHORT:
            forms |= {repr(data)[2:-1], data.decode(errors="replace")}
    return {escape(form[:LINE_BYTES]) for form in forms if form.strip()}


def _without_cut_secret(text: str, secrets: list[str]) -> str:
    """Hide the beginning of a secret at the end of a line that was cut."""
    if not text.endswith(CUT):
        return text
    kept = text.removesuffix(CUT)
    starts = [
        found.start()
        for each in secrets
        for found in re.finditer(f"(?={re.escape(each[:_SHORT])})", kept)
        if each.startswith(kept[found.start() :])
    ]
    return f"{kept[: min(starts)]}{REDACTED}{CUT}" if starts else text
