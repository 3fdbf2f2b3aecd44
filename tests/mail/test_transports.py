"""A message is sent once, and leaves its connection fit for the next message or closed."""

import os
import threading
from contextlib import ExitStack, closing, redirect_stdout
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from mail.conftest import STEP
from mail.sinks import DROP, scripted_server
from rota import ConfigError
from rota.mail import DeliveryFailed, DeliveryPutOff
from rota.mail.message.letter import RenderedMessage
from rota.mail.transports import pool
from rota.mail.transports.console import ConsoleTransport
from rota.mail.transports.file import FileTransport
from rota.mail.transports.smtp import _local_hostname
from rota.mail.transports.url import Server, parse_transport_url
from support.patience import PATIENCE
from support.workers import eventually

ADA, BO = "ada@example.org", "bo@example.org"
LETTER = RenderedMessage(sender="shop@example.org", recipients=(ADA,), message_id="<1@example.org>", content=".a\n.\n")
IDLE = 1_000


@pytest.fixture(autouse=True)
def clock(monkeypatch):
    """The pool's clock, which stands still."""
    clock = SimpleNamespace(now=5_000.0)
    monkeypatch.setattr(pool, "monotonic", lambda: clock.now)
    return clock


@pytest.fixture
def connect(monkeypatch):
    """Return a function that starts a server, and returns it with a pool of one connection."""
    monkeypatch.setattr("rota.mail.transports.smtp._QUIT_TIMEOUT", PATIENCE)
    with ExitStack() as stack:

        def connect(script=None, *, idle=IDLE, query="", **options):
            server = stack.enter_context(scripted_server(script, **options))
            address = parse_transport_url(server.url + query)
            smtp = pool.SMTPPool(address, max_connections=1, idle_timeout=idle, step_timeout=PATIENCE, total_timeout=STEP)
            return server, stack.enter_context(closing(smtp))

        yield connect


def verbs(server):
    return " ".join(command.split()[0].upper() for command in server.commands)


@pytest.mark.parametrize(("reset", "between"), [(None, "RSET"), ("500 no", "RSET QUIT EHLO"), (DROP, "RSET EHLO")])
def test_a_connection_is_reset_or_closed_after_a_refused_recipient(connect, reset, between):
    server, smtp = connect({"RCPT": ["550 unknown"], "RSET": reset})
    assert smtp.send(LETTER).refused == {ADA: "550 unknown"}
    assert smtp.send(LETTER).accepted == (ADA,)
    smtp.close()
    assert verbs(server) == f"EHLO MAIL RCPT {between} MAIL RCPT DATA QUIT"
    assert [each.content for each in server.letters] == [LETTER.wire()]


@pytest.mark.parametrize(
    ("reply", "ambiguous", "words"),
    [
        (DROP, True, r"may have been delivered \(the message\)"),
        ("what", True, "no SMTP reply"),
        ("421 busy", False, "421 busy"),
    ],
)
def test_a_message_that_was_sent_is_not_repeated_on_another_connection(connect, reply, ambiguous, words):
    server, smtp = connect({"content": [None, reply]})
    smtp.send(LETTER)
    with pytest.raises(DeliveryPutOff, match=words) as late:
        smtp.send(LETTER)
    assert (late.value.ambiguous, server.connections) == (ambiguous, 1)
    smtp.send(LETTER)
    assert server.connections == 2


@pytest.mark.parametrize("reply", [DROP, "421 enough"])
def test_a_connection_that_ends_before_the_message_is_replaced(connect, reply):
    server, smtp = connect({"RCPT": [None, reply]})
    assert smtp.send(LETTER) == smtp.send(LETTER)
    assert (len(server.letters), server.connections) == (2, 2)


@pytest.mark.parametrize(
    ("script", "refused", "put_off", "connections"),
    [
        ({"RCPT": "550 no", "DATA": "451 later"}, [ADA], [BO], 2),
        ({"RCPT": "552 too many", "DATA": "554 no"}, [BO], [ADA], 2),
        ({"RCPT": "550 no", "content": "451 later"}, [ADA], [BO], 1),
    ],
)
def test_each_recipient_keeps_its_own_reply(connect, script, refused, put_off, connections):
    server, smtp = connect({step: [reply] for step, reply in script.items()})
    delivery = smtp.send(replace(LETTER, recipients=(ADA, BO)))
    assert (delivery.accepted, list(delivery.refused), list(delivery.put_off)) == ((), refused, put_off)
    smtp.send(LETTER)
    assert server.connections == connections


