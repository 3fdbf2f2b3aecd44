"""Three incidents in Chromium, on a store with 10,000 jobs: each is diagnosed in two clicks and fixed in three more."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

import pytest
from playwright.sync_api import Page, expect

from bench.large_store import fill
from dashboard.test_browser import click, reports, served
from rota import Job, Rota
from rota.model import NewJob
from support.app_helpers import states

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


@dataclass
class Site:
    app: Rota
    url: str
    broken: set[str] = field(default_factory=set)

    def declare(self, name: str, **options: Any) -> Any:
        @self.app.task(name=name, queue="incidents", **options)
        def task(order_id: int) -> None:
            if name in self.broken:
                raise ConnectionError(f"{name} is down")

        return task

    def work(self) -> None:
        self.app.drain(["incidents"])


@pytest.fixture(scope="module")
def large_store(tmp_path_factory: pytest.TempPathFactory) -> str:
    url = f"sqlite:///{tmp_path_factory.mktemp('on-call')}/jobs.db"
    fill(url, 9_500, 500)
    return url


@pytest.fixture
def site(large_store: str) -> Iterator[Site]:
    with Rota(large_store) as app, served(app, refresh=3_600) as address:
        yield Site(app, address)


def test_a_task_that_fails_after_a_deploy_is_diagnosed_and_retried(page: Page, site: Site) -> None:
    receipt = site.declare("receipt", retry=600)
    site.broken.add("receipt")
    jobs = receipt.enqueue_many([(order,) for order in range(50)])
    reminder = receipt.using(delay="30d").enqueue(99)
    site.work()
    page.goto(site.url)
    problem = page.locator("#problems p", has_text="receipt is down")
    problem.get_by_role("link", name="Traceback").click()
    expect(page.locator("details[open] pre")).to_contain_text("raise ConnectionError")
    site.broken.clear()
    click(page, "Failures", "link")
    page.get_by_role("link", name="Retry ConnectionError of receipt").click()
    click(page, "Retry 50 jobs")
    reports(page, "Retried 50 jobs.")
    site.work()
    assert (set(states(*jobs)), states(reminder)) == ({"succeeded"}, ["scheduled"])


def test_one_retry_charges_and_ships_the_orders_of_an_outage(page: Page, site: Site) -> None:
    charge, ship = site.declare("charge", retry=False), site.declare("ship")
    site.broken.add("charge")
    shipments: list[Job[None]] = [ship.using(after=charge.enqueue(order)).enqueue(order) for order in range(20)]
    site.work()
    site.broken.clear()
    page.goto(site.url)
    click(page, "Retry the failing jobs of charge", "link")
    expect(page.get_by_text("20 followers were cancelled because of these jobs")).to_be_visible()
    click(page, "Retry 20 jobs")
    reports(page, "Retried 20 jobs and 20 followers.")
    site.work()
    assert set(states(*shipments)) == {"succeeded"}


def test_an_old_order_is_found_and_cancelled_without_its_neighbours(page: Page, site: Site) -> None:
    oldest = site.app.jobs(oldest_first=True, limit=1)[0].id
    ids = [f"{int(oldest[:8], 16) - 1:08x}{oldest[8:-1]}{digit}" for digit in "123"]
    orders = (4711, 14711, 47110)
    site.app.store.insert(
        [NewJob(id, "pack", "later", f'{{"order_id":{order}}}') for id, order in zip(ids, orders, strict=True)]
    )
    page.goto(f"{site.url}/workers")
    page.get_by_label("Search jobs").fill("order_id=4711")
    page.route("**/*scanned=*", lambda _: None, times=1)  # the search waits here, so that it can be stopped
    page.keyboard.press("Enter")
    expect(page.get_by_role("progressbar")).to_be_visible()
    click(page, "Stop")
    click(page, "Search older jobs", "link")
    expect(page.locator("#reach")).to_contain_text("to the end", timeout=120_000)
    expect(page.locator("tbody tr")).to_have_count(1)
    click(page, "Cancel all", "link")
    click(page, "Cancel 1 job")
    reports(page, "Cancelled 1 job.")
    assert states(*map(site.app.get, ids)) == ["cancelled", "queued", "queued"]
