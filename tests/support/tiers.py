"""A pytest plugin that sorts tests into three tiers.

`make test` runs the quick tier, and `make test-slow` the tests marked `slow`. Tests marked `full` run only with `--full`.
The rules here add those markers. Paths are prefixes, relative to `tests/`.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path
from zlib import crc32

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
    "app/test_import.py",
    "cli/test_app_loading.py",
    "cli/test_changes.py",
    "cli/test_control_characters.py",
    "cli/test_limits.py",
    "cli/test_maintenance.py",
    "cli/test_migrate.py",
    "cli/test_move.py",
    "cli/test_output.py",
    "cli/test_queues.py",
    "cli/test_repair.py",
    "cli/test_send.py",
    "cli/test_top.py",
    "cli/test_worker.py",
    "codec/test_round_trips.py",
    "dashboard/test_incidents.py",
    "dashboard/test_large_values.py",
    "dashboard/test_mounting.py",
    "django_backend/test_core_checks.py",
    "django_backend/test_dashboard.py",
    "django_backend/test_user_tests.py",
    "docs/test_as_written.py",
    "docs/test_coverage.py",
    "docs/test_examples.py",
    "execution/test_inline_isolated.py",
    "guestbook/",
    "mail/test_connections.py",
    "mail/test_queueing.py",
    "mail/test_server_faults.py",
    "stores/postgres/test_migrate.py",
    "stores/postgres/test_plans.py",
    "stores/postgres/test_ranges.py",
    "stores/postgres/test_stalled_clients.py",
    "stores/postgres/test_store.py",
    "stores/redis/repair/",
    "stores/redis/test_search.py",
    "stores/redis/test_versions.py",
    "stores/sql/test_dropped_tables.py",
    "stores/sql/test_finished_counts.py",
    "stores/sql/test_newer_schema.py",
    "stores/sqlite/test_forks.py",
    "stores/sqlite/test_replaced.py",
    "stores/test_contract_servers.py",
    "stores/test_privileges.py",
    "stores/test_random_workflows.py",
    "stores/test_state_machine.py",
    "stores/test_unclosed.py",
    "stores/test_waiters.py",
    "stores/transactions/test_completion.py",
    "stores/transactions/test_drivers.py",
    "stores/transactions/test_signals.py",
    "stores/transactions/test_steps.py",
    "stores/transactions/test_workflows.py",
    "support/test_redis_servers.py",
    "testing/test_plugin.py",
    "worker/embedded/test_embedded_worker.py",
    "worker/test_blocked_loop.py",
    "worker/test_blocked_loop_release.py",
    "worker/test_history.py",
    "worker/test_open_transactions.py",
    "worker/test_process_startup.py",
    "worker/test_store_calls.py",
    "worker/test_wakeups.py",
    "worker/test_wide_limits.py",
)
"""Each of these takes five seconds or more in all, and leaves the guarantees of a claim to other tests. They are slow."""

BROWSER_TESTS = (
    "dashboard/test_browser.py",
    "dashboard/test_browser_inside.py",
    "dashboard/test_browser_signals.py",
    "dashboard/test_browser_stores.py",
    "dashboard/test_hangs_browser.py",
    "dashboard/test_on_call.py",
    "docs/test_search.py",
    "guestbook/browser",
    "support/test_browser.py",
)
"""These import Playwright, which `make test` does not install. They are slow, and the quick tier does not collect them."""

STORE_TESTS = ("released/", "stores/")
"""The store is their subject: they are marked `all_stores(quick=True)`."""

ALL_STORES = (
    "faults/test_real_starts.py",
    "tasks/test_random_steps.py",
    "tasks/test_signals.py",
    "tasks/test_step_replays.py",
    "tasks/test_steps.py",
)
"""These are marked `all_stores`."""

CONTRACT = ("stores/test_contract.py", "stores/test_contract_servers.py")
CONTRACT_ON_SQLITE = (
    *("changes", "context", "debounce", "edits", "extremes", "history", "id_collisions", "limit_table"),
    *("many_queues", "queries", "search", "stats", "transfer", "transfer_lock", "workflow_transfer"),
)
"""The contract's modules that the quick tier runs only on SQLite."""
CONTRACT_IN_MEMORY = ("lifetime", "races", "limit_races", "wakeups")
"""The contract's modules in which `memory://` differs from a SQLite file."""
STOCK_SAMPLE = 8
"""Without `--full`, one contract test in this many also runs on each of the `STOCK_FIXTURES`, and on a Redis Cluster."""
CONTRACT_ON_CLUSTER = ("channels", "wakeups")
"""The contract's modules that always run on the cluster, where notifications use other commands."""

