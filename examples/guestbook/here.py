"""Per-request state: the guestbook, the database session and the signed-in user."""

from __future__ import annotations

import secrets
from typing import cast

from flask import Flask, Response, current_app, g, request
from flask import session as cookie
from sqlalchemy.orm import Session
from werkzeug.exceptions import TooManyRequests

from . import pacing
from .guestbook import Guestbook
from .models import Account


def guestbook() -> Guestbook:
    return cast("Guestbook", current_app.extensions["guestbook"])


def database() -> Session:
    """Return the request's session. Its writes and the emails that it enqueues form one transaction."""
    if "database" not in g:
        reads = request.method in ("GET", "HEAD", "OPTIONS")
        g.database = guestbook().database.reading() if reads else guestbook().database.writing()
    return cast("Session", g.database)


def one_transaction_a_request(web: Flask) -> None:
    """Commit each request's transaction before the response is sent, or roll it back if the request fails."""

    @web.after_request
    def commit(response: Response) -> Response:
        if "database" in g:
            if response.status_code < 500:
                g.database.commit()
            else:
                g.database.rollback()
        return response

    @web.teardown_request
    def close(_error: BaseException | None) -> None:
        if "database" in g:
            g.pop("database").close()


def visitor() -> Account | None:
    """Return the signed-in account, if any. Signing out or changing the password invalidates the cookie."""
    if "visitor" not in g:
        account = database().get(Account, cookie["account"]) if "account" in cookie else None
        known = account is not None and _proof(account) == cookie.get("proof")
        g.visitor = account if known else None
    return cast("Account | None", g.visitor)


def browser() -> str:
    """Return a random id of this browser, which outlasts signing in and out."""
    return str(cookie.setdefault("browser", secrets.token_urlsafe(16)))


def welcome(account: Account) -> None:
    """Sign the user in with a new cookie, to prevent session fixation."""
    _renew_cookie()
    cookie.permanent = True
    cookie["account"] = account.id
    cookie["proof"] = _proof(account)


def see_out() -> None:
    """Sign the user out on all devices."""
    if (account := visitor()) is not None:
        account.signed_out += 1
    _renew_cookie()


def _renew_cookie() -> None:
    kept = browser()
    cookie.clear()
    cookie["browser"] = kept


def _proof(account: Account) -> str:
    return guestbook().links.fingerprint(f"{account.password} {account.signed_out}")


def take_back_cookie() -> None:
    """Restore the cookie that the browser sent, because the request's changes were rolled back."""
    sent = current_app.session_interface.open_session(current_app._get_current_object(), request)  # type: ignore[attr-defined]
    cookie.clear()
    cookie.update(sent or {})


def paced(form: str, addressee: str | None = None) -> None:
    """Count a form submission, and respond with 429 if it exceeds the rate limit.

    The count has its own transaction, so it survives a failed request and blocks no other. Forms that send email are also
    counted per recipient, whether or not the recipient has an account.
    """
    assert "database" not in g, "on SQLite the request's own transaction would keep this one waiting"
    book, now = guestbook(), guestbook().now()
    counted = [(form, pacing.neighbourhood(request.remote_addr), book.settings.form_limit)]
    if addressee is not None:
        counted.append((f"{form} to", addressee.lower(), pacing.LETTERS))
    with book.database.writing() as session, session.begin():
        over = [most for name, who, most in counted if pacing.uses(session, name, book.links.fingerprint(who), now) > most]
    if over:
        raise TooManyRequests(retry_after=pacing.until_next(now))


def noted(form: str, who: str) -> None:
    """Record a form submission in the request's transaction.

    This gives every request something to commit. Otherwise the time of the commit would reveal who has an account.
    """
    pacing.uses(database(), form, guestbook().links.fingerprint(who.lower()), guestbook().now())
