"""Tests of limit overrides while jobs wait, of rate limits over time, and of cooldowns."""

from __future__ import annotations

from rota._utils.clock import SECOND
from rota.model import Filter
from rota.rules.limits.partitions import Partition
from rota.rules.limits.sizes import Concurrency
from rota.stores.base import Store
from rota.testing.contract.helpers import LEASE, MINUTE, NOW, ids, needs, put
from rota.testing.contract.limits.helpers import (
    HELD,
    MAIL,
    NONE,
    ONE,
    RATE,
    admit,
    admit_all,
    job,
    join_worker,
    limit_row,
    mail,
    start_cooldown,
    succeed,
)


@needs("limits")
class LimitSizes:
    def test_a_size_override_applies_from_the_next_claim(self, store: Store) -> None:
        worker = join_worker(store)
        put(store, *(job() for _ in range(10)))
        assert len(admit_all(store, worker, ONE)) == 1
        store.set_limit(MAIL, Concurrency(4), now=NOW)
        assert store.overrides() == {MAIL: Concurrency(4)}
        assert len(admit_all(store, worker, ONE)) == 3
        store.set_limit(MAIL, Concurrency(2), now=NOW)
        assert admit_all(store, worker, ONE) == []
        store.set_limit(MAIL, Concurrency(6), now=NOW)
        assert len(admit_all(store, worker, ONE)) == 2
        store.set_limit(MAIL, None, now=NOW)
        assert store.overrides() == {}
        assert admit_all(store, worker, ONE) == []

    def test_a_lowered_size_holds_jobs_until_enough_running_jobs_have_ended(self, store: Store) -> None:
        worker = join_worker(store)
        put(store, *(job() for _ in range(10)))
        claims = admit_all(store, worker, mail(concurrency=4))
        assert len(claims) == 4
        for claimed in claims[:3]:
            assert admit_all(store, worker, ONE) == []
            succeed(store, worker, claimed)
        assert admit_all(store, worker, ONE) == []
        succeed(store, worker, claims[3])
        assert len(admit_all(store, worker, ONE)) == 1

    def test_a_worker_that_joins_with_a_larger_size_admits_more_jobs(self, store: Store) -> None:
        put(store, *(job() for _ in range(10)))
        assert len(admit_all(store, join_worker(store), ONE)) == 1
        assert len(admit_all(store, join_worker(store), mail(concurrency=5))) == 4

    def test_a_worker_that_joins_without_the_limit_claims_the_held_jobs(self, store: Store) -> None:
        old = join_worker(store)
        put(store, *(job() for _ in range(1_000)))
        [claimed] = admit_all(store, old, ONE)
        store.leave(old, now=NOW)
        taken = admit_all(store, join_worker(store), NONE, slots=2_000)
        assert len(taken) == 1_000
        assert len(store.find(Filter(states=HELD), 1)) == 0
        assert claimed.id in ids(taken)

    def test_a_backlog_under_a_rate_starts_one_job_per_interval(self, store: Store) -> None:
        worker = join_worker(store, lease=100 * MINUTE)
        limits = mail(rate="10/m")
        jobs = [job() for _ in range(5)]
        put(store, *jobs)
        now, starts = NOW, []
        for _ in jobs:
            found = admit(store, worker, limits, now=now)
            starts += [(each.id, now - NOW) for each in found.claimed]
            assert found.permits == {}
            assert found.next_in == 6 * SECOND
            now += found.next_in
        assert starts == [(each.id, number * 6 * SECOND) for number, each in enumerate(jobs)]

    def test_a_completion_with_a_cooldown_holds_the_jobs_of_its_partition(self, store: Store) -> None:
        worker = join_worker(store, lease=10 * LEASE)
        jobs = [job() for _ in range(3)]
        put(store, *jobs)
        [claimed] = admit_all(store, worker, ONE)
        succeed(store, worker, claimed, cooldowns=((MAIL, ""),), cooldown_for=30 * SECOND)
        assert admit_all(store, worker, ONE, now=NOW + SECOND) == []
        assert limit_row(store, MAIL).closed_until == NOW + 30 * SECOND
        found = admit(store, worker, ONE, now=NOW + SECOND)
        assert found.next_in == 29 * SECOND
        assert ids(admit_all(store, worker, ONE, now=NOW + 30 * SECOND)) == [jobs[1].id]

    def test_a_shorter_cooldown_does_not_shorten_a_longer_one(self, store: Store) -> None:
        start_cooldown(store, [Partition(RATE)], MINUTE, NOW)
        start_cooldown(store, [Partition(RATE)], SECOND, NOW)
        assert limit_row(store, RATE).closed_until == NOW + MINUTE