@pytest.mark.parametrize(("reply", "between"), [(None, "NOOP"), ("500 no", "NOOP EHLO"), (DROP, "NOOP EHLO")])
def test_the_check_of_an_idle_connection_has_its_own_timeout(connect, clock, skip_time, reply, between):
    server, smtp = connect({"NOOP": reply})
    smtp.send(LETTER)
    smtp._idle[0]._start_deadline(0)
    clock.now += 1
    skip_time("the message", PATIENCE + 1)
    smtp.send(LETTER)
    assert verbs(server) == f"EHLO MAIL RCPT DATA {between} MAIL RCPT DATA"


def test_a_connection_is_closed_when_it_has_been_idle_since_its_last_message(connect, clock):
    server, smtp = connect()

    def run_timer_after(seconds):
        clock.now += seconds
        timer = smtp._timer
        timer.cancel()
        assert timer.daemon
        timer.join()
        smtp._timer = threading.current_thread()
        timer.function()

    smtp.send(LETTER)
    run_timer_after(IDLE - 300)
    assert (smtp._timer.interval, server.commands[-1]) == (300, "DATA")
    run_timer_after(300)
    assert (smtp._timer, smtp._idle, server.commands[-1]) == (None, [], "QUIT")
    eventually(lambda: server.open == 0)


def test_no_connection_is_kept_without_an_idle_time(connect):
    server, smtp = connect(idle=0)
    smtp.send(LETTER)
    assert server.commands[-1] == "QUIT"


@pytest.mark.parametrize(
    ("phase", "seconds", "words"),
    [("the greeting", PATIENCE, f"within {PATIENCE:g} s"), ("the message", STEP, "exceeded the total timeout after .*")],
)
def test_a_timeout_names_its_bound_and_its_step(connect, skip_time, phase, seconds, words):
    _, smtp = connect()
    skip_time(phase, seconds)
    with pytest.raises(DeliveryPutOff, match=rf"{words} \({phase}\)"):
        smtp.send(LETTER)


@pytest.mark.parametrize(
    ("script", "words"),
    [
        ({"greeting": "451 later"}, r"451 later \(the greeting\)"),
        ({"MAIL": "451 later"}, r"451 later \(MAIL FROM\)"),
        ({"RCPT": "354 odd"}, "354 odd"),
        ({"DATA": "451 later"}, r"451 later \(DATA\)"),
        ({"EHLO": "451 later"}, r"451 later \(EHLO\)"),
        ({"greeting": f"220-{'x' * 4_000}\r\n" * 17 + "220 ok"}, "reply is too long"),
    ],
)
def test_a_failed_command_closes_its_connection(connect, script, words):
    server, smtp = connect(script)
    with pytest.raises(DeliveryPutOff, match=words) as late:
        smtp.send(LETTER)
    assert not late.value.ambiguous
    eventually(lambda: server.open == 0)


def test_a_reply_with_too_long_a_line_fails_the_message(connect):
    _, smtp = connect({"MAIL": "250 " + "x" * 70_000})
    with pytest.raises(DeliveryFailed, match="500 Line too long"):
        smtp.send(LETTER)


def test_a_reused_connection_keeps_its_step_timeout_and_ends_with_quit(connect):
    server, smtp = connect()
    smtp.send(LETTER)
    [session] = smtp._idle
    assert session.alive()
    assert session.sock.gettimeout() <= PATIENCE
    session._start_deadline(0)
    smtp.close()
    assert (session.sock, server.commands[-1]) == (None, "QUIT")


def test_the_size_limit_of_replies_applies_to_each_reply(connect):
    reply = f"250-{'x' * 4_000}\r\n" * 10 + "250 ok"
    _, smtp = connect({"MAIL": reply, "content": reply})
    assert smtp.send(LETTER).accepted


