"""Queued mail: in the caller's transaction, with an embedded worker, and when the worker is killed."""

from __future__ import annotations

import asyncio
import signal
import sqlite3
import subprocess
import sys
import threading
from hashlib import sha256
from pathlib import Path

import aiosqlite
import pytest
from msgspec.structs import replace

from mail.conftest import MakeMailer, letter
from mail.sinks import HANG, scripted_server
from rota import ConfigError, Rota, State
from rota.mail import Mailer, MessageRefused, read_folder
from rota.mail.transports.url import Server, parse_transport_url
from support import warm
from support.workers import eventually, working


def test_a_message_goes_out_if_the_transaction_is_committed(tmp_path: Path, mailer: MakeMailer) -> None:
    with Rota(f"sqlite:///{tmp_path / 'shop.db'}") as app, scripted_server() as server:
        mine = mailer(server.url, app=app)
        app.migrate()
        shop = sqlite3.connect(tmp_path / "shop.db")
        with shop:
            mine.deliver_later(letter("kept@example.org"), connection=shop, priority=1)
        with pytest.raises(ZeroDivisionError), shop, app.within(shop):
            mine.deliver_later(letter("lost@example.org"))
            raise ZeroDivisionError
        shop.close()
        app.drain()
        assert [taken.recipients[0] for taken in server.letters] == ["kept@example.org"]


def test_a_message_from_a_coroutine_follows_its_transaction(tmp_path: Path, mailer: MakeMailer) -> None:
    async def sign_up(shop: Mailer, path: Path) -> None:
        async with aiosqlite.connect(path) as connection:
            await shop.adeliver_later(letter("kept@example.org"), connection=connection)
            await connection.commit()
            async with shop._app.within(connection):
                await shop.adeliver_later(letter("lost@example.org"))
            await connection.rollback()

    with Rota(f"sqlite:///{tmp_path / 'shop.db'}") as app, scripted_server() as server:
        app.migrate()
        asyncio.run(sign_up(mailer(server.url, app=app), tmp_path / "shop.db"))
        app.drain()
        assert [taken.recipients[0] for taken in server.letters] == ["kept@example.org"]


def test_an_embedded_worker_waits_for_a_server_that_is_down(mailer: MakeMailer) -> None:
    with Rota("memory://") as app, scripted_server({"greeting": ["421 down"]}) as server, app.beside(queues=["mail"]):
        job = mailer(server.url, app=app).deliver_later(letter()).wait(timeout=30)
        assert (job.status, job.attempt, len(server.letters)) == (State.SUCCEEDED, 1, 1)


@pytest.mark.slow
def test_messages_leave_in_the_order_in_which_they_were_queued(app: Rota, mailer: MakeMailer) -> None:
    with scripted_server() as server:
        mine = mailer(server.url)
        for number in range(20):
            mine.deliver_later(letter(f"{number}@example.org"))
        with working(app, concurrency=1):
            eventually(lambda: len(server.letters) == 20)
        assert [taken.recipients[0] for taken in server.letters] == [f"{number}@example.org" for number in range(20)]


@pytest.mark.slow
def test_a_worker_that_is_killed_in_the_middle_loses_no_message(tmp_path: Path, mailer: MakeMailer) -> None:
    """One message is in transit, and the other has arrived without a reply. That one may arrive twice, with the same id."""
    url = f"sqlite:///{tmp_path / 'jobs.db'}"
    with Rota(url) as app, scripted_server({"DATA": [HANG]}, hold=threading.Event()) as server:
        mine = mailer(server.url, app=app)
        first, second = (mine.deliver_later(letter(f"{name}@example.org")) for name in ("ada", "bo"))
        worker = warm.Popen([sys.executable, str(Path(__file__).with_name("mail_worker.py")), url, server.url])
        try:
            assert server.holding.acquire(timeout=30)
            eventually(lambda: server.commands.count("DATA") == 2)
        finally:
            worker.kill()
            assert worker.wait(30) == -signal.SIGKILL
        assert server.hold is not None
        server.hold.set()
        with working(app, lease=5.0):
            first.wait(timeout=30)
            second.wait(timeout=30)
    assert (first.status, second.status) == (State.SUCCEEDED, State.SUCCEEDED)
    copies = {job.result().message_id: 0 for job in (first, second)}
    for taken in server.letters:
        copies[taken.message_id.decode().partition(": ")[2]] += 1
    assert sorted(copies.values()) in ([1, 1], [1, 2])
    assert len({taken.content for taken in server.letters}) == 2


