"""An unsendable message is refused with a clear error before it is queued, and content that SMTP cannot carry is encoded."""

from __future__ import annotations

import email
import re
from base64 import b64encode
from email import policy
from email.message import EmailMessage
from email.mime.text import MIMEText
from pathlib import Path
from typing import Any

import pytest

from mail.conftest import MakeMailer, letter
from rota import Rota
from rota.mail import Mailer, MessageRefused, compose
from rota.mail.message.letter import RenderedMessage

pytestmark = pytest.mark.slow


@pytest.fixture
def shop(mailer: MakeMailer) -> Mailer:
    return mailer("console:")


def with_raw_headers(**headers: str) -> EmailMessage:
    """A message whose headers are as given, as only whoever goes around EmailMessage's own checks can have them."""
    message = letter()
    for name, value in headers.items():
        name = name.replace("_", "-")
        del message[name]
        message._headers.append((name, value))  # type: ignore[attr-defined]
    return message


BREAKS = ["\n", "\r", "\r\nBcc: eve@example.org", "\nBcc: eve@example.org\n\nbody", "\x0b", "\x0c", "\x85", "\u2028", "\u2029"]
OTHERS = ["\x00", "\x1b[2J", "\x7f", "\ud800"]


@pytest.mark.parametrize("header", ["Subject", "From", "To", "Cc", "Reply_To", "Sender", "X_Order", "Message_ID"])
def test_a_header_with_a_line_break_or_a_control_character_is_refused(app: Rota, shop: Mailer, header: str) -> None:
    for unfit in BREAKS + OTHERS:
        value = f"x{unfit}y" if header in ("Subject", "X_Order") else f"x{unfit}y <ada@example.org>"
        with pytest.raises(MessageRefused, match=header.replace("_", "-")):
            shop.deliver_later(with_raw_headers(**{header: value}))
    assert app.jobs() == []


def test_compose_refuses_line_breaks_and_control_characters(shop: Mailer) -> None:
    for unfit in BREAKS + OTHERS:
        for field in ({"subject": f"x{unfit}y"}, {"to": f"x{unfit}y <ada@example.org>"}, {"headers": {"X-A": f"x{unfit}y"}}):
            with pytest.raises(MessageRefused):
                shop.letter(letter(**field))


def test_compose_reports_what_to_do_about_a_line_break() -> None:
    for unfit in ({"subject": "x\ny"}, {"to": ["ada@example.org\r\nBcc: eve@example.org"], "subject": "x"}):
        with pytest.raises(MessageRefused, match="contains a line break: make it one line"):
            compose(**unfit)


def test_a_break_hidden_in_an_encoded_word_is_refused(shop: Mailer) -> None:
    raw = b"To: ada@example.org\nSubject: =?utf-8?q?x=0ABcc:_eve@example.org?=\n\nbody\n"
    message = email.message_from_bytes(raw, policy=policy.default)
    with pytest.raises(MessageRefused, match="line break"):
        shop.letter(message)


def test_an_invalid_header_name_is_refused(shop: Mailer) -> None:
    for name in ("X-A: 1\nBcc", "X A", "Grüße", ""):
        message = letter()
        message._headers.append((name, "x"))  # type: ignore[attr-defined]
        with pytest.raises(MessageRefused, match="not a valid header name"):
            shop.letter(message)


def test_headers_of_attachments_are_validated(shop: Mailer) -> None:
    message = letter(attachments=[("a.txt", b"x")])
    attached = message.get_payload()[1]
    attached._headers.append(("X-A", "1\nX-B: 2"))
    with pytest.raises(MessageRefused, match="X-A"):
        shop.letter(message)


