"""Tests of statistics: unfinished job counts, throughput, and the most recently finished jobs."""

from __future__ import annotations

from rota._utils.clock import SECOND
from rota._utils.ids import new_id
from rota.model import NewJob, State, Throughput, Transition, Unfinished
from rota.stores.base import Store
from rota.testing.contract.helpers import MINUTE, NOW, OUTCOMES, change, claim, finish, ids, join, new, put, queued, running


class Overview:
    def test_unfinished_jobs_are_counted_by_queue_state_and_worker(self, store: Store) -> None:
        one, two = join(store), join(store)
        put(store, *(new(queue="mail") for _ in range(3)), new(queue="post"))
        claim(store, one, limit=2, queues=["mail"])
        claim(store, two, limit=1, queues=["mail"])
        put(store, *(new(queue="mail") for _ in range(4)), new(queue="mail", delay=MINUTE))
        finish(store, two, running(store, two, queue="other"), OUTCOMES["succeeded"])
        assert sorted(store.unfinished(), key=lambda each: (each.queue, each.state, -each.jobs)) == [
            Unfinished("mail", State.QUEUED, worker=None, jobs=4, oldest=NOW),
            Unfinished("mail", State.RUNNING, worker=one, jobs=2, oldest=NOW),
            Unfinished("mail", State.RUNNING, worker=two, jobs=1, oldest=NOW),
            Unfinished("mail", State.SCHEDULED, worker=None, jobs=1, oldest=NOW + MINUTE),
            Unfinished("post", State.QUEUED, worker=None, jobs=1, oldest=NOW),
        ]

    def test_unfinished_returns_the_oldest_due_time(self, store: Store) -> None:
        for due in (5, 3, 4):
            queued(store, run_at=NOW - due)
        assert [each.oldest for each in store.unfinished()] == [NOW - 5]

    def test_flow_counts_recently_inserted_and_finished_jobs(self, store: Store) -> None:
        start = _present()
        worker = join(store, start)
        before = queued(store, start - MINUTE)
        [claimed] = claim(store, worker, now=start - MINUTE)
        finish(store, worker, claimed, OUTCOMES["succeeded"], start - MINUTE)
        for outcome in ("succeeded", "succeeded", "failed"):
            finish(store, worker, running(store, worker, start, queue="mail"), OUTCOMES[outcome], start)
        put(store, new(queue="mail"), new(queue="post", delay=MINUTE), now=start)
        change(store, Transition.CANCEL, queued(store, start, queue="post"), start)
        assert sorted(store.flow(10 * SECOND, now=start), key=repr) == sorted(
            [
                Throughput("mail", worker=None, state=None, jobs=4),
                Throughput("mail", worker=worker, state=State.SUCCEEDED, jobs=2),
                Throughput("mail", worker=worker, state=State.FAILED, jobs=1),
                Throughput("post", worker=None, state=None, jobs=2),
                Throughput("post", worker=None, state=State.CANCELLED, jobs=1),
            ],
            key=repr,
        )
        assert ids(store.get([before])) == [before]

    def test_flow_omits_jobs_older_than_its_window(self, store: Store) -> None:
        start = _present()
        worker = join(store, start)
        finish(store, worker, running(store, worker, start), OUTCOMES["succeeded"], start)
        assert store.flow(SECOND, now=start + SECOND) == []
        assert store.flow(SECOND + 1, now=start + SECOND) != []

    def test_flow_without_now_uses_the_stores_clock(self, store: Store) -> None:
        store.insert([NewJob(new_id(), "t", "mail", "[[],{}]") for _ in range(3)])
        assert store.flow(MINUTE) == [Throughput("mail", worker=None, state=None, jobs=3)]

    def test_latest_returns_the_most_recently_finished_jobs_first(self, store: Store) -> None:
        worker = join(store)
        jobs = [running(store, worker) for _ in range(3)]
        for at, number in enumerate((1, 0, 2)):
            finish(store, worker, jobs[number], OUTCOMES["failed"], NOW + at)
        finish(store, worker, running(store, worker), OUTCOMES["succeeded"], NOW + 9)
        assert ids(store.latest(State.FAILED, 2)) == [jobs[2].id, jobs[0].id]
        assert len(store.latest(State.FAILED, 10)) == 3
        assert store.latest(State.CANCELLED, 10) == []


def _present() -> int:
    """Return the current time according to the clock that generates job ids."""
    return int(new_id().replace("-", "")[:12], 16) * 1000
