"""Django's mail goes through the queue, with Django's own transaction."""

from __future__ import annotations

import logging
from collections.abc import Iterator
from pathlib import Path

import django
import pytest
from django.core import mail
from django.db import transaction
from django.test.utils import override_settings
from django.utils.log import AdminEmailHandler

from mail.sinks import ScriptedServer, scripted_server
from rota import ConfigError, Rota
from rota.mail import Mailer, MessageRefused
from rota.mail.django import EmailBackend
from stores.transactions.drivers import Undone, django_alias

pytestmark = pytest.mark.slow

mailer: Mailer
"""What the settings name."""


BACKEND = "rota.mail.django.EmailBackend"
HAS_MAILERS = django.VERSION >= (6, 1)


def settings(path: str | None = f"{__name__}.mailer", database: str | None = None) -> override_settings:
    """Django's settings for its mail to be queued, as its version has them."""
    if HAS_MAILERS:
        given = {"mailer": path, "database": database}
        options = {name: value for name, value in given.items() if value is not None}
        return override_settings(MAILERS={"default": {"BACKEND": BACKEND, "OPTIONS": options}})
    return override_settings(EMAIL_BACKEND=BACKEND, ROTA_MAILER=path, ROTA_MAIL_DATABASE=database)


@pytest.fixture
def server(tmp_path: Path) -> Iterator[ScriptedServer]:
    """A mail server, with Django set up to queue for it, its own database being the store's."""
    global mailer
    url = f"sqlite:///{tmp_path / 'shop.db'}"
    with Rota(url) as app, scripted_server() as server, django_alias(url, "default"), settings():
        app.migrate()
        mailer = Mailer(app, server.url, sender="shop@example.org")
        yield server
        mailer.close()


def sent(server: ScriptedServer) -> list[str]:
    """The recipients of the letters that arrived, once the queue is worked."""
    mailer._app.drain()
    return [" ".join(taken.recipients) for taken in server.letters]


def test_mail_is_queued_with_the_transaction(server: ScriptedServer) -> None:
    with transaction.atomic():
        assert mail.send_mail("Welcome", "Good to have you.", None, ["kept@example.org"]) == 1
        assert mailer._app.jobs() == []
    with pytest.raises(Undone), transaction.atomic():
        mail.send_mail("Welcome", "Good to have you.", None, ["lost@example.org"])
        raise Undone
    assert sent(server) == ["kept@example.org"]


def test_every_part_of_a_django_message_arrives(server: ScriptedServer) -> None:
    message = mail.EmailMultiAlternatives(
        "Grüße", "Text ä", "Löwe <shop@example.org>", ["ada@example.org"], bcc=["bo@example.org"], cc=["cy@example.org"]
    )
    message.attach_alternative("<p>" + "ä" * 2_000, "text/html")
    message.attach("a.bin", b"\x00\xff", "application/octet-stream")
    message.extra_headers["X-Order"] = "42"
    message.reply_to = ["answers@example.org"]
    assert message.send() == 1
    assert sent(server) == ["ada@example.org cy@example.org bo@example.org"]
    [job] = mailer._app.jobs()
    got = mailer.task.signature.decode(job.row.args)[1]["message"].message
    assert (got["Subject"], got["X-Order"], got["Reply-To"]) == ("Grüße", "42", "answers@example.org")
    assert got["Bcc"] is None
    assert got.get_body(("plain",)).get_content().strip() == "Text ä"
    assert max(len(line) for line in server.letters[0].content.split(b"\r\n")) <= 998


def test_the_envelope_follows_django_whatever_the_headers_show(server: ScriptedServer) -> None:
    mail.EmailMessage(
        "Welcome",
        "Hello",
        "bounces@example.org",
        ["ada@example.org"],
        bcc=["bo@example.org"],
        headers={"From": "shop@example.org", "To": "everybody@example.org", "Bcc": "eve@example.org"},
    ).send()
    assert sent(server) == ["ada@example.org bo@example.org"]
    [taken] = server.letters
    assert taken.sender == "bounces@example.org"
    assert b"From: shop@example.org" in taken.content
    assert b"To: everybody@example.org" in taken.content
    assert b"eve@" not in taken.content


