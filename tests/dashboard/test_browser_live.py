"""Live updates in Chromium: the status is true, and an update never changes what the user is about to do."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page, Route, expect

from dashboard.shop import Shop, client_of, post
from dashboard.test_browser import PAGES, SCREENS, click, refreshed, served
from rota import Every, Limit, Rota
from rota.dashboard import Access
from support import redis_servers
from support.app_helpers import admitted
from support.workers import eventually

pytestmark = pytest.mark.slow


@pytest.fixture
def url(shop: Shop) -> Iterator[str]:
    with served(shop.app) as url:
        yield url


def test_selected_text_pauses_updates_but_hides_no_outage(page: Page) -> None:
    with redis_servers.serving() as server, Rota(server.url()) as app, served(app) as url:
        page.goto(url)
        page.get_by_role("heading", level=1).select_text()
        expect(page.locator("#live")).to_have_text("Paused")
        server.kill()
        expect(page.locator("#live")).to_have_text("Not updating")
        server.start()
        expect(page.locator("#stale")).to_contain_text("Paused while text is selected.")
        click(page, "Paused")
        expect(page.locator("#live")).to_have_text("Live")


def test_a_request_without_a_reply_is_not_live(page: Page, url: str) -> None:
    page.clock.install()
    page.route(f"{url}/queues", lambda route: None if "rota-refresh" in route.request.headers else route.continue_())
    page.goto(f"{url}/queues")
    page.clock.run_for(11_000)
    expect(page.locator("#live")).to_have_text("Not updating")


def hold_refreshes(page: Page, url: str) -> list[Route]:
    """Open a page on a stopped clock, and return the list that collects its further requests."""
    held: list[Route] = []
    page.clock.install(time=0)
    page.clock.pause_at(3_600)
    page.goto(url)
    page.evaluate("lastLoad = 0")  # the page itself was loaded on the real clock
    page.route(url, lambda route: held.append(route))
    return held


def next_request(page: Page, held: list[Route]) -> Route:
    while not held:  # Playwright calls the handler only during one of its own calls
        page.title()
    return held.pop()


def next_refresh_is_set(page: Page) -> None:
    eventually(lambda: page.evaluate("timer !== null"))


def test_updates_back_off_only_after_two_slow_replies_and_then_show_their_age(page: Page, url: str) -> None:
    held = hold_refreshes(page, f"{url}/queues")
    for _ in range(2):
        page.clock.run_for(7_000)
        expect(page.locator("#live")).to_have_text("7 s old")
        assert page.evaluate("timer === null")
        next_request(page, held).continue_()
        next_refresh_is_set(page)
    page.clock.run_for(43_000)
    expect(page.locator("#live.off")).to_have_text("43 s old")
    assert page.evaluate("timer !== null")


@pytest.mark.parametrize("is_down", [True, False])
def test_slow_failures_delay_updates_only_if_the_store_is_up(page: Page, is_down: bool) -> None:
    with redis_servers.serving() as server, Rota(server.url()) as app, served(app) as url:
        held = hold_refreshes(page, f"{url}/queues")
        if is_down:
            server.kill()
        for _ in range(2):
            page.clock.run_for(7_000)
            assert page.evaluate("timer === null")
            next_request(page, held).fulfill(status=503)
            next_request(page, held).continue_()  # the ping
            next_refresh_is_set(page)
        page.clock.run_for(9_000)
        assert page.evaluate("timer === null") == is_down


def test_a_long_refresh_interval_shows_the_age_but_is_no_delay(page: Page, memory: Rota) -> None:
    page.clock.install(time=0)
    page.clock.pause_at(3_600)
    with served(memory, refresh=3_600) as url:
        page.goto(url)
        page.clock.fast_forward(600_000)
        expect(page.locator("#live:not(.off)")).to_have_text("10 min old")
        click(page, "10 min old")
        expect(page.locator("#stale")).to_have_text("The figures are 10 min old.")


def test_a_page_that_opens_during_an_outage_is_not_live(page: Page, tmp_path: Path) -> None:
    # No server has its socket there.
    with Rota(f"postgresql:///jobs?host={tmp_path}") as app, served(app, refresh=3_600) as url:
        page.goto(url)
        expect(page.locator("#live")).to_have_text("Not updating")


def test_controls_stay_the_same_when_only_time_passes(page: Page, shop: Shop) -> None:
    """The focus on such a control would pause updates."""
    changed = """async () => {
        const fresh = new DOMParser().parseFromString(await (await fetch(location.href)).text(), "text/html");
        return all(CONTROLS).map(purpose).filter((each) => !findControl(each, fresh));
    }"""
    job = shop.app.tasks["greet"].enqueue("Ada")
    with served(shop.app, refresh=3_600) as url:
        for path in (*PAGES, f"/jobs/{job.id}"):
            page.goto(url + path)
            assert page.evaluate(changed) == []


def test_a_dialog_stays_open_when_its_row_changes(page: Page, shop: Shop, url: str) -> None:
    page.goto(f"{url}/queues")
    click(page, "Pause mail")
    page.get_by_role("dialog").get_by_label("Duration").select_option("900")
    shop.app.pause("mail")
    refreshed(page)
    assert page.get_by_role("dialog").get_by_label("Duration").input_value() == "900"
    expect(page.locator("#live")).to_have_text("Paused")


def test_an_update_never_changes_what_the_focused_control_does(page: Page, shop: Shop, url: str) -> None:
    greet = shop.app.tasks["greet"]
    greet.enqueue_many([("old",)] * 50)
    page.goto(f"{url}/jobs")
    page.keyboard.press("Tab")
    page.get_by_role("link", name="Oldest first").focus()
    expect(page.locator(f"#job-{greet.enqueue('new').id}")).to_be_visible()
    expect(page.get_by_role("link", name="Oldest first")).to_be_focused()
    older = page.get_by_role("link", name="Older", exact=True)
    older.focus()
    target = older.get_attribute("href")
    job = greet.enqueue("newer")
    expect(page.locator("#live")).to_have_text("Paused")
    assert older.get_attribute("href") == target
    # A link that the mouse has focused loses the focus instead.
    older.evaluate("link => { link.blur(); link.onclick = () => false }")
    expect(page.locator(f"#job-{job.id}")).to_be_visible()
    older.click()
    expect(page.locator(f"#job-{greet.enqueue('newest').id}")).to_be_visible()
    expect(older).not_to_be_focused()


def test_a_confirmation_that_appears_after_an_outage_is_not_updated(page: Page) -> None:
    with redis_servers.serving() as server, Rota(server.url()) as app, served(app) as url:
        app.send("ship")
        server.kill()
        page.goto(f"{url}/jobs/change?action=delete&scope=all")
        page.clock.install()
        server.start()
        expect(page.get_by_role("heading", level=1)).to_contain_text("elete")
        requests: list[str] = []
        page.on("request", lambda request: requests.append(request.resource_type))
        page.clock.run_for(10_000)
        assert ("fetch" in requests, page.locator("#live").count()) == (False, 0)


def test_long_names_and_small_screens_hide_no_button_and_no_time(page: Page, memory: Rota) -> None:
    name = "W" * 100
    task = memory.task(name=name, rate=Limit("1/h", burst=2))(lambda: None)
    task.enqueue_many([()] * 3)
    admitted(memory, "default", slots=3)
    for each in ("a", "b"):
        task.save_schedule(Every("1h", name=each + name))
    client = client_of(memory, Access("operator", name))
    post(client, "/schedules/pause", {"task": name, "name": f"b{name}"})
    with served(memory, refresh=3_600) as url:
        for width in (850, SCREENS["phone"]["width"]):
            page.set_viewport_size({"width": width, "height": 2_000})
            for path in ("/schedules", "/queues"):
                page.goto(url + path)
                expect(page.locator("tbody").get_by_role("button", name="Pause").first).to_be_in_viewport(ratio=0.99)
        page.goto(f"{url}/audit")
        expect(page.locator("tbody time").first).to_be_in_viewport()
        page.goto(f"{url}/limits")
        assert "0 of 2 left\nnext start" in page.inner_text("tbody")
        assert page.evaluate("document.documentElement.scrollWidth") == width
