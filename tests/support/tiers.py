"""A pytest plugin that sorts tests into three tiers.

`make test` runs the quick tier, and `make test-slow` the tests marked `slow`. Tests marked `full` run only with `--full`.
The rules here add those markers. Paths are prefixes, relative to `tests/`.
"""

from __future__ import annotations

import os
import re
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
    "admin/",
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
    "cli/test_worker_requests.py",
    "codec/test_round_trips.py",
    "dashboard/",
    "django_backend/test_core_checks.py",
    "django_backend/test_dashboard.py",
    "django_backend/test_user_tests.py",
    "docs/test_as_written.py",
    "docs/test_coverage.py",
    "docs/test_examples.py",
    "execution/test_inline_isolated.py",
    "guestbook/",
    "mail/",
    "released/test_json_output.py",
    "stores/postgres/test_migrate.py",
    "stores/postgres/test_plans.py",
    "stores/postgres/test_ranges.py",
    "stores/postgres/test_stalled_clients.py",
    "stores/postgres/test_store.py",
    "stores/redis/repair/",
    "stores/redis/test_search.py",
    "stores/redis/test_versions.py",
    "stores/sql/test_claim_costs.py",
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
    "worker/test_django_connections.py",
    "worker/test_history.py",
    "worker/test_open_transactions.py",
    "worker/test_process_startup.py",
    "worker/test_store_calls.py",
    "worker/test_wakeups.py",
    "worker/test_wide_limits.py",
)
"""Each of these takes five seconds or more in all, and leaves the guarantees of a claim to other tests. They are slow."""

MAIN_PATHS = (
    *("admin/test_bulk_steps.py", "admin/test_explain.py", "admin/test_job_changes.py", "admin/test_job_search.py"),
    *("admin/test_hangs.py", "admin/test_pausing.py", "admin/test_severities.py", "admin/test_stats.py"),
    *("dashboard/test_actions.py", "dashboard/test_pages.py", "dashboard/test_security.py"),
    *("dashboard/test_audit.py", "dashboard/test_signal_waits.py", "dashboard/test_steps.py"),
    *("mail/test_queueing.py", "mail/test_sending.py"),
)
"""These stay quick, although their folders are among the `LONG_TESTS`."""

BROWSER_TESTS = (
    "dashboard/test_browser.py",
    "dashboard/test_browser_inside.py",
    "dashboard/test_browser_signals.py",
    "dashboard/test_browser_stores.py",
    "dashboard/test_hangs_browser.py",
    "dashboard/test_on_call.py",
    "docs/test_search.py",
    "guestbook/browser",
    "http_api/test_browser.py",
    "support/test_browser.py",
)
"""These import Playwright, which `make test` does not install. They are slow, and the quick tier does not collect them."""

FEWER_CASES = {
    "admin/transfer/test_interrupted.py::test_a_move_that_is_killed_at_any_time_ends_with_the_same": "redis-sqlite",
    "admin/transfer/test_transfer.py::test_memory_stays_bounded": "postgres-redis",
    "app/test_outbox.py::test_a_worker_killed_after_it_handed_a_job_on_queues_none_twice": "sqlite-still|postgres-has",
    "cli/test_move.py::test_a_move_that_is_killed_goes_on_and_ends_with_the_same": "postgres-moved|-redis-checked",
    "dashboard/test_browser.py::test_a_signal_is_corrected_and_the_job_is_retried_from_a_step": "phone",
    "dashboard/test_browser.py::test_empty_pages_are_accessible": "phone",
    "dashboard/test_browser.py::test_full_pages_are_accessible": "desktop",
    "django_backend/test_core_backend.py::test_worker_runs_every_kind_of_task": "postgres",
    "faults/test_connection_faults.py::test_sigterm_ends_a_worker_on_a_silent_network": "postgres-working|redis-s",
    "faults/test_killed.py::test_a_job_that_kills_its_process_ends_failed_and_the_next_one_runs": "sqlite",
    "faults/test_killed.py::test_twenty_kills_during_two_thousand_jobs_lose_none": "postgres|redis",
    "faults/test_older_worker.py::test_it_exits_with_an_error_when_the_schema_becomes_too_new": "sqlite",
    "faults/test_outage.py::test_an_outage_is_waited_out_quietly": "postgres",
    "faults/test_redis_lost_keys.py::test_a_whole_key_that_is_deleted_under_load_costs_no_job": "default|leases|running",
    "faults/test_redis_lost_keys.py::test_what_a_limit_goes_by_is_deleted_under_load_and_it_holds_again": "^room:",
    "faults/test_schedules_once.py::test_each_second_of_the_stores_clock_has_one_job": "sqlite",
    "faults/test_schedules_once.py::test_saves_pauses_deletes_and_kills_give_one_job_for_each_run": "postgres|redis",
    "faults/test_terminated.py::test_a_signal_at_any_call_of_the_store_loses_nothing": "sqlite-before|postgres-after",
    "faults/test_transactional_completion.py::test_two_thousand_transfers_under_thirty_kills_are_each_made_once": "postgres",
    "released/test_gate.py::test_a_busy_worker_releases_its_job_and_cannot_start_again": "sqlite|redis",
    "stores/test_state_machine.py::test_limits_hold_whatever_happens_and_keep_nobody_for_nothing": "15-50",
    "stores/test_state_machine.py::test_random_operations_do_to_a_store_what_they_do_to_the_reference": "30-40",
    "tasks/test_random_steps.py::test_a_job_with_steps_has_the_effects_of_a_straight_run": "-25|sqlite",
    "worker/test_store_calls.py::test_a_call_that_fails_once_loses_nothing": "before|StoreUnavailable|postgres",
}
"""Long tests whose cases differ little. Without `--full`, only the cases whose ids match the pattern run."""

