"""Signed links for emails. Following one proves access to the mailbox."""

from __future__ import annotations

import hmac
from collections.abc import Callable
from typing import NamedTuple

from itsdangerous import BadData, TimestampSigner, URLSafeTimedSerializer

from .models import Account

HOUR = 3600
DAY = 24 * HOUR
LIFETIMES = {"confirm": 3 * DAY, "reset": HOUR, "unlock": DAY}
"""Lifetime in seconds of each kind of link."""


class Token(NamedTuple):
    account: int
    bound: str
    """The fingerprint of the value that the link is bound to."""
    sign_up: int | None = None
    """The id of the `SignUp` that the link confirms, unless it confirms the account's own name and password."""


class Links:
    """Creates and verifies tokens. A token is valid for one purpose only."""

    def __init__(self, secret: str, clock: Callable[[], float]) -> None:
        self._secret = secret

        class Signer(TimestampSigner):
            def get_timestamp(self) -> int:
                return int(clock())

        self._signer = Signer

    def token(self, purpose: str, account: Account, sign_up: int | None = None) -> str:
        """Return a token that is valid until the value that it is bound to changes."""
        return str(self._serializer(purpose).dumps([account.id, self.fingerprint(bound_to(account, purpose)), sign_up]))

    def read(self, purpose: str, token: str) -> Token | None:
        """Return `None` for a forged, misused or expired token."""
        try:
            return Token(*self._serializer(purpose).loads(token, max_age=LIFETIMES[purpose]))
        except BadData:
            return None

    def fingerprint(self, text: str) -> str:
        """Return a keyed hash that identifies the text without revealing it."""
        return hmac.digest(self._secret.encode(), text.encode(), "sha256").hex()[:32]

    def _serializer(self, purpose: str) -> URLSafeTimedSerializer:
        return URLSafeTimedSerializer(self._secret, salt=f"guestbook {purpose}", signer=self._signer)


def bound_to(account: Account, purpose: str) -> str:
    """Return the value that a link is bound to. Using the link changes that value, so each link works once."""
    return {
        "confirm": f"{account.address} {account.confirmed_at}",
        "reset": account.password,
        "unlock": str(account.locked_at),
    }[purpose]
