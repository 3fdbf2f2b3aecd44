"""The guestbook over an empty database, a mail server, and visitors who use its pages as browsers do."""

from __future__ import annotations

import html
import re
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from email import message_from_bytes, policy
from email.message import EmailMessage
from pathlib import Path
from shutil import copyfile
from time import time
from typing import Any

import pytest
from argon2 import PasswordHasher
from flask.testing import FlaskClient
from werkzeug.test import TestResponse

from examples.guestbook.app import create_app
from examples.guestbook.guestbook import Guestbook
from examples.guestbook.settings import Settings
from mail.sinks import Sink
from support.stores import ready_database

URL = "http://guestbook.example"
ADA = {"name": "Ada", "email": "ada@example.org", "password": "correct horse battery"}


class Clock:
    def __init__(self) -> None:
        self.ahead = 0.0

    def __call__(self) -> float:
        return time() + self.ahead


class Site:
    """A guestbook, whose letters arrive when they are asked for."""

    def __init__(self, database: str, mail: str, sink: Sink | None = None, **settings: Any) -> None:
        self.clock = Clock()
        values = {"database": database, "mail": mail, "url": URL, "secret": "a secret of tests", "clock": self.clock} | settings
        self.book = Guestbook.of(Settings(**values))
        self.web = create_app(self.book)
        self._sink = sink

    def visitor(self, address: str = "192.0.2.1") -> Visitor:
        client = self.web.test_client()
        client.environ_base["REMOTE_ADDR"] = address
        return Visitor(client)

    def letters(self) -> list[EmailMessage]:
        """All that have arrived, once what is queued was sent."""
        assert self._sink is not None
        events = self.book.jobs.drain(["mail"])
        assert {str(event) for event in events} <= {"ran deliver"}
        return [message_from_bytes(each.content or b"", policy=policy.default) for each in self._sink.letters]  # type: ignore[misc,arg-type]

    def letter(self) -> EmailMessage:
        """The last of them."""
        return self.letters()[-1]

    def ada(self) -> Visitor:
        """Ada, who has signed up, confirmed her address and is signed in."""
        ada = self.visitor()
        ada.send("/sign-up", **ADA)
        ada.send(path_in(self.letter()), password=ADA["password"])
        return ada


class Visitor:
    """Somebody with a browser, who fills in the forms that pages have."""

    def __init__(self, client: FlaskClient) -> None:
        self.client = client

    def see(self, path: str) -> str:
        return shown(self.client.get(path))

    def hidden(self, path: str) -> dict[str, str]:
        """The hidden fields of the page's last form."""
        fields = dict(re.findall(r'name="(\w+)" type="hidden" value="([^"]+)"', self.client.get(path).text))
        assert fields, f"{path} has no form"
        return fields

    def send(self, path: str, on: str | None = None, **fields: str) -> TestResponse:
        """Send the form of the page `on`, or of the same path, and follow where that leads."""
        response = self.client.post(path, data=fields | self.hidden(on or path))
        return self.client.get(response.location) if response.status_code == 303 else response


def shown(response: TestResponse) -> str:
    """Return a page's text without its markup."""
    main = re.search(r"<main.*</main>", response.text, re.DOTALL)
    return " ".join(html.unescape(re.sub(r"<[^>]+>", " ", main[0] if main else response.text)).split())


def path_in(letter: EmailMessage, word: str = "") -> str:
    """The path of the first link in a letter's text that has the word in it."""
    return links_in(text_of(letter), word)[0].removeprefix(URL)


def links_in(text: str, word: str = "") -> list[str]:
    return [link for link in re.findall(rf"{URL}/[\w./-]*", text) if word in link]


def text_of(letter: EmailMessage, kind: str = "plain") -> str:
    part = letter.get_body((kind,))
    assert part is not None
    return str(part.get_content())


MakeSite = Callable[..., Site]


@pytest.fixture(autouse=True)
def _cheap_hashes(monkeypatch: pytest.MonkeyPatch) -> None:
    """A guestbook in a process of its own keeps the real parameters."""
    monkeypatch.setattr("examples.guestbook.passwords._hasher", PasswordHasher(time_cost=1, memory_cost=8, parallelism=1))


@pytest.fixture
def sink() -> Iterator[Sink]:
    sink = Sink()
    yield sink
    sink.close()


@pytest.fixture
def make_site(tmp_path: Path, sqlite_tables: Path, sink: Sink) -> Iterator[MakeSite]:
    """A factory for sites, which by default share one SQLite file and mail server."""
    copyfile(sqlite_tables, tmp_path / "guestbook.db")
    with ExitStack() as made:

        def make(**settings: Any) -> Site:
            values = {"database": f"sqlite:///{tmp_path / 'guestbook.db'}", "mail": sink.url(), "sink": sink} | settings
            site = Site(**values)
            made.callback(site.book.close)
            return site

        yield make


@pytest.fixture
def site(make_site: MakeSite) -> Site:
    return make_site()


@pytest.fixture(params=["sqlite", "postgres"])
def any_site(request: pytest.FixtureRequest, tmp_path: Path, make_site: MakeSite) -> Iterator[Site]:
    """The guestbook on each kind of database."""
    with ready_database(request.param, request, tmp_path) as url:
        site = make_site(database=url)
        yield site
        site.book.close()
