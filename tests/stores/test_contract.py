"""Every store keeps the contract. The fixture `store` brings them one by one."""

import pytest

from rota.testing.contract import StoreContract

QUICK_ON_POSTGRES = (
    *("batches", "channels", "claims", "fences", "guards", "inserts", "keys.unique", "leases", "lifetime", "logs"),
    *("limits.claims", "limits.handover", "limits.key_sizes", "limits.permits", "limits.quotas", "limits.turns"),
    *("messages.envelopes", "messages.inbox", "messages.signals", "outcomes", "plain_claims", "starts", "steps.saving"),
    *("transactional", "wakeups"),
    "test_a_history_swap_that_expects_another_version_changes_nothing",
    "test_an_attempt_is_either_finished_or_lost",
    "test_claims_at_once_let_in_no_more_than_may_run",
    "test_claims_from_many_queues_are_in_order",
    "test_each_state_has_its_own_age_and_those_without_one_stay",
    "test_outcome_is_kept_until_the_last_follower_is_gone",
    "test_producers_that_race_a_job_s_end_add_one_job_for_a_lasting_key",
    "test_sequence_goes_on_however_a_job_finishes",
    "test_the_id_of_a_different_job_is_refused",
)
"""The modules and tests whose first case is quick on Postgres, which costs four times as much as SQLite and shares most SQL."""
ALL_CASES = ("fences", "test_claim_passes_over_jobs_in_other_states", "test_outcome_is_kept_until_the_last_follower_is_gone")
"""Those of them in which each case checks another condition of a query."""
FIRST_CASE = ("extremes", "races", "test_any_text_arrives", "test_all_goes_on_once_a_seal_is_lifted")
"""On SQLite and Redis the contract is quick, except for the further cases of these."""
SLOW = (
    "test_a_large_turn_goes_both_ways",
    "test_a_megabyte_of_arguments_result_and_trace_is_kept",
    "test_batches_of_thousands_go_through_every_operation",
    "test_jobs_that_need_rooms_in_opposite_orders_do_not_block_each_other",
    "test_thousands_arrive_at_once",
    "test_thousands_of_held_jobs_of_a_key_delay_no_other_keys_job",
)
IN_MEMORY = ("lifetime", "races", "limits.races", "wakeups")
"""The contract's modules in which `memory://` differs from a SQLite file."""

_first_cases: dict[tuple[str, str], str] = {}


def case_marks(item: pytest.Function) -> list[pytest.MarkDecorator]:
    """The contract ships with Rota, and so cannot carry the markers of this project's tiers."""
    names = {item.function.__module__.removeprefix("rota.testing.contract."), item.originalname}
    store = item.callspec.params["store_url"] if hasattr(item, "callspec") else "sqlite"
    is_first = _first_cases.setdefault((item.originalname, store), item.name) == item.name
    if store == "postgres":
        is_quick = not names.isdisjoint(QUICK_ON_POSTGRES if is_first else ALL_CASES)
    elif store == "memory":
        is_quick = names.isdisjoint(("races", "limits.races"))
    else:
        is_quick = is_first or names.isdisjoint(FIRST_CASE)
    stores = pytest.mark.all_stores(quick=True, memory=not names.isdisjoint(IN_MEMORY))
    return [stores] if is_quick and names.isdisjoint(SLOW) else [stores, pytest.mark.slow]


class TestStores(StoreContract):
    pass
