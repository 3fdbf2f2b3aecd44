"""Connecting to Redis: certificate checks, the optional client name, and passwords in the driver's errors."""

from __future__ import annotations

import traceback
from collections.abc import Iterator
from contextlib import closing
from typing import Any

import pytest

from rota import Rota
from rota.errors import StoreError, StoreUnavailable
from support.redis_servers import HOST, RedisServer, Sentinel, free_port, serving
from support.redis_versions import FETCHING

pytestmark = pytest.mark.timeout(FETCHING)

SECRET = "S3cr3t"


def sentinel_url(sentinel: Sentinel, host: str = HOST) -> str:
    return f"rediss+sentinel://{host}:{sentinel.address[1]}/{sentinel.name}"


@pytest.fixture(scope="module")
def misnamed() -> Iterator[tuple[RedisServer, Sentinel]]:
    """A server and its Sentinel, whose certificate is for `localhost` and not for the address that they are reached at."""
    with (
        serving(listen="tls", password=SECRET, certified=("localhost",)) as server,
        closing(Sentinel(server, patience=60_000)) as sentinel,
    ):
        sentinel.start()
        yield server, sentinel


@pytest.fixture(params=["direct", "sentinel"])
def url(request: pytest.FixtureRequest, misnamed: tuple[RedisServer, Sentinel]) -> str:
    server, sentinel = misnamed
    if request.param == "direct":
        return server.url().partition("?")[0]
    return sentinel_url(sentinel, f":{SECRET}@{HOST}")


@pytest.mark.slow
@pytest.mark.parametrize("more", ["", "&ssl_cert_reqs=required", "&ssl_cert_reqs=optional"])
def test_another_hosts_certificate_is_refused(url: str, misnamed: tuple[RedisServer, Sentinel], more: str) -> None:
    with Rota(f"{url}?ssl_ca_certs={misnamed[0].authority}{more}") as app, pytest.raises(StoreUnavailable, match="mismatch"):
        app.send("report")


@pytest.mark.slow
def test_the_certificate_of_the_primary_that_a_sentinel_names_is_checked(misnamed: tuple[RedisServer, Sentinel]) -> None:
    server, sentinel = misnamed
    url = f"{sentinel_url(sentinel, f':{SECRET}@localhost')}?ssl_ca_certs={server.authority}"
    with Rota(url) as app, pytest.raises(StoreUnavailable, match=r"is for another host .*mismatch"):
        app.send("report")


@pytest.mark.slow
@pytest.mark.parametrize(
    "query", ["ssl_ca_certs={}&ssl_check_hostname=false", "ssl_cert_reqs=none", "ssl_cert_reqs=none&ssl_check_hostname=true"]
)
def test_the_url_can_turn_certificate_checks_off(url: str, misnamed: tuple[RedisServer, Sentinel], query: str) -> None:
    with Rota(f"{url}?{query.format(misnamed[0].authority)}") as app:
        assert app.send("report").refresh().status == "queued"


@pytest.mark.slow
def test_a_matching_certificate_is_accepted() -> None:
    with serving(listen="tls") as server, closing(Sentinel(server, patience=60_000)) as sentinel:
        sentinel.start()
        for url in (server.url(), f"{sentinel_url(sentinel)}?ssl_ca_certs={server.authority}"):
            with Rota(url) as app:
                assert app.send("report").refresh().status == "queued"


def test_connections_are_named_where_that_is_allowed(server: RedisServer) -> None:
    with Rota(server.url()) as app:
        app.send("report")
        assert {client.partition(":")[0] for client in server.clients().values()} == {"default rota"}


@pytest.mark.parametrize(
    "options",
    [
        {"users": {"default": "on nopass ~* &* +@all -client|setname"}},
        {"users": {"default": "on nopass ~* &* +@all -client"}},
        {"rename_command": 'CLIENT ""'},
    ],
    ids=["setname forbidden", "client forbidden", "client removed"],
)
@pytest.mark.slow
def test_jobs_run_where_connections_cannot_be_named(options: dict[str, Any]) -> None:
    with closing(RedisServer(**options)) as server, Rota(server.url(database=2)) as app:
        server.start(anonymous=True)

        @app.task(keep_result=True)
        def double(number: int) -> int:
            return 2 * number

        with app.beside():
            assert double.enqueue(21).wait(30).result() == 42


def test_a_wrong_database_is_reported_where_connections_cannot_be_named() -> None:
    with (
        serving(users={"default": "on nopass ~* &* +@all -client"}) as server,
        Rota(server.url(database=99)) as app,
        pytest.raises(StoreError, match="no such database"),
    ):
        app.send("report")


def test_a_server_without_auth_does_not_put_the_password_into_the_traceback() -> None:
    with closing(RedisServer(rename_command="AUTH SIGNIN")) as server, Rota(server.url(password=SECRET)) as app:
        server.start(anonymous=True)
        with pytest.raises(StoreError, match="no such command") as refused:
            app.send("report")
        assert SECRET not in "".join(traceback.format_exception(refused.value))


def test_an_unavailable_sentinel_does_not_put_its_password_into_the_traceback() -> None:
    url = f"redis+sentinel://{HOST}:{free_port()}/jobs?sentinel_password={SECRET}"
    with Rota(url) as app, pytest.raises(StoreUnavailable, match="none of the Sentinels") as refused:
        app.send("report")
    assert SECRET not in "".join(traceback.format_exception(refused.value))
