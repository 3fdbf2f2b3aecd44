"""Contract tests of the optional claim of plain jobs by a worker that has limits or takes turns."""

from __future__ import annotations

from collections.abc import Sequence

import pytest

from rota._utils.clock import SECOND, Micros
from rota.model import ClaimRequest, Completion, FinishResult, PlainOnly
from rota.stores.base import Store
from rota.testing.contract.channel_helpers import next_result, open_channel
from rota.testing.contract.helpers import NOW, having, ids, put
from rota.testing.contract.limits.helpers import MAIL, ONE, RATE, admit_all, completion_of, job, join_worker, mail


def _claim(
    store: Store, worker: str, limit: int, completions: Sequence[Completion] = (), now: Micros = NOW, queues: int = 1
) -> FinishResult:
    names = ("default", *(f"empty{number}" for number in range(1, queues)))
    with open_channel(store) as channel:
        if not getattr(channel, "claims_plain", False):
            pytest.skip("the store's channel does not claim plain jobs under limits")
        channel.post(
            worker,
            completions,
            ClaimRequest(worker, names, limit, plain_only=PlainOnly((MAIL, RATE), tasks=("mail",), by_key=True)),
            now,
        )
        return next_result(channel)


class PlainClaims:
    """A claim with `plain_only` takes what `admit` would, or reports that it needs `admit`."""

    @pytest.mark.parametrize("queues", [1, 100])
    def test_plain_jobs_never_overtake_a_limited_one(self, store: Store, queues: int) -> None:
        worker = join_worker(store)
        first = job("other", priority=2)
        put(store, job("other"), job("mail", priority=1), first)
        found = _claim(store, worker, 1, queues=queues)
        assert (ids(found.claimed), found.needs_admit) == ([first.id], False)
        found = _claim(store, worker, 5, queues=queues)
        assert (found.claimed, found.needs_admit) == ([], True)

    def test_plain_jobs_never_take_the_turn_of_a_key_behind_them(self, store: Store) -> None:
        worker = join_worker(store)
        first = job("other", priority=1)
        put(store, first, job("other"), job("other"), job("other", fair="a"))
        assert ids(_claim(store, worker, 1).claimed) == [first.id]
        found = _claim(store, worker, 1)
        assert (found.claimed, found.needs_admit) == ([], True)

    def test_plain_jobs_never_overtake_a_held_one_whose_permit_the_request_frees(self, store: Store) -> None:
        having(store, "limits")
        worker = join_worker(store)
        put(store, job(), job())
        [running] = admit_all(store, worker, ONE)
        put(store, job("other"), job("other"))
        assert len(_claim(store, worker, 1).claimed) == 1
        found = _claim(store, worker, 1, [completion_of(running)])
        assert (found.counted, found.claimed, found.needs_admit) == (frozenset([running.id]), [], True)

    def test_an_empty_plain_claim_reports_when_a_rate_admits_a_held_job(self, store: Store) -> None:
        having(store, "limits")
        worker = join_worker(store)
        put(store, job(), job())
        admit_all(store, worker, mail(rate="1/s"))
        found = _claim(store, worker, 1)
        assert (found.needs_admit, found.next_in) == (False, SECOND)
        assert _claim(store, worker, 1, now=NOW + SECOND).needs_admit
