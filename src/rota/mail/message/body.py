"""Renders a message body for SMTP: short ASCII lines with uniform line endings."""

from __future__ import annotations

import re
from base64 import encodebytes
from binascii import b2a_qp
from contextlib import suppress
from copy import copy as shallow
from email import policy
from email.generator import BytesGenerator
from email.headerregistry import BaseHeader
from email.message import EmailMessage, Message
from io import BytesIO
from typing import Any, TypeVar

from rota._introspection.private_parts import require
from rota.mail.errors import MessageRefused
from rota.mail.message.encoding import ENCODED_LINE, MAX_LINE
from rota.mail.message.headers import encode_received


class _SendPolicy(policy.EmailPolicy):
    """Folds MIME headers with encoded words at 76 characters (RFC 2047 2), where the standard library allows 78."""

    def fold_binary(self, name: str, value: Any) -> bytes:
        folded = super().fold_binary(name, value)
        # Parsed headers and signed parts, which have no line limit, must stay as they are.
        if self.max_line_length and isinstance(value, BaseHeader) and b"=?" in folded:
            return policy.EmailPolicy.fold_binary(self.clone(max_line_length=ENCODED_LINE), name, value)
        return folded


_SEND_POLICY = _SendPolicy(cte_type="7bit", linesep="\n")
_LINE_END = re.compile("\r\n|\r|\n")
M = TypeVar("M", bound=Message)
_IDENTITY_ENCODINGS = ("", "7bit", "8bit", "binary")


def render_body(message: EmailMessage, *, needs_body: bool = True) -> tuple[list[str], str]:
    r"""Return the MIME header lines and the body, with `\n` line endings. Raises `MessageRefused` if a needed body is missing.

    Parts with long lines or non-ASCII bytes are encoded. The message is not modified.
    """
    if needs_body and not any(_has_content(part) for part in message.walk()):
        raise MessageRefused("the message has no body: add text, HTML or an attachment")
    copy = _copy_structure(message)
    for name in {name.lower() for name, _ in copy.raw_items()}:
        if not name.startswith("content-") and name != "mime-version":
            del copy[name]
    if "mime-version" not in copy:
        copy["MIME-Version"] = "1.0"
    _make_7bit(copy)
    output = BytesIO()
    try:
        BytesGenerator(output, mangle_from_=False, policy=_SEND_POLICY).flatten(copy)
        text = output.getvalue().decode()
    except Exception as error:  # hand-built parts can raise anything
        raise MessageRefused(f"the message cannot be serialized: {type(error).__name__}: {error}") from error
    head, _, body = _LINE_END.sub("\n", text).partition("\n\n")
    return head.split("\n"), body if body.endswith("\n") else f"{body}\n"


def with_ascii_attachments(message: EmailMessage) -> EmailMessage:
    """Return a copy in which the messages that are attached have ASCII headers."""
    copy = _copy_structure(message)
    _encode_attached_headers(copy, is_attached=False)
    return copy


def _encode_attached_headers(part: Message, is_attached: bool) -> None:
    headers = vars(part)["_headers"]
    for index, (name, raw) in enumerate(headers):
        if is_attached and type(raw) is str and not raw.isascii():
            with suppress(Exception):  # the header parser raises many types, and `Headers` refuses what stays
                headers[index] = name, encode_received(name, raw)
    # Encoding a signed part would break its signature.
    if part.is_multipart() and part.get_content_type() != "multipart/signed":
        for each in vars(part)["_payload"]:
            _encode_attached_headers(each, is_attached or part.get_content_maintype() == "message")


def _has_content(part: Message) -> bool:
    content = part.get_payload()
    if part.is_multipart() or not content:
        return False
    return part.get_content_disposition() == "attachment" or bool(str(content).strip())


def _copy_structure(part: M) -> M:
    """Copy a message and its parts but share the parsed headers, which are slow to deep-copy."""
    require(part, "_headers", "_payload", library="Python", purpose="encode a message")
    copy = shallow(part)
    fields = vars(copy)
    fields["_headers"] = list(fields["_headers"])
    if isinstance(fields["_payload"], list):
        fields["_payload"] = [_copy_structure(each) for each in fields["_payload"]]
    return copy


def _make_7bit(part: Message, signed: bool = False) -> None:
    """Recursively encode parts that are not 7-bit safe. Raises `MessageRefused` if such a part is signed."""
    if part.is_multipart():
        for each in vars(part)["_payload"]:
            _make_7bit(each, signed or part.get_content_type() == "multipart/signed")
        return
    content = vars(part)["_payload"]  # get_payload would replace undecoded bytes
    if not isinstance(content, str) or _is_7bit_safe(content):
        return
    if signed:
        raise MessageRefused(
            f"a signed part has non-ASCII bytes or a line longer than {MAX_LINE} bytes, and encoding it would break the "
            "signature: encode it before you sign it, with cte='quoted-printable' or 'base64'"
        )
    _encode(part, content)


def _encode(part: Message, content: str) -> None:
    encoding = str(part.get("Content-Transfer-Encoding", "")).strip().lower()
    is_text = part.get_content_maintype() == "text"
    if encoding in _IDENTITY_ENCODINGS:
        # Raw bytes are stored as surrogate escapes.
        raw = (_LINE_END.sub("\n", content) if is_text else content).encode("utf-8", "surrogateescape")
        if is_text and not content.isascii() and part.get_content_charset() is None:
            part.set_param("charset", "utf-8")
    else:
        decoded = part.get_payload(decode=True)
        raw = decoded if isinstance(decoded, bytes) else b""
    # Base64 text stays base64: its charset may not use ASCII line endings.
    readable = is_text and encoding != "base64"
    del part["Content-Transfer-Encoding"]
    part["Content-Transfer-Encoding"] = "quoted-printable" if readable else "base64"
    part.set_payload(b2a_qp(raw, istext=True).decode() if readable else encodebytes(raw).decode())


def _is_7bit_safe(content: str) -> bool:
    return content.isascii() and "\0" not in content and all(len(line) <= MAX_LINE for line in _LINE_END.split(content))
