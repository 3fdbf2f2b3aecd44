"""The guestbook's protection against unauthorized and forged requests."""

from __future__ import annotations

import re
import time

import pytest
from sqlalchemy import event, text

from examples.guestbook.accounts import TRIES

from . import conftest
from .conftest import ADA, MakeSite, Site, Visitor, links_in, path_in, shown, text_of

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def at_the_start_of_a_window(monkeypatch: pytest.MonkeyPatch) -> None:
    """Forms count their uses in windows of ten minutes, and a test must not run into the next."""
    behind = time.time() % 600
    monkeypatch.setattr(conftest, "time", lambda: time.time() - behind)


def test_every_form_requires_its_csrf_token(site: Site) -> None:
    ada = site.ada()
    ada.send("/resets", email=ADA["email"])
    other = site.visitor()
    other.send("/sign-up", **ADA | {"email": "bo@example.org"})
    for _ in range(5):
        other.send("/sign-in", email=ADA["email"], password="a wrong one")
    reset, confirm, unlock = (path_in(letter) for letter in site.letters()[-3:])
    fields = {"email": "cy@example.org", "password": "a password of theirs", "name": "Cy", "text": "spam"}
    for page in (rule for rule in site.web.url_map.iter_rules() if "POST" in (rule.methods or ())):
        for token in (confirm, reset, unlock) if "<" in page.rule else ("",):
            path = token if "<" in page.rule else page.rule
            for forged in ({}, {"csrf_token": "20990101000000##0123456789abcdef"}):
                assert ada.client.post(path, data=fields | forged).status_code in (400, 422), path
    assert len(site.letters()) == 4
    assert "spam" not in ada.see("/")
    assert ada.client.get(reset).status_code == 200
    assert ada.client.get(unlock).status_code == 200


def test_a_csrf_token_of_another_visitor_is_refused(site: Site) -> None:
    theirs = re.search(r'name="csrf_token" type="hidden" value="([^"]+)"', site.visitor().client.get("/sign-up").text)
    assert theirs is not None
    victim = site.visitor()
    victim.see("/sign-up")
    assert victim.client.post("/sign-up", data={**ADA, "csrf_token": theirs[1]}).status_code == 422


def test_a_sign_in_form_replayed_by_another_browser_is_refused(site: Site) -> None:
    site.ada()
    ada, other = site.visitor(), site.visitor()
    form = ADA | ada.hidden("/sign-in")
    other.see("/sign-in")
    assert [each.client.post("/sign-in", data=form).status_code for each in (ada, other)] == [303, 422]


def form_responses(visitor: Visitor, email: str) -> list[tuple[int, str]]:
    """Return the response of each public form for an address."""
    forms = {
        "/sign-up": {"name": "Somebody", "email": email, "password": "a password of theirs"},
        "/sign-in": {"email": email, "password": "not the right one"},
        "/resets": {"email": email},
    }
    responses = [visitor.send(path, **fields) for path, fields in forms.items()]
    return [(response.status_code, response.text.replace(email, "…")) for response in responses]


def without_tokens(responses: list[tuple[int, str]]) -> list[tuple[int, str]]:
    return [(code, re.sub(r'type="hidden" value="[^"]+"', "", text)) for code, text in responses]


def test_no_response_reveals_an_account(site: Site) -> None:
    site.ada()
    assert without_tokens(form_responses(site.visitor(), ADA["email"])) == without_tokens(
        form_responses(site.visitor(), "bo@example.org")
    )
    to = [(letter["To"], letter["Subject"]) for letter in site.letters()[1:]]
    assert to == [
        ("ada@example.org", "You have an account already"),
        ("ada@example.org", "Choose another password"),
        ("bo@example.org", "Confirm your address"),
        ("bo@example.org", "Choose another password"),
    ]
    nobody = site.visitor()
    nobody.send("/resets", email="nobody@example.org")
    assert len(site.letters()) == 5, "a stranger got a letter"


