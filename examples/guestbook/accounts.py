"""Account operations. Each runs in the session's transaction, as do the emails that it enqueues."""

from __future__ import annotations

import hmac
from dataclasses import dataclass

from sqlalchemy import delete, select
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import Session

from . import passwords
from .letters import Letters
from .links import LIFETIMES, Links, bound_to
from .models import Account, SignUp

TRIES = 5
"""Consecutive wrong passwords that lock an account."""
REFUSAL = (
    "That address and that password do not belong together, or the account is locked. "
    f"After {TRIES} wrong passwords its owner gets a letter with a link that unlocks it."
)
"""One message for every reason, so that it does not reveal who has an account."""
CONFIRM_FIRST = "That password is from a later sign-up. To use it, follow the link in your letter."


def sign_up(session: Session, letters: Letters, *, name: str, email: str, digest: str, now: int) -> None:
    """Create an account and enqueue its confirmation email.

    If the address is confirmed already, its owner is notified instead. The visitor sees no difference.
    If it is unconfirmed, each sign-up gets a link of its own, so that neither an earlier nor a later stranger chooses the name.
    """
    account = Account(name=name, email=email, address=email.lower(), password=digest, wrong_passwords=0)
    try:
        with session.begin_nested():
            session.add(account)
    except IntegrityError:
        _sign_up_again(session, letters, SignUp(name=name, email=email, password=digest, signed_up_at=now))
    else:
        letters.confirm(session, account)


def _sign_up_again(session: Session, letters: Letters, further: SignUp) -> None:
    account = _of_address(session, further.email)
    if account.confirmed_at is not None:
        letters.already(session, account)
        return
    session.execute(delete(SignUp).where(SignUp.signed_up_at < further.signed_up_at - LIFETIMES["confirm"]))
    further.account_id = account.id
    session.add(further)
    session.flush()
    letters.confirm(session, account, further.id)


@dataclass(frozen=True)
class Check:
    """The result of verifying a password."""

    right: bool
    digest: str | None
    """The account's hash at that time."""
    further: int | None
    """The id of the further sign-up that has this password, unless it is the account's own."""


def check(session: Session, email: str, password: str, linked: SignUp | None = None) -> Check:
    """Verify a password against a link's sign-up, the account, and the latest sign-up of an unconfirmed account.

    This takes the same time whether or not the account exists.
    Hashing is slow, so it happens outside the write transaction, which would block other requests.
    """
    has_address = Account.address == email.lower()
    digest = session.scalar(select(Account.password).where(has_address))
    furthers = select(SignUp).join(Account).where(has_address, Account.confirmed_at.is_(None))
    latest = session.scalar(furthers.order_by(SignUp.id.desc()).limit(1))
    candidates = [(None, digest), (latest.id, latest.password) if latest else (None, None)]
    if linked:
        candidates.insert(0, (linked.id, linked.password))
    session.rollback()
    matches = [id for id, each in candidates if passwords.is_right(password, each or passwords.NOBODYS) and each]
    return Check(bool(matches), digest, matches[0] if matches else None)


def sign_in(session: Session, letters: Letters, *, email: str, checked: Check, now: int) -> Account | None:
    """Return the account if the password is correct and the account is not locked.

    Anyone can sign up again, so the password of a further sign-up must sign nobody in without a link.
    Every wrong password is counted, even in concurrent requests. The last allowed one locks the account and enqueues an email.
    Other failures enqueue it too and roll it back, so that timing does not reveal who has an account.
    """
    account = session.scalar(select(Account).where(Account.address == email.lower()).with_for_update(of=Account))
    tried = account if account and account.locked_at is None and account.password == checked.digest else None
    if tried and checked.right:
        if checked.further is None:
            tried.wrong_passwords = 0
        return tried
    if tried:
        tried.wrong_passwords += 1
        tried.locked_at = now if tried.wrong_passwords >= TRIES else None
    with session.begin_nested() as savepoint:
        letters.unlock(session, account or Account(id=0, email=email))
        if tried is None or tried.locked_at is None:
            savepoint.rollback()
    return None


def forget(session: Session, letters: Letters, *, email: str) -> None:
    """Enqueue a password reset email if the address has an account.

    Otherwise the email is enqueued and rolled back, so that both cases take the same time.
    """
    account = session.scalar(select(Account).where(Account.address == email.lower()))
    with session.begin_nested() as savepoint:
        letters.reset(session, account or Account(id=0, email=email, password=passwords.NOBODYS))
        if account is None:
            savepoint.rollback()


def reset(session: Session, letters: Letters, account: Account, *, digest: str, now: int) -> None:
    """Set a new password, which ends the account's other sessions, unlocks it and invalidates its reset links.

    Following a reset link proves access to the mailbox, so this also confirms the address.
    """
    account.password = digest
    account.confirmed_at = account.confirmed_at or now
    unlock(account)
    letters.changed(session, account)


def of_token(session: Session, links: Links, purpose: str, token: str) -> Account | None:
    """Return the account of a link's token, or `None` if the token is no longer valid."""
    if (payload := links.read(purpose, token)) is None:
        return None
    account = session.get(Account, payload.account, with_for_update=True)
    if account is None:
        return None
    return account if hmac.compare_digest(payload.bound, links.fingerprint(bound_to(account, purpose))) else None


def sign_up_of(session: Session, links: Links, token: str) -> SignUp | None:
    """Return the further sign-up that a confirmation link belongs to, if any."""
    payload = links.read("confirm", token)
    return None if payload is None or payload.sign_up is None else session.get(SignUp, payload.sign_up)


def adopt(session: Session, account: Account, sign_up: int) -> None:
    """Give an unconfirmed account a further sign-up's values. The new password ends the account's sessions."""
    further = session.get_one(SignUp, sign_up)
    account.name, account.email, account.password = further.name, further.email, further.password
    unlock(account)


def confirm(account: Account, now: int) -> None:
    account.confirmed_at = account.confirmed_at or now


def unlock(account: Account) -> None:
    account.locked_at = None
    account.wrong_passwords = 0


def _of_address(session: Session, email: str) -> Account:
    return session.scalars(select(Account).where(Account.address == email.lower())).one()
