"""Every store passes the contract tests. The `store` fixture supplies each store in turn."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from rota.testing.contract import StoreContract
from support.stores import kinds, ready_url
from support.tiers import is_quick_run
from support.tiny_sizes import tiny_sizes

CORE = (
    *("claims", "plain_claims", "fences", "leases", "outcomes", "keys.unique", "limits.claims", "limits.permits"),
    "test_an_attempt_is_either_finished_or_lost",
    "test_concurrent_claims_do_not_exceed_a_concurrency_limit",
)
"""The modules and tests that the quick tier runs on Postgres and Redis."""
OPERATIONS = ("transfer.jobs", "transfer.lock", "transfer.workflows", "history", "stats", "worker_requests")
"""The modules that the quick tier leaves out on SQLite too."""
CHEAP_ON_POSTGRES = (
    *("batches", "channels", "claims", "fences", "guards", "inserts", "keys.unique", "leases", "lifetime", "logs"),
    *("limits.claims", "limits.handover", "limits.key_sizes", "limits.permits", "limits.quotas", "limits.turns"),
    *("messages.envelopes", "messages.inbox", "messages.signals", "outcomes", "plain_claims", "starts", "steps.saving"),
    *("transactional", "wakeups"),
    "test_a_history_swap_that_expects_another_version_changes_nothing",
    "test_an_attempt_is_either_finished_or_lost",
    "test_concurrent_claims_do_not_exceed_a_concurrency_limit",
    "test_claims_from_many_queues_are_in_order",
    "test_each_state_has_its_own_retention_period_and_states_without_one_are_kept",
    "test_outcome_is_kept_until_the_last_follower_is_gone",
    "test_concurrent_producers_add_one_job_for_a_lasting_key_while_its_job_finishes",
    "test_sequence_continues_after_any_final_outcome",
    "test_the_id_of_a_different_job_is_refused",
)
"""The modules and tests whose first case is cheap on Postgres, which costs four times as much as SQLite and shares most SQL."""
ALL_CASES = ("fences", "test_claim_passes_over_jobs_in_other_states", "test_outcome_is_kept_until_the_last_follower_is_gone")
"""Those of them in which each case checks another condition of a query."""
FIRST_CASE = (
    "extremes",
    "races",
    "test_a_load_keeps_any_text",
    "test_every_write_works_again_once_the_transfer_lock_is_released",
)
"""On SQLite and Redis the contract is cheap, except for the further cases of these."""
SLOW = (
    "test_a_channel_carries_megabytes_of_arguments_and_results",
    "test_a_megabyte_of_arguments_result_and_trace_is_kept",
    "test_batches_of_thousands_go_through_every_operation",
    "test_jobs_that_need_partitions_in_opposite_orders_do_not_block_each_other",
    "test_one_load_adds_thousands_of_jobs",
    "test_thousands_of_held_jobs_of_a_key_delay_no_other_keys_job",
)
IN_MEMORY = ("lifetime", "races", "limits.races", "wakeups")
"""The contract's modules in which `memory://` differs from a SQLite file."""
READS = ("search", "queries", "stats")
"""The modules of which every case runs with tiny sizes. Of the other tests, the first case does."""
BOUNDED_BY_BYTES = (*READS, "inserts", "transfer.jobs", "dependencies.links", "pausing", "outcomes")
"""The modules that also run with tiny bounds on bytes."""
ONE_BATCH = (
    "test_claim_items_takes_the_oldest_due_items_of_its_group_and_queue",
    "test_a_claim_without_reservations_waits_for_the_reserved_starts",
    "test_a_dump_continues_after_any_id",
    "test_a_missed_start_is_reserved_anew_after_all_others",
    "test_an_items_wait_begins_when_its_parents_have_ended_and_does_not_make_it_expire",
    "test_jobs_that_were_requeued_in_several_queues_do_not_pass_those_held_again",
    "test_jobs_whose_waiting_keys_were_taken_by_other_jobs_do_not_block_promotion",
    "test_fairness_key_with_expensive_jobs_gets_its_turns",
    "test_pruning_deletes_more_partitions_than_its_limit_on_jobs",
    "test_override_rescales_a_debt_and_keeps_the_burst",
    "test_promotion_does_not_change_when_a_job_was_due",
    "test_a_rescue_takes_no_more_than_its_limit_and_reports_that_more_jobs_remain",
    "test_rescue_fails_a_last_attempt_only_if_it_started",
    "test_reserved_starts_follow_the_costs",
    "test_start_times_are_reserved_at_the_rate_of_the_key",
    "test_starts_are_exported_and_imported",
    "test_successive_claims_leave_no_gap_and_idle_time_earns_no_burst",
    "test_waiting_jobs_above_version_1_are_counted",
)
"""The tests that expect one call to do more than a tiny batch holds."""
LARGE = (
    *SLOW,
    *("extremes", "races", "limits.races"),
    "test_a_job_behind_many_skipped_ones_is_claimed",
    "test_a_worker_that_joins_without_the_limit_claims_the_held_jobs",
    "test_an_iterator_is_read_to_its_end_and_keeps_its_order",
    "test_fan_out_and_fan_in_beyond_one_batch",
    "test_a_dump_returns_fewer_jobs_per_page_if_they_are_large",
    "test_pruning_deletes_the_expired_keys_and_no_others",
    "test_step_with_a_thousand_children_that_is_saved_again_adds_none",
)
"""The modules and tests whose many jobs would take too long in tiny batches."""

