"""Validates and renders message headers."""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import datetime
from email.header import Header
from email.headerregistry import HeaderRegistry
from email.message import EmailMessage, Message
from email.utils import format_datetime
from typing import Any

from rota.codec.values import brief
from rota.mail.errors import MessageRefused
from rota.mail.message.addresses import Mailbox, mailboxes, render_address_header
from rota.mail.message.encoding import ENCODED_LINE, structured_header, text_header

_RECIPIENT_HEADERS = ("To", "Cc", "Bcc")
_ADDRESSES = frozenset({"from", "sender", "reply-to", "to", "cc", "bcc"})
_RESENT = frozenset({"resent-from", "resent-sender", "resent-to", "resent-cc", "resent-bcc"})
_SINGLE_VALUED = _ADDRESSES | {"subject", "date", "message-id", "in-reply-to", "references"}
_UNPARSED_ADDRESSES = frozenset(
    {"disposition-notification-to", "return-receipt-to", "errors-to", "mail-followup-to", "mail-reply-to"}
)
"""Address headers that the standard library treats as plain text. Encoding them as text would hide the addresses."""
_NEVER_SENT = frozenset({"bcc", "resent-bcc", "return-path"})
_STRUCTURED = frozenset({"message-id", "in-reply-to", "references"})
_MAX_HEADER_LENGTH = 16_000
"""Maximum characters in a header, except address headers."""

_NAME = re.compile(r"[!-9;-~]{1,76}")
_FOLD = re.compile(r"\r?\n(?=[ \t])")
_FORBIDDEN = re.compile("[\0-\x08\x0a-\x1f\x7f-\x9f\u2028\u2029\ud800-\udfff]")
"""Control characters except tab, Unicode line separators and lone surrogates."""
_MESSAGE_ID = re.compile(r"<[!-;=?-~]{1,250}@[!-;=?-~]{1,250}>")


class Headers:
    """The validated headers of one message. Raises `MessageRefused` for an invalid header."""

    def __init__(self, message: EmailMessage, sender: str | None) -> None:
        for part in message.walk():
            check_headers(part, may_repeat=part is not message)
        self._message = message
        self._from: Any = message["From"]
        if self._from is None:
            if sender is None:
                raise MessageRefused("the message has no From header: set it, or give the mailer a sender")
            self._from = from_header(sender)
        authors = mailboxes(self._from, "From")
        if not authors:
            raise MessageRefused("From: the header contains no address")
        self._prefix = "Resent-" if any(message[f"Resent-{name}"] is not None for name in _RECIPIENT_HEADERS) else ""
        self.sender = self._envelope_sender(authors)
        self.subject = str(message.get("Subject", "")).lstrip()
        self.message_id = str(message.get("Message-ID", "")).strip()

    def recipients(self) -> list[Mailbox]:
        """Return the mailboxes in To, Cc and Bcc or, for a resent message, only those in Resent-To, Resent-Cc and
        Resent-Bcc.
        """
        names = [f"{self._prefix}{name}" for name in _RECIPIENT_HEADERS]
        return [mailbox for name in names if (header := self._single(name)) is not None for mailbox in mailboxes(header, name)]

    def _envelope_sender(self, authors: list[Mailbox]) -> Mailbox:
        """Return the bounce address: Sender (for a resent message, Resent-Sender or Resent-From), or else the first author."""
        name = f"{self._prefix}Sender"
        if (named := self._single(name)) is not None:
            return _exactly_one(mailboxes(named, name), name)
        resent_from = self._single("Resent-From") if self._prefix else None
        return (authors if resent_from is None else mailboxes(resent_from, "Resent-From") or authors)[0]

    def _single(self, name: str) -> Any:
        found = self._message.get_all(name, [None])
        if len(found) > 1:  # only Resent- headers can repeat: a message gets a set each time it is resent
            raise MessageRefused(f"{name}: the header occurs {len(found)} times: keep only the one for this delivery")
        return found[0]

    def render(self, now: datetime, domain_id: str) -> tuple[list[str], bool]:
        """Return all header lines except the MIME ones, and whether they require SMTPUTF8.

        Adds Date, Message-ID and From if they are missing.
        """
        lines: list[str] = []
        utf8 = False
        if self._message["Date"] is None:
            lines.append(f"Date: {format_datetime(now)}")
        if not self.message_id:
            self.message_id = f"<{domain_id}@{self.sender.address.rpartition('@')[2].strip('[]')}>"
            lines.append(f"Message-ID: {self.message_id}")
        elif not _MESSAGE_ID.fullmatch(self.message_id):
            raise MessageRefused(f"Message-ID: {brief(self.message_id)} is invalid: use the form <name@domain>")
        if self._message["From"] is None:
            line, utf8 = render_address_header("From", self._from)
            lines.append(line)
        for name, value in self._message.items():
            if name.lower() in (_ADDRESSES | _RESENT | _UNPARSED_ADDRESSES) - _NEVER_SENT:
                line, needs_utf8 = render_address_header(
                    name, address_header("To", str(value)) if name.lower() in _UNPARSED_ADDRESSES else value
                )
                lines.append(line)
                utf8 = utf8 or needs_utf8
            elif (other := _render_other(name, str(value).lstrip())) is not None:
                lines.append(other)
        return lines, utf8


