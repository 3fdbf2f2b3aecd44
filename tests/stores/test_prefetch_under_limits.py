"""A claim under limits prefetches plain jobs, whatever it reserves or holds on the way."""

from __future__ import annotations

from rota.model import ClaimRequest
from rota.stores.base import Store
from rota.testing.contract.helpers import NOW, ids, put
from rota.testing.contract.limits.helpers import ONE, TWO, job, join_worker, mail


def test_plain_jobs_are_prefetched_behind_jobs_that_reserve_start_times(store: Store) -> None:
    paced, plain = put(store, job(), job(), job()), put(store, *(job("other") for _ in range(3)), now=NOW + 1)
    request = ClaimRequest(join_worker(store), ("default",), 4, slots=1, starts=3, held_per_job=3)
    found = store.admit(request, mail(rate="10/s"), NOW + 1)
    assert (ids(found.claimed), found.held) == ([each.id for each in (*paced[:2], *plain[:2])], 1)


def test_plain_jobs_are_prefetched_past_the_jobs_of_a_full_limit(store: Store) -> None:
    first, _, plain = put(store, job(), job(), job("other"))
    found = store.admit(ClaimRequest(join_worker(store), ("default",), 4, slots=1, held_per_job=3), ONE, NOW)
    assert (ids(found.claimed), found.held) == ([first.id, plain.id], 1)


def test_no_plain_job_is_prefetched_past_a_job_that_only_lacks_a_slot(store: Store) -> None:
    first, _, _ = put(store, job(), job(), job("other"))
    found = store.admit(ClaimRequest(join_worker(store), ("default",), 4, slots=1, held_per_job=3), TWO, NOW)
    assert (ids(found.claimed), found.held) == ([first.id], 0)


def test_a_job_reserves_its_start_time_behind_plain_jobs_that_fill_the_slots(store: Store) -> None:
    jobs = put(store, job("other"), job("other"), job(), job())
    request = ClaimRequest(join_worker(store), ("default",), 4, slots=1, starts=1, held_per_job=3)
    assert ids(store.admit(request, mail(rate="100/s"), NOW).claimed) == [each.id for each in jobs[:3]]
