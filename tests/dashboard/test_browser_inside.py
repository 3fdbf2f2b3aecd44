"""Two incidents in Chromium, each understood within two clicks of the overview, and the switch to UTC."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import expect

from dashboard.test_browser import click, served, usable
from rota.admin.bulk import Change
from rota.cli.commands.jobs.bulk import running
from rota.model import Transition
from rota.stores.shared.usage import usage_of
from support.workers import eventually, working

pytestmark = pytest.mark.slow


def test_a_workers_memory_growth_is_shown(page, memory, monkeypatch):
    monkeypatch.setattr("rota.worker.history.FLUSH_INTERVAL", 0.2)
    leaked = []
    leak = memory.task(name="thumbnail")(lambda: leaked.append(b"x" * 60_000_000))
    with working(memory, name="images"), served(memory) as url:
        for size in range(1, 5):
            eventually(
                lambda size=size: any(len(each.trend) >= size for each in usage_of(memory.store, memory.workers()).values())
            )
            leak.enqueue().wait(30)
        page.goto(url)
        click(page, "Workers", "link")
        expect(page.get_by_role("row").filter(has_text="images")).to_contain_text(re.compile(r"up \d\d\d MB in"))
        usable(page)


def test_the_audit_log_shows_who_deleted_jobs_and_when(visits, memory, monkeypatch):
    monkeypatch.setenv("ROTA_USER", "bo")
    jobs = memory.task(name="receipt")(lambda: None).enqueue_many([()] * 40)
    with running(memory, Change(Transition.DELETE), len(jobs)) as bulk:
        bulk.apply_to_ids([job.id for job in jobs])
    page = visits.page(timezone_id="Asia/Tokyo", locale="en-US")
    with served(memory) as url:
        page.goto(url)
        click(page, "Audit", "link")
        row = page.get_by_role("row").filter(has_text="deleted 40 jobs")
        expect(row).to_contain_text("bo")
        expect(row).to_contain_text("GMT+9")
        usable(page)
        click(page, "GMT+9")
        expect(row).to_contain_text("UTC")
        row.get_by_role("link").first.click()
        expect(page.get_by_role("main")).to_contain_text("was deleted by bo")
