"""`compose`: builds an `EmailMessage` in one call."""

from __future__ import annotations

import mimetypes
from collections.abc import Mapping, Sequence
from email.message import EmailMessage, Message
from os import PathLike
from pathlib import Path

from rota.codec.values import brief, describe_type
from rota.mail.errors import MessageRefused
from rota.mail.message.headers import check_text

Attachment = str | PathLike[str] | tuple[str, bytes | str] | tuple[str, bytes | str, str | None]
"""A path, or a file name and content with an optional MIME type such as `application/pdf`. By default the name gives the type.

The content may be a `str` only with a textual type, or a common extension of text such as `.csv`. It is sent as UTF-8.
"""

_TEXTUAL_FORMATS = frozenset({"json", "jsonl", "ndjson", "xml", "yaml", "toml", "csv", "sql", "javascript", "sh", "rtf", "ics"})
"""The subtypes and suffixes that are text outside `text/*`, as in `application/json` and `image/svg+xml`."""
_TEXT_FILES = _TEXTUAL_FORMATS | {
    *("txt", "text", "log", "md", "markdown", "rst", "tex", "srt", "vtt", "diff", "patch", "eml", "pem", "vcf", "tsv"),
    *("html", "htm", "xhtml", "css", "js", "py", "svg", "gpx", "kml", "geojson", "yml", "ini", "cfg", "conf"),
}
"""The extensions of text files. `mimetypes` is not asked, because what it knows differs between hosts."""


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
    kind = given[0] if given and given[0] else _type_of(name)
    try:
        _add_part(message, name, content, str(kind), is_guessed=not any(given))
    except ValueError as error:
        raise MessageRefused(f"the attachment {brief(name)} of type {brief(kind)} cannot be added: {error}") from error


def _add_part(message: EmailMessage, name: str, content: object, kind: str, *, is_guessed: bool) -> None:
    """Raises `ValueError` if the part would be invalid, or its content may be a path."""
    media_type, separator, parameters = kind.partition(";")
    maintype, _, subtype = media_type.strip().lower().partition("/")
    if not maintype or not subtype:
        raise ValueError("pass a MIME type such as application/pdf, or leave it out")
    is_text = Path(name).suffix[1:].lower() in _TEXT_FILES or (not is_guessed and _is_textual(maintype, subtype))
    if isinstance(content, str) and is_text:
        data = content.encode()
        is_utf8 = True
    elif isinstance(content, bytes | bytearray | memoryview):
        data = bytes(content)
        is_utf8 = not _names_charset(kind) and _is_utf8(data)
    else:
        problem = ", but neither its name nor a given type says that it is text" if isinstance(content, str) else ""
        raise ValueError(
            f"its content is {describe_type(content)}{problem}: pass bytes, such as Path(path).read_bytes() or text.encode()"
        )
    if maintype in ("message", "multipart"):
        message.add_attachment(data, maintype="application", subtype="octet-stream", filename=name)
        return
    params = {"charset": "utf-8"} if maintype == "text" and is_utf8 else None  # text without a charset counts as ASCII
    message.add_attachment(data, maintype=maintype, subtype=subtype + separator + parameters, filename=name, params=params)


def _is_textual(maintype: str, subtype: str) -> bool:
    return maintype == "text" or subtype.rpartition("+")[2].removeprefix("x-") in _TEXTUAL_FORMATS


def _names_charset(kind: str) -> bool:
    part = Message()
    part["Content-Type"] = kind
    return bool(part.get_content_charset())


def _type_of(name: str) -> str:
    kind, compression = mimetypes.guess_type(name)
    if compression is not None:  # `kind` is that of the file inside
        kind = "application/gzip" if compression == "gzip" else None
    return kind or "application/octet-stream"


def _is_utf8(data: bytes) -> bool:
    return str(data, errors="replace").encode() == data
