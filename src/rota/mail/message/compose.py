"""`compose`: builds an `EmailMessage` in one call."""

from __future__ import annotations

import mimetypes
from collections.abc import Mapping, Sequence
from email.message import EmailMessage
from os import PathLike
from pathlib import Path

from rota.codec.values import brief
from rota.mail.errors import MessageRefused
from rota.mail.message.headers import check_text

Attachment = str | PathLike[str] | tuple[str, bytes | str] | tuple[str, bytes | str, str]
"""A path, or a file name and content with an optional MIME type such as `application/pdf`. Text is sent as UTF-8."""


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
    if isinstance(attachments, str | PathLike):
        raise MessageRefused(f"attachments={brief(attachments)}: pass a list, even for one file")
    for attachment in attachments:
        _attach(message, attachment)
    return message


def _attach(message: EmailMessage, attachment: Attachment) -> None:
    if isinstance(attachment, str | PathLike):
        attachment = (Path(attachment).name, Path(attachment).read_bytes())
    name, content, *given = attachment
    kind = given[0] if given else _type_of(name)
    maintype, _, subtype = str(kind).partition("/")
    if maintype.lower() in ("message", "multipart"):
        maintype, subtype = "application", "octet-stream"
    try:
        data = content.encode() if isinstance(content, str) else content
        # Text without a charset counts as ASCII. Bytes keep a charset that their type names.
        is_utf8_text = maintype.lower() == "text" and (isinstance(content, str) or (";" not in subtype and _is_utf8(data)))
        params = {"charset": "utf-8"} if is_utf8_text else None
        message.add_attachment(data, maintype=maintype, subtype=subtype, filename=name, params=params)
    except ValueError as error:
        raise MessageRefused(f"the attachment {brief(name)} of type {brief(kind)} cannot be added: {error}") from error


def _type_of(name: str) -> str:
    kind, compression = mimetypes.guess_type(name)
    if compression is not None:  # `kind` is that of the file inside
        kind = "application/gzip" if compression == "gzip" else None
    return kind or "application/octet-stream"


def _is_utf8(data: bytes) -> bool:
    return str(data, errors="replace").encode() == data