def test_non_ascii_addresses_are_delivered(server: ScriptedServer) -> None:
    mail.EmailMessage("Welcome", "Hello", "Löwe <löwe@bücher.example>", ["Jürgen <jürgen@bücher.example>"]).send()
    assert sent(server) == ["jürgen@xn--bcher-kva.example"]
    [taken] = server.letters
    assert taken.sender == "löwe@xn--bcher-kva.example"
    assert "\r\nTo: =?utf-8?q?J=C3=BCrgen?= <jürgen@xn--bcher-kva.example>\r\n" in taken.content.decode()


def test_a_line_break_in_bcc_is_refused(server: ScriptedServer) -> None:
    with pytest.raises(MessageRefused, match=r"Bcc: .* contains a line break"):
        mail.EmailMessage("Welcome", "Hello", to=["ada@example.org"], bcc=["bo\nX: y@example.org"]).send()
    assert sent(server) == []


def test_a_refusal_raises_or_is_ignored_as_configured(server: ScriptedServer) -> None:
    with pytest.raises(MessageRefused, match="recipients: 'nobody' is not a valid address"):
        mail.send_mail("Welcome", "Hello", None, ["nobody"])
    if not HAS_MAILERS:
        assert mail.send_mail("Welcome", "Hello", None, ["nobody"], fail_silently=True) == 0
    assert mail.EmailMessage("Welcome", "Hello").send() == 0
    assert sent(server) == []


def test_mail_is_queued_when_another_database_commits(server: ScriptedServer, tmp_path: Path) -> None:
    with django_alias(f"sqlite:///{tmp_path / 'other.db'}", "other"), settings(database="other"):
        with transaction.atomic("other"):
            mail.send_mail("Welcome", "Hello", None, ["ada@example.org"])
            assert sent(server) == []
        assert sent(server) == ["ada@example.org"]


def test_without_a_database_mail_is_queued_immediately(server: ScriptedServer) -> None:
    from django.db import connections

    connections.databases["none"] = connections.configure_settings({"default": {}, "none": {}})["none"]
    try:
        with settings(database="none"):
            mail.send_mail("Welcome", "Hello", None, ["ada@example.org"])
    finally:
        del connections.databases["none"]
    assert sent(server) == ["ada@example.org"]


def test_settings_that_name_no_mailer_are_reported(server: ScriptedServer) -> None:
    for path, words in ((None, "name no mailer"), (f"{__name__}.sent", "not Mailer")):
        with settings(path), pytest.raises(ConfigError, match=words):
            mail.send_mail("Welcome", "Hello", None, ["ada@example.org"])


def test_a_message_may_be_empty(server: ScriptedServer) -> None:
    assert mail.send_mail("The subject says it all", "", None, ["ada@example.org"]) == 1
    assert sent(server) == ["ada@example.org"]


def test_options_of_anymail_are_refused_unless_they_only_track(
    server: ScriptedServer, caplog: pytest.LogCaptureFixture
) -> None:
    message = mail.EmailMessage("Welcome", "Good to have you.", None, ["ada@example.org"])
    message.template_id, message.merge_data = "welcome", {"ada@example.org": {"name": "Ada"}}
    with pytest.raises(MessageRefused, match="without its template_id, merge_data"):
        EmailBackend(fail_silently=True).send_messages([message])
    message.esp_extra = {}
    message.template_id, message.merge_data, message.tags = None, None, ["welcome"]
    assert (message.send(), "without its tags" in caplog.text) == (1, True)


def test_admin_mails_about_refused_mails_do_not_loop(server: ScriptedServer) -> None:
    server.script["content"] = "554 rejected as spam"
    logging.getLogger().addHandler(handler := AdminEmailHandler())
    try:
        admin = "admin@example.org" if django.VERSION >= (6, 0) else ("", "admin@example.org")
        with override_settings(ADMINS=[admin]):
            mail.send_mail("Welcome", "Good to have you.", None, ["ada@example.org"])
            for _ in range(5):
                mailer._app.run_one()
    finally:
        logging.getLogger().removeHandler(handler)
    assert [str(job.status) for job in mailer._app.jobs()] == ["failed"] * 2
