"""Finds the values that redaction has hidden, and hides them in texts such as log lines and error messages."""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any
from urllib.parse import quote, quote_plus

from rota.codec.previews import OPEN, Cut, closed
from rota.codec.text import escape
from rota.rules.logs import CUT, LINE_BYTES
from rota.tasks.redaction.values import REDACTED

SHORT = 4
"""A shorter secret is hidden only as a whole word, and not in keys."""
_MAX_SECRETS = 5_000
"""With more spellings of secrets than this, searching for them would take too long, and the whole text is hidden."""
_CUT = re.compile(rf"{CUT}(?:\Z| \([\d,]+ characters cut\))")
"""Where a text was truncated before it was stored."""


def secrets_in(values: Iterable[tuple[str | None, Any]]) -> set[str]:
    """Return the spellings of what is hidden in these values, each given as JSON and in its redacted form."""
    return spellings_of(each for text, shown in values for each in hidden_in(text, shown))


def hidden_in(text: str | None, shown: Any) -> list[str]:
    """Return the strings and numbers of a JSON text that are redacted in `shown`."""
    with suppress(ValueError, RecursionError):
        return list(_hidden(json.loads(closed(text) if isinstance(text, Cut) else text or "null"), shown))
    return []


def spellings_of(secrets: Iterable[str]) -> set[str]:
    return {form for secret in secrets for form in _spellings(secret)}


def occurring(secrets: set[str], texts: list[str]) -> set[str]:
    """Return the secrets that are in these texts, or may begin in one that was cut."""
    whole, cut = "\n".join(texts), "\n".join(filter(_CUT.search, texts))
    return {each for each in secrets if each in whole or each[:SHORT] in cut}


def masked(texts: list[str], secrets: set[str]) -> list[str]:
    """Return the texts without the secrets."""
    if len(secrets) > _MAX_SECRETS:
        return [str(REDACTED)] * len(texts)
    whole = "\n".join(texts)
    present = sorted((each for each in secrets if each[:SHORT] in whole), key=len, reverse=True)
    if not present:
        return texts
    pattern = re.compile(
        "|".join(re.escape(each) if len(each) >= SHORT else rf"(?<!\w){re.escape(each)}(?!\w)" for each in present)
    )
    return [pattern.sub(str(REDACTED), _without_cut_secrets(text, present)) for text in texts]


def _hidden(value: Any, shown: Any) -> Iterator[str]:
    """Yield the strings and numbers of `value` that are redacted in `shown`."""
    hidden = shown is REDACTED
    if not hidden and value == shown:  # much faster than walking it
        return
    if isinstance(value, dict) and (hidden or isinstance(shown, dict)):
        value.pop(OPEN, None)
        for key, item in value.items():
            yield from _hidden(item, shown if hidden else shown.get(key))
    elif isinstance(value, list) and (hidden or isinstance(shown, list)):
        shown_items = [shown] * len(value) if hidden else shown
        for item, shown_item in zip(value, shown_items, strict=False):
            yield from _hidden(item, shown_item)
    elif hidden and value is not None and not isinstance(value, bool):
        yield str(value)


def _spellings(secret: str) -> set[str]:
    """Return how a secret appears in a text: as it is, line by line, in a `repr`, JSON or a URL, and decoded from base64."""
    forms = {secret, *secret.splitlines(), repr(secret)[1:-1], json.dumps(secret)[1:-1]}
    forms.add(repr(f'"{secret}')[2:-1])  # inside a text with both kinds of quotes
    raw = secret[:LINE_BYTES].encode(errors="replace")
    forms |= {quote(raw), quote(raw, safe=""), quote_plus(raw)}
    with suppress(ValueError):
        data = base64.b64decode(secret, validate=True)
        if len(data) >= SHORT:
            forms |= {repr(data)[2:-1], data.decode(errors="replace")}
    return {escape(form[:LINE_BYTES]) for form in forms if form.strip()}


def _without_cut_secrets(text: str, secrets: list[str]) -> str:
    """Hide the beginning of a secret wherever the text was cut."""
    for cut in reversed(list(_CUT.finditer(text))):
        kept = text[: cut.start()]
        starts = [
            found.start()
            for each in secrets
            for found in re.finditer(f"(?={re.escape(each[:SHORT])})", kept)
            if each.startswith(kept[found.start() :])
        ]
        if starts:
            text = f"{kept[: min(starts)]}{REDACTED}{text[cut.start() :]}"
    return text
