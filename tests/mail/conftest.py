"""An app in memory, mailers that are closed again, and certificates."""

from __future__ import annotations

import ssl
from collections.abc import Callable, Iterator
from email.message import EmailMessage
from pathlib import Path
from time import monotonic
from typing import Any

import pytest
import trustme

from rota import Rota
from rota.mail import Mailer, compose
from rota.mail.transports import smtp_client
from support.patience import PATIENCE

MakeMailer = Callable[..., Mailer]
SkipTime = Callable[[str, float], None]

STEP = 200.0
"""A timeout in seconds that only `skip_time` reaches."""


@pytest.fixture
def app() -> Iterator[Rota]:
    with Rota("memory://") as app:
        yield app


@pytest.fixture
def mailer(app: Rota) -> Iterator[MakeMailer]:
    """Makes mailers of the app, and closes them at the end."""
    made: list[Mailer] = []

    def make(url: str, **options: Any) -> Mailer:
        settings = {"sender": "shop@example.org", "timeout": PATIENCE, "total_timeout": PATIENCE} | options
        made.append(Mailer(settings.pop("app", app), url, **settings))
        return made[-1]

    yield make
    for each in made:
        each.close()


@pytest.fixture
def skip_time(monkeypatch: pytest.MonkeyPatch) -> SkipTime:
    """Return a function of a phase and seconds. The SMTP client's clock skips those when it next awaits that phase's reply."""
    planned: dict[str, float] = {}
    skipped: list[float] = []
    begin = smtp_client.ReplyReader.begin

    def begin_and_skip(reader: smtp_client.ReplyReader, deadline: float) -> None:
        begin(reader, deadline)
        skipped.append(planned.pop(reader._client._phase, 0.0))

    monkeypatch.setattr(smtp_client.ReplyReader, "begin", begin_and_skip)
    monkeypatch.setattr(smtp_client, "monotonic", lambda: monotonic() + sum(skipped))
    return planned.__setitem__


@pytest.fixture(scope="session")
def authority() -> trustme.CA:
    return trustme.CA()


@pytest.fixture(scope="session")
def tls(authority: trustme.CA) -> ssl.SSLContext:
    """A server's TLS, with a certificate for localhost."""
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    authority.issue_cert("localhost").configure_cert(context)
    return context


@pytest.fixture(scope="session")
def cafile(authority: trustme.CA, tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("ca") / "ca.pem"
    authority.cert_pem.write_to_path(str(path))
    return path


def letter(to: str | list[str] = "ada@example.org", **fields: Any) -> EmailMessage:
    """Return a valid message, with the given fields overridden."""
    return compose(**({"to": to, "subject": "Welcome", "text": "Good to have you."} | fields))
