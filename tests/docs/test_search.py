"""A search of the built site for a standard term ranks the page on that topic first."""

from __future__ import annotations

import re
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import Page

pytestmark = [pytest.mark.slow, pytest.mark.full, pytest.mark.timeout(600)]  # it builds the site

FIRST_RESULT = {
    "heartbeat": "workers/workers",
    "exponential backoff": "tasks/retries",
    "graceful shutdown": "workers/shutdown",
    "rate limit": "tasks/limits",
    "periodic task": "tasks/periodic-jobs",
    "cron": "tasks/periodic-jobs",
    "dead letter": "tasks/retries",
    "idempotent": "tasks/tasks",
    "unique job": "tasks/unique-jobs",
    "prefetch": "workers/workers",
    "health check": "operations/monitoring",
    "Docker": "workers/containers",
    "Kubernetes": "workers/containers",
}


def first_result(page: Page, site_url: str, term: str) -> str:
    page.goto(site_url)
    page.get_by_role("button", name=re.compile("Search")).first.click()
    page.get_by_role("combobox", name="Search").fill(term)
    first = page.get_by_role("listbox", name="Search results").get_by_role("option").first
    return urlsplit(first.get_attribute("href") or "").path.strip("/")


def test_the_right_page_is_the_first_result(site_url: str, page: Page) -> None:
    """One test for all terms, because each process that ran one would build the site."""
    assert {term: first_result(page, site_url, term) for term in FIRST_RESULT} == FIRST_RESULT
