"""Cleans up settings that were typed, pasted or read from an environment file."""

from __future__ import annotations

_BLANKS = " \t\r\n\v\f\u00a0\u202f\u200b\ufeff"
_QUOTES = ('""', "''", "``", "\u201c\u201d", "\u2018\u2019")
_BOOLEANS = dict.fromkeys(("true", "yes", "on", "1"), True) | dict.fromkeys(("false", "no", "off", "0"), False)


def trim(text: str) -> str:
    """Remove surrounding white space and a pair of quotes, which `docker --env-file` and cmd.exe leave in a value.

    >>> trim(' "sqlite:///jobs.db" ')
    'sqlite:///jobs.db'
    """
    text = text.strip().strip(_BLANKS)
    return text[1:-1].strip(_BLANKS) if len(text) > 1 and text[0] + text[-1] in _QUOTES else text


def parse_bool(text: str) -> bool | None:
    """Parse true, yes, on, 1 and their opposites, in any case. Returns `None` for anything else."""
    return _BOOLEANS.get(text.strip().lower())
