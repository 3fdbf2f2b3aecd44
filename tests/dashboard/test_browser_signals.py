"""An incident in Chromium: a forgotten approval is found within two clicks of the overview, and then sent."""

from __future__ import annotations

import os

import pytest
from playwright.sync_api import expect

from dashboard.test_browser import click, reports, served, usable
from rota import Rota, current_job
from support.app_helpers import states

pytestmark = pytest.mark.slow


def test_a_forgotten_approval_is_found_and_sent(page, clock):
    with Rota("memory://", clock=clock) as app, served(app, refresh=3_600) as url:
        publish = app.task(name="blog.publish")(lambda post_id: current_job().receive("approval", bool))
        refund = app.task(name="shop.refund")(lambda order_id: current_job().receive("webhook", bool, timeout="2d"))
        forgotten = publish.enqueue(7)
        app.drain()
        clock.forward(9 * 86_400)
        publish.enqueue_many([(8,), (9,)])
        refund.enqueue_many([(order,) for order in range(4)])
        refund.using(delay="1d").enqueue_many([(order,) for order in range(500)])
        app.drain()
        clock.forward(600)
        page.goto(url)
        click(page, "Jobs", "link")
        click(page, "Awaiting signal 7", "link")
        longest = page.locator("#signals tbody tr").first
        expect(longest.get_by_role("cell")).to_contain_text(["approval", "3", "9 d", forgotten.id[-8:], "never"])
        usable(page)
        if folder := os.environ.get("SHOTS"):
            page.screenshot(path=f"{folder}/signals.png")
        longest.get_by_role("link", name="Signal the oldest").click()
        usable(page)
        click(page, "Yes")
        reports(page, "Sent the signal 'approval'.")
        app.drain()
        assert states(forgotten) == ["succeeded"]
