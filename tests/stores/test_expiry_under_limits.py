"""A job that would expire before it starts takes no start time and no permit. It stays held until its expiry cancels it."""

from __future__ import annotations

import pytest

from rota import Limit
from rota._utils.clock import SECOND, Micros
from rota.model import AdmissionResult, ClaimRequest, Completion, Handover, Rotation, State, Succeeded
from rota.stores.base import Store
from rota.testing.contract.channel_helpers import next_result, open_channel
from rota.testing.contract.helpers import NOW, ids, put, row
from rota.testing.contract.limits.helpers import MAIL, ONE, admit, admit_all, job, join_worker, mail, succeed
from rota.testing.limit_cases import DeclaredLimits

MS: Micros = SECOND // 1000
SLOW = mail(rate="1/s")


def reserve(store: Store, worker: str, ms: int, limits: DeclaredLimits = SLOW, **fields) -> AdmissionResult:
    return store.admit(ClaimRequest(worker, ("default",), limit=8, slots=8, starts=8, **fields), limits, NOW + ms * MS)


@pytest.mark.parametrize("by_key", [False, True])
def test_a_recheck_passes_over_held_jobs_that_are_about_to_expire(store: Store, by_key: bool) -> None:
    worker = join_worker(store)
    rotation = Rotation(by_key=True) if by_key else None
    first = job(fair="a")
    stale = [job(fair="ab"[n % 2], expires=(990 if n % 3 else 1020) * MS) for n in range(9)]
    fresh = job(fair="a")
    put(store, first, *stale, fresh)
    assert ids(reserve(store, worker, 0, rotation=rotation).claimed) == [first.id]
    reserve(store, worker, 0, rotation=rotation)  # holds the rest
    found = reserve(store, worker, 950, rotation=rotation)
    assert (ids(found.claimed), found.held) == ([fresh.id], 0)
    assert store.promote(500, NOW + 1020 * MS).expired == len(stale)
    assert row(store, stale[0].id).expired


def test_a_recheck_passes_over_expiring_held_jobs_for_a_worker_that_skips_a_task(store: Store) -> None:
    worker = join_worker(store)
    skips = {"default": ("other",)}
    *_, fresh = put(store, job(), job(expires=990 * MS), job())
    reserve(store, worker, 0, skip_tasks=skips)
    found = reserve(store, worker, 950, skip_tasks=skips)
    assert (ids(found.claimed), found.held) == ([fresh.id], 0)


def test_a_queued_job_reserves_no_start_time_after_its_expiry(store: Store) -> None:
    worker = join_worker(store)
    put(store, job())
    reserve(store, worker, 0)
    stale, fresh = put(store, job(expires=SECOND), job(expires=SECOND + 1))
    found = reserve(store, worker, 950)
    assert [(each.id, each.expires_in) for each in found.claimed] == [(fresh.id, 50 * MS + 1)]
    assert row(store, stale.id).state is State.HELD


def test_expired_jobs_do_not_use_the_burst_of_their_key(store: Store) -> None:
    worker = join_worker(store)
    limits = mail(rate=Limit("1/m", burst=2, key=lambda customer: customer))
    jobs = put(store, *(job(arguments={"customer": 7}, expires=expires) for expires in (SECOND, SECOND, None, None)))
    assert ids(reserve(store, worker, 1000, limits).claimed) == [each.id for each in jobs[2:]]


def test_an_expired_job_takes_no_permit(store: Store) -> None:
    worker = join_worker(store)
    _, fresh = put(store, job(expires=SECOND), job(expires=SECOND + 1))
    assert ids(admit(store, worker, ONE, now=NOW + SECOND).claimed) == [fresh.id]


def hand_over_before_expiry(store: Store, worker: str) -> list[str]:
    """Admit the first job, and return the jobs that take over its permit 990 ms later."""
    [running] = admit_all(store, worker, ONE)
    request = ClaimRequest(worker, ("default",), 1, handover=Handover((MAIL,), {MAIL: (1, ("mail",))}), skip_paused=True)
    with open_channel(store) as channel:
        channel.post(
            worker, [Completion(running.id, running.claim, Succeeded(), permits=((MAIL, ""),))], request, NOW + 990 * MS
        )
        return ids(next_result(channel).claimed)


def test_a_handover_passes_over_held_jobs_that_are_about_to_expire(store: Store) -> None:
    *_, fresh = put(store, job(), *(job(expires=SECOND) for _ in range(5)), job(expires=1020 * MS))
    assert hand_over_before_expiry(store, join_worker(store)) == [fresh.id]


def test_a_limit_still_admits_jobs_after_a_handover_that_passed_over_every_job(store: Store) -> None:
    worker = join_worker(store)
    now = NOW + 990 * MS
    put(store, job(), job(expires=SECOND))
    assert hand_over_before_expiry(store, worker) == []
    _, third = put(store, job(), job(), now=now)
    [running] = admit_all(store, worker, ONE, now)
    succeed(store, worker, running, now=now)
    assert ids(admit_all(store, worker, ONE, now)) == [third.id]
