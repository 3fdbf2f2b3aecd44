"""Tests of concurrent operations from threads and processes. Each has its own clone of the store, and all start together."""

from __future__ import annotations

import os
import warnings
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from threading import Barrier
from typing import TypeVar

import pytest

from rota._utils.clock import SECOND
from rota.model import Claimed, Completion, Edit, NewJob, State, Succeeded, Transition
from rota.stores.base import Store
from rota.testing.contract.helpers import (
    LEASE,
    NOW,
    OUTCOMES,
    claim,
    claim_request,
    everything,
    finish,
    ids,
    join,
    new,
    put,
    row,
)

T = TypeVar("T")

ROUNDS = 10
EXPIRY = NOW + LEASE


class Races:
    def test_threads_that_claim_at_once_never_get_the_same_job(self, store: Store) -> None:
        put(store, *(new(queue=f"q{n % 3}") for n in range(400)))

        def drain(clone: Store) -> list[str]:
            worker = join(clone)
            taken = []
            while claims := claim(clone, worker, 7, ("q0", "q1", "q2")):
                taken += ids(claims)
            return taken

        taken = [id for each in concurrently(store, [drain] * 4) for id in each]
        assert len(taken) == len(set(taken)) == 400

    def test_threads_that_finish_and_claim_at_once_do_every_job_once(self, store: Store) -> None:
        put(store, *(new(priority=n % 3) for n in range(400)))

        def work(clone: Store) -> list[str]:
            worker = join(clone)
            done = []
            claims = claim(clone, worker, 5)
            while claims:
                result = clone.finish(
                    worker, [Completion(each.id, each.claim, Succeeded()) for each in claims], claim_request(worker, 5), now=NOW
                )
                assert result.counted == set(ids(claims))
                done += ids(claims)
                claims = result.claimed
            return done

        done = [id for each in concurrently(store, [work] * 4) for id in each]
        assert len(done) == len(set(done)) == 400
        assert {(each.state, each.claim) for each in everything(store)} == {(State.SUCCEEDED, 1)}

    def test_threads_that_insert_one_key_at_once_make_one_job(self, store: Store) -> None:
        for number in range(ROUNDS):

            def insert(clone: Store, key: str = f"k{number}") -> tuple[str, bool]:
                (reply,) = put(clone, new(key=key))
                return reply.id, reply.existed

            results = concurrently(store, [insert] * 4)
            assert len({id for id, _ in results}) == 1
            assert sorted(existed for _, existed in results) == [False, True, True, True]

    def test_threads_that_insert_keys_in_opposite_orders_do_not_block_each_other(self, store: Store) -> None:
        for number in range(ROUNDS):
            keys = [f"{number}.{key}" for key in range(20)]

            def there(clone: Store, keys: Sequence[str] = keys) -> list[str]:
                return ids(put(clone, *(new(key=key) for key in keys)))

            def back(clone: Store, keys: Sequence[str] = keys) -> list[str]:
                return ids(put(clone, *(new(key=key) for key in reversed(keys))))[::-1]

            first, *others = concurrently(store, [there, back, there, back])
            assert all(other == first for other in others)

    def test_threads_that_send_the_same_insert_at_once_make_one_job(self, store: Store) -> None:
        for _ in range(ROUNDS):
            jobs = [new(), new(key="k"), new()]

            def send(clone: Store, jobs: Sequence[NewJob] = jobs) -> list[str]:
                return ids(put(clone, *jobs))

            concurrently(store, [send] * 3)
            assert sorted(each.id for each in store.get([job.id for job in jobs])) == [job.id for job in jobs]
            store.change(Transition.DELETE, [job.id for job in jobs], now=NOW)

    def test_an_attempt_is_either_finished_or_lost(self, store: Store) -> None:
        for _ in range(ROUNDS):
            worker = join(store)
            put(store, *(new() for _ in range(20)))
            claims = claim(store, worker)

            def done(clone: Store, worker: str = worker, claims: Sequence[Completion] = _succeeded(claims)) -> set[str]:
                return {id for end in claims for id in clone.finish(worker, [end], now=EXPIRY).counted}

            def rescued(clone: Store) -> set[str]:
                return {lost.id for _ in range(10) for lost in clone.rescue(3, now=EXPIRY).lost}

            finished, lost = concurrently(store, [done, rescued])
            assert finished | lost == set(ids(claims))
            assert not finished & lost
            assert {each.id for each in store.get(ids(claims)) if each.state is State.SUCCEEDED} == finished
            store.change(Transition.DELETE, ids(claims), now=NOW)

    def test_a_concurrent_claim_and_edit_never_both_take_a_job(self, store: Store) -> None:
        for _ in range(ROUNDS):
            jobs = [new() for _ in range(40)]
            put(store, *jobs)

            def moved(clone: Store, jobs: Sequence[NewJob] = jobs) -> set[str]:
                steps = [jobs[at : at + 4] for at in range(0, len(jobs), 4)]
                changed = [
                    each for step in steps for each in clone.edit(Edit(queue="other"), [job.id for job in step], now=NOW)
                ]
                return {each.id for each in changed if each.before is State.QUEUED}

            def taken(clone: Store) -> set[str]:
                worker = join(clone)
                return {id for _ in range(10) for id in ids(claim(clone, worker, 4))}

            edited, claimed = concurrently(store, [moved, taken])
            assert not edited & claimed
            rows = {each.id: each for each in store.get([job.id for job in jobs])}
            assert {id for id, each in rows.items() if each.queue == "other"} == edited
            assert {id for id, each in rows.items() if each.state is State.RUNNING} == claimed
            store.change(Transition.DELETE, list(edited), now=NOW)
            for worker in store.workers():
                store.leave(worker.id, now=NOW)
            store.change(Transition.DELETE, [job.id for job in jobs], now=NOW)

    def test_concurrent_rescues_take_each_lost_job_once(self, store: Store) -> None:
        for _ in range(ROUNDS):
            worker = join(store)
            put(store, *(new(max_attempts=1) for _ in range(10)))
            claims = claim(store, worker)
            rescued = concurrently(store, [lambda clone: [lost.id for lost in clone.rescue(10, now=EXPIRY).lost]] * 3)
            taken = [id for each in rescued for id in each]
            assert len(taken) == len(set(taken))
            taken += [lost.id for lost in store.rescue(10, now=EXPIRY).lost]
            assert sorted(taken) == sorted(ids(claims))
            assert all(len(store.attempts(id)) == 1 for id in taken)

    def test_concurrent_promotions_promote_each_job_once(self, store: Store) -> None:
        for _ in range(ROUNDS):
            jobs = [new(delay=SECOND) for _ in range(20)]
            put(store, *jobs)
            promoted = concurrently(store, [lambda clone: sum(clone.promote(7, now=NOW + SECOND).count for _ in range(4))] * 3)
            assert sum(promoted) == 20
            store.change(Transition.DELETE, [job.id for job in jobs], now=NOW)

    def test_a_concurrent_cancel_and_claim_leave_each_job_cancelled_or_running_with_a_cancellation_request(
        self, store: Store
    ) -> None:
        for _ in range(ROUNDS):
            worker = join(store)
            jobs = [new() for _ in range(20)]
            put(store, *jobs)

            def cancel(clone: Store, jobs: Sequence[str] = tuple(job.id for job in jobs)) -> set[str]:
                return {
                    each.id
                    for id in jobs
                    for each in clone.change(Transition.CANCEL, [id], now=NOW)
                    if each.after == "cancelled"
                }

            def take(clone: Store, worker: str = worker) -> set[str]:
                return {each.id for _ in range(10) for each in claim(clone, worker, 3)}

            cancelled, claimed = concurrently(store, [cancel, take])
            assert not cancelled & claimed
            rows = store.get([job.id for job in jobs])
            assert {each.id for each in rows if each.state is State.CANCELLED} == cancelled
            running = {each.id for each in rows if each.state is State.RUNNING}
            assert running == claimed
            assert all(each.cancelling for each in rows if each.id in running)

    @pytest.mark.parametrize("outcome", ["again", "snoozed", "released"])
    def test_a_concurrent_cancel_and_requeue_leave_every_job_cancelled(self, store: Store, outcome: str) -> None:
        for _ in range(2 * ROUNDS):
            worker = join(store)
            put(store, *(new() for _ in range(5)))
            claims = claim(store, worker, 5)

            def cancel(clone: Store, order: Sequence[str] = tuple(ids(claims))) -> int:
                return sum(len(clone.change(Transition.CANCEL, [id], now=NOW)) for id in order)

            def release(clone: Store, worker: str = worker, claims: Sequence[Claimed] = tuple(claims)) -> int:
                return sum(finish(clone, worker, claimed, OUTCOMES[outcome]) for claimed in claims)

            both: list[Callable[[Store], int]] = [cancel, release]
            _, counted = concurrently(store, both)
            assert counted == len(claims)
            assert {each.state for each in store.get(ids(claims))} == {State.CANCELLED}

    def test_changes_in_opposite_orders_do_not_block_each_other(self, store: Store) -> None:
        jobs = [new(key=f"k{n}", delay=n % 2) for n in range(60)]
        put(store, *jobs)
        order = [job.id for job in jobs]

        def cancel(clone: Store) -> None:
            for _ in range(ROUNDS):
                clone.change(Transition.CANCEL, order, now=NOW)

        def retry(clone: Store) -> None:
            for _ in range(ROUNDS):
                clone.change(Transition.RETRY, order[::-1], now=NOW)

        def work(clone: Store) -> None:
            worker = join(clone)
            for _ in range(ROUNDS):
                claims = claim(clone, worker, 20)
                clone.heartbeat(worker, [], now=NOW)
                clone.finish(worker, _succeeded(claims)[::-1], claim_request(worker, 0), now=NOW)

        def tidy(clone: Store) -> None:
            for _ in range(ROUNDS):
                clone.promote(100, now=NOW + SECOND)
                clone.rescue(100, now=NOW)
                put(clone, *(new(key=f"k{n}") for n in range(0, 60, 7)))

        concurrently(store, [cancel, retry, work, work, tidy])
        rows = everything(store)
        assert {job.id for job in jobs} <= {each.id for each in rows}
        unfinished = [each.key for each in rows if not each.state.final]
        assert len(unfinished) == len(set(unfinished))

    def test_two_workers_of_one_retried_job_never_run_it_at_once(self, store: Store) -> None:
        (job,) = put(store, new(max_attempts=1000))

        def work(clone: Store) -> int:
            worker = join(clone)
            done = 0
            for _ in range(5 * ROUNDS):
                for claimed in claim(clone, worker, 1):
                    held = row(clone, job.id)
                    assert (held.worker, held.claim) == (worker, claimed.claim)
                    assert finish(clone, worker, claimed, OUTCOMES["released"])
                    done += 1
            return done

        assert sum(concurrently(store, [work] * 3)) == row(store, job.id).claim

    @pytest.mark.skipif(not hasattr(os, "fork"), reason="this system has no fork")
    def test_processes_that_share_a_store_never_get_the_same_job(self, store: Store) -> None:
        put(store, *(new() for _ in range(200)))
        if not _shared_by_processes(store):
            return  # an in-memory store is private to its process

        def drain() -> list[str]:
            worker = join(store)
            taken = []
            while claims := claim(store, worker, 3):
                taken += ids(claims)
            return taken

        taken = [id for each in _in_children(drain, 3) for id in each]
        assert len(taken) == len(set(taken)) == 200


