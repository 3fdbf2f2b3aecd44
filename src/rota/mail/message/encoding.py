"""Encodes and folds header text into short ASCII lines, following RFC 2047 and RFC 5322."""

# `email.policy` is not used: its folding differs between Python versions, and is wrong or endless for some input.
# Subjects and display names often come from end users.

from __future__ import annotations

import re
from collections.abc import Iterable
from email.header import Header

from rota.mail.errors import MessageRefused

PREFERRED_LINE = 78
MAX_LINE = 998
"""The recommended and the maximum line length, without the line ending."""

ENCODED_LINE = 76
"""Maximum length of a line that contains an encoded word (RFC 2047 2)."""


def text_header(name: str, value: str) -> str:
    """Render an unstructured header. Text that is not ASCII or cannot be folded is encoded.

    >>> text_header("Subject", "Hello"), text_header("Subject", "Grüße an alle")[:17]
    ('Subject: Hello', 'Subject: =?utf-8?')
    """
    if value.isascii() and "=?" not in value:
        folded = fold(f"{name}: {value}")
        if all(len(line) <= MAX_LINE for line in folded.split("\n")):
            return folded
    return f"{name}: {Header(value, 'utf-8', header_name=name).encode(maxlinelen=ENCODED_LINE)}"


def structured_header(name: str, value: str) -> str:
    """Render a structured header, where encoded words are not allowed. Raises `MessageRefused` if it would need them."""
    if not value.isascii() or _longest_word(value) >= MAX_LINE - len(name) - 100:
        raise MessageRefused(
            f"{name}: the value must be ASCII, with words shorter than {MAX_LINE - len(name) - 100} characters"
        )
    return fold(f"{name}: {value}")


def encoded_words(text: str) -> list[str]:
    """Return the text as encoded words that each fit a line after its leading space."""
    return Header(text, "utf-8").encode(maxlinelen=ENCODED_LINE - 1).split()


def join_tokens(tokens: Iterable[str]) -> str:
    """Join tokens with spaces, folding wherever a line with an encoded word would exceed `ENCODED_LINE`."""
    lines: list[str] = []
    for token in tokens:
        if lines and (len(longer := f"{lines[-1]} {token}") <= ENCODED_LINE or "=?" not in longer):
            lines[-1] = longer
        else:
            lines.append(f" {token}" if lines else token)
    return "\n".join(lines)


def fold(line: str) -> str:
    """Fold a long line before spaces. No resulting line is empty or only white space.

    `Header` would move a long first word to the second line, and some parsers then read the value with a leading space.
    """
    start = line.find(":") + 2  # never fold at the space after the header's name
    lines = []
    while len(line) > PREFERRED_LINE:
        cut = _last_fold_point(line, start) or _first_fold_point(line, start)
        if not cut:
            break
        lines.append(line[:cut])
        line, start = line[cut:], 1
    return "\n".join([*lines, line])


def _last_fold_point(line: str, start: int) -> int | None:
    return next((match.start() for match in reversed(list(_FOLD_POINT.finditer(line, start, PREFERRED_LINE + 1)))), None)


def _first_fold_point(line: str, start: int) -> int | None:
    found = _FOLD_POINT.search(line, start)
    return found.start() if found else None


_FOLD_POINT = re.compile(r"(?<=[^ \t])[ \t](?=[ \t]*[^ \t])")
"""Matches the first space between two words."""


def _longest_word(value: str) -> int:
    return max((len(word) for word in value.split()), default=0)
