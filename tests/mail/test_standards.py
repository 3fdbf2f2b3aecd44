"""SMTP commands and headers follow RFC 4954, RFC 5321 and RFC 2047 at their limits."""

from __future__ import annotations

import re
from email.header import decode_header, make_header
from email.headerregistry import Address, Group

import pytest

from mail.conftest import MakeMailer, letter
from mail.sinks import passwords, scripted_server, sink
from rota import Rota, State
from rota.mail import DeliveryFailed, DeliveryPutOff

pytestmark = pytest.mark.slow

ENCODED_WORD = re.compile(r"=\?utf-8\?[qb]\?[^?\s]*\?=")
ALPHABETS = ["äbcdefgh", "Löwe und Bär ", "日本語", "🦁abc"]


@pytest.mark.parametrize("excluded", ["LOGIN", "PLAIN"])
@pytest.mark.parametrize(("user", "password"), [("shop", "p" * 600), ("u" * 600, "secret")], ids=["password", "user"])
def test_long_credentials_are_accepted(mailer: MakeMailer, excluded: str, user: str, password: str) -> None:
    with sink(authenticator=passwords(user, password), auth_exclude_mechanism=[excluded]) as server:
        mailer(server.url(user=f"{user}:{password}@")).deliver(letter())
        assert server.users == [user.encode()]


@pytest.mark.parametrize(("length", "line_length"), [(366, 507), (367, len("AUTH PLAIN"))])
def test_auth_has_an_initial_response_only_if_it_fits(mailer: MakeMailer, length: int, line_length: int) -> None:
    with scripted_server({"AUTH": "535 no"}, extensions=("AUTH PLAIN",)) as server:
        with pytest.raises(DeliveryFailed, match="535 no"):
            mailer(f"smtp://shop:{'p' * length}@127.0.0.1:{server.port}").deliver(letter())
        assert [len(command) for command in server.commands if command.startswith("AUTH")] == [line_length]


def test_a_recipient_refused_with_552_is_retried_alone(app: Rota, mailer: MakeMailer) -> None:
    with scripted_server({"RCPT": [None, "552 too many recipients"]}) as server:
        job = mailer(server.url).deliver_later(letter(["ada@example.org", "bo@example.org"]))
        app.drain()
        assert job.result().put_off == {"bo@example.org": "552 too many recipients"}
        assert job.result().refused == {}
        assert app.jobs(status=State.FAILED) == []
        [rest] = [each for each in app.jobs() if each.id != job.id]
        assert rest.status is State.SCHEDULED


def test_552_is_temporary_only_as_a_reply_to_rcpt(mailer: MakeMailer) -> None:
    with scripted_server({"RCPT": ["552 too many recipients"], "content": "552 too large"}) as server:
        shop = mailer(server.url)
        with pytest.raises(DeliveryPutOff, match="552 too many recipients"):
            shop.deliver(letter())
        with pytest.raises(DeliveryFailed, match="552 too large"):
            shop.deliver(letter())


@pytest.mark.parametrize("local", ["Sales", "INFO", "PostMaster", "Ada", '"Ada L"'])
@pytest.mark.parametrize("domain", ["example.org", "localhost"])
def test_a_local_part_keeps_its_case(mailer: MakeMailer, local: str, domain: str) -> None:
    address = f"{local}@{domain}"
    with scripted_server() as server:
        mailer(server.url).deliver(letter([address, address.lower()], sender=address))
    [taken] = server.letters
    assert (taken.sender, taken.recipients) == (address, (address, address.lower()))
    assert f"From: {address}\r\nTo: {address},\r\n" in taken.content.decode()


def check_encoded_words(content: str) -> None:
    """Assert that there are encoded words, each between white space on a line of at most 76 characters."""
    lines = [line for line in content.split("\n") if ENCODED_WORD.search(line)]
    assert lines
    for line in lines:
        assert len(line) <= 76, line
        assert all(ENCODED_WORD.fullmatch(token) for token in line.split() if "=?" in token), line


def decoded(content: str, name: str) -> str:
    """Return a header's text, unfolded and decoded."""
    [raw] = re.findall(rf"^{name}:(.*(?:\n .*)*)", content, re.MULTILINE)
    return str(make_header(decode_header(raw.replace("\n", "").strip())))


@pytest.mark.parametrize("alphabet", ALPHABETS)
def test_encoded_names_fit_their_lines(mailer: MakeMailer, alphabet: str) -> None:
    shop = mailer("console:")
    for length in range(2, 70, 3):
        name = (alphabet * 70)[:length].strip()
        mailbox = f"{name} <{'a' * 30}@example.org>"
        content = shop.letter(letter([mailbox, mailbox], reply_to=mailbox)).content
        check_encoded_words(content)
        assert decoded(content, "To") == f"{mailbox}, {mailbox}"
        assert decoded(content, "Reply-To") == mailbox


@pytest.mark.parametrize("alphabet", ALPHABETS)
@pytest.mark.parametrize("name_length", [3, 40, 52, 60, 76])
def test_encoded_text_fits_after_any_header_name(mailer: MakeMailer, alphabet: str, name_length: int) -> None:
    name = "X" * name_length
    text = (alphabet * 30).strip()
    content = mailer("console:").letter(letter(subject=text, headers={name: text})).content
    check_encoded_words(content)
    assert decoded(content, name) == decoded(content, "Subject") == text


@pytest.mark.parametrize("alphabet", ALPHABETS)
def test_encoded_mime_headers_fit_their_lines(mailer: MakeMailer, alphabet: str) -> None:
    text = (alphabet * 30).strip()
    message = letter(attachments=[("a.bin", b"a")])
    next(message.iter_attachments())["Content-Description"] = text
    content = mailer("console:").letter(message).content
    check_encoded_words(content)
    assert decoded(content, "Content-Description") == text


@pytest.mark.parametrize("name", ["Büro", "Büro " + "x" * 53])
@pytest.mark.parametrize("size", [0, 1, 2])
def test_an_encoded_group_name_does_not_touch_its_colon(mailer: MakeMailer, name: str, size: int) -> None:
    members = tuple(Address("Jürgen", f"member{number}", "example.org") for number in range(size))
    message = letter()
    message["Cc"] = [Group(name, members), Group("Plain", members)]
    written = mailer("console:").letter(message)
    check_encoded_words(written.content)
    assert [(group.display_name, group.addresses) for group in written.message["Cc"].groups] == [
        (name, members),
        ("Plain", members),
    ]
