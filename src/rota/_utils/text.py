"""Cleans up settings that were typed, pasted or read from an environment file, and quotes them in errors."""

from __future__ import annotations

import sys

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


def safe_repr(value: object) -> str:
    """Return `repr(value)` for an error message, or a placeholder if `repr` raises, as it does for a huge integer.

    >>> safe_repr(-(10**5000))
    '<a negative integer of over 4,300 digits>'
    """
    try:
        return repr(value)
    except Exception as error:  # noqa: BLE001  # a value's own repr may raise anything
        if type(value) is int:
            return f"<{'a negative' if value < 0 else 'an'} integer of over {sys.get_int_max_str_digits():,} digits>"
        return f"<{type(value).__name__} whose repr raised {type(error).__name__}>"