def test_a_multiline_error_is_refused_as_a_subject_until_it_is_one_line(shop: Mailer) -> None:
    error = ValueError("first\nsecond")
    with pytest.raises(MessageRefused, match=r"make it one line, as \" \"\.join"):
        shop.letter(with_raw_headers(Subject=str(error)))
    assert shop.letter(letter(subject=" ".join(str(error).split()))).subject == "first second"


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"to": "nobody"}, "To: 'nobody' is not a valid address"),
        ({"to": "ada@example.org bo@example.org"}, "To: .* is not a valid address"),
        ({"to": "ada@@example.org"}, "To: .* is not a valid address"),
        ({"to": "ada@-example.org"}, "To: .* is not a valid address"),
        ({"cc": "<ada@example.org"}, "Cc: .* is not a valid address"),
        ({"bcc": "ada@"}, "Bcc: .* (is not a valid address|is not a valid header value)"),
        ({"reply_to": "me"}, "Reply-To: .* is not a valid address"),
        ({"sender": "me"}, "From: .* is not a valid address"),
        ({"to": "\udce4 <ada@example.org>"}, "To: a name contains a lone surrogate"),
        ({"to": "\udce4: ada@example.org;"}, "To: a name contains a lone surrogate"),
        ({"to": ()}, "has no recipient"),
        ({"to": "everybody:;"}, "has no recipient"),
        ({"text": None}, "has no body"),
        ({"text": " \n\n"}, "has no body"),
        ({"text": "x" * 3_000}, "the limit is 2,000"),
        ({"headers": {"Message-ID": "nothing"}}, "Message-ID: 'nothing' is invalid"),
        (
            {"headers": {"List-Unsubscribe": f"<https://example.org/{'u' * 1_000}>"}},
            "List-Unsubscribe: the value must be ASCII",
        ),
        ({"subject": "x" * 20_000}, "the maximum is 16,000"),
    ],
)
def test_an_invalid_message_is_refused_with_its_fault_and_not_queued(
    app: Rota, mailer: MakeMailer, fields: dict[str, Any], words: str
) -> None:
    with pytest.raises(MessageRefused, match=words):
        mailer("console:", max_size=2_000).deliver_later(letter(**fields))
    assert app.jobs() == []


def test_a_duplicate_of_a_single_use_header_is_refused(shop: Mailer) -> None:
    message = letter()
    message._headers.append(("subject", "Another"))  # type: ignore[attr-defined]
    with pytest.raises(MessageRefused, match="twice"):
        shop.letter(message)


def test_no_sender_is_refused_where_the_mailer_has_none(app: Rota) -> None:
    with pytest.raises(MessageRefused, match="no From"):
        Mailer(app, "console:").letter(letter())


def test_an_object_that_is_not_an_email_message_is_refused(shop: Mailer) -> None:
    for wrong in (MIMEText("old"), "text", None, EmailMessage(policy=policy.compat32)):  # type: ignore[arg-type]
        with pytest.raises(MessageRefused, match=r"email\.message\.EmailMessage"):
            shop.letter(wrong)  # type: ignore[arg-type]


def test_a_message_larger_than_max_payload_is_refused(mailer: MakeMailer) -> None:
    with Rota("memory://", max_payload=1_000) as small:
        shop = mailer("console:", app=small)
        with pytest.raises(MessageRefused, match="limit is 1,000"):
            shop.deliver_later(letter(text="x" * 2_000))
        assert small.jobs() == []


def test_the_callers_message_is_not_modified(shop: Mailer) -> None:
    message = letter(bcc="bo@example.org", text="y" * 2_000)
    before = message.as_bytes()
    first, second = shop.letter(message), shop.letter(message)
    assert message.as_bytes() == before
    assert first.message_id != second.message_id
    message["Message-ID"] = "<mine@example.org>"
    message["Date"] = "Tue, 01 Jan 2030 00:00:00 +0000"
    assert shop.letter(message).message_id == "<mine@example.org>"
    assert shop.letter(message) == shop.letter(message)


def parsed_header(letter: RenderedMessage, header: str = "Subject") -> str:
    """Check that the message is ASCII with lines of a valid length, and return this header as a mail client parses it."""
    assert letter.content.isascii()
    assert max(map(len, letter.content.split("\n"))) <= 998
    return str(letter.message[header])


