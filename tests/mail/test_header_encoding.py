"""Any header text is parsed back as it was, from lines within the limits."""

from __future__ import annotations

from collections.abc import Iterator
from email import message_from_string, policy
from email.header import decode_header, make_header
from email.headerregistry import Address
from email.message import EmailMessage
from random import Random
from typing import Any

from rota.mail.message.addresses import render_address_header
from rota.mail.message.encoding import text_header

PIECES = ["word", "Löwe", "日本語", "🦁", "x" * 90, "=?utf-8?q?a?=", "=?", "?=", "Bcc: <eve@example.org>", *'   \t\xa0_,;"\\(']


def texts() -> Iterator[str]:
    random = Random(0)
    for _ in range(200):
        yield "a" + "".join(random.choices(PIECES, k=random.choice([1, 3, 10, 40])))


def parsed(header: str) -> Any:
    for line in header.split("\n"):
        assert line.isascii()
        assert line.strip()
        assert len(line) <= (76 if "=?" in line else 998)
    [value] = message_from_string(f"{header}\n\n", policy=policy.default).values()
    return value


def test_random_subjects_round_trip() -> None:
    for text in texts():
        assert parsed(text_header("Subject", text)) == text


def test_random_display_names_round_trip() -> None:
    for text in texts():
        message = EmailMessage()
        message["To"] = Address(text, "ada", "example.org")
        name = message["To"].addresses[0].display_name
        header, _ = render_address_header("To", message["To"])
        [address] = parsed(header).addresses
        assert address.addr_spec == "ada@example.org"
        if "=?" in header:  # in a name, `policy.default` may keep the space between two encoded words (RFC 2047 6.2)
            assert str(make_header(decode_header(" ".join(header.split()[1:-1])))) == name
        else:
            assert address.display_name == name
