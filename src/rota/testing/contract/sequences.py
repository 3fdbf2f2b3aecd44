"""Tests of sequences, whose jobs run one after another."""

from __future__ import annotations

from functools import partial

import pytest

from rota._utils.clock import SECOND
from rota.model import Filter, NewJob, State, Succeeded, Transition
from rota.model.workflows import AFTER
from rota.stores.base import Store
from rota.testing.contract.helpers import (
    NOW,
    OUTCOMES,
    change,
    claim,
    finish,
    having,
    ids,
    join,
    new,
    put,
    queued,
    row,
    running,
)
from rota.testing.contract.races import concurrently
from rota.testing.contract.workflow_helpers import after, is_waiting, run_all, settle


class Sequences:
    @pytest.mark.parametrize("together", [True, False])
    def test_jobs_run_in_the_order_of_their_inserts(self, store: Store, together: bool) -> None:
        store = having(store, "save_step")
        jobs = [new(task=f"task{n}", key=f"key{n}", priority=-n, sequence="s") for n in range(4)][::-1]
        for batch in [jobs] if together else [[job] for job in jobs]:
            put(store, *batch)
        assert [(link.name, link.n, link.parent) for link in store.links(jobs[1].id, 10)] == [(AFTER, 0, jobs[0].id)]
        assert run_all(store, join(store)) == [[job.id] for job in jobs]
        assert {each.sequence for each in [*store.find(Filter(), 10), row(store, jobs[0].id)]} == {"s"}

    def test_blocked_sequence_delays_no_other(self, store: Store) -> None:
        store = having(store, "save_step")
        worker = join(store)
        running(store, worker, sequence="blocked")
        put(store, *(new(sequence="blocked") for _ in range(200)))
        others = [new(sequence=f"other {n}") for n in range(150)]
        put(store, *others)
        assert run_all(store, worker) == [sorted(job.id for job in others)]

    def test_job_keeps_its_place_between_attempts(self, store: Store) -> None:
        store = having(store, "save_step")
        worker = join(store)
        first, second = running(store, worker, sequence="s"), queued(store, sequence="s")
        finish(store, worker, first, OUTCOMES["again"])
        assert run_all(store, worker) == []
        settle(store, NOW + SECOND)
        assert run_all(store, worker) == [[first.id], [second]]

    @pytest.mark.parametrize("keep", [True, False])
    @pytest.mark.parametrize("outcome", ["succeeded", "failed", "cancelled"])
    def test_sequence_goes_on_however_a_job_finishes(self, store: Store, outcome: str, keep: bool) -> None:
        store = having(store, "save_step")
        worker = join(store)
        first, second = running(store, worker, sequence="s"), queued(store, sequence="s")
        finish(store, worker, first, OUTCOMES[outcome], keep=keep)
        assert run_all(store, worker) == [[second]]
        third = queued(store, sequence="s")
        assert ids(claim(store, worker)) == [third]

    @pytest.mark.parametrize("move", [Transition.CANCEL, Transition.DELETE])
    def test_removing_later_jobs_starts_none_beside_the_first(self, store: Store, move: Transition) -> None:
        store = having(store, "save_step")
        worker = join(store)
        first = running(store, worker, sequence="s")
        second, third, fourth, fifth = (queued(store, sequence="s") for _ in range(4))
        store.change(move, [second, third, fifth], NOW)
        sixth = queued(store, sequence="s")
        assert run_all(store, worker) == []
        finish(store, worker, first, Succeeded())
        assert run_all(store, worker) == [[fourth], [sixth]]

    def test_job_waits_for_both_its_parents_and_its_sequence(self, store: Store) -> None:
        store = having(store, "save_step")
        worker = join(store)
        parent, first = running(store, worker), running(store, worker, sequence="s")
        second, third = queued(store, sequence="s", after=after(parent.id)), queued(store, sequence="s")
        finish(store, worker, first, Succeeded())
        assert run_all(store, worker) == []
        finish(store, worker, parent, Succeeded())
        assert run_all(store, worker) == [[second], [third]]

    def test_retry_joins_at_the_end(self, store: Store) -> None:
        store = having(store, "save_step")
        worker = join(store)
        first, second = running(store, worker, sequence="s"), queued(store, sequence="s")
        finish(store, worker, first, OUTCOMES["failed"])
        assert change(store, Transition.RETRY, first.id).after is State.SCHEDULED
        third = queued(store, sequence="s")
        assert change(store, Transition.RETRY, third).after is State.SCHEDULED
        assert is_waiting(store, third)
        assert run_all(store, worker) == [[second], [first.id], [third]]
        assert change(store, Transition.RETRY, second).after is State.QUEUED

    @pytest.mark.parametrize("together", [True, False])
    def test_retried_follower_never_blocks_its_parent(self, store: Store, together: bool) -> None:
        store = having(store, "save_step")
        worker = join(store)
        parent = running(store, worker, sequence="s")
        follower = queued(store, sequence="s", after=after(parent.id))
        finish(store, worker, parent, OUTCOMES["failed"])
        settle(store)
        for batch in [[follower, parent.id]] if together else [[follower], [parent.id]]:
            store.change(Transition.RETRY, batch, NOW)
        assert run_all(store, worker) == ([[parent.id], [follower]] if together else [[parent.id]])
        assert row(store, follower).state.final

    def test_resent_or_skipped_job_takes_no_place(self, store: Store) -> None:
        store = having(store, "save_step")
        first, second = new(sequence="s", key="k"), new(sequence="s")
        put(store, first, second)
        put(store, first, new(sequence="s", key="k"))
        third = queued(store, sequence="s")
        assert run_all(store, join(store)) == [[first.id], [second.id], [third]]

    def test_concurrent_inserts_form_one_sequence(self, store: Store) -> None:
        store = having(store, "save_step")
        producers = [[new(sequence="s") for _ in range(8)] for _ in range(4)]

        def insert(clone: Store, jobs: list[NewJob]) -> None:
            for job in jobs:
                put(clone, job)

        concurrently(store, [partial(insert, jobs=jobs) for jobs in producers])
        order = [id for (id,) in run_all(store, join(store))]
        for jobs in producers:
            own = [job.id for job in jobs]
            assert [id for id in order if id in own] == own
