"""Signing in and out, and unlocking an account."""

from __future__ import annotations

from flask import Blueprint, abort, flash, redirect, render_template, url_for
from werkzeug import Response

from .. import accounts, drafts, forms
from ..here import database, guestbook, noted, paced, see_out, visitor, welcome

pages = Blueprint("sign_in", __name__)


@pages.route("/sign-in", methods=["GET", "POST"])
def sign_in() -> str | Response | tuple[str, int]:
    form, book = forms.SignIn.here(), guestbook()
    if not form.valid():
        return render_template("sign_in.html", form=form), 422 if form.errors else 200
    email = form.email.data or ""
    paced("sign in")
    with book.database.reading() as reading:
        checked = accounts.check(reading, email, form.password.data or "")
    account = accounts.sign_in(database(), book.letters, email=email, checked=checked, now=book.now())
    if account is None:
        noted("wrong password", email)
        form.refuse(accounts.REFUSAL)
        return render_template("sign_in.html", form=form), 422
    if checked.further is not None:
        form.refuse(accounts.CONFIRM_FIRST)
        return render_template("sign_in.html", form=form), 422
    welcome(account)
    flash(f"Welcome, {account.name}.")
    return redirect(url_for("entries.read"), 303)


@pages.post("/sign-out")
def sign_out() -> Response:
    if forms.Button.here().valid():
        drafts.discard()  # the next user of this browser must not see it
        see_out()
    elif visitor() is not None:  # otherwise an earlier sign-out, perhaps in another tab, has made the form's token invalid
        abort(400)
    flash("You are signed out.")
    return redirect(url_for("entries.read"), 303)


@pages.route("/unlock/<token>", methods=["GET", "POST"])
def unlock(token: str) -> str | Response | tuple[str, int]:
    """Unlock the account on a button press, because mail scanners follow links but do not submit forms."""
    form = forms.Button.here()
    account = accounts.of_token(database(), guestbook().links, "unlock", token)
    if account is None:
        return render_template("link.html", what="unlock"), 410
    if not form.valid():
        return render_template("unlock.html", form=form), 422 if form.errors else 200
    accounts.unlock(account)
    flash("Your account is unlocked. Sign in, or choose another password.")
    return redirect(url_for("sign_in.sign_in"), 303)
