"""Runs the test vectors of `rota.testing.limit_cases` against a store."""

from __future__ import annotations

import json
from collections.abc import Sequence

import pytest

from rota._utils.clock import SECOND, Micros
from rota._utils.ids import new_id
from rota.model import AdmissionResult, LimitRow, NewJob, State
from rota.rules.limits.admission import Usage, opens_at
from rota.rules.limits.partitions import Partition
from rota.rules.limits.sizes import Rate, read_size
from rota.stores.base import Store
from rota.testing.contract.helpers import NOW, needs, put, state
from rota.testing.contract.limits.helpers import admit, job, join_worker, start_cooldown, succeed
from rota.testing.limit_cases import VECTORS, DeclaredLimits, Vector, Waiting


class _Replay:
    """Sets up a vector's past events in a store, then makes one claim at `NOW`."""

    def __init__(self, store: Store, vector: Vector) -> None:
        self.store = store
        self.vector = vector
        self.worker = join_worker(store, *vector.tasks, now=NOW - 2 * SECOND)
        self.limits = DeclaredLimits(vector.tasks)
        self.ids = dict(zip(sorted(each.id for each in vector.waiting), sorted(new_id() for _ in vector.waiting), strict=True))

    def run(self) -> AdmissionResult:
        self._earlier()
        for name, size in self.vector.overrides.items():
            self.store.set_limit(name, read_size(size), now=NOW)
        self._put([each for each in self.vector.waiting if each.held])
        self._hold()
        partitions = {f"{partition}": partition for each in self.vector.waiting for partition in self.vector.partitions(each)}
        for text, until in self.vector.closed.items():
            begin = min(0, until) - SECOND
            start_cooldown(self.store, [partitions[text]], until - begin, NOW + begin)
        self._put([each for each in self.vector.waiting if not each.held])
        return admit(self.store, self.worker, self.limits, self.vector.slots, at_once=self.vector.at_once)

    def _earlier(self) -> None:
        """Start the earlier jobs, under limits large enough to admit them all."""
        huge = DeclaredLimits(self.vector.tasks, huge=True)
        for earlier in self.vector.earlier:
            put(self.store, job(earlier.task, arguments=dict(earlier.arguments)), now=NOW + earlier.at)
            [claimed] = admit(self.store, self.worker, huge, now=NOW + earlier.at).claimed
            if not earlier.running:
                succeed(self.store, self.worker, claimed, now=NOW + earlier.at)

    def _put(self, waiting: Sequence[Waiting]) -> None:
        jobs = [
            NewJob(
                self.ids[each.id],
                each.task,
                "default",
                json.dumps([[], dict(each.arguments)]),
                priority=each.priority,
                run_at=NOW + each.due,
            )
            for each in waiting
        ]
        if jobs:
            put(self.store, *jobs)

    def _hold(self) -> None:
        """Hold the queued jobs with a cooldown that ends at the claim. Tasks without limits get one for this step."""
        waiting = [each for each in self.vector.waiting if each.held]
        tasks = {task: dict(options) or {"concurrency": 2} for task, options in self.vector.tasks.items()}
        before = DeclaredLimits(tasks)
        partitions = {
            partition
            for each in waiting
            for partition in before.instances(self.ids[each.id], each.task, json.dumps([[], dict(each.arguments)]))
        }
        if waiting:
            start_cooldown(self.store, sorted(partitions), 1, NOW - 1)
            assert admit(self.store, self.worker, before, now=NOW - 1).claimed == []
            assert {state(self.store, self.ids[each.id]) for each in waiting} == {State.HELD}


@needs("limits")
class LimitTable:
    @pytest.mark.parametrize("vector", VECTORS, ids=lambda vector: vector.name)
    def test_admit_matches_the_table_of_limit_cases(self, store: Store, vector: Vector) -> None:
        replay = _Replay(store, vector)
        found = replay.run()
        letters = {id: letter for letter, id in replay.ids.items()}
        assert [letters[each.id] for each in found.claimed] == list(vector.admitted)
        rows = {letters[each.id]: each for each in store.get(list(letters))}
        held = {id: f"{Partition(*each.held_by)}" for id, each in rows.items() if each.held_by is not None}
        assert held == {id: name for id, (name, _) in vector.held.items()}
        assert {id for id, each in rows.items() if each.state is State.HELD} == held.keys()
        assert {id for id, each in rows.items() if each.state is State.RUNNING} == set(vector.admitted)
        known = {Partition(each.name, each.key): each for each in store.partitions()}
        assert {f"{each}": kept.running for each, kept in known.items() if kept.running} == vector.running
        openings = {f"{each}": _opening(known.get(each), rate) for each, rate in vector.rates.items()}
        assert {text: at for text, at in openings.items() if at > 0} == vector.next_at
        assert found.next_in == vector.again_at
        assert not found.more


def _opening(found: LimitRow | None, rate: Rate) -> Micros:
    """Return the time until a rate partition allows the next start."""
    at = opens_at(rate, Usage(0, found.started_at, found.closed_until) if found else Usage(), NOW)
    assert at is not None
    return at - NOW
