"""Tests of transfers between stores: exported and loaded jobs keep all their data and continue where they left off."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any

import pytest
from msgspec.structs import replace

from rota._utils.clock import SECOND
from rota._utils.ids import new_id
from rota.errors import StoreError
from rota.model import (
    AttemptRow,
    Cause,
    ExportedJob,
    Failure,
    Filter,
    JobRow,
    LimitRow,
    LimitState,
    Released,
    State,
    Succeeded,
    TaskRow,
    Transition,
)
from rota.rules.limits import Limit
from rota.stores.base import Store
from rota.testing.contract.extremes import some_text
from rota.testing.contract.helpers import (
    BROKEN,
    CLAIMED_FIRST,
    LEASE,
    MINUTE,
    NOW,
    OUTCOMES,
    STATES,
    change,
    claim,
    finish,
    having,
    ids,
    job_in,
    join,
    needs,
    new,
    put,
    queued,
    row,
    state,
    worker_row,
)
from rota.testing.contract.limits.helpers import admit, admit_all, job, join_worker, mail, succeed
from rota.testing.contract.races import concurrently
from rota.testing.contract.transfer.lock import INCOMING, OUTGOING, dumped

UNFINISHED: dict[State, dict[str, Any]] = {
    State.SCHEDULED: {"due": NOW + MINUTE, "key": "k", "key_waiting": True},
    State.QUEUED: {"due": NOW - 5, "claim": 3, "excused": 1, "reason": "it broke", "progress": '{"done":1}', "key": "k"},
    State.HELD: {"due": NOW - 4, "held_by": ("mail", '"7"')},
    State.RUNNING: {"worker": "w", "claim": 2, "claimed_at": NOW - 3, "cancelling": True, "progress": '{"done":2}'},
}
"""Extra fields for an unfinished job in each state."""
FINISHED: dict[str, Any] = {"claim": 7, "excused": 3, "claimed_at": NOW - 9, "finished_at": NOW - 2, "took": 7, "key": "k"}
FIELDS_BY_STATE: dict[State, dict[str, Any]] = UNFINISHED | {
    State.SUCCEEDED: FINISHED | {"result": '{"a":[1,null]}', "progress": "1"},
    State.FAILED: FINISHED | {"reason": "it broke"},
    State.CANCELLED: {"finished_at": NOW - 2, "reason": "cancelled"},
}
every_state = pytest.mark.parametrize("wanted", FIELDS_BY_STATE)


def exported(
    wanted: State = State.QUEUED, attempts: Sequence[AttemptRow] = (), unknown_releases: int = 0, **fields: Any
) -> ExportedJob:
    """Return a job as exported from another store."""
    usual: dict[str, Any] = {"id": new_id(), "task": "tests.task", "queue": "default", "state": wanted, "priority": 0}
    usual |= {"due": NOW, "created_at": NOW - MINUTE, "claim": 0, "excused": 0, "max_attempts": 5, "args": '{"a":1}'}
    permits = fields.pop("permits", ())
    return ExportedJob(JobRow(**usual | FIELDS_BY_STATE[wanted] | fields), tuple(attempts), unknown_releases, permits)


def attempt(number: int, outcome: str = "again", failure: Failure | None = BROKEN) -> AttemptRow:
    return AttemptRow(
        claim=number, attempt=number, worker="w", ended_at=NOW - MINUTE + number, outcome=outcome, took=number, failure=failure
    )


def load(store: Store, *jobs: ExportedJob) -> int:
    """Load these jobs under a transfer lock, then release the lock."""
    store.acquire_transfer_lock(INCOMING)
    try:
        return store.load(INCOMING.id, jobs, now=NOW)
    finally:
        assert store.release_transfer_lock(INCOMING)


def load_partitions(store: Store, *partitions: LimitState) -> int:
    store.acquire_transfer_lock(INCOMING)
    try:
        return store.load_partitions(INCOMING.id, partitions)
    finally:
        assert store.release_transfer_lock(INCOMING)


@needs("transfer")
class Transfers:
    def test_an_empty_store_dumps_nothing(self, store: Store) -> None:
        assert store.dump(after=None, limit=10) == []
        assert store.dump_partitions(after=None, limit=10) == []
        assert store.declarations() == []

    @pytest.mark.parametrize("size", [1, 3, 1_000])
    def test_every_job_is_dumped_once_in_the_order_of_the_ids(self, store: Store, size: int) -> None:
        worker = join(store)
        jobs = [job_in(store, wanted, worker).id for wanted in CLAIMED_FIRST for _ in range(2)]
        found = dumped(store, size)
        assert [each.job.id for each in found] == sorted(jobs)
        assert [each.job for each in found] == [row(store, id) for id in sorted(jobs)]

    def test_a_dump_continues_after_any_id(self, store: Store) -> None:
        jobs = [new() for _ in range(4)]
        put(store, jobs[1], jobs[3])
        assert [each.job.id for each in store.dump(after=jobs[0].id, limit=10)] == [jobs[1].id, jobs[3].id]
        assert [each.job.id for each in store.dump(after=jobs[2].id, limit=10)] == [jobs[3].id]
        assert store.dump(after=jobs[3].id, limit=10) == []

    def test_a_job_is_dumped_with_its_attempts_and_unknown_releases(self, store: Store) -> None:
        worker = join(store)
        id = queued(store)
        for number, outcome in enumerate([OUTCOMES["again"], OUTCOMES["snoozed"]]):
            [claimed] = claim(store, worker, now=NOW + number * MINUTE)
            finish(store, worker, claimed, outcome, now=NOW + number * MINUTE, took=5)
            store.promote(10, now=NOW + number * MINUTE + SECOND)
        [claimed] = claim(store, worker, now=NOW + 2 * MINUTE)
        finish(store, worker, claimed, Released("unknown", unknown_releases=4), now=NOW + 2 * MINUTE)
        [found] = store.dump(after=None, limit=10)
        assert found == ExportedJob(row(store, id), tuple(store.attempts(id)), unknown_releases=4)
        assert [each.outcome for each in found.attempts] == ["again", "snoozed", "released"]

    def test_a_running_job_is_dumped_with_its_permits(self, store: Store) -> None:
        having(store, "limits")
        worker = join_worker(store)
        put(store, job(arguments={"tenant": 7}), job(), job("post"))
        limits = mail(concurrency=[Limit(5, name="all"), Limit(1, key=lambda tenant=None: tenant, name="tenants")])
        assert len(admit(store, worker, limits).claimed) == 3
        permits = [each.permits for each in dumped(store)]
        assert [len(each) for each in permits] == [2, 2, 0]
        assert permits[0] == (("all", ""), ("tenants", "7"))

    def test_a_dump_returns_fewer_jobs_per_page_if_they_are_large(self, store: Store) -> None:
        big = json.dumps(["x" * 3_000_000])
        jobs = [new(args=big) for _ in range(7)]
        put(store, *jobs)
        page = store.dump(after=None, limit=1_000)
        assert 1 <= len(page) < 7
        assert [(each.job.id, each.job.args) for each in dumped(store)] == [(each.id, big) for each in jobs]

    def test_a_load_keeps_the_causes_of_attempts(self, store: Store) -> None:
        attempts = [attempt(1), *(replace(attempt(number), cause=Cause.CALL_FAILED.value) for number in (2, 3))]
        sent = exported(State.CANCELLED, attempts, cancelled_by=exported().job.id)
        load(store, sent)
        assert dumped(store) == [sent]

    @every_state
    def test_a_loaded_job_is_read_back_unchanged(self, store: Store, wanted: State) -> None:
        worker = "w" if wanted in (State.RUNNING, State.FAILED) else None
        many = [
            attempt(1),
            attempt(2, outcome="snoozed", failure=None),
            attempt(3, outcome="released", failure=Failure("", "shutting down")),
        ]
        sent = exported(
            wanted, many, priority=-3, worker=worker, context='{"tenant":"7"}', unknown_releases=2 if not wanted.final else 0
        )
        assert load(store, sent) == 1
        assert dumped(store) == [sent]
        assert row(store, sent.job.id) == sent.job
        assert tuple(store.attempts(sent.job.id)) == sent.attempts
        assert [(each.state, each.jobs) for each in store.counts()] == [(wanted, 1)]
        if not wanted.final:
            assert [(each.state, each.worker, each.jobs) for each in store.unfinished()] == [(wanted, worker, 1)]

    def test_a_load_skips_existing_jobs_and_does_not_count_them(self, store: Store) -> None:
        jobs = [exported(each, [attempt(1)], key=None) for each in FIELDS_BY_STATE]
        assert load(store, *jobs[:4]) == 4
        assert load(store, *jobs) == 3
        changed = [replace(each, job=replace(each.job, args="[]", priority=9)) for each in jobs]
        assert load(store, *changed, *changed) == 0
        assert dumped(store) == sorted(jobs, key=lambda each: each.job.id)

    def test_a_repeated_load_does_not_requeue_a_job_that_has_finished_since(self, store: Store) -> None:
        sent = exported(State.QUEUED)
        load(store, sent)
        worker = join(store)
        [claimed] = claim(store, worker)
        finish(store, worker, claimed, Succeeded())
        assert load(store, sent) == 0
        assert state(store, sent.job.id) is State.SUCCEEDED
        assert len(dumped(store)) == 1

    def test_a_load_adds_all_jobs_or_none(self, store: Store) -> None:
        queued(store, key="k")
        before = dumped(store)
        with pytest.raises(StoreError):
            load(store, exported(State.FAILED, [attempt(1)]), exported(State.QUEUED, key="k"), exported(State.SUCCEEDED))
        assert dumped(store) == before
        assert [each.jobs for each in store.counts()] == [1]

    def test_a_load_needs_its_own_transfer_lock(self, store: Store) -> None:
        with pytest.raises(StoreError, match="not sealed"):
            store.load(INCOMING.id, [exported()])
        with pytest.raises(StoreError, match="not sealed"):
            store.load_partitions(INCOMING.id, [LimitState("mail", "", NOW)])
        store.acquire_transfer_lock(OUTGOING)
        with pytest.raises(StoreError, match="being moved"):
            store.load("another", [exported()])
        with pytest.raises(StoreError, match="being moved"):
            queued(store)
        assert store.load(OUTGOING.id, []) == 0
        assert dumped(store) == []

    def test_a_load_leaves_the_transfer_lock_in_force_for_other_writes(self, store: Store) -> None:
        store.acquire_transfer_lock(INCOMING)
        store.load(INCOMING.id, [exported()], now=NOW)
        with pytest.raises(StoreError, match="being moved into"):
            queued(store)
        store.load_partitions(INCOMING.id, [LimitState("mail", "", NOW)])
        with pytest.raises(StoreError, match="being moved into"):
            queued(store)

    def test_concurrent_loads_add_each_job_once(self, store: Store) -> None:
        jobs = [exported(wanted, [attempt(1)], key=None) for wanted in (State.QUEUED, State.FAILED) for _ in range(50)]
        store.acquire_transfer_lock(INCOMING)

        def take(clone: Store) -> int:
            added = 0
            for start in range(0, len(jobs), 10):
                while True:
                    try:
                        added += clone.load(INCOMING.id, jobs[start : start + 10], now=NOW)
                    except StoreError:  # another thread was loading the same jobs
                        continue
                    break
            return added

        assert sum(concurrently(store, [take] * 3)) == len(jobs)
        assert dumped(store) == sorted(jobs, key=lambda each: each.job.id)

    @some_text
    def test_a_load_keeps_any_text(self, store: Store, text: str) -> None:
        args = json.dumps([[text], {"a": text}], ensure_ascii=False)
        recorded = AttemptRow(
            claim=1, attempt=1, worker=text, ended_at=NOW, outcome="failed", took=1, failure=Failure(text, text, text)
        )
        fields: dict[str, Any] = {"args": args, "result": args, "progress": args, "context": args, "reason": text}
        sent = [
            exported(State.SUCCEEDED, [recorded], task=text, queue=text, key=text, worker=text, **fields),
            exported(State.HELD, [recorded], task=text, queue=text, args=args, key=text, held_by=(text or "x", text)),
        ]
        assert load(store, *sent) == 2
        assert dumped(store) == sent
        load_partitions(store, LimitState(text or "x", text, NOW, NOW, NOW))
        assert LimitState(text or "x", text, NOW, NOW, NOW) in store.dump_partitions(after=None, limit=10)

    @pytest.mark.parametrize("args", [r'{"a":"\u0000"}', r'{"\u0000":"\ud800"}', '{"a":[1.50,1e400,-0]}'])
    def test_a_load_keeps_arguments_verbatim(self, store: Store, args: str) -> None:
        sent = [exported(args=args), exported(State.SUCCEEDED, args=args, result=args)]
        load(store, *sent)
        assert dumped(store) == sent

    def test_one_load_adds_thousands_of_jobs(self, store: Store) -> None:
        jobs = [exported(list(STATES)[number % len(STATES)], key=None) for number in range(3_000)]
        assert load(store, *jobs) == len(jobs)
        assert [each.job.id for each in dumped(store)] == [each.job.id for each in jobs]
        assert sum(each.jobs for each in store.counts()) == len(jobs)

    def test_loaded_queued_jobs_are_claimed_in_order_with_their_attempts_and_context(self, store: Store) -> None:
        late, early = exported(due=NOW - 1, key=None), exported(due=NOW - 2, key=None)
        urgent = exported(priority=1, unknown_releases=3, context="{}")
        load(store, late, early, urgent)
        assert store.queues() == ["default"]
        worker = join(store)
        claims = claim(store, worker)
        assert ids(claims) == [urgent.job.id, early.job.id, late.job.id]
        assert (claims[0].claim, claims[0].attempt, claims[0].unknown_releases, claims[0].context) == (4, 3, 3, "{}")
        assert finish(store, worker, claims[0], OUTCOMES["failed"])
        assert [each.claim for each in store.attempts(urgent.job.id)] == [4]

    def test_loaded_scheduled_jobs_become_due(self, store: Store) -> None:
        sent = exported(State.SCHEDULED)
        load(store, sent)
        assert store.promote(10, now=NOW).next_in == MINUTE
        assert store.promote(10, now=NOW + MINUTE).count == 1
        assert ids(claim(store, join(store), now=NOW + MINUTE)) == [sent.job.id]

    @pytest.mark.parametrize("wanted", [State.SCHEDULED, State.QUEUED, State.RUNNING])
    def test_a_loaded_unfinished_job_holds_its_key(self, store: Store, wanted: State) -> None:
        sent = exported(wanted, key="k")
        load(store, sent)
        assert [(each.id, each.existed) for each in put(store, new(key="k"))] == [(sent.job.id, True)]
        assert [each.id for each in store.find(Filter(key="k"), 10)] == [sent.job.id]

    def test_a_loaded_waiting_key_is_free_once_its_job_is_claimed(self, store: Store) -> None:
        load(store, exported(State.QUEUED, key="k", key_waiting=True))
        assert [each.existed for each in put(store, new(key="k"))] == [True]
        claim(store, join(store))
        assert [each.existed for each in put(store, new(key="k"))] == [False]

    def test_a_loaded_running_job_is_rescued_once_its_lost_worker_is_registered(self, store: Store) -> None:
        lost = worker_row()
        again, last = (exported(State.RUNNING, worker=lost.id, max_attempts=most, cancelling=False) for most in (5, 2))
        load(store, again, last)
        assert store.rescue(10, now=NOW).lost == []
        store.join(lost, now=NOW - LEASE)
        assert {each.id: each.state for each in store.rescue(10, now=NOW).lost} == {
            again.job.id: State.QUEUED,
            last.job.id: State.FAILED,
        }
        assert [each.outcome for each in store.attempts(again.job.id)] == ["lost"]
        assert store.workers() == []
        assert [each.claim for each in claim(store, join(store))] == [3]

    def test_a_loaded_running_job_keeps_its_permit_until_it_ends(self, store: Store) -> None:
        having(store, "limits")
        lost = worker_row()
        limits = mail(concurrency=Limit(1, name="mail"))
        sent = exported(State.RUNNING, task="mail", worker=lost.id, permits=(("mail", ""),))
        load(store, sent)
        assert store.partitions() == [LimitRow("mail", "", running=1, held=0)]
        worker = join_worker(store)
        waiting = job()
        put(store, waiting)
        assert admit_all(store, worker, limits) == []
        assert state(store, waiting.id) is State.HELD
        store.join(lost, now=NOW - LEASE)
        assert len(store.rescue(10, now=NOW).lost) == 1
        assert ids(admit_all(store, worker, limits)) == [waiting.id]

    def test_loaded_held_jobs_are_admitted_in_order_as_permits_become_free(self, store: Store) -> None:
        having(store, "limits")
        limits = mail(concurrency=Limit(1, name="mail"))
        jobs = [exported(State.HELD, task="mail", args="[[],{}]", held_by=("mail", ""), due=NOW - 9 + n) for n in range(3)]
        load(store, *jobs)
        assert store.partitions() == [LimitRow("mail", "", running=0, held=3)]
        worker = join_worker(store)
        taken = []
        while claimed := admit_all(store, worker, limits):
            taken += ids(claimed)
            succeed(store, worker, *claimed)
        assert taken == [each.job.id for each in jobs]

    def test_loaded_finished_jobs_can_be_pruned_and_retried(self, store: Store) -> None:
        old, young = (exported(State.FAILED, [attempt(1)], finished_at=NOW - age, key=None) for age in (MINUTE, 1))
        load(store, old, young)
        assert ids(store.latest(State.FAILED, 10)) == [young.job.id, old.job.id]
        assert store.prune({State.FAILED: SECOND}, 10, now=NOW) == {State.FAILED: 1}
        assert (state(store, old.job.id), store.attempts(old.job.id)) == (None, [])
        assert change(store, Transition.RETRY, young.job.id).after is State.QUEUED
        assert [(each.id, each.claim, each.attempt) for each in claim(store, join(store))] == [(young.job.id, 8, 1)]

    @pytest.mark.parametrize("wanted", [each for each in FIELDS_BY_STATE if each is not State.RUNNING])
    def test_a_loaded_job_can_be_deleted_without_a_trace(self, store: Store, wanted: State) -> None:
        sent = exported(wanted, [attempt(1)])
        load(store, sent)
        assert change(store, Transition.DELETE, sent.job.id).after is None
        assert (dumped(store), store.counts(), store.attempts(sent.job.id)) == ([], [], [])
        assert [each.existed for each in put(store, new(key="k"))] == [False]

    def test_partitions_are_dumped_in_pages_and_loaded_unchanged(self, store: Store) -> None:
        partitions = [LimitState("rate", f'"{n}"', NOW - n, NOW + n, None if n % 2 else NOW + MINUTE) for n in range(25)]
        assert load_partitions(store, *partitions) == 25
        found: list[LimitState] = []
        while page := store.dump_partitions(after=found[-1] if found else None, limit=4):
            assert len(page) <= 4
            found += page
        assert len(found) == 25
        assert {each.key: each for each in found} == {each.key: each for each in partitions}
        assert load_partitions(store, *partitions) == 0

    def test_the_pause_of_a_partition_is_transferred_and_the_later_ending_one_wins(self, store: Store) -> None:
        def paused(end: int, by: str) -> LimitState:
            return LimitState("mail", "", closed_until=NOW + end, paused_at=NOW - end, paused_until=NOW + end, paused_by=by)

        assert [load_partitions(store, each) for each in (paused(5, ""), paused(7, "Ada"), paused(6, "Bob"))] == [1, 1, 0]
        assert store.dump_partitions(after=None, limit=10) == [paused(7, "Ada")]
        assert [row.paused_by for row in store.paused_partitions(NOW)] == ["Ada"]

    def test_loading_a_partition_again_keeps_the_later_of_each_time(self, store: Store) -> None:
        load_partitions(store, LimitState("mail", "", started_at=NOW, keep_until=NOW + 5, closed_until=None))
        assert load_partitions(store, LimitState("mail", "", started_at=NOW - 1, keep_until=NOW + 4, closed_until=None)) == 0
        assert load_partitions(store, LimitState("mail", "", NOW - 1, NOW + 6, NOW + 7, unit_span=9)) == 1
        assert store.dump_partitions(after=None, limit=10) == [LimitState("mail", "", NOW, NOW + 6, NOW + 7)]
        later = LimitState("mail", "", NOW + 1, NOW + 6, NOW + 7, used=3, unit_span=2.5)
        assert (load_partitions(store, later), store.dump_partitions(after=None, limit=10)) == (1, [later])

    def test_a_rate_partition_is_dumped_with_its_last_start(self, store: Store) -> None:
        having(store, "limits")
        limits = mail(rate=Limit("1/m", name="mail"))
        worker = join_worker(store, now=NOW)
        put(store, job(), job())
        [first] = admit_all(store, worker, limits)
        [seen] = store.dump_partitions(after=None, limit=10)
        assert (seen.name, seen.started_at) == ("mail", NOW)
        assert seen.keep_until is not None
        assert seen.keep_until >= NOW + MINUTE
        succeed(store, worker, first)

    def test_a_loaded_rate_partition_admits_no_job_early(self, store: Store) -> None:
        having(store, "limits")
        load_partitions(store, LimitState("mail", "", started_at=NOW, keep_until=NOW + MINUTE, closed_until=None))
        limits = mail(rate=Limit("1/m", name="mail"))
        worker = join_worker(store)
        waiting = job()
        put(store, waiting)
        store.prune({}, 10, now=NOW + SECOND)
        assert admit_all(store, worker, limits, now=NOW + SECOND) == []
        assert ids(admit_all(store, worker, limits, now=NOW + MINUTE)) == [waiting.id]

    def test_a_loaded_partition_keeps_its_cooldown(self, store: Store) -> None:
        having(store, "limits")
        load_partitions(store, LimitState("mail", "", started_at=None, keep_until=None, closed_until=NOW + MINUTE))
        limits = mail(concurrency=Limit(1, name="mail"))
        worker = join_worker(store)
        put(store, job())
        assert admit_all(store, worker, limits) == []
        assert len(admit_all(store, worker, limits, now=NOW + MINUTE)) == 1

    def test_declarations_returns_every_declared_task_by_name(self, store: Store) -> None:
        tasks = [
            TaskRow("b", queue="mail", priority=3, max_attempts=7),
            TaskRow("a", queue="default", priority=0, max_attempts=5),
        ]
        store.declare(tasks)
        assert store.declarations() == tasks[::-1]
        store.declare([replace(tasks[0], priority=4)])
        assert store.declarations() == [tasks[1], replace(tasks[0], priority=4)]
