"""The tables. Timestamps are whole seconds since the epoch, which every database stores the same way."""

from __future__ import annotations

from typing import Any

from sqlalchemy import JSON, BigInteger, ForeignKey, String, Text
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, relationship


class Base(DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "accounts"

    id: Mapped[int] = mapped_column(primary_key=True)
    email: Mapped[str] = mapped_column(String(320))
    """As entered by the user."""
    address: Mapped[str] = mapped_column(String(320), unique=True)
    """In lower case, for lookups."""
    name: Mapped[str] = mapped_column(String(40))
    password: Mapped[str] = mapped_column(String(200))
    """The hash, never the password."""
    confirmed_at: Mapped[int | None] = mapped_column(BigInteger)
    wrong_passwords: Mapped[int] = mapped_column(default=0)
    """Consecutive failures since the last correct password."""
    locked_at: Mapped[int | None] = mapped_column(BigInteger)
    signed_out: Mapped[int] = mapped_column(default=0)
    """Number of sign-outs. Each one invalidates all earlier cookies, including copies."""


class SignUp(Base):
    """A further sign-up for an unconfirmed address. A link that gets its password gives the account its values."""

    __tablename__ = "sign_ups"

    id: Mapped[int] = mapped_column(primary_key=True)
    account_id: Mapped[int] = mapped_column(ForeignKey("accounts.id"), index=True)
    email: Mapped[str] = mapped_column(String(320))
    name: Mapped[str] = mapped_column(String(40))
    password: Mapped[str] = mapped_column(String(200))
    signed_up_at: Mapped[int] = mapped_column(BigInteger)


class Entry(Base):
    __tablename__ = "entries"

    id: Mapped[int] = mapped_column(primary_key=True)
    account_id: Mapped[int] = mapped_column(ForeignKey("accounts.id"), index=True)
    text: Mapped[str] = mapped_column(Text)
    written_at: Mapped[int] = mapped_column(BigInteger)
    account: Mapped[Account] = relationship(lazy="joined", innerjoin=True)


class Draft(Base):
    """An entry that was sent while its author was signed out."""

    __tablename__ = "drafts"

    id: Mapped[int] = mapped_column(primary_key=True)
    browser: Mapped[str] = mapped_column(String(64), index=True)
    text: Mapped[str] = mapped_column(Text)
    saved_at: Mapped[int] = mapped_column(BigInteger)


class Submission(Base):
    """The result of an accepted form, for the second request of a double click."""

    __tablename__ = "submissions"

    key: Mapped[str] = mapped_column(String(64), primary_key=True)
    location: Mapped[str] = mapped_column(Text)
    cookie: Mapped[dict[str, Any]] = mapped_column(JSON)
    """Its contents without the signature, so a copy of this table signs nobody in."""
    submitted_at: Mapped[int] = mapped_column(BigInteger)


class FormUse(Base):
    """The number of submissions of a form by one client in one time window."""

    __tablename__ = "form_uses"

    form: Mapped[str] = mapped_column(String(40), primary_key=True)
    who: Mapped[str] = mapped_column(String(64), primary_key=True)
    since: Mapped[int] = mapped_column(BigInteger, primary_key=True)
    uses: Mapped[int]