def test_the_database_runs_the_same_statements_whether_or_not_the_account_exists(any_site: Site) -> None:
    """Timing must reveal nothing: a link that is asked for is written in any case, and so is a wrong password."""
    any_site.ada()
    engine = any_site.book.database.reading().get_bind()
    statements: list[str] = []

    def listen(_connection: object, _cursor: object, statement: str, *_: object) -> None:
        statements.append(" ".join(statement.lower().replace("rollback to savepoint", "release savepoint").split()[:3]))

    def asked(path: str, **fields: str) -> list[str]:
        visitor = any_site.visitor()
        visitor.send(path, **fields)  # what is old is removed by the first in a stretch of time
        statements.clear()
        visitor.send(path, **fields)
        return statements.copy()

    event.listen(engine, "before_cursor_execute", listen)
    wrong = {"password": "a wrong one"}
    forgotten, nobodys = asked("/resets", email=ADA["email"]), asked("/resets", email="nobody@example.org")
    assert nobodys == forgotten
    assert any("rota_jobs" in each for each in forgotten)
    known, unknown = asked("/sign-in", email=ADA["email"], **wrong), asked("/sign-in", email="nobody@example.org", **wrong)
    assert [each for each in known if not each.startswith("update accounts")] == unknown
    assert unknown.count("insert into form_uses") == 2
    for subject in ("Choose another password", "Choose another password", "Your account is locked", "Your account is locked"):
        statements.clear()
        any_site.visitor().send("/sign-in", email=ADA["email"], **wrong)
        assert [each for each in statements if not each.startswith("update accounts")] == unknown
        assert any_site.letter()["Subject"] == subject


@pytest.mark.parametrize("own", [0, 1, 2])
def test_a_link_confirms_the_name_and_password_of_its_own_sign_up(any_site: Site, own: int) -> None:
    stranger, ada = any_site.visitor(), any_site.visitor()
    theirs = ADA | {"name": "Somebody", "password": "a password of somebody"}
    for number in range(3):
        any_site.visitor().send("/sign-up", **ADA if number == own else theirs)
    links = [path_in(letter, "confirm") for letter in any_site.letters()]
    stranger.send("/sign-in", **theirs)
    assert "do not belong together" in shown(ada.send(links[own], password="that of nobody"))
    assert "Your address is confirmed" in shown(ada.send(links[own], password=ADA["password"]))
    assert "Mine Ada" in shown(ada.send("/", text="Mine"))
    assert "Sign up" in stranger.see("/")
    assert {ada.client.get(link).status_code for link in links} == {410}


@pytest.mark.parametrize("link", [0, 1])
def test_the_password_of_a_second_sign_up_locks_nothing_and_works_on_either_link(site: Site, link: int) -> None:
    ada, again = site.visitor(), ADA | {"name": "Ada L", "password": "her second password"}
    for fields in (ADA, again):
        ada.send("/sign-up", **fields)
    for _ in range(TRIES):
        assert "from a later sign-up" in shown(ada.send("/sign-in", **again))
    assert "Sign up" in ada.see("/")
    assert "is confirmed" in shown(ada.send(path_in(site.letters()[link], "confirm"), password=again["password"]))
    assert "Welcome, Ada L" in shown(site.visitor().send("/sign-in", **again))


def test_wrong_passwords_on_a_second_link_lock_the_account_although_its_password_is_right_in_between(site: Site) -> None:
    visitor, again = site.visitor(), ADA | {"password": "her second password"}
    for fields in (ADA, again):
        visitor.send("/sign-up", **fields)
    link = path_in(site.letter(), "confirm")
    for number in range(TRIES):
        visitor.send("/sign-in", **again)
        visitor.send(link, password=f"a guess, number {number}")
    assert site.letter()["Subject"] == "Your account is locked"
    assert "or the account is locked" in shown(visitor.send(link, password=again["password"]))


def test_a_reset_refuses_the_address_as_the_password(site: Site) -> None:
    ada = site.ada()
    ada.send("/resets", email=ADA["email"])
    assert "not your address" in shown(ada.send(path_in(site.letter(), "resets"), password=ADA["email"].upper()))


