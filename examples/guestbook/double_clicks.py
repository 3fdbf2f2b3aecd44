"""Makes a form that is submitted twice take effect once, and gives both requests the same result."""

from __future__ import annotations

import json
import secrets

from flask import Flask, g, redirect, request
from flask import session as cookie
from sqlalchemy import delete
from sqlalchemy.exc import IntegrityError
from werkzeug import Response

from .here import browser, database, guestbook
from .models import Submission

REPEAT = 60
"""Seconds in which a repeated submission gets the result of the first."""


def once_per_form(web: Flask) -> None:
    """Record each accepted form in its request's transaction. A repeat is rolled back and gets the recorded result.

    Call this after `one_transaction_a_request`: Flask runs the last `after_request` function first.
    """

    @web.template_global()
    def form_id() -> str:
        """Return a new id for a form, so that a user who loads it again can submit the same values again."""
        browser()  # the cookie must have its id before the first click
        return secrets.token_urlsafe(16)

    @web.before_request
    def identify() -> None:
        # The key includes the browser's id, so that no other browser can obtain the recorded cookie.
        if request.method == "POST" and "form_id" in request.form:
            g.submission = guestbook().links.fingerprint(json.dumps([browser(), request.path, request.form.to_dict()]))

    @web.after_request
    def replay(response: Response) -> Response:
        if "submission" not in g or response.status_code >= 500:
            return response
        database().execute(delete(Submission).where(Submission.submitted_at <= guestbook().now() - REPEAT))
        if response.status_code == 303 and _record(g.submission, response.location):
            return response
        first = database().get(Submission, g.submission)
        if first is None:
            return response
        cookie.clear()
        cookie.update(first.cookie)
        response = redirect(first.location, 303)
        database().rollback()
        return response


def _record(key: str, location: str) -> bool:
    """Record the result, or return `False` if there is one. The insert waits for a concurrent request with the same key."""
    try:
        with database().begin_nested():
            database().add(Submission(key=key, location=location, cookie=dict(cookie), submitted_at=guestbook().now()))
    except IntegrityError:
        return False
    return True
