"""On Redis, `rota migrate` and the read-only commands refer to a key layout, not to tables."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from cli.conftest import Call
from support.redis_servers import serving
from support.stores import fresh_url


@pytest.fixture
def redis_url(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    with fresh_url("redis", request, tmp_path) as url:
        yield url


def test_a_plan_for_an_empty_redis_creates_nothing_and_names_the_command_that_does(redis_url: str) -> None:
    call = Call()
    assert "there is no store yet; `rota migrate` runs 1 migration and creates it" in call(
        "migrate", "--plan", "--url", redis_url
    )
    assert "there is no Rota store in unix://" in call.result("stats", "--url", redis_url).output
    assert "ran 0001_layout" in call("migrate", "--url", redis_url)
    output = call("migrate", "--check", "--url", redis_url)
    assert "no pending migrations: the layout of unix://" in output
    assert "is up to date" in output


def test_the_error_for_a_missing_store_suggests_a_wrong_prefix(redis_url: str) -> None:
    output = Call().result("stats", "--url", redis_url).output
    assert "nothing has been enqueued there yet, or the URL has the wrong prefix; `rota migrate` creates it" in output


def test_a_valkey_url_is_treated_like_a_redis_url() -> None:
    with serving(listen="tcp") as server:
        url = server.url().replace("redis", "valkey", 1)
        call = Call()
        assert "there is no store yet" in call("migrate", "--plan", "--url", url)
        call("send", "shop.some", "1", "--url", url)
        assert "no pending migrations: the layout of valkey://" in call("migrate", "--check", "--url", url)
        assert "shop.some" in call("jobs", "--url", url)


def test_purge_repairs_missing_keys_even_if_no_job_is_old_enough() -> None:
    call = Call()
    with serving() as server, server.client() as keys:
        for number in range(3):
            call("send", "shop.some", str(number), "--url", server.url())
        keys.delete("{rota}:counts")
        assert "0 jobs in" in call("stats", "--url", server.url())
        call("purge", "--dry-run", "--url", server.url())
        assert "0 jobs in" in call("stats", "--url", server.url())
        assert "no finished job is old enough" in call("purge", "--url", server.url())
        assert "3 jobs in" in call("stats", "--url", server.url())
        assert "the rest was repaired" in " ".join(call("check", "--url", server.url(), status=1).split())


def test_the_sql_option_is_refused_for_redis(redis_url: str) -> None:
    result = Call().result("migrate", "--sql", "--url", redis_url)
    assert "has no tables, so there is no SQL to print: remove --sql" in " ".join(result.output.split())
    assert result.exit_code == 2