def test_eager_mode_sends_at_once(mailer: MakeMailer) -> None:
    with Rota("memory://", eager=True) as app, scripted_server() as server:
        job = mailer(server.url, app=app).deliver_later(letter())
        assert job.result().accepted == ("ada@example.org",)


def test_an_app_has_a_mailer_for_each_name(app: Rota, mailer: MakeMailer) -> None:
    with scripted_server() as one, scripted_server() as two:
        mailer(one.url).deliver_later(letter())
        mailer(two.url, name="newsletter", queue="bulk").deliver_later(letter())
        with pytest.raises(ConfigError, match="already has a task named deliver"):
            mailer(one.url)
        assert sorted(str(event) for event in app.drain()) == ["ran deliver", "ran newsletter"]
        assert (len(one.letters), len(two.letters)) == (1, 1)


@pytest.mark.parametrize(
    ("url", "words"),
    [
        (None, "a mailer needs a URL"),
        ("", "a mailer needs a URL"),
        ("http://example.org", "unknown scheme"),
        ("smtp://", "needs a host"),
        ("smtp://host/path", "needs a host"),
        ("smtp://user:sec#ret@host", "cannot be parsed|needs a host"),
        ("smtp://user:sec@ret:x@host:port", "cannot be parsed"),
        ("smtp://user@host", "a user or a password without the other"),
        ("smtp://host?ssl=yes", "has the unknown option ssl"),
        ("smtp://user:1?secret@host", "has an invalid option"),
        ("smtp://host?hello=a%0D%0Ab", "hello="),
        ("smtp://host?tls=yes", "use starttls, tls or none"),
        ("smtps://host?tls=none", "smtps always means tls=tls"),
        ("smtp://host?cafile=/nowhere.pem", "no such file"),
        ("file://host/mail", "three slashes"),
    ],
)
def test_an_invalid_url_is_refused_without_showing_its_password(app: Rota, url: str | None, words: str) -> None:
    with pytest.raises(ConfigError, match=words) as refused:
        Mailer(app, url)
    assert "sec" not in str(refused.value)
    assert refused.value.__cause__ is None


@pytest.mark.parametrize(
    "option",
    [
        {"sender": "nobody"},
        {"sender": "a@b.de\nBcc: c@d.de"},
        {"timeout": 0},
        {"total_timeout": -1},
        {"connections": 0},
        {"idle": -1},
        {"max_size": 0.5},
        {"queue": ""},
        {"rate": "often"},
    ],
    ids=str,
)
def test_an_invalid_option_is_refused(app: Rota, option: dict[str, object]) -> None:
    with pytest.raises(ConfigError):
        Mailer(app, "console:", **option)  # type: ignore[arg-type]


def test_the_password_is_hidden_in_every_repr() -> None:
    server = parse_transport_url("smtp://shop:sesame@smtp.example.com?cafile=/etc/hosts")
    assert isinstance(server, Server)
    assert server.password == "sesame"
    assert "sesame" not in f"{server} {server!r} {list(server.__rich_repr__())}"


