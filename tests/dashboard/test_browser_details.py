"""In Chromium: the retry in a table of steps, and values that stay on one line."""

from __future__ import annotations

import pytest
from playwright.sync_api import Page, expect

from dashboard.test_browser import SCREENS, click, reports, served, usable
from guestbook.browser.visits import Visits
from rota import Cron, Rota, current_job
from support.workers import eventually, working

pytestmark = pytest.mark.slow

BROKEN_VALUES = """(values) => {
  const found = [], texts = document.createTreeWalker(document.querySelector("main"), NodeFilter.SHOW_TEXT);
  for (let text; (text = texts.nextNode()); ) {
    for (const value of text.parentElement.matches("time") ? [text.data] : values.filter((each) => text.data.includes(each))) {
      const range = new Range(), start = text.data.indexOf(value);
      range.setStart(text, start);
      range.setEnd(text, start + value.length);
      if (new Set([...range.getClientRects()].map((line) => line.top)).size > 1) found.push(value);
    }
  }
  return found;
}"""


@pytest.mark.parametrize(("in_step", "shown"), [(True, "ship"), (False, "After the saved steps")])
def test_the_last_retry_among_the_steps_repeats_no_saved_step(page: Page, memory: Rota, in_step: bool, shown: str) -> None:
    paid = []

    @memory.task(retry=False)
    def order() -> None:
        current_job().step("pay", paid.append, 100)
        if in_step:
            current_job().step("ship", int, "no carrier")
        raise OSError("no carrier")

    job = order.enqueue()
    memory.drain()
    with served(memory) as url:
        page.goto(f"{url}/jobs/{job.id}")
        expect(page.locator("#steps tr").last).to_contain_text(shown)
        click(page, "Retry, and keep the saved steps")
        reports(page, "Retried 1 job")
    memory.drain()
    assert paid == [100]


def test_times_zones_and_the_names_of_workers_stay_on_one_line(visits: Visits, memory: Rota) -> None:
    name, zone = "billing-worker-7d9f8b6c5d-x2k4q", "America/Argentina/Buenos_Aires"

    @memory.task(retry=False)
    def order() -> None:
        current_job().receive("approval", timeout=7_200)

    order.save_schedule(Cron("0 3 1 1 *", zone=zone, name="yearly"))
    jobs = [order.enqueue(), memory.task(name="divide", retry=False)(lambda: 1 / 0).enqueue()]
    with working(memory, name=name), served(memory, refresh=3_600) as url:
        eventually(lambda: [job.refresh().status for job in jobs] == ["scheduled", "failed"])
        for screen in SCREENS.values():
            page = visits.page(viewport=screen, timezone_id=zone)
            for path in ("/workers", "/schedules", *(f"/jobs/{job.id}" for job in jobs)):
                page.goto(url + path)
                assert page.evaluate(BROKEN_VALUES, [name, zone]) == [], path
                usable(page)