@pytest.mark.parametrize(
    "subject",
    [
        "x" * 1_500,
        "ä" * 5_000,
        "x" * 5_000 + "ä",
        "word " * 300 + "end",
        "wide" + " " * 2_000 + "gap",
        "a  b   c",
        "a =? b ?=",
        "👩‍👩‍👧 " * 100 + "end",
        "日本語の長い件名" * 50,
        'quotes " and \\ and <brackets>',
        "",
    ],
    ids=range(11),
)
def test_any_subject_round_trips(shop: Mailer, subject: str) -> None:
    assert parsed_header(shop.letter(letter(subject=subject))) == subject


@pytest.mark.parametrize(
    "name",
    ["Ada", "Ada M. Löwe", 'Quote " and \\', "Comma, here", "=?utf-8?q?a?=", "ä" * 20, "eve@example.org", "A <b@c.de>", "(x)"],
)
def test_any_display_name_round_trips_with_its_address(shop: Mailer, name: str) -> None:
    message = letter()
    del message["To"]
    from email.headerregistry import Address

    message["To"] = [Address(name, "ada", "example.org"), Address("Bo", "bo", "example.org")]
    made = shop.letter(message)
    parsed_header(made)
    [ada, bo] = made.message["To"].addresses
    assert (ada.display_name, ada.addr_spec, bo.addr_spec) == (name, "ada@example.org", "bo@example.org")
    assert made.recipients == ("ada@example.org", "bo@example.org")


def test_recipients_are_deduplicated_and_groups_are_expanded(shop: Mailer) -> None:
    made = shop.letter(letter(to="Team: ada@example.org, bo@example.org;", cc="ada@example.org", bcc="bo@example.org"))
    assert made.recipients == ("ada@example.org", "bo@example.org")
    assert parsed_header(made, "To") == "Team: ada@example.org, bo@example.org;"


@pytest.mark.parametrize(
    "address", ["root@localhost", "a@b.test", '"a b"@example.org', "a@[127.0.0.1]", "o'hara+x@example.org"]
)
def test_unusual_but_valid_addresses_are_accepted(shop: Mailer, address: str) -> None:
    assert shop.letter(letter(address)).recipients == (address,)


def test_parts_that_mail_cannot_carry_are_encoded(shop: Mailer) -> None:
    message = letter()
    message.set_content("ä" * 1_500 + "\r\nend\n", cte="8bit")
    message.add_attachment(b"\x00\xff" * 1_000, maintype="application", subtype="x", filename="a", cte="8bit")
    message.add_attachment(letter(text="ü" * 2_000))
    long = EmailMessage()
    long.set_payload("z" * 3_000)
    message.attach(long)
    made = shop.letter(message)
    parsed_header(made)
    body, binary, inner, last = made.message.get_payload()
    assert body.get_content() == "ä" * 1_500 + "\nend\n"
    assert binary.get_payload(decode=True) == b"\x00\xff" * 1_000
    assert inner.get_content().get_content() == "ü" * 2_000 + "\n"
    assert last.get_payload(decode=True) == b"z" * 3_000


def test_a_signed_part_is_left_as_it_is(shop: Mailer) -> None:
    raw = (
        b"To: ada@example.org\nMIME-Version: 1.0\nContent-Type: multipart/signed; boundary=b\n\n"
        b"--b\nContent-Type: text/plain; charset=utf-8\nContent-Transfer-Encoding: quoted-printable\n\nGr=c3=bcss =\nand more\n"
        b"--b\nContent-Type: application/pgp-signature\n\nsigned\n--b--\n"
    )
    made = shop.letter(email.message_from_bytes(raw, policy=policy.default))
    assert "Gr=c3=bcss =\nand more\n--b\nContent-Type: application/pgp-signature\n\nsigned\n--b--\n" in made.content


