"""`compose`: builds an `EmailMessage` in one call."""

from __future__ import annotations

import mimetypes
from collections.abc import Mapping, Sequence
from email.message import EmailMessage
from pathlib import Path

from rota.codec.values import brief
from rota.mail.errors import MessageRefused
from rota.mail.message.headers import check_text

Attachment = Path | tuple[str, bytes] | tuple[str, bytes, str]
"""A path, or a file name and content with an optional MIME type such as `application/pdf`."""


def compose(
    *,
    to: str | Sequence[str] = (),
    subject: str,
    text: str | None = None,
    html: str | None = None,
    sender: str | None = None,
    cc: str | Sequence[str] = (),
    bcc: str | Sequence[str] = (),
    reply_to: str | Sequence[str] = (),
    attachments: Sequence[Attachment] = (),
    headers: Mapping[str, str] | None = None,
) -> EmailMessage:
    """Build a message with text, HTML or both, and attachments. Most validation happens when it is sent or enqueued.

    Files of a type such as `message/rfc822` are attached as `application/octet-stream`, because MIME does not allow such parts
    to be encoded. Use `message.add_attachment(other_message)` to attach a message.

    Each address argument is a string or a list of strings, such as `ada@example.org` or `Ada Lovelace <ada@example.org>`.
    Raises `MessageRefused` for a header that the standard library rejects, such as one with a line break, and `OSError` for a
    file that cannot be read.

    >>> message = compose(to="Ada <ada@example.org>", subject="Welcome", text="Good to have you.", html="<p>Good to have you.")
    >>> message.get_content_type()
    'multipart/alternative'
    """
    message = EmailMessage()
    fields = {"From": sender, "To": to, "Cc": cc, "Bcc": bcc, "Reply-To": reply_to, "Subject": subject}
    for name, value in (*fields.items(), *(headers or {}).items()):
        if value is None or (not value and name != "Subject"):
            continue
        try:
            message[name] = value if isinstance(value, str) else ", ".join(value)
        except Exception as error:  # the header parser raises many exception types
            parts = value if isinstance(value, list | tuple) else [value]
            for each in parts:
                check_text(name, str(each))  # raises a clearer error for line breaks
            reason = error if isinstance(error, ValueError) else "it cannot be parsed"
            raise MessageRefused(f"{name}: {brief(value)} is not a valid header value: {reason}") from error
    try:
        if text is not None or html is None:
            message.set_content(text or "")
            if html is not None:
                message.add_alternative(html, subtype="html")
        else:
            message.set_content(html, subtype="html")
    except UnicodeEncodeError as error:
        raise MessageRefused(f"the text contains a lone surrogate ({error}): decode it correctly first") from error
    for attachment in attachments:
        _attach(message, attachment)
    return message


def _attach(message: EmailMessage, attachment: Attachment) -> None:
    if isinstance(attachment, Path):
        attachment = (attachment.name, attachment.read_bytes())
    name, content, *given = attachment
    kind = given[0] if given else mimetypes.guess_type(name)[0] or "application/octet-stream"
    maintype, _, subtype = str(kind).partition("/")
    if maintype.lower() in ("message", "multipart"):
        maintype, subtype = "application", "octet-stream"
    try:
        message.add_attachment(content, maintype=maintype, subtype=subtype, filename=name)
    except ValueError as error:
        raise MessageRefused(f"the attachment {brief(name)} of type {brief(kind)} cannot be added: {error}") from error
