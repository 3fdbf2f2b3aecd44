"""`RenderedMessage`: a validated message in the form in which it is stored and sent."""

from __future__ import annotations

import email
import re
from collections.abc import Sequence
from datetime import datetime
from email import policy
from email.message import EmailMessage

from msgspec import Struct

from rota.codec.values import brief
from rota.mail.errors import MessageRefused
from rota.mail.message.addresses import Mailbox
from rota.mail.message.body import render_body, with_ascii_attachments
from rota.mail.message.encoding import MAX_LINE
from rota.mail.message.headers import Headers

_LINE_END = re.compile("\r\n|\r|\n")


class RenderedMessage(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A message as stored in a job: the SMTP envelope and the exact text to send.

    `mailer.letter(message)` creates one. It is accepted wherever an `EmailMessage` is.
    """

    subject: str = ""
    """The subject, for display when inspecting the job."""
    sender: str
    """The envelope sender, which receives bounces."""
    recipients: tuple[str, ...]
    """The envelope recipients, including Bcc."""
    message_id: str
    utf8: bool = False
    """Whether an address has a non-ASCII local part, which requires SMTPUTF8."""
    content: str
    r"""Headers and body with `\n` line endings. ASCII, except for addresses when `utf8` is set."""

    def wire(self) -> bytes:
        r"""Return the bytes to send, before dot-stuffing. Lines end with `\r\n`, and there is no bare `\r` or `\n`."""
        text = _LINE_END.sub("\r\n", self.content)
        return (text if text.endswith("\r\n") else f"{text}\r\n").encode()

    @property
    def message(self) -> EmailMessage:
        """The content parsed into a new `EmailMessage`, for inspection."""
        return email.message_from_string(self.content, policy=policy.default)


def render_message(
    message: EmailMessage, *, sender: str | None, now: datetime, domain_id: str, max_size: int, needs_body: bool = True
) -> RenderedMessage:
    """Validate and render a message without modifying it. Raises `MessageRefused`.

    `sender` is the default From, `now` the default Date, and `domain_id` the local part of a generated Message-ID.
    """
    message = with_ascii_attachments(_require_email_message(message))
    headers = Headers(message, sender)
    to = headers.recipients()
    if not to:
        raise MessageRefused("the message has no recipient: set To, Cc or Bcc")
    mime, body = render_body(message, needs_body=needs_body)
    head, utf8 = headers.render(now, domain_id)
    content = "\n".join([*head, *mime]) + "\n\n" + body
    _check_lines(content, utf8)
    rendered = RenderedMessage(
        subject=headers.subject,
        sender=headers.sender.address,
        recipients=unique_addresses(to),
        message_id=headers.message_id,
        utf8=utf8 or any(mailbox.utf8 for mailbox in (headers.sender, *to)),
        content=content,
    )
    size = len(content) + content.count("\n")
    if size > max_size:
        raise MessageRefused(
            f"the message is {size:,} bytes when encoded, and the limit is {max_size:,}: link to large files instead"
        )
    return rendered


def _require_email_message(message: EmailMessage) -> EmailMessage:
    if not isinstance(message, EmailMessage) or not isinstance(message.policy, policy.EmailPolicy):
        raise MessageRefused(
            f"{brief(message)} is not an email.message.EmailMessage with the default policy: create one, for example with "
            "rota.mail.compose, or with email.message_from_bytes(old.as_bytes(), policy=email.policy.default)"
        )
    return message


def _check_lines(content: str, utf8: bool) -> None:
    for number, line in enumerate(content.split("\n"), 1):
        if "\0" in line or len(line) > MAX_LINE or (not line.isascii() and (not utf8 or len(line.encode()) > MAX_LINE)):
            raise MessageRefused(
                f"line {number} of the rendered message is too long or contains a forbidden character: {brief(line)}"
            )


def unique_addresses(mailboxes: Sequence[Mailbox]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(mailbox.address for mailbox in mailboxes))