@pytest.mark.parametrize("body", ["Grüße", "x" * 2_000, "a\0b"])
def test_a_signed_part_that_would_have_to_be_changed_is_refused(shop: Mailer, body: str) -> None:
    raw = (
        "To: ada@example.org\nMIME-Version: 1.0\nContent-Type: multipart/signed; boundary=b\n\n"
        "--b\nContent-Type: multipart/mixed; boundary=c\n\n--c\nContent-Type: text/plain; charset=utf-8\n\n"
        f"{body}\n--c--\n--b\nContent-Type: application/pgp-signature\n\nsigned\n--b--\n"
    )
    with pytest.raises(MessageRefused, match="before you sign it"):
        shop.letter(email.message_from_bytes(raw.encode(), policy=policy.default))


def test_base64_text_keeps_its_content(shop: Mailer) -> None:
    text = "Grüße\n" * 300
    message = letter()
    message.set_payload(b64encode(text.encode("utf-16")).decode())
    message.replace_header("Content-Transfer-Encoding", "base64")
    message.set_param("charset", "utf-16")
    made = shop.letter(message)
    parsed_header(made)
    assert made.message.get_content() == text


def test_a_nul_between_the_parts_is_refused(shop: Mailer) -> None:
    message = letter(html="<p>Hello")
    message.preamble = "a\0b"
    with pytest.raises(MessageRefused, match="too long or contains a forbidden character"):
        shop.letter(message)


def test_a_resent_message_goes_to_its_resent_recipients(shop: Mailer) -> None:
    message = letter("ada@example.org", cc="cy@example.org", sender="shop@example.org")
    message["Resent-From"] = "ada@example.org"
    message["Resent-To"] = "Löwe <bo@bücher.example>"
    message["Resent-Bcc"] = "eve@example.org"
    made = shop.letter(message)
    assert made.sender == "ada@example.org"
    assert made.recipients == ("bo@xn--bcher-kva.example", "eve@example.org")
    assert parsed_header(made, "Resent-To") == "Löwe <bo@xn--bcher-kva.example>"
    assert "eve@" not in made.content
    message["Resent-To"] = "dan@example.org"
    with pytest.raises(MessageRefused, match="Resent-To: the header occurs 2 times"):
        shop.letter(message)


def test_compose_refuses_a_header_that_is_given_twice() -> None:
    for name in ("To", "subject"):
        with pytest.raises(MessageRefused, match=f"{name}: .* at most 1"):
            letter(headers={name: "eve@example.org"})


@pytest.mark.parametrize("parser", [policy.default, policy.compat32], ids=["default", "compat32"])
def test_an_attached_message_may_have_raw_utf8_headers(shop: Mailer, parser: Any) -> None:
    headers = {
        "Subject": "Rückgabe 日本語 " * 9 + "bitte",
        "From": '"Müller, Jörg" <jm@example.org>',
        "Content-Disposition": 'inline; filename="Grüße.txt"',
    }
    received = "".join(f"{name}: {value}\r\n" for name, value in headers.items()).encode() + b"X-Old: \xfc\r\n\r\nHallo\r\n"
    message = letter()
    message.add_attachment(attached := email.message_from_bytes(received, policy=parser))
    before = list(attached.raw_items())
    made = shop.letter(message)
    [sent] = (part.get_content() for part in made.message.iter_attachments())
    assert {name: sent[name] for name in headers} == headers
    assert made.content.count("unknown-8bit") == 1  # only the header that is not UTF-8
    assert list(attached.raw_items()) == before


def test_compose_refuses_text_that_was_not_decoded() -> None:
    for field in ({"text": "a\udce4"}, {"html": "a\udce4"}, {"text": None, "html": "a\udce4"}):
        with pytest.raises(MessageRefused, match="the text contains a lone surrogate"):
            letter(**field)