_first_cases: dict[tuple[type, str, str], str] = {}


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Build a test's cases only for the stores on which it may run. Building all takes seconds in each process."""
    if "store_url" not in metafunc.fixturenames:
        return
    names = _names(metafunc.definition)
    stores = ["sqlite"]
    if not names.isdisjoint(IN_MEMORY) or metafunc.config.getoption("all_stores"):
        stores.append("memory")
    if _has_quick_subject(metafunc.definition, on_server=True) or not is_quick_run(metafunc.config):
        stores += ["postgres", "redis"]
    metafunc.parametrize("store_url", kinds(*stores), indirect=True)


def case_marks(item: pytest.Function) -> list[pytest.MarkDecorator] | None:
    """The contract ships with Rota, and so cannot carry the markers of this project's tiers.

    A case that is cheap with tiny sizes has its real sizes in the slow tier.
    """
    names = _names(item)
    store = item.callspec.params["store_url"] if hasattr(item, "callspec") else "sqlite"
    is_first = _first_cases.setdefault((item.cls, item.originalname, store), item.name) == item.name
    if store == "postgres":
        is_cheap = not names.isdisjoint(CHEAP_ON_POSTGRES if is_first else ALL_CASES)
    elif store == "memory":
        is_cheap = names.isdisjoint(("races", "limits.races"))
    else:
        is_cheap = is_first or names.isdisjoint(FIRST_CASE)
    runs_tiny = (is_first or not names.isdisjoint(READS)) and store != "memory" and names.isdisjoint(ONE_BATCH + LARGE)
    if item.cls is TestStores:
        is_cheap = is_cheap and not runs_tiny
    elif not runs_tiny or (item.cls is TestTinyBytes and names.isdisjoint(BOUNDED_BY_BYTES)):
        return None
    stores = pytest.mark.all_stores(quick=True, memory=not names.isdisjoint(IN_MEMORY))
    if not is_cheap or not names.isdisjoint(SLOW):
        return [stores, pytest.mark.slow if item.cls is TestStores else pytest.mark.full]
    if not _has_quick_subject(item, on_server=store in ("postgres", "redis")):
        return [stores, pytest.mark.slow]
    return [stores]


def _names(test: pytest.Function) -> set[str]:
    """Return the names by which the lists above can refer to a test: that of its module, and its own."""
    return {test.function.__module__.removeprefix("rota.testing.contract."), test.originalname}


def _has_quick_subject(test: pytest.Function, *, on_server: bool) -> bool:
    if test.config.getoption("all_subjects"):
        return True
    if on_server:
        return not _names(test).isdisjoint(CORE)
    return _names(test).isdisjoint(OPERATIONS)


@pytest.fixture
def store_url(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    with ready_url(request.param, request, tmp_path) as url:
        yield url


@pytest.fixture(scope="class")
def tiny(request: pytest.FixtureRequest) -> Iterator[None]:
    with tiny_sizes(request.cls.profile):
        yield


class TestStores(StoreContract):
    pass


@pytest.mark.usefixtures("tiny")
class TestTinyCounts(StoreContract):
    profile = "counts"


@pytest.mark.usefixtures("tiny")
class TestTinyBytes(StoreContract):
    profile = "bytes"