def test_the_mail_url_comes_from_the_environment(app: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ROTA_MAIL_URL", "smtp://shop:sesame@smtp.example.com")
    assert repr(Mailer(app)) == "<Mailer deliver to smtp.example.com:587>"


def test_a_folder_has_each_message_as_a_file_in_order(app: Rota, tmp_path: Path, mailer: MakeMailer) -> None:
    mine = mailer(f"file://{tmp_path}/out%20box")
    queued = [mine.letter(letter(subject=str(number), bcc="bo@example.org")) for number in range(3)]
    for each in queued:
        mine.deliver(each)
    files = sorted((tmp_path / "out box").iterdir())
    assert [file.suffix for file in files] == [".eml"] * 3
    for file, each in zip(files, queued, strict=True):
        envelope = b"X-Envelope-From: shop@example.org\r\nX-Envelope-To: ada@example.org,\r\n bo@example.org\r\n"
        assert file.read_bytes() == envelope + each.wire()
    assert [message["Subject"] for message in read_folder(tmp_path / "out box")] == ["0", "1", "2"]
    assert read_folder(tmp_path / "none yet") == []


def test_delivery_to_an_unwritable_folder_is_retried(app: Rota, tmp_path: Path, mailer: MakeMailer) -> None:
    (tmp_path / "file").touch()
    mailer(f"file://{tmp_path}/file/mail").deliver_later(letter())
    assert "cannot be written to" in str(app.run_one())


def test_the_console_shows_a_decoded_message(capsys: pytest.CaptureFixture[str], mailer: MakeMailer) -> None:
    link = f"https://example.org/confirm?token={'x' * 200}"
    text = f"Grüße!\n{link}\n\x1b[2J"
    mailer("console:").deliver(letter(subject="Grüße", text=text, bcc="bo@example.org", attachments=[("ä.txt", b"x")]))
    output = capsys.readouterr().out
    assert "Subject: Grüße\n" in output
    assert f"\nGrüße!\n{link}\n" in output
    assert "\x1b" not in output
    assert "(recipients: ada@example.org, bo@example.org)" in output
    assert "(attached: ä.txt, text/plain)" in output


def test_the_console_shows_a_message_with_an_unknown_charset(capsys: pytest.CaptureFixture[str], mailer: MakeMailer) -> None:
    message = letter(text="Good to have you.")
    message.set_param("charset", "x-foreign")
    mailer("console:").deliver(message)
    assert "\nGood to have you.\n" in capsys.readouterr().out


def test_a_signed_message_is_sent_byte_for_byte(app: Rota, mailer: MakeMailer) -> None:
    with scripted_server() as server:
        mine = mailer(server.url)
        made = mine.letter(letter(subject="Grüße " * 30, text=".\n..\nGrüße"))
        signature = b"DKIM-Signature: v=1; h=from:to:subject;\r\n b=" + sha256(made.wire()).hexdigest().encode() + b"\r\n"
        mine.deliver_later(replace(made, content=signature.decode() + made.content))
        app.drain()
        assert [taken.content for taken in server.letters] == [signature + made.wire()]


def test_a_missing_final_line_break_is_added(mailer: MakeMailer) -> None:
    with scripted_server() as server:
        mine = mailer(server.url)
        made = mine.letter(letter())
        mine.deliver(replace(made, content=made.content.rstrip("\n")))
        assert [taken.content for taken in server.letters] == [made.wire()]


def test_a_checked_letter_is_delivered_unchanged(app: Rota, mailer: MakeMailer) -> None:
    with scripted_server() as server:
        mine = mailer(server.url)
        made = mine.letter(letter())
        mine.deliver(made)
        mine.deliver_later(made)
        app.drain()
        assert [taken.content for taken in server.letters] == [made.wire()] * 2


def test_adeliver_later_refuses_an_invalid_message(app: Rota, mailer: MakeMailer) -> None:
    with pytest.raises(MessageRefused):
        asyncio.run(mailer("console:").adeliver_later(letter("nobody")))
    assert app.jobs() == []


@pytest.mark.parametrize("sender", [None, "shop@example.org"])
@pytest.mark.slow
def test_a_missing_email_validator_is_named_with_its_install_command(sender: str | None) -> None:
    program = f"""
import sys
sys.modules["email_validator"] = None
from rota import DriverMissing, Rota
from rota.mail import Mailer, compose
try:
    mailer = Mailer(Rota("memory://"), "console:", sender={sender!r})
    mailer.letter(compose(sender="shop@example.org", to="ada@example.org", subject="x", text="y"))
except DriverMissing as error:
    print(error)
"""
    output = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True).stdout
    assert output == "mail needs email-validator: pip install 'rota[mail]'\n"


@pytest.mark.slow
def test_importing_rota_loads_nothing_of_mail_and_the_console_no_smtp() -> None:
    def loaded(code: str) -> set[str]:
        program = f"{code}\nimport sys\nprint(*sys.modules)"
        return set(subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True).stdout.split())

    assert not loaded("import rota") & {"rota.mail", "email_validator", "smtplib", "email.message"}
    assert not loaded("import rota, rota.mail; rota.mail.Mailer(rota.Rota('memory://'), 'console:')") & {
        "asyncio",
        "django",
        "email_validator",
        "smtplib",
        "ssl",
    }
