"""The dashboard in Chromium behind nginx, under a prefix."""

from __future__ import annotations

import json

import pytest
from playwright.sync_api import Page, expect

from dashboard.test_browser import click, refreshed, reports
from rota import Rota
from rota.dashboard import Dashboard
from rota.dashboard.access import TokenLogin
from rota.dashboard.server import serving, standalone
from support.nginx import proxying

pytestmark = pytest.mark.slow

LETTER = '\n"Hi"\n\n  Ada'


@pytest.mark.parametrize("prefix", ["", "/ops/rota"], ids=["stripped", "kept"])
def test_an_operator_signs_in_and_enqueues_through_a_proxy(page: Page, memory: Rota, prefix: str) -> None:
    @memory.task(name="greet")
    def greet(letter: str, token: str, copies: int) -> None: ...

    login = TokenLogin()
    requests = []
    page.on("response", lambda response: requests.append((response.url, response.status)))
    with (
        serving(standalone(Dashboard(memory, authorize=login, refresh=0.2), prefix)) as inner,
        proxying(f"location /ops/rota/ {{ proxy_pass {inner.rstrip('/')}{prefix}/; }}") as outer,
    ):
        page.goto(f"{outer}/ops/rota/jobs/new?task=greet&token={login.token}")
        for name in ("letter", "token"):
            page.get_by_label(name).fill(LETTER)
        click(page, "Enqueue job")
        expect(page.locator(".notice.bad")).to_contain_text("copies")
        page.get_by_label("copies").fill("2")
        click(page, "Enqueue job")
        reports(page, "Enqueued greet.")
        refreshed(page)
        assert [each for each in requests if not each[0].startswith(f"{outer}/ops/rota/") or each[1] > 400] == []
        login.token = "of the next start"
        expect(page.locator("#stale")).to_contain_text("Not updating: Open the link that rota dashboard printed.")
    assert [json.loads(job.row.args) for job in memory.jobs()] == [{"letter": LETTER, "token": LETTER, "copies": 2}]
