"""The guestbook's emails and their signed links.

Each is enqueued on the given session, and a worker sends it after the commit. No email includes user input such as a name:
anyone can enter any address, so that would let strangers send their own text.
"""

from __future__ import annotations

from pathlib import Path

from jinja2 import Environment, FileSystemLoader, StrictUndefined, select_autoescape
from sqlalchemy.orm import Session

from rota.mail import Mailer, compose

from .links import LIFETIMES, Links
from .models import Account

_templates = Environment(
    loader=FileSystemLoader(Path(__file__).parent / "templates" / "letters"),
    autoescape=select_autoescape(["html"]),
    undefined=StrictUndefined,
    trim_blocks=True,
    lstrip_blocks=True,
)


class Letters:
    def __init__(self, mailer: Mailer, links: Links, url: str) -> None:
        self._mailer = mailer
        self._links = links
        self._url = url

    def confirm(self, session: Session, account: Account, sign_up: int | None = None) -> None:
        """Ask the owner of a new account to confirm the address, for its first sign-up or for a further one."""
        token = self._links.token("confirm", account, sign_up)
        self._queue(session, account, "confirm", "Confirm your address", link=f"{self._url}/confirm/{token}")

    def already(self, session: Session, account: Account) -> None:
        """Notify the owner that someone tried to sign up with their address."""
        links = {"sign_in": f"{self._url}/sign-in", "forgotten": f"{self._url}/resets"}
        self._queue(session, account, "already", "You have an account already", **links)

    def reset(self, session: Session, account: Account) -> None:
        """Send a password reset link. It is bound to the current password hash, so it works once."""
        token = self._links.token("reset", account)
        self._queue(session, account, "reset", "Choose another password", link=f"{self._url}/resets/{token}/edit")

    def changed(self, session: Session, account: Account) -> None:
        """Notify the owner that the password was changed."""
        self._queue(session, account, "changed", "Your password was changed", forgotten=f"{self._url}/resets")

    def unlock(self, session: Session, account: Account) -> None:
        """Notify the owner that the account is locked, with an unlock link that is valid for this lock only."""
        token = self._links.token("unlock", account)
        self._queue(session, account, "unlock", "Your account is locked", link=f"{self._url}/unlock/{token}")

    def _queue(self, session: Session, account: Account, template: str, subject: str, **links: str) -> None:
        context = {"subject": subject, "url": self._url, "hours": LIFETIMES.get(template, 0) // 3600, **links}
        message = compose(
            to=account.email,
            subject=subject,
            text=_templates.get_template(f"{template}.txt").render(context),
            html=_templates.get_template(f"{template}.html").render(context),
            headers={"Auto-Submitted": "auto-generated"},
        )
        self._mailer.deliver_later(message, connection=session)
