"""Stopping or leaving a bulk change in Chromium, while one of its steps is under way."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from dashboard.test_browser import click, reports, served
from rota.dashboard.views import bulk

pytestmark = pytest.mark.slow


@pytest.fixture
def steps(page, memory, monkeypatch):
    """Start to cancel 1,100 jobs, and hold back the second of its three steps."""
    monkeypatch.setattr(bulk, "STEP_SECONDS", 0)
    memory.task(name="tick")(lambda: None).enqueue_many([()] * 1_100)
    held = []
    with served(memory) as url:
        page.route("**/jobs/change", lambda route: route.continue_() if held or is_page(route) else held.append(route))
        page.goto(f"{url}/jobs/change?action=cancel&scope=all")
        click(page, "Cancel 1,100 jobs")
        while not held:
            expect(page.locator("#position")).to_contain_text("Cancelled 500 jobs so far.")
        yield held


def is_page(route):
    return route.request.is_navigation_request()


def test_the_count_includes_the_running_step_and_back_repeats_nothing(page, memory, steps):
    click(page, "Stop")
    steps[0].continue_()
    reports(page, "Stopped. Cancelled 1,000 of 1,100 jobs.")
    page.go_back()
    expect(page.get_by_role("heading", level=1)).to_have_text("Cancel 100 jobs?")
    assert len(memory.jobs(status="queued", limit=1_000)) == 100


def test_a_reload_asks_before_it_changes_the_rest(page, steps):
    page.reload()
    expect(page.get_by_role("heading", level=1)).to_have_text("Cancel 600 jobs?")


def test_a_confirmation_checks_every_job_by_itself(page, memory, monkeypatch):
    monkeypatch.setattr(bulk, "_COUNT_SECONDS", 0)
    monkeypatch.setattr("rota.admin.jobs.BATCH_SIZE", 2)
    oldest, *_, newest = memory.named("tick").enqueue_many([()] * 5)
    memory.named("mail").using(after=oldest).enqueue()
    memory.named("mail").using(after=newest).enqueue()
    memory.named("mail").using(after=[oldest, newest]).enqueue()
    with served(memory, refresh=3_600) as url:
        page.goto(f"{url}/jobs/{oldest.id}")
        click(page, "Cancel")
        expect(page.locator("#page")).to_contain_text("2 other jobs depend on these")
        page.goto(f"{url}/jobs?state=waiting")
        click(page, "Cancel all", "link")
        expect(page.locator("#page")).to_contain_text("3 other jobs depend on these")
        expect(page.locator("#unchecked, [data-keep]")).to_have_count(0)
        click(page, "Cancel 5 jobs")
        reports(page, "Cancelled 5 jobs. 3 other jobs depend on these.")
