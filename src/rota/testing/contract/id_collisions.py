"""Tests of inserting an id that already exists, for the same job or a different one."""

from __future__ import annotations

from typing import Any

import pytest
from msgspec.structs import replace

from rota.errors import StoreError
from rota.model import Edit, Inserted, State
from rota.stores.base import Store
from rota.testing.contract.helpers import MINUTE, NOW, OUTCOMES, claim, everything, finish, job_in, join, new, put, row

_LONG = f'["{"é" * 2000}"]'
_DIFFERENCES: dict[str, tuple[dict[str, Any], dict[str, Any]]] = {
    "task": ({}, {"task": "tests.other"}),
    "arguments": ({}, {"args": "[[1],{}]"}),
    "long arguments": ({"args": _LONG}, {"args": _LONG.replace('é"', 'e"')}),
    "key": ({"key": "a"}, {"key": "b"}),
    "key or none": ({"key_waiting": True}, {"key": "b"}),
    "context": ({}, {"context": '{"user":7}'}),
}
_SIZES = [1, 3, 300, 2100]
"""Batch sizes for which stores have different ways to insert."""


class IdCollisions:
    @pytest.mark.parametrize(("stored", "changes"), _DIFFERENCES.values(), ids=list(_DIFFERENCES))
    def test_the_id_of_a_different_job_is_refused(self, store: Store, stored: dict[str, Any], changes: dict[str, Any]) -> None:
        job = new(**stored)
        put(store, job)
        before = everything(store)
        with pytest.raises(StoreError, match=job.id):
            store.insert([replace(job, **changes)], now=NOW)
        assert everything(store) == before

    @pytest.mark.parametrize("state", [State.RUNNING, State.SUCCEEDED], ids=["unfinished", "finished"])
    @pytest.mark.parametrize(("size", "keyed"), [*((size, False) for size in _SIZES), (3, True)])
    def test_a_batch_with_the_id_of_a_different_job_adds_nothing(
        self, store: Store, size: int, keyed: bool, state: State
    ) -> None:
        taken = job_in(store, state, join(store)).id
        before = everything(store)
        jobs = [new(args="[[1],{}]", key=f"k{n}" if keyed else None) for n in range(size)]
        jobs[-1] = replace(jobs[-1], id=taken)
        with pytest.raises(StoreError, match=taken):
            store.insert(jobs, now=NOW)
        assert everything(store) == before

    @pytest.mark.parametrize("size", _SIZES)
    def test_different_jobs_of_one_batch_cannot_share_an_id(self, store: Store, size: int) -> None:
        jobs = [new() for _ in range(size)]
        with pytest.raises(StoreError, match=jobs[0].id):
            store.insert([*jobs, replace(jobs[0], args="[[1],{}]")], now=NOW)
        assert everything(store) == []

    @pytest.mark.parametrize("size", _SIZES)
    def test_a_resent_batch_is_not_a_collision(self, store: Store, size: int) -> None:
        jobs = [new(args=f"[[{n}],{{}}]") for n in range(size)]
        put(store, *jobs)
        worker = join(store)
        finish(store, worker, claim(store, worker, limit=1)[0], OUTCOMES["succeeded"])
        for repeat in (jobs, [replace(job, resent=True) for job in jobs]):
            assert store.insert(repeat, now=NOW) == [Inserted(job.id) for job in jobs]
        assert sum(count.jobs for count in store.counts()) == size

    def test_a_job_that_is_resent_after_an_edit_is_not_a_collision(self, store: Store) -> None:
        job = new(args=_LONG, context=f'{{"user":{_LONG}}}', key="k")
        put(store, job)
        store.edit(Edit(priority=5, queue="other", delay=MINUTE), [job.id], now=NOW)
        edited = row(store, job.id)
        assert put(store, job) == [Inserted(job.id)]
        assert everything(store) == [edited]

    @pytest.mark.parametrize("outcome", ["again", "succeeded"])
    def test_a_job_that_is_resent_after_it_released_its_key_is_not_a_collision(self, store: Store, outcome: str) -> None:
        job = new(key="k", key_waiting=True)
        worker = join(store)
        put(store, job)
        finish(store, worker, claim(store, worker)[0], OUTCOMES[outcome])
        before = everything(store)
        assert put(store, job) == [Inserted(job.id)]
        assert everything(store) == before
