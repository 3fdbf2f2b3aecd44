"""The guestbook's user flows: signing up, writing, resetting a password and unlocking an account."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from examples.guestbook.accounts import TRIES
from examples.guestbook.double_clicks import REPEAT
from examples.guestbook.drafts import LIFETIME

from .conftest import ADA, MakeSite, Site, path_in, shown, text_of

pytestmark = pytest.mark.slow

NEW = "a quite different one"


def test_a_user_signs_up_confirms_their_address_and_writes_an_entry(any_site: Site) -> None:
    ada = any_site.visitor()
    assert "Look into your mail" in shown(ada.send("/sign-up", **ADA))
    letter = any_site.letter()
    assert letter["To"] == "ada@example.org"
    assert "Your address is confirmed" in shown(ada.send(path_in(letter), password=ADA["password"]))
    ada.send("/", text="Good evening.\nIt is raining.")
    assert "Good evening. It is raining. Ada" in any_site.visitor().see("/")


def test_a_signed_in_account_writes_nothing_until_it_is_confirmed(site: Site) -> None:
    ada = site.visitor()
    ada.send("/sign-up", **ADA)
    page = shown(ada.send("/sign-in", email=ADA["email"], password=ADA["password"]))
    assert "You can write once you have followed the link" in page
    assert ada.send("/", text="too early").status_code == 403
    assert "The letter is on its way" in shown(ada.send("/confirm", on="/"))
    ada.send(path_in(site.letters()[1]), password=ADA["password"])
    assert "in the guestbook" in shown(ada.send("/", text="Now I can"))


def test_no_message_is_promised_for_an_address_that_is_confirmed(site: Site) -> None:
    assert "confirmed already" in shown(site.ada().send("/confirm", on="/"))


def test_a_double_click_stores_an_entry_once(any_site: Site) -> None:
    ada = any_site.ada()
    form = {"text": "Knock"} | ada.hidden("/")
    with ThreadPoolExecutor(4) as clicks:
        assert set(clicks.map(lambda _: ada.client.post("/", data=form).status_code, range(4))) == {303}
    assert ada.see("/").count("Knock") == 1
    any_site.clock.ahead += REPEAT
    ada.client.post("/", data=form)
    assert ada.see("/").count("Knock") == 2


@pytest.mark.parametrize("end", ["sign-out", "expiry"])
def test_a_draft_is_shown_only_in_its_browser_and_not_for_ever(any_site: Site, end: str) -> None:
    elsewhere = any_site.ada()
    ada = any_site.visitor()
    ada.client.post("/", data={"text": "Un\0sent"})
    assert "Unsent" in shown(ada.send("/sign-in", **ADA))
    assert "Unsent" not in elsewhere.see("/")
    if end == "sign-out":
        ada.send("/sign-out", on="/")
    else:
        any_site.clock.ahead += LIFETIME
    assert "Unsent" not in shown(ada.send("/sign-in", **ADA))


def test_an_entry_that_is_sent_too_often_is_shown_with_the_refusal(make_site: MakeSite) -> None:
    ada = make_site(form_limit=1).ada()
    pages = [ada.send("/", text=f"Entry {number}") for number in range(3)]
    number, refused = next(each for each in enumerate(pages) if each[1].status_code == 429)
    assert f"Entry {number}" in shown(refused)


def test_a_reset_link_signs_out_no_other_account(site: Site) -> None:
    ada = site.ada()
    bo = ADA | {"email": "bo@example.org"}
    site.visitor().send("/sign-up", **bo)
    ada.send("/resets", email=bo["email"])
    assert "Sign in with it" in shown(ada.send(path_in(site.letter(), "resets"), name="Bo", password=NEW))
    assert "Write in it" in ada.see("/")


def test_signing_out_ends_the_session(site: Site) -> None:
    ada = site.ada()
    assert "You are signed out" in shown(ada.send("/sign-out", on="/"))
    assert "Sign up" in ada.see("/")
    assert "Welcome, Ada" in shown(ada.send("/sign-in", email=" ADA@Example.org ", password=ADA["password"]))


def test_a_copied_cookie_is_invalid_after_its_owner_signs_out(site: Site) -> None:
    ada = site.ada()
    thief = site.visitor()
    name = ada.client.application.config["SESSION_COOKIE_NAME"]
    copied = ada.client.get_cookie(name)
    assert copied is not None
    thief.client.set_cookie(name, copied.value)
    assert "Sign up" not in thief.see("/")
    ada.send("/sign-out", on="/")
    assert "Sign up" in thief.see("/")


def test_a_forgotten_password_is_replaced_through_a_link_that_works_once(any_site: Site) -> None:
    elsewhere = any_site.ada()
    ada = any_site.visitor()
    ada.send("/resets", email=ADA["email"])
    link = path_in(any_site.letter(), "resets")
    assert "Sign in with it" in shown(ada.send(link, password=NEW))
    assert "Your password was changed" in any_site.letter()["Subject"]
    assert "do not belong together" in shown(ada.send("/sign-in", email=ADA["email"], password=ADA["password"]))
    assert "Welcome, Ada" in shown(ada.send("/sign-in", email=ADA["email"], password=NEW))
    assert "This link works no longer" in ada.see(link)
    assert "Sign up" in elsewhere.see("/"), "a session goes on with a password that was replaced"


def test_using_one_reset_link_invalidates_the_other(site: Site) -> None:
    site.ada()
    visitor = site.visitor()
    for _ in range(2):
        visitor.send("/resets", email=ADA["email"])
    first, second = (path_in(letter, "resets") for letter in site.letters()[-2:])
    visitor.send(second, password=NEW)
    assert visitor.client.get(first).status_code == 410


def test_too_many_wrong_passwords_lock_an_account_until_its_owner_unlocks_it(any_site: Site) -> None:
    any_site.ada()
    stranger, ada = any_site.visitor(), any_site.visitor()
    for number in range(TRIES):
        stranger.send("/sign-in", email=ADA["email"], password=f"a guess, number {number}")
    letter = any_site.letter()
    assert letter["Subject"] == "Your account is locked"
    assert "or the account is locked" in shown(ada.send("/sign-in", email=ADA["email"], password=ADA["password"]))
    assert "is unlocked" in shown(ada.send(path_in(letter, "unlock")))
    assert "Welcome, Ada" in shown(ada.send("/sign-in", email=ADA["email"], password=ADA["password"]))
    assert ada.client.get(path_in(letter, "unlock")).status_code == 410


def test_a_correct_password_resets_the_count_of_failed_attempts(site: Site) -> None:
    site.ada()
    visitor = site.visitor()
    for _ in range(2):
        for _ in range(TRIES - 1):
            visitor.send("/sign-in", email=ADA["email"], password="a wrong one")
        assert "Welcome, Ada" in shown(visitor.send("/sign-in", email=ADA["email"], password=ADA["password"]))
    assert [letter["Subject"] for letter in site.letters()] == ["Confirm your address"]


def test_a_password_reset_unlocks_the_account(site: Site) -> None:
    site.ada()
    visitor = site.visitor()
    for _ in range(TRIES):
        visitor.send("/sign-in", email=ADA["email"], password="a wrong one")
    visitor.send("/resets", email=ADA["email"])
    visitor.send(path_in(site.letter(), "resets"), name="Ada", password=NEW)
    assert "Welcome, Ada" in shown(visitor.send("/sign-in", email=ADA["email"], password=NEW))


def test_a_password_reset_invalidates_links_of_every_kind(site: Site) -> None:
    ada = site.visitor()
    ada.send("/sign-up", **ADA)
    for _ in range(TRIES):
        ada.send("/sign-in", email=ADA["email"], password="a wrong one")
    ada.send("/resets", email=ADA["email"])
    links = [path_in(letter) for letter in site.letters()]
    assert [ada.client.get(link).status_code for link in links] == [200, 200, 200]
    ada.send(links[-1], name="Ada", password=NEW)
    assert [ada.client.get(link).status_code for link in links] == [410, 410, 410]


def test_a_link_expires_after_the_time_stated_in_its_message(site: Site) -> None:
    site.visitor().send("/sign-up", **ADA)
    site.visitor().send("/resets", email=ADA["email"])
    confirm, reset = (path_in(letter) for letter in site.letters())
    visitor = site.visitor()
    site.clock.ahead = 59 * 60
    assert visitor.client.get(reset).status_code == 200
    site.clock.ahead = 61 * 60
    assert visitor.client.get(reset).status_code == 410
    site.clock.ahead = 71 * 3600
    assert visitor.client.get(confirm).status_code == 200
    site.clock.ahead = 73 * 3600
    assert visitor.client.get(confirm).status_code == 410


def test_entries_have_pages_of_ten(site: Site) -> None:
    ada = site.ada()
    for number in range(1, 13):
        ada.send("/", text=f"entry number {number};")
    newest, oldest = ada.see("/"), ada.see("/?page=2")
    assert [number for number in range(1, 13) if f"number {number};" in newest] == list(range(3, 13))
    assert [number for number in range(1, 13) if f"number {number};" in oldest] == [1, 2]
    assert "Page 2 of 2" in oldest
    assert ada.client.get("/?page=3").status_code == 404
    assert ada.client.get("/?page=-1").status_code == 200


def test_without_a_mail_server_the_outbox_shows_the_messages(make_site: MakeSite, tmp_path: Path, site: Site) -> None:
    assert site.visitor().client.get("/outbox").status_code == 404
    with_folder = make_site(mail=f"file:{tmp_path}/outbox", url="http://127.0.0.1:3000")
    visitor = with_folder.visitor()
    visitor.send("/sign-up", **ADA)
    with_folder.book.jobs.drain(["mail"])
    page = visitor.client.get("/outbox").text
    assert f'href="{with_folder.book.settings.url}/confirm/' in page
    letter = visitor.client.get("/outbox/0")
    assert "Confirm my address" in letter.text
    assert "sandbox" in letter.headers["Content-Security-Policy"]


@pytest.mark.parametrize(
    "url", ["https://guestbook.example", "http://0.0.0.0:3000", "http://127.0.0.1.evil.example", "http://[::]"]
)
def test_a_public_guestbook_has_no_outbox_page(make_site: MakeSite, tmp_path: Path, url: str) -> None:
    visitor = make_site(mail=f"file:{tmp_path}/outbox", url=url).visitor()
    assert visitor.client.get("/outbox").status_code == visitor.client.get("/outbox/0").status_code == 404
    assert "Outbox" not in visitor.client.get("/").text


@pytest.mark.parametrize("url", ["http://localhost:3000", "http://[::1]:3000", "http://127.8.0.1"])
def test_a_guestbook_on_loopback_has_an_outbox_page(make_site: MakeSite, tmp_path: Path, url: str) -> None:
    visitor = make_site(mail=f"file:{tmp_path}/outbox", url=url).visitor()
    assert "No letter yet" in visitor.see("/outbox")


def test_messages_are_well_formed_in_text_and_html(site: Site) -> None:
    visitor = site.visitor()
    site.ada()
    visitor.send("/sign-up", **ADA)
    visitor.send("/sign-up", **ADA | {"email": "bo@example.org"})
    visitor.send("/sign-up", **ADA | {"email": "bo@example.org"})
    visitor.send("/resets", email=ADA["email"])
    visitor.send(path_in(site.letter()), password=NEW)
    for _ in range(TRIES):
        visitor.send("/sign-in", email=ADA["email"], password="a wrong one")
    letters = site.letters()
    assert len({letter["Subject"] for letter in letters}) == 5
    for letter in letters:
        text, html = text_of(letter), text_of(letter, "html")
        for link in [word for word in text.split() if word.startswith("http")]:
            assert f'href="{link}"' in html
        assert "{{" not in text + html
        assert "None" not in text + html
        assert "\n\n\n" not in text
        assert max(len(line) for line in text.splitlines() if "http" not in line) <= 90
        assert "Ada" not in text + html, "a letter repeats what somebody typed"
