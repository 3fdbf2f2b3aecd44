"""Tests of the reads that show what waits in sequences."""

from __future__ import annotations

from rota._utils.clock import SECOND
from rota.model import NEVER, State, Transition
from rota.model.workflows import Head, SequenceBacklog, SequencePosition, SequenceSample
from rota.stores.base import Store
from rota.testing.contract.dependencies.helpers import after, settle
from rota.testing.contract.helpers import MINUTE, NOW, OUTCOMES, finish, having, join, new, put, queued, running


class SequenceBacklogs:
    def test_backlog_has_its_head_its_size_and_its_next_job(self, store: Store) -> None:
        store = having(store, "workflows")
        head = running(store, join(store), sequence="s")
        queued(store, NOW + SECOND, sequence="s", queue="mail", task="next")
        cancelled, _ = (queued(store, NOW + MINUTE, sequence="s") for _ in range(2))
        store.change(Transition.CANCEL, [cancelled], NOW)
        queued(store, after=after(queued(store, sequence="alone")))
        expected = SequenceBacklog(
            Head(head.id, "default", "tests.task", State.RUNNING, attempt=1, due=NOW),
            jobs=2,
            queue="mail",
            task="next",
            due=NOW + SECOND,
        )
        assert store.sequence_backlogs(10) == SequenceSample([expected])

    def test_backlogs_include_those_of_heads_that_are_not_due(self, store: Store) -> None:
        store = having(store, "workflows")
        worker = join(store)
        halted, retried = running(store, worker, sequence="halted", halt=True), running(store, worker, sequence="retried")
        follower = queued(store, sequence="follower", after=after(retried.id))
        put(store, *(new(sequence=name) for name in ("halted", "retried", "follower")))
        finish(store, worker, halted, OUTCOMES["failed"])
        finish(store, worker, retried, OUTCOMES["again"])
        settle(store)
        sample = store.sequence_backlogs(10)
        assert {each.head.id: (each.head.state, each.head.attempt, each.head.due, each.jobs) for each in sample.backlogs} == {
            halted.id: (State.FAILED, 1, NOW, 1),
            retried.id: (State.SCHEDULED, 1, NOW + SECOND, 1),
            follower: (State.SCHEDULED, 0, NEVER, 1),
        }
        assert not sample.is_partial

    def test_head_is_due_as_soon_as_its_predecessor_has_finished(self, store: Store) -> None:
        store = having(store, "workflows")
        worker = join(store)
        first = running(store, worker, sequence="s")
        second = queued(store, sequence="s")
        _ = queued(store, sequence="s")
        finish(store, worker, first, OUTCOMES["succeeded"])
        assert [(each.head.id, each.head.due) for each in store.sequence_backlogs(10).backlogs] == [(second, NOW)]

    def test_backlog_counts_a_retried_job_as_due_from_its_retry(self, store: Store) -> None:
        store = having(store, "workflows")
        retried, _ = queued(store, sequence="s"), queued(store, sequence="s")
        store.change(Transition.CANCEL, [retried], NOW)
        store.change(Transition.RETRY, [retried], NOW + MINUTE)
        assert [each.due for each in store.sequence_backlogs(10).backlogs] == [NOW + MINUTE]

    def test_partial_sample_of_backlogs_starts_from_due_heads(self, store: Store) -> None:
        store = having(store, "workflows")
        put(store, *(new(sequence=f"parked {n % 4}", delay=MINUTE) for n in range(8)))
        heads = {running(store, join(store), sequence="running").id, queued(store, sequence="queued")}
        put(store, new(sequence="running"), new(sequence="queued"))
        sample = store.sequence_backlogs(3)
        assert sample.is_partial
        assert len(sample.backlogs) == 3
        assert heads < {each.head.id for each in sample.backlogs}
        assert not store.sequence_backlogs(6).is_partial

    def test_long_backlog_hides_no_other(self, store: Store) -> None:
        store = having(store, "workflows")
        for name in ("first", "second"):
            put(store, *(new(sequence=name, delay=MINUTE) for _ in range(6)))
        sample = store.sequence_backlogs(3)
        assert ([each.jobs for each in sample.backlogs], sample.is_partial) == ([5, 5], False)

    def test_position_counts_the_jobs_ahead_including_a_halted_one(self, store: Store) -> None:
        store = having(store, "workflows")
        worker = join(store)
        head = running(store, worker, sequence="s", halt=True)
        cancelled, _, job, _ = (queued(store, sequence="s") for _ in range(4))
        store.change(Transition.CANCEL, [cancelled], NOW)
        assert store.sequence_position(job) == SequencePosition(head.id, 2)
        finish(store, worker, head, OUTCOMES["failed"])
        assert store.sequence_position(job) == SequencePosition(head.id, 2)
        assert [store.sequence_position(id) for id in (cancelled, queued(store), new().id)] == [None] * 3