def concurrently(store: Store, actions: Sequence[Callable[[Store], T]]) -> list[T]:
    """Run each action in a thread with its own clone of the store, all starting together, and return the results."""
    barrier = Barrier(len(actions))

    def begin(action: Callable[[Store], T]) -> T:
        clone = store.clone()
        try:
            clone.open()
            barrier.wait(30)
            return action(clone)
        finally:
            clone.close()

    with ThreadPoolExecutor(len(actions), thread_name_prefix="racer") as pool:
        return list(pool.map(begin, actions))


def _in_children(action: Callable[[], list[str]], children: int) -> list[list[str]]:
    """Run the action in forked children and return their results. They start when the parent closes a shared pipe."""
    gate, hold = os.pipe()
    begun = []
    for _ in range(children):
        reply, write_end = os.pipe()
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", DeprecationWarning)  # Python 3.12+ warns if the parent has threads
            child = os.fork()
        if child == 0:
            with suppress(BaseException):  # the child must never return into pytest
                os.close(hold)
                os.read(gate, 1)
                with os.fdopen(write_end, "w") as out:
                    out.write("\n".join([*action(), "done"]))
            os._exit(0)
        os.close(write_end)
        begun.append((child, reply))
    os.close(gate)
    os.close(hold)
    results = []
    for child, reply in begun:
        with os.fdopen(reply) as reader:
            lines = reader.read().splitlines()
        os.waitpid(child, 0)
        assert lines[-1:] == ["done"], "a child failed"
        results.append(lines[:-1])
    return results


def _shared_by_processes(store: Store) -> bool:
    return not store.url.startswith("memory:")


def _succeeded(claims: Sequence[Claimed]) -> list[Completion]:
    return [Completion(each.id, each.claim, Succeeded()) for each in claims]