def test_signing_up_with_anothers_address_gains_nothing_when_its_owner_confirms(site: Site) -> None:
    """The owner does not know that password, so the link alone confirms nothing; another password ends the first."""
    stranger, ada = site.visitor(), site.visitor()
    stranger.send("/sign-up", **ADA | {"password": "known to the stranger"})
    stranger.send("/sign-in", email=ADA["email"], password="known to the stranger")
    ada.send(path_in(site.letter()), password=ADA["password"])
    assert stranger.send("/confirm", on="/").status_code == 200, "it is not confirmed"
    ada.send("/resets", email=ADA["email"])
    ada.send(path_in(site.letter(), "resets"), name="Ada Lovelace", password=ADA["password"])
    assert "Sign up" in stranger.see("/")
    assert "Welcome, Ada Lovelace" in shown(ada.send("/sign-in", **ADA))


def test_a_link_is_for_its_own_purpose_and_cannot_be_forged(site: Site) -> None:
    site.visitor().send("/sign-up", **ADA)
    token = path_in(site.letter()).removeprefix("/confirm/")
    last = "A" if token[-2] != "A" else "B"
    client = site.visitor().client
    assert client.get(f"/confirm/{token}").status_code == 200
    for each in (f"{token[:-2]}{last}{token[-1]}", "", "x", "a.b.c", "é"):
        assert client.get(f"/confirm/{each}").status_code in (404, 405, 410)
    for path in (f"/resets/{token}/edit", f"/unlock/{token}"):
        assert client.get(path).status_code == 410


def test_links_lead_to_the_guestbook_whatever_host_a_request_names(site: Site) -> None:
    visitor = site.visitor()
    visitor.client.environ_base["HTTP_HOST"] = "evil.example"
    visitor.send("/sign-up", **ADA)
    letter = site.letter()
    assert links_in(text_of(letter), "confirm")
    assert "evil" not in text_of(letter) + text_of(letter, "html")
    for path in ("/sign-up//", "/resets//x/edit", "//evil.example/sign-up", "/sign-up/"):
        response = visitor.client.get("/", environ_overrides={"PATH_INFO": path})
        assert (response.status_code, response.headers.get("Location", "")) == (404, ""), path


def test_names_and_entries_are_escaped_as_text(site: Site) -> None:
    ada = site.visitor()
    ada.send("/sign-up", **ADA | {"name": "<b>Ada</b>"})
    ada.send(path_in(site.letter()), password=ADA["password"])
    page = ada.send("/", text="<script>alert(1)</script> 🎉 ünï").text
    assert "&lt;script&gt;alert(1)&lt;/script&gt; 🎉 ünï" in page
    assert "<b>Ada" not in page
    assert page.count('dir="auto"') == 3, "an entry or a name turns no text around but its own"
    assert "nothing in it that can be seen" in shown(ada.send("/", text="\u200b\u2060"))
    assert "👩‍🚀 עדה" in shown(ada.send("/", text="👩‍🚀 עדה"))


WRONG = [
    ("name", "", "Write the name"),
    ("name", "x" * 41, "Field cannot be longer"),
    ("name", "Ada\r\nBcc: everybody@example.org", "Write it on one line"),
    ("name", "Ada\x00", "a character in it that cannot be shown"),
    ("name", "Ada\u202e", "turns text around"),
    ("name", "\u200b\u2060\u3164", "nothing in it that can be seen"),
    ("email", "nobody", "That is no mail address"),
    ("email", "ada@example.org\nBcc: bo@example.org", "That is no mail address"),
    ("email", "ada\x00@example.org", "That is no mail address"),
    ("email", f"{'x' * 250}@example.org", "too long"),
    ("password", "short", "It takes 10 to 200 characters"),
    ("password", "x" * 201, "It takes 10 to 200 characters"),
    ("password", "ADA@example.org", "not your address"),
]
"""Fields of the sign-up form, each with an invalid value and the expected error message."""


def test_invalid_input_is_reported_at_its_field(site: Site) -> None:
    visitor = site.visitor()
    for field, value, message in WRONG:
        response = visitor.send("/sign-up", **ADA | {field: value})
        error = re.search(rf'id="{field}-error"[^>]*>([^<]*)<', response.text)
        assert error is not None, (field, value)
        assert (response.status_code, message in error[1]) == (422, True), error[1]
        assert re.search(rf'aria-describedby="[^"]*{field}-error"[^>]*aria-invalid="true"', response.text)
    assert site.letters() == []


