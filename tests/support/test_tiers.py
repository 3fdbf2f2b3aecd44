"""The rules of the test tiers name things that exist, and a quick test cannot fetch a program."""

from __future__ import annotations

from collections.abc import Callable
from importlib.util import find_spec

import pytest

from support import pgbouncer, redis_versions, system_postgres, tiers


def test_the_rules_name_existing_files() -> None:
    paths = (*tiers.PROCESS_TESTS, *tiers.LONG_TESTS, *tiers.STORE_INDEPENDENT, *tiers.STORE_DEPENDENT, tiers.CONTRACT)
    assert [path for path in paths if not (tiers.TESTS / path).exists()] == []
    assert [name for name in tiers.CONTRACT_IN_MEMORY if not find_spec(f"rota.testing.contract.{name}")] == []


@pytest.mark.parametrize(
    "fetch",
    [
        pgbouncer.program,
        system_postgres.stock_installation,
        lambda: redis_versions.program("redis-6.2"),
        lambda: redis_versions.program("valkey-8.0"),
    ],
    ids=["PgBouncer", "system Postgres", "conda-forge", "Debian"],
)
def test_a_quick_test_cannot_fetch(fetch: Callable[[], object]) -> None:
    with pytest.raises(AssertionError, match=r"test_a_quick_test_cannot_fetch needs .*pytest\.mark\.slow"):
        fetch()
