"""Tests of concurrent claims under limits: no limit is exceeded, and no job is held needlessly."""

from __future__ import annotations

from collections.abc import Callable
from itertools import pairwise
from threading import Lock

from rota.model import Completion, Filter, State, Succeeded, Transition
from rota.rules.limits import Limit
from rota.rules.limits.partitions import Partition
from rota.rules.limits.sizes import Concurrency
from rota.stores.base import Store
from rota.testing.contract.helpers import NOW, ids, needs, put
from rota.testing.contract.limits.helpers import admit, admit_all, completion_of, job, join_worker, mail
from rota.testing.contract.races import concurrently
from rota.testing.limit_cases import DeclaredLimits

ROUNDS = 10


@needs("limits")
class LimitRaces:
    def test_concurrent_claims_do_not_exceed_a_concurrency_limit(self, store: Store) -> None:
        limits = mail(concurrency=3)
        for number in range(ROUNDS):
            queue = f"q{number}"
            put(store, *(job(queue=queue) for _ in range(20)))

            def take(clone: Store, queue: str = queue) -> list[str]:
                return ids(admit(clone, join_worker(clone), limits, slots=4, queues=(queue,)).claimed)

            taken = [id for each in concurrently(store, [take] * 4) for id in each]
            assert len(taken) == len(set(taken)) == 3
            held = store.find(Filter(states=(State.HELD,)), 100_000)
            for worker in store.workers():
                store.leave(worker.id, now=NOW)
            store.change(Transition.DELETE, [*taken, *ids(held)], now=NOW)
            rest = store.find(Filter(queue=queue), 100)
            store.change(Transition.DELETE, ids(rest), now=NOW)

    def test_concurrent_workers_stay_within_the_limits_and_leave_no_job_held(self, store: Store) -> None:
        limits = DeclaredLimits(
            {
                "mail": {"concurrency": [Limit(2, key=lambda tenant: tenant, name="tenant"), 3]},
                "post": {"concurrency": Limit(1, name="post")},
            }
        )
        put(store, *(job(arguments={"tenant": number % 3}) for number in range(90)), *(job("post") for _ in range(30)))
        running: dict[Partition, int] = {}
        most: dict[Partition, int] = {}
        lock = Lock()

        def count(partitions: tuple[Partition, ...], by: int) -> None:
            with lock:
                for partition in partitions:
                    running[partition] = running.get(partition, 0) + by
                    most[partition] = max(most.get(partition, 0), running[partition])

        def work(clone: Store) -> int:
            worker = join_worker(clone)
            done = 0
            idle = 0
            while idle < 200:
                found = admit(clone, worker, limits, slots=2)
                idle = 0 if found.claimed else idle + 1
                for claimed in found.claimed:
                    count(limits.instances(claimed.id, claimed.task, claimed.args), 1)
                for claimed in found.claimed:
                    count(limits.instances(claimed.id, claimed.task, claimed.args), -1)
                    assert clone.finish(worker, [completion_of(claimed)], now=NOW).counted == {claimed.id}
                    done += 1
                if not any(each.state in (State.QUEUED, State.HELD) for each in clone.find(Filter(states=_WAITING), 1)):
                    break
            return done

        assert sum(concurrently(store, [work] * 4)) == 120
        sizes = {"tenant": 2, "concurrency of mail": 3, "post": 1}
        assert all(reached <= sizes[partition.limit] for partition, reached in most.items())
        assert [(each.running, each.held) for each in store.partitions() if each.running or each.held] == []

    def test_concurrent_starts_under_a_rate_are_an_interval_apart_by_the_stores_clock(self, store: Store) -> None:
        limits = mail(rate="200/s")
        jobs = [job() for _ in range(40)]
        store.insert(jobs)

        def work(clone: Store) -> int:
            worker = join_worker(clone, now=None)
            done = 0
            for _ in range(100_000):
                found = admit(clone, worker, limits, slots=2, now=None)
                for claimed in found.claimed:
                    clone.finish(worker, [Completion(claimed.id, claimed.claim, Succeeded())])
                    done += 1
                if not clone.find(Filter(states=_WAITING), 1):
                    break
            return done

        assert sum(concurrently(store, [work] * 3)) == 40
        starts = sorted(each.claimed_at or 0 for each in store.get([each.id for each in jobs]))
        assert min(later - earlier for earlier, later in pairwise(starts)) >= 5_000

    def test_jobs_that_need_partitions_in_opposite_orders_do_not_block_each_other(self, store: Store) -> None:
        def of(*names: str) -> dict[str, list[Limit]]:
            return {"concurrency": [Limit(2, name=name) for name in names]}

        limits = DeclaredLimits({"mail": of("a", "b"), "post": of("b", "a"), "other": of("b", "c"), "more": of("c", "a")})
        tasks = ("mail", "post", "other", "more")
        put(store, *(job(tasks[number % 4]) for number in range(120)))

        def work(clone: Store) -> int:
            worker = join_worker(clone, *tasks)
            done = 0
            while clone.find(Filter(states=_WAITING), 1):
                found = admit(clone, worker, limits, slots=3)
                completions = [completion_of(each) for each in found.claimed]
                done += len(clone.finish(worker, completions, now=NOW).counted)
            return done

        assert sum(concurrently(store, [work] * 4)) == 120

    def test_concurrent_changes_and_claims_leave_no_job_held_needlessly(self, store: Store) -> None:
        limits = mail(concurrency=2)
        jobs = [job() for _ in range(80)]
        put(store, *jobs)
        order = [each.id for each in jobs]

        def change(clone: Store) -> None:
            for number in range(0, 80, 2):
                clone.change((Transition.CANCEL, Transition.RETRY)[number % 4 == 0], order[number : number + 3], now=NOW)

        def work(clone: Store) -> None:
            worker = join_worker(clone)
            for _ in range(30):
                found = admit(clone, worker, limits, slots=2)
                completions = [completion_of(each) for each in found.claimed]
                clone.finish(worker, completions, now=NOW)

        def size(clone: Store) -> None:
            for number in range(10):
                clone.set_limit("concurrency of mail", Concurrency(1 + number % 3), now=NOW)

        actions: list[Callable[[Store], None]] = [change, work, work, size]
        concurrently(store, actions)
        store.set_limit("concurrency of mail", None, now=NOW)
        worker = join_worker(store)
        while claims := admit_all(store, worker, limits):
            assert len(claims) <= 2
            store.finish(worker, [completion_of(each) for each in claims], now=NOW)
        assert store.find(Filter(states=_WAITING), 1) == []


_WAITING = (State.QUEUED, State.HELD)