def test_the_cookie_is_http_only_same_site_and_secure_over_https(site: Site, make_site: MakeSite) -> None:
    [plain] = site.visitor().client.get("/sign-up").headers.getlist("Set-Cookie")
    assert all(word in plain for word in ("HttpOnly", "SameSite=Lax", "Path=/"))
    secure = make_site(url="https://guestbook.example").visitor().client.get("/sign-up", base_url="https://guestbook.example")
    [cookie] = secure.headers.getlist("Set-Cookie")
    assert cookie.startswith("__Host-guestbook=")
    assert all(word in cookie for word in ("Secure", "HttpOnly", "SameSite=Lax", "Path=/"))
    assert "max-age" in secure.headers["Strict-Transport-Security"]


def test_pages_run_no_scripts_and_have_their_styles_in_a_file(site: Site) -> None:
    ada = site.ada()
    pages = ["/", "/sign-up", "/sign-up/sent", "/sign-in", "/resets", "/resets/sent", "/nowhere"]
    for each in pages:
        response = ada.client.get(each)
        policy = response.headers["Content-Security-Policy"]
        assert "default-src 'none'" in policy
        assert "unsafe" not in policy
        assert response.headers["Cache-Control"] == "no-store"
        assert response.headers["X-Content-Type-Options"] == "nosniff"
        assert not re.search(r"<script|<style| style=| on\w+=", response.text)


def test_the_rate_limit_of_forms_is_shared_by_all_processes(make_site: MakeSite) -> None:
    one, other = make_site(form_limit=3), make_site(form_limit=3)
    for site in (one, other, one):
        assert site.visitor("192.0.2.7").send("/sign-in", email="x@example.org", password="x").status_code == 422
    late = other.visitor("192.0.2.7").send("/sign-in", email="x@example.org", password="x")
    assert (late.status_code, 0 < int(late.headers["Retry-After"]) <= 600) == (429, True)
    assert other.visitor("192.0.2.8").send("/sign-in", email="x@example.org", password="x").status_code == 422
    one.clock.ahead = 600
    assert one.visitor("192.0.2.7").send("/sign-in", email="x@example.org", password="x").status_code == 422


def test_an_ipv6_network_counts_as_one_visitor(make_site: MakeSite) -> None:
    site = make_site(form_limit=1)
    for address, status in (
        ("2001:db8::1", 422),
        ("2001:db8::ffff:2", 429),
        ("2001:db8:0:1::1", 422),
        ("::ffff:192.0.2.1", 422),
    ):
        assert site.visitor(address).send("/sign-in", email="x@example.org", password="x").status_code == status
    assert site.visitor("192.0.2.1").send("/sign-in", email="x@example.org", password="x").status_code == 429


def test_reset_mails_to_one_address_are_rate_limited(site: Site) -> None:
    for email in (ADA["email"], "nobody@example.org"):
        codes = [site.visitor(f"192.0.2.{number}").send("/resets", email=email).status_code for number in range(7)]
        assert codes == 5 * [200] + 2 * [429]


def test_confirmation_mails_to_one_address_are_rate_limited(site: Site) -> None:
    site.visitor().send("/sign-up", **ADA)
    stranger = site.visitor()
    stranger.send("/sign-in", email=ADA["email"], password=ADA["password"])
    assert [stranger.send("/confirm", on="/").status_code for _ in range(6)] == 5 * [200] + [429]


def test_a_database_that_is_unavailable_is_reported_on_a_page(site: Site) -> None:
    ada = site.ada()
    with site.book.database.writing() as session, session.begin():
        session.execute(text("alter table accounts rename to elsewhere"))
    site.web.logger.disabled = True
    response = ada.client.get("/")
    assert response.status_code == 500
    assert "nothing of it was kept" in shown(response)


def test_an_oversized_entry_is_refused(site: Site) -> None:
    ada = site.ada()
    assert ada.send("/", text="x" * 1001).status_code == 422
    assert ada.send("/", text="\r\n".join(["x"] * 500)).status_code == 200
    assert ada.send("/", text="x" * 70_000).status_code == 413
