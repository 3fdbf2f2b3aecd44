"""Keeps passwords out of messages about URLs that could not be parsed."""

from __future__ import annotations

import re
from urllib.parse import unquote

# Compiled on first use, which keeps importing Rota fast.
_HARMLESS = r"(?i)(?:[a-z][a-z0-9+.-]*:(?=/))?[\w./\\ ~+-]*"
_SCHEME = r"(?i)[a-z][a-z0-9+.-]*://"
_SENSITIVE_SETTING = r"(?i)(?:^|[;&?#,/\s])\w*(?:password|passwd|pwd|listen_url)\s*="


def redact(url: str) -> str:
    """Return the text unchanged if it cannot contain a password, otherwise only its scheme.

    A password may be anywhere in a malformed URL, so no attempt is made to cut it out.

    >>> redact("sqlite://jobs.db"), redact("sqlite://:secret@/jobs.db"), redact("host=db password=secret")
    ('sqlite://jobs.db', 'sqlite://…', '…')
    """
    if re.fullmatch(_HARMLESS, url):
        return url
    scheme = re.match(_SCHEME, url.strip())
    return f"{scheme[0] if scheme else ''}…"


def has_password_setting(part: str) -> bool:
    """Return whether a part of a URL, such as its host or path, contains something like `password=…` or a nested URL.

    >>> has_password_setting("db:6379,password=secret"), has_password_setting("db:5432/passwords")
    (True, False)
    """
    return re.search(_SENSITIVE_SETTING, unquote(part)) is not None
