"""Keeps an entry while its author signs in. It is in the database, because a long one does not fit in a cookie."""

from __future__ import annotations

from sqlalchemy import delete, select

from .forms import LONGEST_ENTRY
from .here import browser, database, guestbook
from .links import DAY
from .models import Draft

LIFETIME = 3 * DAY
"""Seconds for which a draft is kept."""


def save(text: str) -> None:
    """Replace this browser's draft. The text has not been validated."""
    now = guestbook().now()
    storable = text[:LONGEST_ENTRY].replace("\0", "")  # Postgres rejects NUL
    database().execute(delete(Draft).where((Draft.browser == browser()) | (Draft.saved_at <= now - LIFETIME)))
    database().add(Draft(browser=browser(), text=storable, saved_at=now))


def load() -> str | None:
    recent = select(Draft.text).where(Draft.browser == browser(), Draft.saved_at > guestbook().now() - LIFETIME)
    return database().scalar(recent)


def discard() -> None:
    database().execute(delete(Draft).where(Draft.browser == browser()))
