"""The dashboard in Chromium, under a prefix: every page and action, live refresh, and accessibility."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime

import pytest
from playwright.sync_api import Page, expect
from werkzeug.exceptions import NotFound
from werkzeug.middleware.dispatcher import DispatcherMiddleware

from dashboard.shop import PAGES, Shop
from guestbook.browser.visits import Visits, accessible
from rota import Every, Rota, outputs
from rota.cli.demo.sample_history import write_sample_history
from rota.dashboard import Access, Dashboard
from rota.dashboard.server import serving
from rota.dashboard.views import bulk
from rota.testing import Clock
from support import redis_servers
from support.app_helpers import states
from support.orders import Orders
from support.patience import PATIENCE
from support.workers import eventually, working
from support.workflows import Flow

pytestmark = pytest.mark.slow

SCREENS = {"desktop": {"width": 1280, "height": 800}, "phone": {"width": 320, "height": 640}}


@contextmanager
def served(app: Rota, refresh: float = 0.2) -> Iterator[str]:
    dashboard = Dashboard(app, authorize=lambda _: Access("operator", "ada"), links={"Shop": "/"}, refresh=refresh)
    with serving(DispatcherMiddleware(NotFound(), {"/admin/rota": dashboard})) as url:
        yield f"{url}admin/rota"


@pytest.fixture
def url(shop: Shop) -> Iterator[str]:
    with served(shop.app) as url:
        yield url


def click(page: Page, name: str, role: str = "button") -> None:
    page.get_by_role(role, name=name, exact=True).click()


def reports(page: Page, message: str) -> None:
    expect(page.get_by_role("status")).to_contain_text(message)


def refreshed(page: Page) -> None:
    """Wait until a refresh that began after this call has been applied."""
    for _ in range(2):
        page.wait_for_event("request", lambda request: "rota-refresh" in request.headers)


def usable(page: Page) -> None:
    accessible(page)
    assert page.evaluate("document.documentElement.scrollWidth") <= page.viewport_size["width"], f"{page.url} is too wide"


def test_empty_pages_are_accessible(visits: Visits, memory: Rota) -> None:
    page = visits.page(viewport=SCREENS["phone"])
    with served(memory, refresh=3_600) as url:
        for path in (*PAGES, "/jobs/nothing"):
            page.goto(url + path)
            usable(page)


@pytest.mark.timeout(300)
@pytest.mark.parametrize("screen", SCREENS)
@pytest.mark.full
def test_full_pages_are_accessible(visits: Visits, shop: Shop, screen: str) -> None:
    write_sample_history(shop.app)
    shop.app.pause("reports", by="ada")
    shop.app.named("W" * 200).using(queue="W" * 200).enqueue("W" * 2_000)
    page = visits.page(viewport=SCREENS[screen])
    jobs = (shop.succeeded, shop.failed[0], shop.running, shop.held, shop.scheduled)
    further = ("/limits?name=exports", "/jobs/change?action=edit&scope=all", f"/jobs/change?action=retry&id={jobs[0].id}")
    shop.app.named("greet").save_schedule(Every("1h", name="W" * 200), "Ada")
    further += ("/?task=charge", "/jobs/new", "/jobs/new?task=add", f"/jobs/arguments?id={shop.failed[0].id}")
    further += ("/schedules/edit", *(f"/schedules/{view}?task=greet&name={'W' * 200}" for view in ("show", "edit")))
    with served(shop.app, refresh=3_600) as url:
        for path in (*PAGES, *further, *(f"/jobs/{job.id}" for job in jobs)):
            page.goto(url + path)
            usable(page)
        page.goto(f"{url}/queues")
        click(page, "Pause mail")
        usable(page)


def test_charts_are_drawn_and_show_values_under_the_pointer(page: Page, shop: Shop, url: str) -> None:
    write_sample_history(shop.app)
    page.goto(url)
    refreshed(page)
    expect(page.locator("canvas")).to_have_count(4)
    page.get_by_role("img", name="Throughput chart").hover()
    expect(page.locator(".tooltip").first).to_contain_text(re.compile(r"Succeeded: \d"))
    click(page, "24h", "link")
    expect(page.get_by_text("in the last 24 hours")).to_be_visible()


def test_a_job_is_retried_edited_cancelled_and_deleted_from_its_page(visits: Visits, shop: Shop, url: str) -> None:
    page = visits.page(timezone_id="Asia/Tokyo", locale="en-GB")
    job = shop.failed[0]
    page.goto(f"{url}/jobs/{job.id}")
    click(page, "Retry")
    reports(page, "Retried 1 job")
    click(page, "Edit", "link")
    page.get_by_label("Run at (Asia/Tokyo)").fill("2099-01-01T09:00")
    click(page, "Edit 1 job")
    expect(page.locator("#explanation")).to_contain_text("It is due at 1 Jan 2099, 09:00:00")
    assert shop.app.store.get([job.id])[0].due == datetime(2099, 1, 1, tzinfo=UTC).timestamp() * 1_000_000
    click(page, "Cancel")
    reports(page, "Cancelled 1 job")
    click(page, "Delete", "link")
    click(page, "Delete 1 job")
    reports(page, "Deleted 1 job")
    assert not shop.app.store.get([job.id])


def test_selected_jobs_are_cancelled_and_a_failure_group_is_retried(page: Page, shop: Shop, url: str) -> None:
    page.goto(f"{url}/jobs?state=queued")
    page.get_by_label("Select all jobs").check()
    page.get_by_label(f"Select job {shop.queued[2].id}").uncheck()
    expect(page.get_by_text("2 selected")).to_be_visible()
    click(page, "Cancel")
    click(page, "Cancel 2 jobs")
    reports(page, "Cancelled 2 jobs")
    assert states(*shop.queued) == ["cancelled", "cancelled", "queued"]
    click(page, "Failures", "link")
    page.get_by_role("link", name="Retry ValueError of charge").click()
    click(page, "Retry 2 jobs")
    reports(page, "Retried 2 jobs")
    assert states(*shop.failed) == ["queued", "queued", "failed"]


def test_a_double_click_enqueues_one_job(page: Page, memory: Rota) -> None:
    memory.task(name="refund")(lambda: None)
    with served(memory) as url:
        page.goto(f"{url}/jobs/new?task=refund")
        # After status 204 the browser stays on the form, as it does while a response is on its way.
        page.route("**/jobs/new?*", lambda route: route.fulfill(response=route.fetch(max_redirects=0), status=204))
        page.evaluate("sent = []; addEventListener('submit', (event) => sent.push(!event.defaultPrevented))")
        with page.expect_response("**/jobs/new?*"):
            click(page, "Enqueue job")
        click(page, "Enqueue job")
        assert (page.evaluate("sent"), len(memory.jobs())) == ([True, False], 1)


def test_a_bulk_change_continues_by_itself(page: Page, shop: Shop, url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(bulk, "STEP_SECONDS", 0)
    shop.app.tasks["greet"].enqueue_many([("spam",)] * 1_200)
    page.goto(f"{url}/jobs")
    page.get_by_label("Search this list").fill("spam")
    click(page, "Search")
    expect(page).to_have_url(f"{url}/jobs?q=spam")
    click(page, "Delete all", "link")
    click(page, "Delete 1,200 jobs")
    reports(page, "Deleted 1,200 jobs.")
    assert len(shop.app.jobs()) == len(shop.jobs)


@pytest.mark.parametrize("script", [True, False], ids=["script", "no-script"])
def test_queues_limits_and_schedules_are_changed_with_and_without_javascript(
    visits: Visits, shop: Shop, url: str, script: bool
) -> None:
    page = visits.page(java_script_enabled=script)
    page.goto(f"{url}/queues")
    click(page, "Pause mail")
    click(page, "Pause queue")
    reports(page, "Paused queue 'mail'")
    click(page, "Resume mail")
    reports(page, "Resumed queue 'mail'")
    click(page, "Limits", "link")
    click(page, "Override exports")
    page.get_by_label("Size").fill("4")
    if script:
        refreshed(page)
    click(page, "Save override")
    expect(page.get_by_text("4 at once")).to_be_visible()
    click(page, "Clear override of exports")
    expect(page.get_by_text("1 at once")).to_be_visible()
    click(page, "Schedules", "link")
    page.get_by_role("button", name="Run now").click()
    reports(page, "Enqueued greet")
    assert len(shop.app.jobs(task="greet")) == 5
    click(page, "Schedules", "link")
    click(page, "Add schedule", "link")
    for label, value in (("Task", "greet"), ("Name", "hourly"), ("interval", "@every 1h"), ("Arguments", '["Ada"]')):
        page.get_by_label(label).first.fill(value)
    click(page, "Preview")
    expect(page.locator("#next-runs tr")).to_have_count(5)
    click(page, "Save schedule")
    reports(page, "Added schedule")
    page.get_by_role("button", name="Pause").click()
    reports(page, "Paused schedule")
    click(page, "Delete")
    click(page, "Delete schedule")
    reports(page, "Deleted schedule")


def test_another_zone_gives_a_schedule_no_run_in_the_past(page: Page) -> None:
    with Rota("memory://", clock=Clock(datetime(2030, 1, 8, 12, 29, tzinfo=UTC))) as app, served(app, refresh=3_600) as url:
        app.task(name="digest")(lambda: None)
        page.goto(f"{url}/schedules/edit?task=digest")
        page.get_by_label("interval").first.fill("19 13 * * *")
        page.get_by_label("Start", exact=True).fill("2030-01-08")
        click(page, "Save schedule")
        click(page, "Edit", "link")
        page.get_by_label("Time zone").first.fill("Europe/Berlin")
        click(page, "Save schedule")
        expect(page.locator("#next-runs tr").first).to_contain_text("2030-01-09 13:19")
        app.drain()
        assert app.jobs() == []


def test_refresh_keeps_the_selection_the_scroll_position_and_typed_text(page: Page, shop: Shop, url: str) -> None:
    greet = shop.app.tasks["greet"]
    page.goto(f"{url}/jobs")
    page.get_by_label("Search jobs").fill("half a wo")
    jobs = greet.enqueue_many([("new",)] * 50)
    box = page.get_by_label(f"Select job {jobs[0].id}")
    box.check()
    position = page.evaluate("scrollY")
    greet.enqueue_many([("newer",)] * 50)
    refreshed(page)
    expect(page.locator("#stale")).to_contain_text("Paused while jobs are selected.")
    expect(box).to_be_checked()
    expect(page.get_by_label("Search jobs")).to_have_value("half a wo")
    assert page.evaluate("scrollY") == position > 0
    box.click()  # not `uncheck`, which looks for the box again when a refresh may have removed it
    expect(page.get_by_text('name="newer"')).to_have_count(50)


def test_refresh_keeps_open_tracebacks_and_can_be_paused(page: Page, shop: Shop, url: str) -> None:
    job = shop.failed[0]
    page.goto(f"{url}/jobs/{job.id}")
    page.get_by_text("Traceback", exact=True).first.click()
    job.retry()
    expect(page.get_by_role("heading", name="Why it is not running")).to_be_visible()
    expect(page.locator("details[open]")).to_have_count(2)
    click(page, "Live")
    page.clock.install()
    page.reload()
    expect(page.get_by_role("button", name="Paused")).to_be_visible()
    requests: list[str] = []
    page.on("request", lambda request: requests.append(request.resource_type))
    page.clock.run_for(10_000)
    assert "fetch" not in requests


def test_an_outage_is_reported_and_ends_by_itself(visits: Visits) -> None:
    watching, arriving = visits.page(), visits.page()
    with redis_servers.serving() as server, Rota(server.url()) as app, served(app) as url:
        watching.goto(f"{url}/queues")
        server.kill()
        expect(watching.get_by_role("alert")).to_contain_text("The store is unavailable")
        arriving.goto(f"{url}/queues")
        expect(arriving.get_by_role("heading", level=1)).to_have_text("The store is unavailable")
        server.start()
        expect(arriving.get_by_role("heading", level=1)).to_have_text("Queues")
        expect(watching.get_by_role("alert", include_hidden=True)).to_be_empty()


def test_a_phone_shows_jobs_first_and_the_sorted_column_of_tasks(visits: Visits, url: str) -> None:
    page = visits.page(viewport=SCREENS["phone"])
    page.goto(f"{url}/jobs")
    expect(page.locator("tbody tr").nth(1)).to_be_in_viewport(ratio=1)
    expect(page.get_by_role("link", name="Delete all")).to_be_hidden()
    click(page, "Filters and actions")
    expect(page.get_by_role("link", name="Delete all")).to_be_visible()
    expect(page.get_by_label("Error contains")).to_be_visible()
    for query in ("", "?sort=p99"):
        page.goto(f"{url}/tasks{query}")
        expect(page.locator("th[aria-sort]")).to_be_in_viewport(ratio=1)


def test_keyboard_shortcuts_and_the_theme_switch_work(page: Page, url: str) -> None:
    page.goto(f"{url}/")
    page.keyboard.press("Tab")
    expect(page.get_by_role("link", name="Skip to content")).to_be_focused()
    page.keyboard.type("gj")
    page.wait_for_url(f"{url}/jobs")
    page.keyboard.press("?")
    expect(page.get_by_role("dialog", name="Keyboard shortcuts")).to_be_visible()
    page.keyboard.press("Escape")
    page.keyboard.type("/grace\n")
    expect(page.locator("tbody tr")).to_have_count(1)
    click(page, "Switch between light and dark")
    page.reload()
    expect(page.locator("html")).to_have_css("color-scheme", "dark")


def test_a_workflow_is_followed_through_its_graph_and_retried(visits: Visits, memory: Rota) -> None:
    flow = Flow(memory)
    flow.broken = {5}
    root = flow.checkout.enqueue()
    parts = flow.square.enqueue_many([(n,) for n in range(4, 16)])
    total = flow.total.using(after=root).enqueue(outputs(parts))
    last = flow.square.using(after=root).enqueue(total.output)
    memory.drain()
    page = visits.page(viewport=SCREENS["phone"])
    with served(memory) as url:
        page.goto(f"{url}/jobs/{last.id}")
        usable(page)
        page.set_viewport_size(SCREENS["desktop"])
        page.locator("#graph").get_by_role("link", name="flow.square: 12 jobs, 11 succeeded").click()
        expect(page).to_have_url(f"{url}/jobs/{parts[1].id}")  # a group leads to its failed job
        flow.broken = set()
        click(page, "Retry with followers")
        reports(page, "Retried 1 job and 2 followers.")
        memory.drain()
        expect(page.locator(f"#node-{total.id} .detail")).to_have_text("Waits for 1 job")
        page.goto(f"{url}/jobs/{root.id}")
        usable(page)

        flow.square.using(sequence="customer:7").enqueue_many([(1,), (2,), (3,)])
        page.goto(f"{url}/workflows")
        expect(page.locator("tbody tr")).to_have_count(3)  # `root`, `total` and `last`, but no ordered job
        page.goto(f"{url}/queues")
        usable(page)
        page.get_by_role("link", name="longest 2").click()
        expect(page.get_by_role("link", name="customer:7")).to_be_visible()


@pytest.mark.parametrize("screen", SCREENS)
@pytest.mark.full(unless="phone")
def test_a_signal_is_corrected_and_the_job_is_retried_from_a_step(visits: Visits, memory: Rota, screen: str) -> None:
    orders = Orders(memory)
    page = visits.page(viewport=SCREENS[screen])
    orders.broken, job = True, orders.order.enqueue()
    memory.drain()
    with served(memory, refresh=3_600) as url:
        page.goto(f"{url}/jobs/{job.id}")
        click(page, "Send the signal approval")
        expect(page.get_by_role("dialog")).to_contain_text("Expects Approval")
        usable(page)
        click(page, "Enter JSON instead", "link")
        page.get_by_label("Value as JSON").fill('{"ok": "yes"}')
        click(page, "Send signal")
        expect(page.locator("form").get_by_role("alert")).to_contain_text("value.ok: expected `bool`")
        usable(page)
        page.goto(f"{url}/jobs/signal?id={job.id}")
        page.get_by_role("combobox", name="ok").select_option("Yes")
        click(page, "Send signal")
        reports(page, "Sent the signal")
        memory.drain()
        page.reload()
        usable(page)
        click(page, "Retry from here: <b>ship", "link")
        expect(page.locator("#kept")).to_contain_text("charge, labels, approval")
        usable(page)
        click(page, "Retry from this step")
        reports(page, "Retried the job from the step '<b>ship'")
    orders.broken = False
    memory.drain()
    assert (orders.ran, job.result()) == (["charge", "label", "label", "ship", "ship"], True)


@pytest.mark.parametrize("screen", SCREENS)
def test_a_worker_is_quieted_resumed_and_stopped(memory: Rota, page: Page, screen: str) -> None:
    page.set_viewport_size(SCREENS[screen])
    with working(memory, name="mail-1", lease=3) as worker, served(memory) as url:
        eventually(memory.workers)
        page.goto(f"{url}/workers")
        click(page, "Quiet mail-1")
        expect(page.get_by_text("claims no jobs")).to_be_visible()
        usable(page)
        click(page, "Resume all workers")
        expect(page.get_by_text("Idle")).to_be_visible()
        click(page, "Stop mail-1")
        click(page, "Stop worker")
        reports(page, "Asked worker mail-1 to stop.")
        assert worker.wait(PATIENCE)


def test_the_date_filters_are_folded_until_one_is_used(visits: Visits, url: str) -> None:
    page = visits.page(viewport=SCREENS["desktop"])
    page.goto(f"{url}/jobs")
    field = page.get_by_label("Enqueued from")
    assert field.is_hidden()
    page.get_by_text("Dates", exact=True).click()
    field.fill("2020-01-01T00:00")
    field.press("Enter")
    page.wait_for_url(re.compile("since="))
    expect(field).to_be_visible()
    usable(page)


def test_the_table_of_tasks_fits_a_laptop(visits: Visits, shop: Shop, url: str) -> None:
    write_sample_history(shop.app)
    page = visits.page()
    page.goto(f"{url}/tasks")
    for width in (1280, 1366, 1440, 1536):
        page.set_viewport_size({"width": width, "height": 768})
        assert page.locator(".scroll").evaluate("table => table.scrollWidth - table.clientWidth") == 0, width
