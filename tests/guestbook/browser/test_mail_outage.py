"""The guestbook's mail while the mail server hangs or is down, and when the guestbook is killed."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from guestbook.browser.server import Guestbook, Letters, confirm, newcomer, sign_up
from mail.sinks import HANG, free_port, scripted_server, sink
from rota import Rota, State
from support.patience import PATIENCE
from support.stores import kinds, ready_database
from support.workers import eventually

pytestmark = pytest.mark.slow

CONFIRM = "Confirm your address"

Serve = Callable[[str], Guestbook]


@pytest.fixture(params=kinds("sqlite", "postgres"))
def serve(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Serve]:
    """Starts a guestbook whose mail goes to this URL."""
    with ExitStack() as until_the_end:
        database = until_the_end.enter_context(ready_database(request.param, request, tmp_path))

        def start(mail: str) -> Guestbook:
            guestbook = Guestbook(database, mail, tmp_path)
            until_the_end.callback(guestbook.close)
            guestbook.start()
            return guestbook

        yield start


def test_sign_up_responds_while_the_mail_server_hangs(serve: Serve, page: Page) -> None:
    first, second = newcomer(), newcomer()
    going_on = threading.Event()
    with scripted_server(hold=going_on) as server:
        guestbook = serve(server.url)
        sign_up(page, guestbook.url, first)
        assert server.holding.acquire(timeout=PATIENCE)
        # From here on the server keeps the worker waiting for its reply to the first letter.
        sign_up(page, guestbook.url, second)
        assert (server.letters, server.open, guestbook.output.count("ran deliver")) == ([], 1, 0)
        going_on.set()
        eventually(lambda: len(server.letters) == 2)
        assert [letter.recipients for letter in server.letters] == [(first,), (second,)]
        guestbook.close()


def test_messages_queued_while_the_mail_server_is_down_go_out_when_it_is_back(serve: Serve, page: Page) -> None:
    address = newcomer()
    port = free_port()
    guestbook = serve(f"smtp://127.0.0.1:{port}")
    sign_up(page, guestbook.url, address)
    guestbook.wait_for_output("failed deliver on attempt 1: ")
    with sink(port=port) as server:
        confirm(page, Letters(server).latest(address, CONFIRM))
        assert Letters(server).subjects(address) == [CONFIRM]
        guestbook.close()


def test_a_guestbook_that_is_killed_loses_no_message(serve: Serve, page: Page) -> None:
    sent, queued = newcomer(), newcomer()
    with scripted_server({"greeting": HANG}) as silent:
        guestbook = serve(silent.url)
        sign_up(page, guestbook.url, sent)
        eventually(lambda: silent.connections == 1)  # the worker is in the midst of sending the first letter
        sign_up(page, guestbook.url, queued)
        guestbook.kill()
    expire_the_lease(guestbook.database)
    with sink() as server:
        letters = Letters(server)
        guestbook.mail = server.url()
        guestbook.start()
        for address in (sent, queued):
            confirm(page, letters.latest(address, CONFIRM))
            expect(page.get_by_label("Your entry")).to_be_visible()
            assert letters.subjects(address) == [CONFIRM]
        guestbook.close()


def expire_the_lease(database: str) -> None:
    """What a worker had in hand is taken back as it will be in a minute."""
    with Rota(database, clock=lambda: datetime.now(UTC) + timedelta(minutes=2)) as app:
        app.run_one(queues=["none"])
        assert app.stats().states[State.RUNNING] == 0
