"""The guestbook's user flows in a real browser, with real mail."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from playwright.sync_api import Page, Route, expect

from examples.guestbook.accounts import TRIES
from examples.guestbook.forms import LONGEST_ENTRY
from guestbook.browser.server import (
    PASSWORD,
    Guestbook,
    Letters,
    ask_for_reset,
    confirm,
    link,
    newcomer,
    serving,
    sign_in,
    sign_out,
    sign_up,
    submit_sign_in,
)
from guestbook.browser.visits import Visits
from mail.sinks import sink
from support.postgres_servers import PostgresServer
from support.stores import kinds, ready_database
from support.workers import eventually

pytestmark = pytest.mark.slow

CONFIRM = "Confirm your address"
ALREADY = "You have an account already"
RESET = "Choose another password"
CHANGED = "Your password was changed"
LOCKED = "Your account is locked"
REFUSED = "That address and that password do not belong together"
OTHER_PASSWORD = "another walk in the woods"


@pytest.fixture(scope="module", params=kinds("sqlite", "postgres"))
def served(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Guestbook, Letters]]:
    """A guestbook for all tests of this module, with a mail server."""
    folder = tmp_path_factory.mktemp("guestbook")
    with (
        ready_database(request.param, request, folder) as database,
        sink() as server,
        serving(database, server.url(), folder) as guestbook,
    ):
        yield guestbook, Letters(server)


@pytest.fixture(autouse=True)
def no_leaks() -> None:
    """A guestbook that serves several tests keeps its connections from one to the next."""


def a_member(page: Page, url: str, letters: Letters, name: str = "Ada") -> str:
    """The address of somebody who is now signed in on this page, and may write."""
    address = newcomer()
    sign_up(page, url, address, name=name)
    confirm(page, letters.latest(address, CONFIRM))
    return address


def test_a_confirmed_user_writes_an_entry_that_anyone_can_read(visits: Visits, url: str, letters: Letters) -> None:
    page, other = visits.page(), visits.page()
    address = newcomer()
    sign_up(page, url, address, name="Ada & Co")
    sign_in(page, url, address)
    expect(page.get_by_role("status")).to_have_text("Welcome, Ada & Co.")
    expect(page.get_by_label("Your entry")).to_have_count(0)
    page.get_by_role("button", name="Send the letter again").click()
    expect(page.get_by_role("status")).to_have_text("The letter is on its way.")

    confirm(page, eventually(lambda: letters.to(address)[1]))
    page.get_by_label("Your entry").fill(f"<b>Good day</b> from {address}\nand good night")
    page.get_by_role("button", name="Write it").click()
    expect(page.get_by_role("status")).to_have_text("Your entry is in the guestbook.")

    other.goto(url)
    entry = other.get_by_role("article", name="Entry by Ada & Co").filter(has_text=address)
    expect(entry).to_contain_text(f"<b>Good day</b> from {address}\nand good night", use_inner_text=True)
    expect(other.get_by_label("Your entry")).to_have_count(0)
    assert letters.subjects(address) == [CONFIRM, CONFIRM]


def test_a_signed_out_user_is_anonymous_until_they_sign_in(page: Page, url: str, letters: Letters) -> None:
    address = a_member(page, url, letters)
    sign_out(page)
    page.go_back()
    page.reload()
    expect(page.get_by_role("button", name="Sign out")).to_have_count(0)
    sign_in(page, url, address)
    expect(page.get_by_label("Your entry")).to_be_visible()
    [cookie] = page.context.cookies()
    assert (cookie["httpOnly"], cookie["sameSite"]) == (True, "Lax")


def test_a_second_sign_up_chooses_the_name_and_a_second_sign_out_is_no_error(page: Page, url: str, letters: Letters) -> None:
    address = newcomer()
    sign_up(page, url, address, name="Somebody", password=OTHER_PASSWORD)
    letters.latest(address, CONFIRM)
    sign_up(page, url, address, name="Ada")
    confirm(page, eventually(lambda: letters.to(address)[1]))
    other_tab = page.context.new_page()
    other_tab.goto(url)
    sign_out(page)
    sign_out(other_tab)
    sign_in(page, url, address)
    expect(page.get_by_role("status")).to_have_text("Welcome, Ada.")


def test_the_pages_do_not_reveal_who_has_an_account(visits: Visits, url: str, letters: Letters) -> None:
    page, stranger = visits.page(), visits.page()
    address = a_member(page, url, letters)
    unknown = newcomer()

    sign_up(stranger, url, address, password=OTHER_PASSWORD)
    shown = stranger.content()
    sign_up(stranger, url, newcomer(), password=OTHER_PASSWORD)
    assert stranger.content() == shown

    alerts = []
    for tried in (address, unknown):
        sign_in(stranger, url, tried, OTHER_PASSWORD)
        alerts.append(stranger.get_by_role("alert").inner_text())
    assert alerts[0] == alerts[1]
    assert alerts[0].startswith(REFUSED)

    ask_for_reset(stranger, url, unknown)
    shown = stranger.content()
    ask_for_reset(stranger, url, address)
    assert stranger.content() == shown
    # Once this letter is there, all that were queued before it have come: to who has no account there was none.
    letters.latest(address, RESET)
    assert letters.subjects(address) == [CONFIRM, ALREADY, RESET]
    assert letters.subjects(unknown) == []


def test_a_forgotten_password_is_replaced_once(visits: Visits, url: str, letters: Letters) -> None:
    page, elsewhere = visits.page(), visits.page()
    address = a_member(elsewhere, url, letters)
    page.goto(f"{url}/sign-in")
    page.get_by_role("link", name="I have forgotten my password").click()
    expect(page.get_by_role("heading", name="Forgotten password")).to_be_visible()
    ask_for_reset(page, url, address)
    ask_for_reset(page, url, address)
    sign_up(page, url, address)
    letters.latest(address, ALREADY)
    [first, second] = [link(each) for each in letters.to(address) if each["Subject"] == RESET]

    page.goto(second)
    page.get_by_label("New password").fill(OTHER_PASSWORD)
    page.get_by_role("button", name="Set the password").click()
    expect(page.get_by_role("status")).to_have_text("You have another password. Sign in with it.")
    for used in (first, second):
        page.goto(used)
        expect(page.get_by_role("heading", name="This link works no longer")).to_be_visible()
    elsewhere.goto(url)
    expect(elsewhere.get_by_role("link", name="Sign in")).to_be_visible()

    sign_in(page, url, address, PASSWORD)
    expect(page.get_by_role("alert")).to_contain_text(REFUSED)
    sign_in(page, url, address, OTHER_PASSWORD)
    expect(page.get_by_label("Your entry")).to_be_visible()
    letters.latest(address, CHANGED)


def test_wrong_passwords_lock_an_account_until_its_owner_unlocks_it(visits: Visits, url: str, letters: Letters) -> None:
    page, guessing = visits.page(), visits.page()
    address = a_member(page, url, letters)
    sign_out(page)
    guessing.goto(f"{url}/sign-in")
    for number in range(6):
        submit_sign_in(guessing, address, f"the guess number {number}")
        expect(guessing.get_by_label("Password")).to_be_empty()
        expect(guessing.get_by_role("alert")).to_contain_text(REFUSED)
    sign_in(page, url, address)
    expect(page.get_by_role("alert")).to_contain_text(REFUSED)

    unlock = link(letters.latest(address, LOCKED))
    page.goto(unlock)
    page.get_by_role("button", name="Unlock my account").click()
    expect(page.get_by_role("status")).to_contain_text("Your account is unlocked.")
    page.goto(unlock)
    expect(page.get_by_role("heading", name="This link works no longer")).to_be_visible()
    sign_in(page, url, address)
    expect(page.get_by_label("Your entry")).to_be_visible()
    ask_for_reset(page, url, address)
    letters.latest(address, RESET)
    assert letters.subjects(address) == [CONFIRM, LOCKED, RESET]


def test_a_confirmation_link_works_once(page: Page, url: str, letters: Letters) -> None:
    address = a_member(page, url, letters)
    page.goto(link(letters.latest(address, CONFIRM)))
    expect(page.get_by_role("heading", name="This link works no longer")).to_be_visible()


def double_click(page: Page, button: str, *, cookie_arrives: bool = False) -> None:
    """Click twice. The server completes the first request, and the browser does not show its response."""
    cookies = page.context.cookies()
    statuses: list[int] = []

    def drop_response(route: Route) -> None:
        statuses.append(route.fetch(max_redirects=0).status)
        if not cookie_arrives:
            page.context.add_cookies(cookies)  # type: ignore[arg-type]
        route.fulfill(status=204)

    page.route("**/*", drop_response)
    with page.expect_response(lambda response: response.status == 204):
        page.get_by_role("button", name=button).click()
    page.unroute("**/*")
    assert statuses == [303]
    page.get_by_role("button", name=button).click()


def test_a_double_click_sends_one_message(page: Page, url: str, letters: Letters) -> None:
    address = newcomer()
    page.goto(f"{url}/sign-up")
    page.get_by_label("Name").fill("Ada")
    page.get_by_label("Mail address").fill(address)
    page.get_by_label("Password").fill(PASSWORD)
    double_click(page, "Sign up")
    expect(page.get_by_role("heading", name="Look into your mail")).to_be_visible()
    sign_in(page, url, address)
    expect(page.get_by_role("status")).to_have_text("Welcome, Ada.")
    double_click(page, "Send the letter again")
    expect(page.get_by_role("status")).to_have_text("The letter is on its way.")
    page.goto(f"{url}/resets")
    page.get_by_label("Mail address").fill(address)
    double_click(page, "Send me a link")
    expect(page.get_by_role("heading", name="Look into your mail")).to_be_visible()

    sign_up(page, url, last := newcomer())
    letters.latest(last, CONFIRM)  # messages are sent in order
    assert letters.subjects(address) == [CONFIRM, CONFIRM, RESET]


def test_a_double_click_on_the_page_of_a_link_shows_its_success(page: Page, url: str, letters: Letters) -> None:
    address = newcomer()
    sign_up(page, url, address)
    page.goto(link(letters.latest(address, CONFIRM)))
    page.get_by_label("Password").fill(PASSWORD)
    double_click(page, "Confirm and sign in")
    expect(page.get_by_label("Your entry")).to_be_visible()

    ask_for_reset(page, url, address)
    page.goto(link(letters.latest(address, RESET)))
    page.get_by_label("New password").fill(OTHER_PASSWORD)
    double_click(page, "Set the password")
    expect(page.get_by_role("status")).to_have_text("You have another password. Sign in with it.")

    for _ in range(TRIES):
        submit_sign_in(page, address, PASSWORD)
        expect(page.get_by_label("Password")).to_be_empty()
    page.goto(link(letters.latest(address, LOCKED)))
    double_click(page, "Unlock my account")
    expect(page.get_by_role("status")).to_contain_text("Your account is unlocked.")


def test_a_second_click_with_the_new_cookie_shows_the_first_result(page: Page, url: str, letters: Letters) -> None:
    address = a_member(page, url, letters)
    double_click(page, "Sign out", cookie_arrives=True)
    expect(page.get_by_role("heading", level=1)).to_have_text("Guestbook")
    expect(page.get_by_role("status")).to_have_text("You are signed out.")
    page.goto(f"{url}/sign-in")
    page.get_by_label("Mail address").fill(address)
    page.get_by_label("Password").fill(PASSWORD)
    double_click(page, "Sign in", cookie_arrives=True)
    expect(page.get_by_role("heading", level=1)).to_have_text("Guestbook")
    expect(page.get_by_role("status")).to_have_text("Welcome, Ada.")


def test_a_draft_survives_a_forgotten_password_and_reloads(page: Page, url: str, letters: Letters) -> None:
    address = a_member(page, url, letters)
    draft = 'A "long"\n<entry>' + "".join(chr(0x4E00 + 17 * number) for number in range(LONGEST_ENTRY - 16))
    page.get_by_label("Your entry").fill(draft)
    page.context.clear_cookies()
    page.get_by_role("button", name="Write it").click()
    expect(page.get_by_role("status")).to_contain_text("You are signed out.")
    page.reload()
    page.get_by_role("link", name="I have forgotten my password").click()
    ask_for_reset(page, url, address)
    page.goto(link(letters.latest(address, RESET)))
    page.get_by_label("New password").fill(OTHER_PASSWORD)
    page.get_by_role("button", name="Set the password").click()
    submit_sign_in(page, address, OTHER_PASSWORD)
    expect(page.get_by_label("Your entry")).to_have_value(draft)
    page.reload()
    expect(page.get_by_label("Your entry")).to_have_value(draft)

    page.get_by_role("button", name="Write it").click()
    expect(page.get_by_role("status")).to_have_text("Your entry is in the guestbook.")
    expect(page.get_by_label("Your entry")).to_be_empty()


def test_the_first_request_after_a_restart_of_postgres_works(page: Page, tmp_path: Path) -> None:
    with closing(PostgresServer()) as postgres, sink() as server:
        postgres.start()
        with serving(postgres.url(), server.url(), tmp_path) as guestbook:
            address = newcomer()
            page.goto(guestbook.url)
            postgres.restart()
            sign_up(page, guestbook.url, address)
            confirm(page, Letters(server).latest(address, CONFIRM))
