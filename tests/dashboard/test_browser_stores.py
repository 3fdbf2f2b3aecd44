"""Several stores in Chromium: from the overview to a store, across the switcher, and to a job by its id."""

from __future__ import annotations

import os

import pytest
from playwright.sync_api import expect

from dashboard.test_browser import click, reports, served, usable
from rota import Rota

pytestmark = pytest.mark.slow


def test_an_operator_moves_between_stores(page, shop, tmp_path):
    with Rota("memory://") as events, Rota(f"sqlite:///{tmp_path}/billing.db") as billing:
        job = events.task(name="count")(lambda: None).enqueue()
        events.drain()
        with served({"orders": shop.app, "events": events, "billing": billing}) as url:
            page.goto(url)
            expect(page.locator("#store-billing")).to_contain_text("Unavailable")
            usable(page)
            if folder := os.environ.get("SHOTS"):
                page.screenshot(path=f"{folder}/stores.png")
            billing.migrate()
            expect(page.locator("#store-billing")).to_contain_text("Healthy")
            page.locator("#stores").get_by_role("link", name="orders").click()
            click(page, "Queues", "link")
            page.locator(".switcher summary").click()
            click(page, "events", "link")
            click(page, "Pause default")
            click(page, "Pause queue")
            reports(page, "Paused queue 'default'")
            assert [pause.queue for pause in events.store.pauses()] == ["default"]
            page.goto(f"{url}/stores/orders/")
            page.get_by_role("searchbox").fill(job.id)
            page.keyboard.press("Enter")
            expect(page).to_have_url(f"{url}/stores/events/jobs/{job.id}")