STOCK_FIXTURES = frozenset({"stock_postgres_server", "awkward_postgres_server"})
FETCHING_FIXTURES = STOCK_FIXTURES | {"driven"}


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--full", action="store_true", help="run every test on every store, and the tests marked `full`")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Spare each process of the quick tier the import of files that have only slow tests."""
    if config.getoption("markexpr") != "not slow":
        return None
    path = _relative(collection_path)
    long = path.startswith(PROCESS_TESTS + LONG_TESTS) and path.endswith(".py")
    return path.startswith(BROWSER_TESTS) or (long and "mark.smoke" not in collection_path.read_text("utf-8")) or None


@pytest.hookimpl(tryfirst=True)  # before `-m` deselects
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    for item in items:
        path = _relative(item.path)
        if path.startswith(STORE_TESTS + ALL_STORES):
            module = item.function.__module__.rpartition(".")[2] if path in CONTRACT else None
            quick = path.startswith(STORE_TESTS) and module not in CONTRACT_ON_SQLITE
            item.add_marker(pytest.mark.all_stores(quick=quick, memory=module in CONTRACT_IN_MEMORY))
        if _is_repetition(item, path):
            item.add_marker(pytest.mark.full)
        if _is_slow(item, path):
            item.add_marker(pytest.mark.slow)
    if not config.getoption("full"):
        config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker("full")])
        items[:] = [item for item in items if not item.get_closest_marker("full")]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Iterator[None]:
    """Turn the fetch guard on for a quick test and its fixtures."""
    os.environ[QUICK_TEST] = "" if item.get_closest_marker("slow") else item.nodeid.partition("[")[0]
    try:
        return (yield)
    finally:
        os.environ.pop(QUICK_TEST, None)


def _is_repetition(item: pytest.Item, path: str) -> bool:
    """Return whether the case repeats its test on a store that the test did not ask for."""
    on_cluster = path in CONTRACT and "redis_cluster" in item.fixturenames
    if on_cluster and item.function.__module__.rpartition(".")[2] in CONTRACT_ON_CLUSTER:
        return False
    if on_cluster or (path in CONTRACT and STOCK_FIXTURES.intersection(item.fixturenames)):
        return crc32(item.name.encode()) % STOCK_SAMPLE != 0
    if not item.get_closest_marker("other_store"):
        return False
    if "memory" in _words(item):
        return not _asks_for(item, "memory")
    return not item.get_closest_marker("all_stores")


def _is_slow(item: pytest.Item, path: str) -> bool:
    words, fixtures = _words(item), getattr(item, "fixturenames", ())
    on_server = words & {"postgres", "redis"} and "request" in fixtures
    return bool(
        item.get_closest_marker("full")
        or (path.startswith(PROCESS_TESTS + LONG_TESTS + BROWSER_TESTS) and not item.get_closest_marker("smoke"))
        or (on_server and not _asks_for(item, "quick"))
        or any(word in VERSIONS and word != NEWEST for word in words)
        or FETCHING_FIXTURES.intersection(fixtures)
    )


def _asks_for(item: pytest.Item, option: str) -> bool:
    return any(marker.kwargs.get(option) for marker in item.iter_markers("all_stores"))


def _words(item: pytest.Item) -> set[str]:
    """Return the strings among the case's parameters, such as kinds of store and versions of Redis."""
    values = item.callspec.params.values() if hasattr(item, "callspec") else ()
    return {value for value in values if isinstance(value, str)}


def _relative(path: Path) -> str:
    return path.as_posix().removeprefix(f"{TESTS.as_posix()}/")
