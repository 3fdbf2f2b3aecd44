"""Every store keeps the contract. The fixture `store` brings them one by one."""

import pytest

from rota.testing.contract import StoreContract

ON_SQLITE = (
    *("changes", "context", "debounce", "edits", "extremes", "history", "id_collisions", "limit_table"),
    *("lasting_keys", "many_queues", "queries", "search", "stats", "transfer", "transfer_lock", "workflow_transfer"),
)
"""The contract's modules that the quick tier runs only on SQLite."""
SLOW_ON_POSTGRES = (
    *("current_outcomes", "dependencies", "dependency_ends", "deploys", "expiry"),
    *("pausing", "pruning", "repeats", "restarts", "schedules"),
)
"""The contract's modules that the quick tier runs on SQLite, whose SQL Postgres mostly shares, and on Redis."""
GUARDS = {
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
IN_MEMORY = ("lifetime", "races", "limit_races", "wakeups")
"""The contract's modules in which `memory://` differs from a SQLite file."""


def case_marks(item: pytest.Function, words: set[str]) -> list[pytest.MarkDecorator]:
    """The contract ships with Rota, and so cannot carry the markers of this project's tiers."""
    module = item.function.__module__.rpartition(".")[2]
    is_slow = module in ON_SQLITE or (module in SLOW_ON_POSTGRES and "postgres" in words)
    is_guard = any(item.originalname in GUARDS.get(word, ()) for word in words)
    return [pytest.mark.all_stores(quick=is_guard or not is_slow, memory=module in IN_MEMORY)]


class TestStores(StoreContract):
    pass
