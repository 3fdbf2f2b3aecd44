"""Tests that claims from many queues keep the order of priority, due time and id."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from random import Random

import pytest

from rota.model import Claimed, ClaimRequest, NewJob
from rota.stores.base import Store
from rota.testing.contract.helpers import NOW, claim, ids, join, new, put
from rota.testing.contract.wakeups import clone_of

QUEUES = tuple(f"queue {number}" for number in range(30))
_JOBS = 300


class ManyQueues:
    @pytest.mark.parametrize("layout", ["in sequence", "in turns", "skewed", "tied"])
    @pytest.mark.parametrize("resume", [False, True])
    def test_claims_from_many_queues_are_in_order(self, store: Store, layout: str, resume: bool) -> None:
        jobs = _jobs(layout)
        put(store, *jobs, new(queue="not served", priority=9))
        worker = join(store)
        order: list[str] = []
        behind: dict[str, Claimed] = {}
        for limit in (1, 2, 7, 29, 31, 100, 3, 1000):
            claimed = store.claim(ClaimRequest(worker, (*QUEUES, "empty"), limit, behind=behind), now=NOW)
            assert len(claimed) == min(limit, _JOBS - len(order))
            order += ids(claimed)
            if resume:
                behind |= {job.queue: job for job in claimed}
        assert order == [job.id for job in sorted(jobs, key=lambda job: (-job.priority, job.run_at, job.id))]

    def test_an_unknown_worker_claims_nothing_from_many_queues(self, store: Store) -> None:
        put(store, *_jobs("in turns"))
        assert claim(store, "nobody", queues=QUEUES) == []

    def test_concurrent_claims_from_many_queues_are_full_and_disjoint(self, store: Store) -> None:
        put(store, *_jobs("in turns"))

        def claim_quarter(worker: str) -> list[str]:
            with clone_of(store) as clone:
                return [id for _ in range(15) for id in ids(claim(clone, worker, 5, QUEUES))]

        with ThreadPoolExecutor(4) as pool:
            claimed = [id for part in pool.map(claim_quarter, [join(store) for _ in range(4)]) for id in part]
        assert len(claimed) == len(set(claimed)) >= _JOBS - 20  # a claim may skip jobs that another has locked


def _jobs(layout: str) -> list[NewJob]:
    random = Random(1)
    first = NOW - _JOBS
    if layout == "in sequence":
        return [new(queue=QUEUES[n * len(QUEUES) // _JOBS], run_at=first + n) for n in range(_JOBS)]
    if layout == "in turns":
        return [new(queue=QUEUES[n % len(QUEUES)], run_at=first + n) for n in range(_JOBS)]
    if layout == "tied":
        return [new(queue=random.choice(QUEUES), run_at=first) for _ in range(_JOBS)]
    return [
        new(queue=random.choice(QUEUES[: random.choice((2, 30))]), run_at=first + random.randrange(20), priority=priority)
        for priority in random.choices((-5, -1, 0, 1, 7), (1, 2, 10, 2, 1), k=_JOBS)
    ]
