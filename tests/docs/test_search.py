"""A search of the built site for a standard term ranks the page on that topic first."""

from __future__ import annotations

import re
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import Page

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]  # the first to run builds the site

FIRST_RESULT = {
    "heartbeat": "workers/workers",
    "exponential backoff": "tasks/retries",
    "graceful shutdown": "workers/shutdown",
    "rate limit": "tasks/limits",
    "periodic task": "tasks/periodic-jobs",
    "cron": "tasks/periodic-jobs",
    "dead letter": "tasks/errors",
    "idempotent": "tasks/tasks",
    "unique job": "tasks/unique-jobs",
    "prefetch": "workers/workers",
    "health check": "operations/monitoring",
    "Docker": "workers/containers",
    "Kubernetes": "workers/containers",
}


@pytest.mark.parametrize(("term", "expected"), FIRST_RESULT.items())
def test_the_right_page_is_the_first_result(site_url: str, page: Page, term: str, expected: str) -> None:
    page.goto(site_url)
    page.get_by_role("button", name=re.compile("Search")).first.click()
    page.get_by_role("combobox", name="Search").fill(term)
    first = page.get_by_role("listbox", name="Search results").get_by_role("option").first
    assert urlsplit(first.get_attribute("href") or "").path.strip("/") == expected
