"""Template filters for numbers, durations, times and JSON."""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from hashlib import sha256
from typing import Any

from markupsafe import Markup, escape

from rota._utils.clock import SECOND, Micros, to_datetime
from rota._utils.durations import format_duration
from rota.admin.records import iso_timestamp
from rota.codec.text import visible
from rota.rules.error_groups import public_name
from rota.stores.base.search import DETAIL_LENGTH

NO_VALUE = "\N{EN DASH}"
MAX_JSON = DETAIL_LENGTH
_JSON_TOKEN = re.compile(r'(?P<key>"(?:[^"\\]|\\.)*"(?=:))|(?P<string>"(?:[^"\\]|\\.)*"?)|(?P<literal>[\w.+-]+)')
_MENTION = re.compile(
    r"(?P<time>\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\+00:00)"
    r"|(?P<command>--queues [\w.=,-]*\w(?=[.,]?(?: |$))"
    r"|(?:python manage\.py )?rota(?:_tasks)?(?: --backend \S+)? "
    r"(?:jobs retry [0-9a-f-]{36}(?: --followers| --from-step .+(?=\.$))?"
    r"|jobs (?:delete|stack|explain) [0-9a-f-]{36}|jobs (?:signal|post) [0-9a-f-]{36} .+ JSON(?=\.$)"
    r"|(?:queues|tasks) resume [\w.-]+(?=\.$)|worker(?=\.$)))"
    r"|(?P<id>(?<![(\w])(?<!worker )[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})"
)


def printable(value: Any) -> Any:
    """Escape control and invisible characters in every text that a template prints."""
    return visible(value) if type(value) is str else value


def number(value: float) -> str:
    """
    >>> number(1234567), number(2.345), number(0)
    ('1,234,567', '2.3', '0')
    """
    return f"{value:,.0f}" if value >= 10 or value == int(value) else f"{value:.2g}"


def plural(value: int, noun: str = "job") -> str:
    return f"{value:,} {noun}" if value == 1 else f"{value:,} {noun}s"


def percent(share: float | None) -> str:
    """
    >>> percent(0), percent(0.00001), percent(0.0123), percent(1)
    ('0%', '<0.1%', '1.2%', '100%')
    """
    if share is None:
        return NO_VALUE
    return "<0.1%" if 0 < share < 0.001 else f"{share * 100:.1f}".removesuffix(".0") + "%"


def duration(micros: float | None) -> str:
    return NO_VALUE if micros is None else format_duration(micros / SECOND)


def utc(micros: Micros) -> str:
    return f"{to_datetime(micros):%Y-%m-%d %H:%M:%S} UTC"


def timestamp(micros: Micros) -> Markup:
    """Format a time in UTC. The browser converts it to local time."""
    return Markup('<time datetime="{}" data-absolute>{}</time>').format(_iso(micros), utc(micros))


def relative(micros: Micros, now: Micros) -> Markup:
    """Format a time as a distance from now, with the exact time as its tooltip."""
    distance = duration(round(abs(now - micros) / SECOND) * SECOND)
    text = "just now" if abs(now - micros) < SECOND else f"{distance} ago" if micros < now else f"in {distance}"
    return Markup('<time datetime="{}" title="{}">{}</time>').format(_iso(micros), utc(micros), text)


def highlighted(value: Any) -> Markup:
    """Format a value as indented JSON with syntax highlighting. Very long JSON is cut."""
    text = json.dumps(value, indent=2, ensure_ascii=False)
    html = _substitute(
        _JSON_TOKEN, text[:MAX_JSON], lambda found: Markup('<span class="{}">{}</span>').format(found.lastgroup, found[0])
    )
    return html + ("\n…" if len(text) > MAX_JSON else "")


def call(arguments: Any) -> str:
    """Format arguments on one short line.

    >>> call({"*": [1], "to": "Ada"})
    '1, to="Ada"'
    """
    pairs = arguments.items() if isinstance(arguments, dict) else [("*", [arguments])]
    parts = []
    for name, value in pairs:
        text = json.dumps(value, ensure_ascii=False)
        parts.append(text[1:-1] if name == "*" and isinstance(value, list) else f"{name}={text}")
    return shortened(", ".join(parts), 160)


def shortened(text: str, length: int = 200) -> str:
    return text if len(text) <= length else f"{text[: length - 1]}…"


def sentence(text: str, jobs_url: str) -> Markup:
    """Format a sentence of an explanation: its times become local, and its job ids become links."""

    def mention(found: re.Match[str]) -> Markup:
        if found.lastgroup == "time":
            return Markup('<time datetime="{}" data-absolute>{}</time>').format(found[0].replace(" ", "T"), found[0])
        if found.lastgroup == "command":
            return Markup("<code>{}</code>").format(found[0])
        return Markup('<a class="mono" href="{0}/{1}">{1}</a>').format(jobs_url, found[0])

    return _substitute(_MENTION, text, mention)


def anchor(*names: str) -> str:
    """Return a stable element id for arbitrary names."""
    return "n" + sha256(ascii(names).encode()).hexdigest()[:12]


def _iso(micros: Micros) -> str:
    return to_datetime(micros).isoformat(timespec="seconds")


def _substitute(pattern: re.Pattern[str], text: str, replace: Callable[[re.Match[str]], Markup]) -> Markup:
    """Replace the matches with markup, and escape the rest."""
    text = printable(text)
    parts = []
    end = 0
    for found in pattern.finditer(text):
        parts += [escape(text[end : found.start()]), replace(found)]
        end = found.end()
    return Markup().join([*parts, text[end:]])


FILTERS: dict[str, Callable[..., Any]] = {
    each.__name__: each
    for each in (number, plural, percent, duration, timestamp, relative, highlighted, call, shortened, sentence, anchor)
} | {"public_name": public_name, "iso_timestamp": iso_timestamp}
