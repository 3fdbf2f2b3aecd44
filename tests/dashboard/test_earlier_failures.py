"""Retry beside a problem, when a single success has split the outage."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from dashboard.shop import client_of, follow, text
from dashboard.test_browser import click, reports, served
from guestbook.browser.visits import Visits
from rota import Job, Rota
from rota.admin import search
from rota.dashboard.views import bulk
from support.app_helpers import states
from support.apps import Clock

pytestmark = pytest.mark.slow


def split_outage(app: Rota, clock: Clock) -> list[Job[float]]:
    """Return one job that failed months ago, two that failed just before a success, and three that failed after it."""
    charge = app.task(name="charge", retry=False)(lambda amount: 1 / amount)
    app.task(name="other", retry=False)(lambda: 1 / 0).enqueue()
    jobs = []
    for amounts, seconds in (([0], 90 * 86_400), ([0, 0], 2), ([1], 2), ([0, 0, 0], 7_200)):
        jobs += charge.enqueue_many([(amount,) for amount in amounts])
        app.drain()
        clock.forward(seconds)
    return [job for job in jobs if states(job) == ["failed"]]


def test_the_confirmation_leads_to_the_rest_of_the_outage(visits: Visits, store_url: str, clock: Clock) -> None:
    with Rota(store_url, clock=clock) as app, served(app, refresh=3_600) as address:
        jobs = split_outage(app, clock)
        page = visits.page(timezone_id="Asia/Kolkata")
        page.goto(address)
        click(page, "Retry the failing jobs of charge", "link")
        expect(page.get_by_role("heading", name="Retry 3 jobs?")).to_be_visible()
        expect(page.locator("#earlier")).to_contain_text("leaves out 3 jobs that failed earlier")
        click(page, "View earlier failures", "link")
        expect(page.locator("tbody tr")).to_have_count(3)
        day = page.get_by_label("Failed before").input_value()[:10]
        page.get_by_label("Failed since").fill(f"{day}T00:00")
        page.keyboard.press("Enter")
        expect(page.locator("tbody tr")).to_have_count(2)
        click(page, "Retry all", "link")
        click(page, "Retry 2 jobs")
        reports(page, "Retried 2 jobs.")
        assert states(*jobs) == ["failed", "queued", "queued", "failed", "failed", "failed"]


@pytest.mark.all_stores
def test_a_count_that_is_cut_short_still_links_to_earlier_failures(
    store_url: str, clock: Clock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(bulk, "_EARLIER_SECONDS", 0)
    with Rota(store_url, clock=clock) as app:
        split_outage(app, clock)
        client = client_of(app)
        for loaded, amount in ((2, "any jobs"), (4, "at least 1 job"), (100, "3 jobs")):
            monkeypatch.setattr(search, "MAX_LOADED", loaded)
            assert f"leaves out {amount} that failed earlier" in text(follow(client, client.get("/?task=charge"), "Retry"))
        assert "leaves out" not in text(client.get("/jobs/change?action=retry&scope=all&failed_since=2001-01-01T00:00"))
