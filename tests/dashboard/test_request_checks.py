"""The checks of a request's host, origin and login, each without a page."""

from functools import partial

import pytest
from werkzeug.exceptions import BadRequest, Forbidden, Unauthorized
from werkzeug.wrappers import Request

from rota import ConfigError
from rota.dashboard.access import Access, PasswordLogin, TokenLogin, access_of
from rota.dashboard.security import check_host, check_same_origin, host_patterns, origins, strings


def request(host="jobs.test", **options):
    return Request.from_values(environ_overrides={"HTTP_HOST": host, "SERVER_NAME": ""}, **options)


def test_only_an_operator_can_change_anything():
    assert [access_of(role).can_change for role in ("viewer", "operator")] == [False, True]


@pytest.mark.parametrize(
    ("check", "values"),
    [
        (Access, ["admin"]),
        (origins, [["https://*.test"], ["ftp://jobs.test"], ["https:///"]]),
        (partial(strings, "hosts"), [7, [7], [""]]),
    ],
)
def test_invalid_settings_are_refused(check, values):
    for value in values:
        with pytest.raises(ConfigError):
            check(value)


@pytest.mark.parametrize("host", ["otherjobs.test", "sub.jobs.test", "jobs.test/a", "a@jobs.test"])
def test_a_host_must_be_the_allowed_one_exactly(host):
    with pytest.raises(BadRequest):
        check_host(request(host), host_patterns(["jobs.test", "::1"]))
    check_host(request(host), host_patterns(["*"]))


def test_a_request_without_a_host_header_has_the_name_of_the_server():
    check_host(Request({"SERVER_NAME": "jobs.test"}), ["jobs.test"])


def test_a_request_without_an_origin_needs_the_sec_fetch_site_header():
    check_same_origin(request(headers={"Sec-Fetch-Site": "same-origin"}), [])
    with pytest.raises(Forbidden):
        check_same_origin(request(""), [])


def test_a_post_from_another_port_of_the_same_host_is_refused():
    check_same_origin(request("jobs.test:8000", method="POST", headers={"Origin": "http://jobs.test:8000"}), [])
    with pytest.raises(Forbidden):
        check_same_origin(request("jobs.test:8000", method="POST", headers={"Origin": "http://jobs.test:9000"}), [])


@pytest.mark.parametrize("options", [{}, {"base_url": "https://jobs.test"}, {"headers": {"X-Forwarded-Proto": "https"}}])
def test_the_cookie_of_a_token_is_secure_over_https(options):
    login = TokenLogin()
    response = login(request(query_string={"token": login.token}, **options))
    assert ("; Secure" in response.headers["Set-Cookie"]) == bool(options)
    assert "?" not in response.location


def test_a_token_in_a_posts_url_or_a_password_in_another_scheme_is_refused():
    login = TokenLogin()
    with pytest.raises(Forbidden):
        login(request(method="POST", query_string={"token": login.token}))
    with pytest.raises(Unauthorized):
        PasswordLogin("sesame")(request(headers={"Authorization": 'Digest password="sesame"'}))
