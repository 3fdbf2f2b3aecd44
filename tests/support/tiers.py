"""A pytest plugin that decides which tests are slow. `make test` runs the others, and `make test-slow` runs these.

A test is slow if it has the `slow` marker or a rule here gives it one. Paths are prefixes, relative to `tests/`.
"""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.fetch_guard import QUICK_TEST
from support.redis_versions import NEWEST, VERSIONS

TESTS = Path(__file__).parents[1]

PROCESS_TESTS = (
    "app/test_outbox.py",
    "cli/test_demo.py",
    "faults/",
    "guestbook/test_command.py",
    "worker/embedded/test_programs.py",
    "worker/supervisor/",
)
"""These start and kill processes. They are slow, except those with the `smoke` marker."""

LONG_TESTS = (
    "admin/transfer/",
    "cli/test_app_loading.py",
    "cli/test_maintenance.py",
    "cli/test_move.py",
    "cli/test_output.py",
    "cli/test_repair.py",
    "cli/test_send.py",
    "cli/test_top.py",
    "cli/test_worker.py",
    "codec/test_round_trips.py",
    "dashboard/test_incidents.py",
    "dashboard/test_mounting.py",
    "django_backend/test_core_checks.py",
    "django_backend/test_dashboard.py",
    "django_backend/test_user_tests.py",
    "docs/test_examples.py",
    "execution/test_inline_isolated.py",
    "guestbook/",
    "mail/test_server_faults.py",
    "stores/postgres/test_plans.py",
    "stores/postgres/test_stalled_clients.py",
    "stores/redis/repair/",
    "stores/redis/test_search.py",
    "stores/redis/test_versions.py",
    "stores/sql/test_dropped_tables.py",
    "stores/sqlite/test_forks.py",
    "stores/sqlite/test_replaced.py",
    "stores/test_random_workflows.py",
    "stores/test_state_machine.py",
    "stores/transactions/test_completion.py",
    "stores/transactions/test_drivers.py",
    "stores/transactions/test_steps.py",
    "stores/transactions/test_workflows.py",
    "support/test_redis_servers.py",
    "worker/embedded/test_embedded_worker.py",
    "worker/test_blocked_loop.py",
    "worker/test_blocked_loop_release.py",
    "worker/test_history.py",
    "worker/test_store_calls.py",
    "worker/test_wide_limits.py",
)
"""Each of these takes ten seconds or more in all, mostly by repeating a case for many drivers or faults. They are slow."""

STORE_INDEPENDENT = ("admin/", "app/", "cli/", "execution/", "guestbook/", "mail/", "tasks/", "testing/", "worker/")
"""These run on one store (or one pair of stores) in the quick tier, and on the others in the slow tier."""

STORE_DEPENDENT = (
    "execution/test_transactional_completion.py",
    "tasks/test_limits.py",
    "worker/test_limits.py",
    "worker/test_lost_leases.py",
    "worker/test_wakeups.py",
)
"""Exceptions to `STORE_INDEPENDENT`: they run on every real store in the quick tier."""

CONTRACT = "stores/test_contract.py"
CONTRACT_IN_MEMORY = ("lifetime", "races", "limit_races", "wakeups")
"""The contract's modules in which `memory://` differs from a SQLite file. The rest is slow on `memory://`."""

FETCHING_FIXTURES = frozenset({"driven", "stock_postgres_server"})
STORE_PREFERENCE = ("sqlite", "memory", "postgres", "redis")


@pytest.hookimpl(tryfirst=True)  # before `-m` deselects
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    variants: defaultdict[tuple[str, ...], list[pytest.Item]] = defaultdict(list)
    for item in items:
        path = _path(item)
        is_long = path.startswith(PROCESS_TESTS + LONG_TESTS)
        if _fetches(item) or _repeats_contract(item) or (is_long and not item.get_closest_marker("smoke")):
            item.add_marker(pytest.mark.slow)
        elif path.startswith(STORE_INDEPENDENT) and _stores(item) and not item.get_closest_marker("slow"):
            variants[_without_stores(item)].append(item)
    for same_test in variants.values():
        _, *others = sorted(same_test, key=lambda item: [STORE_PREFERENCE.index(kind) for kind in _stores(item)])
        for item in others:
            if _stores(item) == ["memory"] or not _path(item).startswith(STORE_DEPENDENT):
                item.add_marker(pytest.mark.slow)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Iterator[None]:
    """Turn the fetch guard on for a quick test and its fixtures."""
    os.environ[QUICK_TEST] = "" if item.get_closest_marker("slow") else item.nodeid.partition("[")[0]
    try:
        return (yield)
    finally:
        os.environ.pop(QUICK_TEST, None)


def _path(item: pytest.Item) -> str:
    return item.path.as_posix().removeprefix(f"{TESTS.as_posix()}/")


def _parameters(item: pytest.Item) -> list[object]:
    return list(item.callspec.params.values()) if hasattr(item, "callspec") else []


def _stores(item: pytest.Item) -> list[str]:
    """Return the kinds of store that the test is parametrized with, alone or in pairs."""
    found = []
    for value in _parameters(item):
        parts = value if isinstance(value, tuple) else (value,)
        if all(isinstance(part, str) and part in STORE_PREFERENCE for part in parts):
            found += parts
    return found


def _without_stores(item: pytest.Item) -> tuple[str, ...]:
    """Return a key that is equal for cases of one test that differ only in their stores."""
    name, _, case = item.nodeid.partition("[")
    return (name, *(part for part in case.removesuffix("]").split("-") if part not in STORE_PREFERENCE))


def _fetches(item: pytest.Item) -> bool:
    versions = (value for value in _parameters(item) if isinstance(value, str) and value in VERSIONS)
    return any(version != NEWEST for version in versions) or not FETCHING_FIXTURES.isdisjoint(getattr(item, "fixturenames", ()))


def _repeats_contract(item: pytest.Item) -> bool:
    if _path(item) != CONTRACT or _stores(item) != ["memory"]:
        return False
    return item.function.__module__.rpartition(".")[2] not in CONTRACT_IN_MEMORY
