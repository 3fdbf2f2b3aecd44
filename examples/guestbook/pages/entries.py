"""The guestbook entries. Anyone can read them, and users with a confirmed address can write."""

from __future__ import annotations

from flask import Blueprint, abort, flash, redirect, render_template, request, url_for
from sqlalchemy import func, select
from werkzeug import Response

from .. import forms
from ..here import database, guestbook, paced, visitor
from ..models import Account, Entry

A_PAGE = 10
"""Entries on a page."""
REPEAT = 60
"""Seconds in which the same text from the same author counts as a double click."""

pages = Blueprint("entries", __name__)


@pages.get("/")
def read() -> str:
    return _page(forms.Write.here())


@pages.post("/")
def write() -> Response | tuple[str, int]:
    form = forms.Write.here()
    if form.valid():
        paced("write")
    author = visitor()
    if author is None:
        return _sign_in_first(form.text.data or ""), 403
    if author.confirmed_at is None:
        abort(403)
    if not form.valid():
        return _page(form), 422
    _add_once(author, form.text.data or "", guestbook().now())
    flash("Your entry is in the guestbook.")
    return redirect(url_for("entries.read"), 303)


def resume(draft: str) -> str:
    """Show the form again with an entry whose author had to sign in first."""
    return _page(forms.Write(text=draft))


def _sign_in_first(draft: str) -> str:
    form = forms.SignIn()
    form.refuse("You are signed out. Sign in, and you can send your entry as you wrote it.")
    return render_template("sign_in.html", form=form, draft=draft)


def _add_once(author: Account, text: str, now: int) -> None:
    """The author's row is locked first, so the second request of a double click sees the entry of the first."""
    database().refresh(author, with_for_update=True)
    same = select(Entry.id).where(Entry.account_id == author.id, Entry.text == text, Entry.written_at > now - REPEAT)
    if database().scalar(same) is None:
        database().add(Entry(account=author, text=text, written_at=now))


def _page(form: forms.Write) -> str:
    number = max(1, request.args.get("page", 1, type=int))
    total = database().scalar(select(func.count()).select_from(Entry)) or 0
    last = max(1, -(-total // A_PAGE))
    if number > last:
        abort(404)
    chosen = select(Entry).order_by(Entry.id.desc()).offset((number - 1) * A_PAGE).limit(A_PAGE)
    return render_template("entries.html", form=form, entries=database().scalars(chosen).all(), number=number, last=last)
