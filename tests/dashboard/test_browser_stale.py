"""Two operators in Chromium: one acts while the other's page is open."""

from __future__ import annotations

import os

import pytest
from playwright.sync_api import expect

from dashboard.test_browser import click, reports, served, usable
from rota import Limit, current_job
from support.app_helpers import states

pytestmark = pytest.mark.slow


def refused(page, *now):
    for part in now:
        expect(page.locator("#page")).to_contain_text(part)
    expect(page.locator("#changed")).to_be_visible()
    usable(page)
    if folder := os.environ.get("SHOTS"):
        page.screenshot(path=f"{folder}/refused-{now[0][:5]}.png")


@pytest.mark.parametrize("colleague", ["retries", "approves"])
def test_an_old_form_does_not_approve_a_new_quote(visits, memory, colleague):
    quotes = iter([100, 900])
    paid = []

    @memory.task(name="pay")
    def pay():
        job = current_job()
        quote = job.step("quote", lambda: next(quotes))
        job.receive("approval", int)
        paid.append(quote)
        if quote == 100:
            job.continue_as_new()

    job = pay.enqueue()
    ada, bob = (visits.page(), visits.page())
    memory.drain()
    with served(memory, refresh=3_600) as url:
        for page in (ada, bob):
            page.goto(f"{url}/jobs/signal?id={job.id}")
            page.locator("#page").get_by_role("textbox").fill("7")
        if colleague == "retries":
            bob.goto(f"{url}/jobs/from-step?id={job.id}&step=quote")
        click(bob, "Retry from this step" if colleague == "retries" else "Send signal")
        expect(bob).to_have_url(f"{url}/jobs/{job.id}")
        memory.drain()
        click(ada, "Send signal")
        refused(ada, "900")
        memory.drain()
        assert 900 not in paid
        expect(ada.locator("#page").get_by_role("textbox")).to_have_value("7")
        click(ada, "Send signal")
        reports(ada, "Sent the signal 'approval'.")
    memory.drain()
    assert paid[-1] == 900


def test_an_old_dialog_does_not_shorten_a_pause(visits, memory):
    memory.send("greet")
    ada, bob = visits.page(), visits.page()
    with served(memory, refresh=3_600) as url:
        for page in (ada, bob):
            page.goto(f"{url}/queues")
            click(page, "Pause default")
        ada.locator(":popover-open select").select_option("3600")
        click(bob, "Pause queue")
        reports(bob, "Paused queue 'default'. Running jobs continue, except")
        click(ada, "Pause queue")
        refused(ada, "until it is resumed", "Your pause would last 1 h")
        assert memory.store.pauses()[0].until is None
        click(ada, "Pause anyway")
        reports(ada, "Paused queue 'default' for 1 h. Running jobs continue, except")


def test_selected_jobs_that_have_succeeded_since_are_left_out(visits, memory, clock):
    broken = {1, 2}
    task = memory.task(name="sync", max_attempts=1)(lambda n: 1 / (n not in broken))
    repaired, other = task.enqueue(1), task.enqueue(2)
    memory.drain()
    ada, bob = visits.page(), visits.page()
    with served(memory, refresh=3_600) as url:
        ada.goto(f"{url}/jobs?state=failed")
        ada.locator("#select-all").check()
        clock.forward(1)
        broken.remove(1)
        bob.goto(f"{url}/jobs/{repaired.id}")
        click(bob, "Retry")
        reports(bob, "Retried 1 job.")
        memory.drain()
        click(ada, "Retry")
        refused(ada, "leaves out 1 selected job")
        click(ada, "Retry 1 job")
        reports(ada, "Retried 1 job.")
    assert states(repaired, other) == ["succeeded", "queued"]


def test_the_timeline_shows_that_a_job_has_succeeded_twice(page, memory):
    job = memory.task(name="mail")(lambda: None).enqueue()
    memory.drain()
    with served(memory) as url:
        page.goto(f"{url}/jobs/{job.id}")
        click(page, "Retry", "link")
        click(page, "Retry 1 job")
        reports(page, "Retried 1 job.")
        memory.drain()
        expect(page.locator("#timeline li.succeeded")).to_have_count(2)
        usable(page)


def test_the_forms_on_a_keys_page_check_another_key_and_return_to_that_page(visits, memory):
    memory.task(name="send", concurrency=Limit(2, name="mail", key=lambda to: to))(lambda to: None)
    memory.set_limits("mail", {"acme": 3, "bakery": 4})
    memory.pause_limit("mail", key="bakery")
    page = visits.page()

    def set_size(size):
        page.get_by_role("button", name="Size of one key").click()
        page.get_by_role("textbox", name="Key", exact=True).fill("bakery")
        page.get_by_role("textbox", name="Its size").fill(size)
        click(page, "Save size")

    with served(memory, refresh=3_600) as url:
        page.goto(own := f"{url}/limits?name=mail&key=%22acme%22")
        set_size("5")
        reports(page, "5")
        expect(page).to_have_url(own)
        memory.set_limit("mail", 9, key="bakery")
        set_size("6")
        refused(page, "is set to 9")
        page.goto(own)
        page.get_by_role("button", name="Pause one key").click()
        page.get_by_role("textbox", name="Key to pause").fill("bakery")
        page.get_by_role("combobox").select_option("300")
        page.get_by_role("button", name="Pause key", exact=True).click()
        refused(page, "until it is resumed")
        click(page, "Pause anyway")
        reports(page, "no unfinished job has the key")
        expect(page).to_have_url(own)
