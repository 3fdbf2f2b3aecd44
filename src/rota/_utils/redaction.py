"""Recognizes credentials by their names, and keeps passwords out of messages about URLs that could not be parsed."""

from __future__ import annotations

import re
from functools import lru_cache
from urllib.parse import unquote

# Compiled on first use, which keeps importing Rota fast.
_HARMLESS = r"(?i)(?:[a-z][a-z0-9+.-]*:(?=/))?[\w./\\ ~+-]*"
_SCHEME = r"(?i)[a-z][a-z0-9+.-]*://"
_SENSITIVE_SETTING = r"(?i)(?:^|[;&?#,/\s])\w*(?:password|passwd|pwd|listen_url)\s*="

PASSWORD_WORDS = ("password", "passwd", "passphrase")
_CREDENTIALS = (
    *(*PASSWORD_WORDS, "api_key", "secret_key", "private_key"),
    *("api_token", "access_token", "auth_token", "bearer_token", "refresh_token"),
    *("api_secret", "client_secret", "signing_secret", "webhook_secret"),
    *("aws_access_key_id", "secret_access_key", "aws_session_token"),
)
"""Fewer than the words that pages hide: a `token`, `secret`, `authorization` or `session_id` may say what to work on."""
_SUBJECTS = ("new", "old", "temp", "temporary", "initial", "generated")
"""Before a credential, these words show that the work is about it."""


def is_credential(name: str) -> bool:
    """Return whether a name certainly is that of a credential, which permits some work and does not identify it.

    >>> [is_credential(each) for each in ("stripe_api_key", "X-Api-Key", "api_key_id", "page_token", "new_password")]
    [True, True, False, False, False]
    """
    return _ends_with_credential(name[-64:])


@lru_cache(1024)
def _ends_with_credential(name: str) -> bool:
    letters = letters_of(name)
    return letters.endswith(_CREDENTIAL_ENDINGS) and not letters.endswith(_SUBJECT_ENDINGS)


def letters_of(text: str) -> str:
    """Return a name without its case and punctuation."""
    return "".join(filter(str.isalnum, text.casefold()))


_CREDENTIAL_ENDINGS = tuple(map(letters_of, _CREDENTIALS))
_SUBJECT_ENDINGS = tuple(word + each for word in _SUBJECTS for each in _CREDENTIAL_ENDINGS)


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
