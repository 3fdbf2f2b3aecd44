"""Stopping a bulk change in Chromium, while one of its steps is under way."""

from __future__ import annotations

import pytest

from dashboard.test_browser import reports, served
from rota.dashboard.views import bulk

pytestmark = pytest.mark.slow

PRESS_STOP = """addEventListener("submit", (event) => {
  if (event.target.id === "continue" && !event.submitter) queueMicrotask(() => document.getElementById("stop-change").click());
})"""
"""Playwright cannot click in a page that is being left."""


def test_the_count_includes_the_step_that_was_running(page, memory, monkeypatch):
    monkeypatch.setattr(bulk, "STEP_SECONDS", 0)
    memory.task(name="tick")(lambda: None).enqueue_many([()] * 1_100)
    page.add_init_script(PRESS_STOP)
    with served(memory) as url:
        page.goto(f"{url}/jobs/change?action=delete&scope=all")
        page.get_by_role("button", name="Delete 1,100 jobs").click()
        reports(page, "Stopped. Deleted 1,000 of 1,100 jobs.")
    assert len(memory.jobs(limit=1_000)) == 100
