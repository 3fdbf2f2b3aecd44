"""Tests that a store under a transfer lock rejects every write with an error that explains why."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from threading import Event

import pytest
from msgspec.structs import replace

from rota.errors import StoreError, StoreSealed
from rota.model import ClaimRequest, Completion, Edit, ExportedJob, Filter, State, Succeeded, TaskRow, TransferLock, Transition
from rota.rules.limits.sizes import read_size
from rota.stores.base import Store
from rota.testing.contract.channel_helpers import next_result, open_channel
from rota.testing.contract.helpers import LEASE, MINUTE, NOW, claim, having, ids, job_in, join, needs, new, put, queued, running
from rota.testing.contract.limits.helpers import admit, mail
from rota.testing.contract.races import concurrently

OUTGOING = TransferLock("a move", "sqlite:////there.db", "postgresql://here/shop", NOW, leaving=True)
INCOMING = TransferLock("a move", "sqlite:////there.db", "postgresql://here/shop", NOW, leaving=False)


def dumped(store: Store, limit: int = 1_000) -> list[ExportedJob]:
    """Export every job of the store, page by page."""
    found: list[ExportedJob] = []
    while page := store.dump(found[-1].job.id if found else None, limit):
        assert len(page) <= limit
        found += page
    return found


CHANGES: dict[str, Callable[[Store, str, str], object]] = {
    "an insert": lambda store, id, worker: put(store, new()),
    "an insert with a key": lambda store, id, worker: put(store, new(key="other")),
    "an insert of many": lambda store, id, worker: put(store, *(new() for _ in range(300))),
    "a claim": lambda store, id, worker: claim(store, worker),
    "a claim under limits": lambda store, id, worker: admit(store, worker, mail(concurrency=1)),
    "an outcome": lambda store, id, worker: store.finish(worker, [Completion(id, 1, Succeeded())], now=NOW),
    "a cancel": lambda store, id, worker: store.change(Transition.CANCEL, [id], now=NOW),
    "an edit": lambda store, id, worker: store.edit(Edit(priority=9), [_first_queued(store)], now=NOW),
    "a promotion": lambda store, id, worker: store.promote(10, now=NOW + MINUTE),
    "a join": lambda store, id, worker: join(store),
    "a heartbeat": lambda store, id, worker: store.heartbeat(worker, [], now=NOW),
    "a leave": lambda store, id, worker: store.leave(worker, now=NOW),
    "a rescue": lambda store, id, worker: store.rescue(10, now=NOW + LEASE),
    "a pruning": lambda store, id, worker: store.prune({State.SUCCEEDED: 0}, 10, now=NOW + 1),
    "a pause": lambda store, id, worker: store.pause("default", now=NOW),
    "a resume": lambda store, id, worker: store.resume("paused", now=NOW),
    "a size": lambda store, id, worker: store.set_limit("mail", read_size("3"), now=NOW),
    "a pause of a limit": lambda store, id, worker: store.pause_partitions([("mail", "")], until=None, by="", now=NOW),
    "a declaration": lambda store, id, worker: store.declare([TaskRow("t", queue="q", priority=0, max_attempts=1)]),
}
"""Every kind of write, for a store set up by `_populated`. `id` is the job that `worker` is running."""


def _first_queued(store: Store) -> str:
    return next(each.job.id for each in dumped(store) if each.job.state is State.QUEUED)


def _populated(store: Store) -> tuple[str, str]:
    """Create a worker, a pause and a job in each state. Return the ids of the running job and of the worker."""
    worker = join(store)
    for wanted in (State.CANCELLED, State.FAILED, State.SUCCEEDED):
        job_in(store, wanted, worker)
    claimed = running(store, worker)
    job_in(store, State.SCHEDULED, worker)
    queued(store)
    store.pause("paused", now=NOW)
    return claimed.id, worker


@needs("transfer")
class TransferLocks:
    def test_an_unlocked_store_has_no_transfer_lock_to_return_or_release(self, store: Store) -> None:
        assert store.transfer_lock() is None
        assert store.release_transfer_lock(OUTGOING) is False

    @pytest.mark.parametrize("what", CHANGES)
    def test_under_a_transfer_lock_every_write_raises_store_sealed_and_changes_nothing(self, store: Store, what: str) -> None:
        having(store, "limits")
        id, worker = _populated(store)
        before = (dumped(store), store.counts(), store.workers(), store.pauses(), store.overrides(), store.declarations())
        store.acquire_transfer_lock(OUTGOING)
        with pytest.raises(StoreSealed) as refused:
            CHANGES[what](store, id, worker)
        assert (str(refused.value), refused.value.for_good) == (OUTGOING.words, False)
        assert before == (
            dumped(store),
            store.counts(),
            store.workers(),
            store.pauses(),
            store.overrides(),
            store.declarations(),
        )

    @pytest.mark.parametrize("what", CHANGES)
    def test_every_write_works_again_once_the_transfer_lock_is_released(self, store: Store, what: str) -> None:
        having(store, "limits")
        id, worker = _populated(store)
        store.acquire_transfer_lock(OUTGOING)
        assert store.release_transfer_lock(OUTGOING) is True
        assert store.transfer_lock() is None
        CHANGES[what](store, id, worker)

    def test_a_transfer_lock_is_read_back_unchanged_and_appears_in_the_health_warnings(self, store: Store) -> None:
        lock = replace(OUTGOING, source="sqlite:///it's.db", target='postgresql://h/"d" %s $1 :x \\')
        store.acquire_transfer_lock(lock)
        assert store.transfer_lock() == lock
        assert lock.words in store.health().warnings
        assert "it's" not in lock.words
        with pytest.raises(StoreSealed) as refused:
            queued(store)
        assert lock.target in str(refused.value)

    def test_a_clone_and_a_channel_are_locked_too(self, store: Store) -> None:
        clone = store.clone()
        worker = join(clone)
        queued(clone)
        try:
            with open_channel(clone) as channel:
                store.acquire_transfer_lock(OUTGOING)
                assert clone.transfer_lock() == OUTGOING
                with pytest.raises(StoreSealed, match="being moved"):
                    queued(clone)
                with pytest.raises(StoreSealed, match="being moved"):
                    channel.post(worker, [], ClaimRequest(worker, ("default",), 1), now=NOW)
                    next_result(channel)
        finally:
            clone.close()

    def test_only_the_same_transfer_can_update_or_release_its_lock(self, store: Store) -> None:
        store.acquire_transfer_lock(OUTGOING)
        done = replace(OUTGOING, done=True)
        store.acquire_transfer_lock(done)
        assert store.transfer_lock() == done
        with pytest.raises(StoreSealed, match="were moved to postgresql://here/shop") as refused:
            queued(store)
        assert refused.value.for_good
        with pytest.raises(StoreError, match="were moved to"):
            store.acquire_transfer_lock(replace(OUTGOING, id="another"))
        assert store.release_transfer_lock(replace(OUTGOING, id="another")) is False
        assert store.transfer_lock() == done

    def test_a_transfer_whose_lock_was_released_cannot_be_marked_done(self, store: Store) -> None:
        done = replace(OUTGOING, done=True)
        store.acquire_transfer_lock(OUTGOING)
        store.release_transfer_lock(OUTGOING)
        with pytest.raises(StoreError, match="was given up meanwhile"):
            store.acquire_transfer_lock(done)
        assert store.transfer_lock() is None
        queued(store)
        store.acquire_transfer_lock(OUTGOING)
        store.acquire_transfer_lock(done)
        store.acquire_transfer_lock(done)
        assert store.transfer_lock() == done

    def test_only_the_run_that_took_a_transfer_over_may_finish_it(self, store: Store) -> None:
        first, second = replace(OUTGOING, run="0001 a"), replace(OUTGOING, run="0002 b")
        with pytest.raises(StoreError, match="was given up meanwhile"):
            store.acquire_transfer_lock(second)  # there is nothing to take over
        store.acquire_transfer_lock(first)
        store.acquire_transfer_lock(second)
        for late in (first, replace(first, done=True), replace(OUTGOING, run="0002 a")):
            with pytest.raises(StoreError, match="another `rota move` goes on"):
                store.acquire_transfer_lock(late)
        assert store.release_transfer_lock(first) is False
        assert store.transfer_lock() == second
        done = replace(second, done=True)
        store.acquire_transfer_lock(done)
        with pytest.raises(StoreError, match="has ended this move meanwhile"):
            store.acquire_transfer_lock(replace(OUTGOING, run="0003 c"))
        assert store.release_transfer_lock(second) is False
        assert store.transfer_lock() == done
        assert store.release_transfer_lock(done) is True
        queued(store)

    def test_a_later_run_takes_over_the_target_whether_or_not_it_is_locked(self, store: Store) -> None:
        store.acquire_transfer_lock(replace(INCOMING, run="0002 b"))
        store.acquire_transfer_lock(replace(INCOMING, run="0003 c"))
        with pytest.raises(StoreError, match="another `rota move` goes on"):
            store.acquire_transfer_lock(replace(INCOMING, run="0002 b"))
        assert store.release_transfer_lock(replace(INCOMING, run="0002 b")) is False
        assert store.release_transfer_lock(replace(INCOMING, run="0003 c")) is True

    def test_only_one_of_a_concurrent_finish_and_release_of_a_transfer_lock_succeeds(self, store: Store) -> None:
        done = replace(OUTGOING, done=True)

        def end(clone: Store) -> bool:
            with suppress(StoreError):
                clone.acquire_transfer_lock(done)
                return True
            return False

        def give_up(clone: Store) -> bool:
            return clone.release_transfer_lock(OUTGOING)

        for _ in range(5):
            store.acquire_transfer_lock(OUTGOING)
            ended, given_up = concurrently(store, [end, give_up])
            assert ended is not given_up
            assert store.transfer_lock() == (done if ended else None)
            store.release_transfer_lock(done)

    def test_a_dump_under_the_lock_has_every_job_that_was_accepted_before_the_lock(self, store: Store) -> None:
        locked = Event()

        def enqueue(clone: Store) -> list[str]:
            accepted: list[str] = []
            for _ in range(10_000):
                try:
                    accepted += ids(put(clone, new(), new()))
                except StoreSealed:
                    return accepted
            raise AssertionError("nothing was refused")

        def lock(clone: Store) -> list[str]:
            while len(clone.find(Filter(), 20)) < 20:
                pass
            clone.acquire_transfer_lock(OUTGOING)
            locked.set()
            return [each.job.id for each in dumped(clone)]

        *accepted, seen = concurrently(store, [enqueue, enqueue, lock])
        assert locked.is_set()
        assert sorted(id for each in accepted for id in each) == seen == [each.job.id for each in dumped(store)]
