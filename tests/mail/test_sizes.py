"""Headers, lines, commands and replies beyond the lengths that mail allows."""

from __future__ import annotations

from base64 import b64encode
from email import message_from_bytes, policy

import pytest

from mail.conftest import MakeMailer, letter
from mail.sinks import scripted_server
from rota import Rota
from rota.mail import DeliveryPutOff, MessageRefused
from support.apps import Clock


def test_lines_that_are_too_long_to_send_arrive_encoded(mailer: MakeMailer) -> None:
    word = "x" * 1_000
    message = message_from_bytes(
        f"To: {'y' * 201} <ada@example.org>\nSubject: {word}\n\n{word}\n".encode(), policy=policy.default
    )
    with scripted_server() as server:
        mailer(server.url).deliver(message)
    content = server.letters[0].content
    arrived = message_from_bytes(content, policy=policy.default)
    assert max(map(len, content.splitlines())) <= 78
    assert (arrived["Subject"], arrived.get_content().strip()) == (word, word)


@pytest.mark.parametrize(
    ("name", "value", "error"),
    [("X-Note", "word " * 3_201, "the maximum is 16,000"), ("References", f"<{'x' * 900}@example.org>", "words shorter than")],
    ids=["long", "cannot be folded"],
)
def test_a_header_that_is_too_long_is_refused(mailer: MakeMailer, name: str, value: str, error: str) -> None:
    message = letter()
    message.set_raw(name, value)
    with scripted_server() as server, pytest.raises(MessageRefused, match=error):
        mailer(server.url).deliver(message)


def test_a_long_password_is_sent_on_a_line_of_its_own(mailer: MakeMailer) -> None:
    password = "s" * 400
    response = b64encode(f"\0shop\0{password}".encode()).decode()
    with scripted_server({"AUTH": "334 ", response.upper(): "235 welcome"}, extensions=("AUTH PLAIN",)) as server:
        mailer(f"smtp://shop:{password}@127.0.0.1:{server.port}").deliver(letter())
    assert (server.commands[1:3], len(server.letters)) == (["AUTH PLAIN", response.upper()], 1)


@pytest.mark.parametrize(("lines", "error"), [(3, r"451 (x{200} ){2}x{50,99}…"), (9, "reply is too long")])
def test_a_long_reply_is_cut_and_an_endless_one_ends_the_delivery(
    mailer: MakeMailer, monkeypatch: pytest.MonkeyPatch, lines: int, error: str
) -> None:
    monkeypatch.setattr("rota.mail.transports.smtp_client._MAX_REPLY_BYTES", 1_000)
    with (
        scripted_server({"MAIL": f"451-{'x' * 200}\r\n" * lines + "451 later"}) as server,
        pytest.raises(DeliveryPutOff, match=error),
    ):
        mailer(server.url).deliver(letter())


def test_a_server_that_stays_busy_uses_up_attempts_in_the_end(
    app: Rota, mailer: MakeMailer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rota.mail.mailer._MAX_BUSY_SNOOZES", 2)
    app.clock = clock = Clock()
    with scripted_server({"greeting": "421 busy"}) as server:
        job = mailer(server.url, max_attempts=1).deliver_later(letter())
        statuses = []
        for _ in range(3):
            app.drain()
            statuses.append(job.refresh().status)
            clock.forward(86_400)
    assert statuses == ["scheduled", "scheduled", "failed"]