@pytest.mark.parametrize(
    ("host", "query", "name"),
    [("a.test", "", "a.test"), ("a", "", "[127.0.0.1]"), ("ä.test", "", "[127.0.0.1]"), ("a.test", "?hello=b", "b")],
)
def test_a_server_without_esmtp_is_greeted_with_a_valid_name(connect, monkeypatch, host, query, name):
    monkeypatch.setattr("socket.gethostname", lambda: host)
    server, smtp = connect({"EHLO": "502 unknown"}, query=query)
    smtp.send(LETTER)
    assert server.commands[:3] == [f"ehlo {name}", f"helo {name}", "MAIL FROM:<shop@example.org>"]


@pytest.mark.parametrize("extension", ["SIZE", "SIZE 0", "SIZE 7"])
def test_a_message_within_the_size_limit_is_announced(connect, extension):
    server, smtp = connect(extensions=(extension, "SMTPUTF8"))
    smtp.send(replace(LETTER, sender="zoë@example.org", utf8=True))
    assert server.commands[1] == "MAIL FROM:<zoë@example.org> SIZE=7 BODY=8BITMIME SMTPUTF8"


def test_a_message_over_the_size_limit_is_not_sent(connect):
    _, smtp = connect(extensions=("SIZE 6",))
    with pytest.raises(DeliveryFailed, match="size limit is 6 bytes"):
        smtp.send(LETTER)


@pytest.mark.parametrize(
    ("url", "server", "name"),
    [
        ("smtp://a%40:b%2F@mail.test", Server("mail.test", 587, "starttls", "a@", "b/"), "mail.test:587"),
        ("smtps://mail.test/", Server("mail.test", 465, "tls"), "mail.test:465"),
        ("smtp://mail.test:26?tls=none", Server("mail.test", 26, "none"), "mail.test:26"),
        ("smtp://[::1]", Server("::1", 25, "none"), "[::1]:25"),
    ],
)
def test_a_url_means_tls_except_on_loopback(url, server, name):
    assert (parse_transport_url(url), server.name) == (server, name)


@pytest.mark.parametrize("url", [7, "file:///", "smtp://mail.test#a"])
def test_a_url_without_a_clear_destination_is_refused(url):
    with pytest.raises(ConfigError):
        parse_transport_url(url)


def test_the_console_needs_neither_a_text_nor_a_standard_output(capsys):
    image = replace(LETTER, content="Subject: Logo\nContent-Type: image/png\n\n")
    ConsoleTransport().send(image)
    assert f"Subject: Logo\n(recipients: {ADA})\n\n(no text)\n" in capsys.readouterr().out
    with redirect_stdout(None):
        assert ConsoleTransport().send(image).accepted == (ADA,)


def test_every_wait_on_the_socket_gets_the_step_timeout(connect, monkeypatch):
    _, smtp = connect()
    timeouts = []
    monkeypatch.setattr("rota.mail.transports.smtp_client.monotonic", lambda: 5_000.0)
    monkeypatch.setattr("socket.socket.settimeout", lambda _, seconds: timeouts.append(seconds))
    smtp.send(LETTER)
    assert set(timeouts) == {PATIENCE, STEP}
    assert timeouts == sorted(timeouts), "only the reply to the message may take longer"


def test_a_fork_forgets_its_parents_connections_without_quit(connect):
    server, smtp = connect()
    smtp.send(LETTER)
    [inherited] = smtp._idle
    smtp._timer.cancel()
    smtp._in_use = 1
    smtp._reset_after_fork()
    assert (inherited.sock, smtp._in_use, smtp._timer, server.commands[-1]) == (None, 0, None, "DATA")


def test_an_ipv6_address_is_marked_in_the_greeting(monkeypatch):
    monkeypatch.setattr("socket.gethostname", lambda: "shop")
    assert _local_hostname(SimpleNamespace(getsockname=lambda: ("fe80::1%eth0", 1))) == "[IPv6:fe80::1]"


def test_a_message_that_does_not_reach_the_disk_leaves_no_file(tmp_path, monkeypatch):
    def full(descriptor):
        assert os.fstat(descriptor).st_size
        raise OSError("disk full")

    monkeypatch.setattr(os, "fsync", full)
    with pytest.raises(DeliveryPutOff, match="disk full"):
        FileTransport(tmp_path).send(LETTER)
    assert list(tmp_path.iterdir()) == []