MAIN_SQLALCHEMY = ("SQLAlchemy Session, sqlite3", "SQLAlchemy Connection, psycopg", "SQLAlchemy AsyncSession, asyncpg")
"""Without `--full`, the other ways of using SQLAlchemy run only in `DRIVER_TESTS`."""
DRIVER_TESTS = tuple(f"stores/transactions/test_{name}.py" for name in ("connections", "discarded", "drivers"))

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
    *("lasting_keys", "many_queues", "queries", "search", "stats", "transfer", "transfer_lock", "workflow_transfer"),
)
"""The contract's modules that the quick tier runs only on SQLite."""
CONTRACT_SLOW_ON_POSTGRES = (
    *("current_outcomes", "dependencies", "dependency_ends", "deploys", "expiry"),
    *("pausing", "pruning", "repeats", "restarts", "schedules"),
)
"""The contract's modules that the quick tier runs on SQLite, whose SQL Postgres mostly shares, and on Redis."""
CONTRACT_GUARDS = {
    "postgres": (
        "test_a_history_swap_that_expects_another_version_changes_nothing",
        "test_producers_that_race_a_job_s_end_add_one_job_for_a_lasting_key",
        "test_claims_from_many_queues_are_in_order",
        "test_each_state_has_its_own_age_and_those_without_one_stay",
        "test_outcome_is_kept_until_the_last_follower_is_gone",
        "test_the_id_of_a_different_job_is_refused",
    ),
    "redis": (
        "test_a_claim_does_what_the_table_says",
        "test_a_failure_keeps_any_text",
        "test_a_held_job_is_queued_and_held_again_while_there_is_no_room",
        "test_a_history_swap_that_expects_another_version_changes_nothing",
        "test_a_lasting_key_counts_from_the_first_insert",
        "test_all_of_a_load_arrive_or_none",
        "test_calls_during_the_run_give_one_more_run",
        "test_every_move_does_what_the_table_says",
        "test_imported_jobs_go_on_waiting",
        "test_keys_hold_where_they_arrived",
        "test_only_a_job_that_did_not_succeed_gets_other_arguments",
        "test_only_jobs_in_the_states_asked_for_are_edited",
        "test_the_id_of_a_different_job_is_refused",
        "test_the_same_move_changes_its_seal_and_another_does_not",
        "test_what_is_there_stays_and_is_not_counted",
    ),
}
"""Tests of those modules that stay quick on a server: no other quick test notices when a guard of that store is removed."""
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
    long = _is_long(path) and path.endswith(".py")
    return path.startswith(BROWSER_TESTS) or (long and "mark.smoke" not in collection_path.read_text("utf-8")) or None


@pytest.hookimpl(tryfirst=True)  # before `-m` deselects
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    for item in items:
        path = _relative(item.path)
        if path.startswith(STORE_TESTS + ALL_STORES):
            module = item.function.__module__.rpartition(".")[2] if path in CONTRACT else None
            quick = path.startswith(STORE_TESTS) and module not in CONTRACT_ON_SQLITE
            quick &= not (module in CONTRACT_SLOW_ON_POSTGRES and "postgres" in _words(item))
            quick |= path == CONTRACT[0] and any(item.originalname in CONTRACT_GUARDS.get(word, ()) for word in _words(item))
            item.add_marker(pytest.mark.all_stores(quick=quick, memory=module in CONTRACT_IN_MEMORY))
        if _is_repetition(item, path) or _is_variant(item, path):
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


def _is_variant(item: pytest.Item, path: str) -> bool:
    """Return whether `FEWER_CASES` or `MAIN_SQLALCHEMY` leaves the case out."""
    if not hasattr(item, "callspec"):
        return False
    if pattern := FEWER_CASES.get(f"{path}::{item.originalname}"):
        return not re.search(pattern, item.callspec.id)
    if not path.startswith("stores/transactions/") or path in DRIVER_TESTS:
        return False
    return "SQLAlchemy" in item.callspec.id and not any(name in item.callspec.id for name in MAIN_SQLALCHEMY)


def _is_slow(item: pytest.Item, path: str) -> bool:
    words, fixtures = _words(item), getattr(item, "fixturenames", ())
    on_server = words & {"postgres", "redis"} and "request" in fixtures
    return bool(
        item.get_closest_marker("full")
        or ((_is_long(path) or path.startswith(BROWSER_TESTS)) and not item.get_closest_marker("smoke"))
        or (on_server and not _asks_for(item, "quick"))
        or any(word in VERSIONS and word != NEWEST for word in words)
        or FETCHING_FIXTURES.intersection(fixtures)
    )


def _is_long(path: str) -> bool:
    return path.startswith(PROCESS_TESTS + LONG_TESTS) and path not in MAIN_PATHS


def _asks_for(item: pytest.Item, option: str) -> bool:
    return any(marker.kwargs.get(option) for marker in item.iter_markers("all_stores"))


def _words(item: pytest.Item) -> set[str]:
    """Return the strings among the case's parameters, such as kinds of store and versions of Redis."""
    values = item.callspec.params.values() if hasattr(item, "callspec") else ()
    return {value for value in values if isinstance(value, str)}


def _relative(path: Path) -> str:
    return path.as_posix().removeprefix(f"{TESTS.as_posix()}/")