def test_recipient_addresses_stay_addresses(shop: Mailer) -> None:
    made = shop.letter(letter(headers={"Errors-To": "x@bücher.example", "Disposition-Notification-To": "Löwe <y@example.org>"}))
    assert parsed_header(made, "Errors-To") == "x@xn--bcher-kva.example"
    # Importing Apprise changes the encoding of UTF-8 headers in the whole process.
    assert re.search(r"\nDisposition-Notification-To: =\?utf-8\?(b\?TMO2d2U=|q\?L=C3=B6we)\?= <y@example.org>\n", made.content)


def test_compose_refuses_the_names_and_types_of_attachments_that_hold_a_line_break() -> None:
    for attachment in (("a\nX-B: 2", b"x"), ("a", b"x", "text/x\nX-B: 2")):
        with pytest.raises(MessageRefused, match=r"attachment .* cannot be added"):
            letter(attachments=[attachment])


@pytest.mark.parametrize(
    ("attachment", "words"),
    [
        (("Invoice.pdf", "files/a81f.pdf"), "application/pdf.* is text.*read_bytes"),
        (("main.c", "int x;"), "is text.*text.encode"),  # on every host, whichever types it knows
        (("notes.txt", Path("a81f.txt")), "content is a .*Path.*read_bytes"),
        (("Invoice.pdf", b"%PDF", "pdf"), "such as application/pdf"),
    ],
)
def test_an_attachment_that_would_arrive_broken_is_refused(attachment: Any, words: str) -> None:
    with pytest.raises(MessageRefused, match=words):
        letter(attachments=[attachment])


def test_a_message_in_a_file_is_attached_as_a_file(shop: Mailer) -> None:
    inner = letter(text="ü" * 2_000).as_bytes()
    [attached] = shop.letter(letter(attachments=[("old.eml", inner)])).message.iter_attachments()
    assert (attached.get_content_type(), attached.get_content()) == ("application/octet-stream", inner)


def test_compose_reads_files_and_takes_html_alone(shop: Mailer, tmp_path: Any) -> None:
    (tmp_path / "bill.pdf").write_bytes(b"%PDF")
    message = compose(to="ada@example.org", subject="Bill", html="<p>here", attachments=[tmp_path / "bill.pdf"])
    [attached] = shop.letter(message).message.iter_attachments()
    assert (attached.get_filename(), attached.get_content_type()) == ("bill.pdf", "application/pdf")


@pytest.mark.parametrize(
    ("attachment", "kind", "charset", "data"),
    [
        (("orders.csv.gz", b"\x1f\x8b"), "application/gzip", None, b"\x1f\x8b"),
        (("orders.csv", "Grüße\n"), "text/csv", "utf-8", "Grüße\n".encode()),
        (("orders.csv", b"\xfc"), "text/csv", None, b"\xfc"),
        (("orders.csv", b"\xc3\xbc", "text/csv; charset=latin-1"), "text/csv", "latin-1", b"\xc3\xbc"),
        (("invite", b"\xc3\xbc", "text/calendar; method=REQUEST"), "text/calendar", "utf-8", b"\xc3\xbc"),
        (("bill.pdf", b"%PDF", None), "application/pdf", None, b"%PDF"),
        (("config.yml", "a: 1", "application/octet-stream"), "application/octet-stream", None, b"a: 1"),
        (("orders.json", "[]"), "application/json", None, b"[]"),
        (("logo", "<svg/>", "Image/SVG+XML; a=b"), "image/svg+xml", None, b"<svg/>"),
        ("notes.txt", "text/plain", "utf-8", "ü".encode()),
    ],
)
def test_an_attachment_gets_its_content_type_and_charset(attachment, kind, charset, data, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "notes.txt").write_bytes("ü".encode())
    [part] = compose(subject="Export", attachments=[attachment]).iter_attachments()
    assert (part.get_content_type(), part.get_content_charset(), part.get_payload(decode=True)) == (kind, charset, data)
