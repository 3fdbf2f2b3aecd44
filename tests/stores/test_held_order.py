"""A claim does not reserve the start times that held jobs are waiting for."""

from __future__ import annotations

import pytest

from rota import Limit
from rota._utils.clock import SECOND
from rota.model import ClaimRequest, Rotation
from rota.stores.base import Store
from rota.testing.contract.helpers import NOW, ids, put
from rota.testing.contract.limits.helpers import job, join_worker, mail
from rota.testing.limit_cases import DeclaredLimits

SLOW = mail(rate="5/s")


def reserve(store: Store, worker: str, limits: DeclaredLimits, ms: int, slots: int = 8, **fields) -> list[str]:
    request = ClaimRequest(worker, ("default",), slots, slots, starts=slots, **fields)
    return ids(store.admit(request, limits, NOW + ms * SECOND // 1000).claimed)


def test_a_new_job_does_not_reserve_the_start_that_a_held_job_waits_for(store: Store) -> None:
    worker = join_worker(store)
    first, held = put(store, job(), job())
    assert reserve(store, worker, SLOW, 0) == [first.id]
    put(store, job(), now=NOW + 1)
    assert reserve(store, worker, SLOW, 110) == []
    assert reserve(store, worker, SLOW, 150) == [held.id]


def test_a_new_job_waits_for_the_held_jobs_that_a_recheck_has_left(store: Store) -> None:
    worker = join_worker(store)
    fast = mail(rate="50/s")
    jobs = [each.id for each in put(store, *(job() for _ in range(10)))]
    assert reserve(store, worker, fast, 0, slots=10) == jobs[:6]
    store.admit(
        ClaimRequest(worker, (), limit=1, slots=1, starts=1), fast, NOW + SECOND
    )  # requeues one job, for a worker with one slot
    put(store, job(), now=NOW + 1)
    assert reserve(store, worker, fast, 1000) == jobs[6:7]
    assert reserve(store, worker, fast, 1000, slots=3) == jobs[7:]


def test_new_jobs_use_the_rate_that_a_recheck_of_one_job_at_a_time_would_waste(store: Store) -> None:
    worker = join_worker(store)
    limits = mail(rate=Limit("100/s", burst=10, cost=lambda: 5))
    _, _, held, _ = put(store, *(job(fair="a") for _ in range(4)))
    store.admit(ClaimRequest(worker, ("default",), limit=8, slots=8), limits, NOW)
    [new] = put(store, job(fair="a"), now=NOW + 1)
    assert reserve(store, worker, limits, 1000, rotation=Rotation(by_key=True)) == [held.id, new.id]


def test_urgent_jobs_go_before_held_jobs(store: Store) -> None:
    worker = join_worker(store)
    bucket = mail(rate=Limit("1/s", burst=2))
    put(store, *(job() for _ in range(5)))
    reserve(store, worker, bucket, 0)
    urgent = put(store, job(priority=1), job(priority=1), now=NOW + 1)
    assert reserve(store, worker, bucket, 2000) == [each.id for each in urgent]


@pytest.mark.parametrize("obstacle", ["another queue", "skipped task"])
def test_a_held_job_that_the_worker_cannot_run_blocks_no_other_job(store: Store, obstacle: str) -> None:
    partner = {"rate": Limit("5/s", name="partner")}
    worker = join_worker(store)
    limits = DeclaredLimits({"mail": partner, "post": partner})
    queue, skip = ("other", {}) if obstacle == "another queue" else ("default", {"default": ("post",)})
    put(store, *(job("post", queue=queue) for _ in range(9)))
    assert store.admit(ClaimRequest(worker, (queue,), limit=9, slots=9, starts=9), limits, NOW).held == 8
    new = put(store, job(), job(), now=NOW + 1)
    claimed = [id for ms in (110, 150, 350) for id in reserve(store, worker, limits, ms, skip_tasks=skip)]
    assert claimed == [each.id for each in new]


@pytest.mark.slow(unless="sqlite")
def test_no_key_is_overtaken_when_more_are_due_than_one_claim_rechecks(store: Store) -> None:
    worker = join_worker(store)
    limits = mail(rate=Limit("1/s", key=lambda tenant: tenant))
    keys = 320

    def put_one_each(now: int) -> set[str]:
        return {each.id for each in put(store, *(job(arguments={"tenant": tenant}) for tenant in range(keys)), now=now)}

    put_one_each(NOW - 1)
    held = put_one_each(NOW)
    reserve(store, worker, limits, 0, slots=1000)
    put_one_each(NOW + 1)
    assert {id for _ in range(2) for id in reserve(store, worker, limits, 1000, slots=1000)} == held