def from_header(text: str) -> Any:
    """Parse a From header, which must contain an address. Raises `MessageRefused`."""
    header = address_header("From", text)
    if not mailboxes(header, "From"):
        raise MessageRefused("From: the header contains no address")
    return header


def address_header(name: str, text: str) -> Any:
    """Parse text as an address header. Raises `MessageRefused`."""
    check_text(name, text)
    try:
        return HeaderRegistry()(name, text)
    except Exception as error:  # the header parser raises many exception types
        raise MessageRefused(f"{name}: {brief(text)} cannot be parsed: {type(error).__name__}: {error}") from error


def check_text(name: str, text: str) -> None:
    """Raise `MessageRefused` if header text contains a line break or another forbidden character."""
    if found := _FORBIDDEN.search(text):
        raise MessageRefused(f"{name}: {brief(text)} contains {_describe_character(found[0])}: {_remedy(found[0])}")


def check_headers(part: Message, may_repeat: bool) -> None:
    """Reject names and values that could inject another header, and duplicates of single-valued headers."""
    seen: set[str] = set()
    for name, raw in part.raw_items():
        if not isinstance(name, str) or not _NAME.fullmatch(name):
            raise MessageRefused(f"{brief(name)} is not a valid header name: use ASCII without spaces or colons")
        # A parsed message keeps its folds, which are valid. Any other line break is ambiguous and is rejected.
        unfolded = _FOLD.sub("", str(raw))
        decoded = _decoded(part, name, unfolded if type(raw) is str else raw)
        for value in (unfolded, decoded):
            check_text(name, value)
            if len(value) > _MAX_HEADER_LENGTH and name.lower() not in _ADDRESSES | _RESENT:
                raise MessageRefused(f"{name}: the header has {len(value):,} characters; the maximum is {_MAX_HEADER_LENGTH:,}")
        if name.lower() in seen and name.lower() in _SINGLE_VALUED and not may_repeat:
            raise MessageRefused(f"{name}: the header occurs twice, but is allowed only once")
        seen.add(name.lower())


def encode_received(name: str, raw: str) -> str:
    """Return an ASCII value for a header that was received with raw UTF-8 (RFC 6532) or other bytes.

    The standard library would label UTF-8 as an unknown charset, and fails on some headers.
    """
    data = _FOLD.sub("", raw).encode(errors="surrogateescape")
    text = data.decode(errors="replace")
    if text.encode() != data:
        return Header(data, "unknown-8bit", header_name=name).encode(maxlinelen=ENCODED_LINE)
    if name.lower() in ("content-type", "content-disposition"):
        return HeaderRegistry()(name, text)
    decoded = str(HeaderRegistry()("Subject", text))  # it may also have encoded words
    line = text_header(name, _FORBIDDEN.sub(" ", decoded))
    if name.lower() in _ADDRESSES | _RESENT:
        with suppress(MessageRefused):  # an address without an ASCII form stays readable as text
            addresses, needs_utf8 = render_address_header(name, address_header(name, text))
            line = line if needs_utf8 else addresses
    return line.partition(":")[2].lstrip()


def _exactly_one(found: list[Mailbox], name: str) -> Mailbox:
    if len(found) != 1:
        raise MessageRefused(f"{name}: the header must contain exactly one address")
    return found[0]


def _decoded(part: Message, name: str, raw: Any) -> str:
    try:
        return str(part.policy.header_fetch_parse(name, raw))
    except Exception as error:  # the header parser raises many exception types
        raise MessageRefused(f"{name}: {brief(raw)} cannot be parsed: {type(error).__name__}: {error}") from error


def _render_other(name: str, value: str) -> str | None:
    lower = name.lower()
    if lower in _NEVER_SENT or lower.startswith("content-") or lower == "mime-version":
        return None
    if lower in _STRUCTURED or lower.startswith("list-"):
        return structured_header(name, value)
    return text_header(name, value)


def _remedy(character: str) -> str:
    breaks = character.isspace() or character == "\x85"
    return 'make it one line, as " ".join(text.split()) does' if breaks else "remove it"


def _describe_character(character: str) -> str:
    match character:
        case "\n" | "\r" | "\x0b" | "\x0c" | "\x85" | "\u2028" | "\u2029":
            return "a line break"
        case "\0":
            return "a NUL character"
        case _ if character >= "\ud800":
            return "a lone surrogate (from undecoded bytes)"
        case _:
            return f"the control character {character!a}"
