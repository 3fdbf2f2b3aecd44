"""Decides which hidden values are so surely secret that a text loses them before it is stored."""

from __future__ import annotations

import re

from rota._utils.redaction import is_credential, letters_of
from rota.tasks.redaction.texts import DISTINCTIVE
from rota.tasks.redaction.values import DESCRIPTION, SHORT_SECRET_WORDS, UNSURE, Redactor

_SHORT_SECRET = re.compile(rf"(?:{'|'.join(SHORT_SECRET_WORDS)})(?:code|value)?\d?$")
"""Ends a name such as `cvv2` or `new_password`, but not `password_ttl`."""


class CertainRedactor(Redactor):
    """Redacts only what no program needs to read in an error. The other values are hidden only where their job is shown.

    >>> CertainRedactor(Redactor()).payload('{"cvv": 737, "token": "USDC", "token_ttl": 300, "token_type": "refresh_token"}')
    {'cvv': '[redacted]', 'token': 'USDC', 'token_ttl': 300, 'token_type': 'refresh_token'}
    """

    def __init__(self, redactor: Redactor) -> None:
        super().__init__(redactor._tasks)

    def is_secret(self, key: str, value: object = "") -> bool:
        if key.startswith(UNSURE) or not super().is_secret(key, value):
            return False
        if isinstance(value, dict | list):
            return True
        name = letters_of(key)
        if len(str(value)) >= DISTINCTIVE:
            return not DESCRIPTION.search(name)
        return is_credential(key) or bool(_SHORT_SECRET.search(name))
