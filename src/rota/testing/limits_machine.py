"""Checks a store's limits under random claims, completions, crashes, overrides, deploys and clock changes.

    def test_my_store_keeps_limits(store):
        keep_limits(store, examples=200, steps=20)

Every claim must respect every limit, judged by the machine's own record of running jobs and start times. Once claims find no
more work, every waiting job must be blocked by a limit. Some sequences claim to that point after every step; the others let
steps accumulate between claims.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule, run_state_machine_as_test

from rota._utils.clock import SECOND, Micros
from rota._utils.ids import new_id
from rota.model import (
    AdmissionResult,
    Again,
    Claimed,
    ClaimRequest,
    Completion,
    Edit,
    Filter,
    JobRow,
    NewJob,
    Outcome,
    Permits,
    Report,
    State,
    Succeeded,
    Transition,
    WorkerRow,
)
from rota.rules.limits.admission import Usage, opens_at
from rota.rules.limits.partitions import Partition
from rota.rules.limits.sizes import Concurrency, Size, read_size
from rota.stores.base import Store
from rota.testing.limit_strategies import DEPLOYMENTS, OVERRIDES, TASKS, jobs, outcomes
from rota.testing.strategies import ALL, BROKEN, LEASE, QUEUES, START, machine_settings, picks


def keep_limits(store: Store, examples: int, steps: int) -> None:
    """Run `examples` random sequences of up to `steps` operations on jobs with limits, against an empty store.

    Raises the first violation, shrunk to a minimal example. Every run uses the same sequences.
    """
    run_state_machine_as_test(lambda: LimitsMachine(store), settings=machine_settings(examples, steps))  # type: ignore[arg-type]


class LimitsMachine(RuleBasedStateMachine):
    """One sequence. It starts a day after the previous one ended, and deletes its jobs, workers and overrides."""

    latest: Micros = START
    """The latest time that any sequence has reached."""

    def __init__(self, store: Store) -> None:
        super().__init__()
        self.store = store
        self.now = LimitsMachine.latest + 86_400 * SECOND  # so that earlier sequences no longer affect rate limits
        self.limits = DEPLOYMENTS[0]
        self.prompt = False
        """Whether every runnable job is claimed after each step."""
        self.overrides: dict[str, Size] = {}
        self.workers: list[str] = []
        self.sent: list[NewJob] = []
        self.running: dict[str, tuple[str, Claimed, Permits]] = {}
        """The worker, claim and permits of each running job."""
        self.permits: dict[str, list[Partition]] = {}
        self.usage: dict[Partition, Usage] = {}
        """The last start and the cooldown of each partition. Running jobs are counted from `permits`."""

    def teardown(self) -> None:
        LimitsMachine.latest = self.now
        for worker in self.workers:
            self.store.leave(worker, now=self.now)
        left = [row.id for row in self.store.find(Filter(), ALL)]
        assert all(each.after is None for each in self.store.change(Transition.DELETE, left, now=self.now))
        for name in self.store.overrides():
            self.store.set_limit(name, None, now=self.now)

    @initialize(some=st.lists(jobs, max_size=8), prompt=st.booleans())
    def begin(self, some: list[NewJob], prompt: bool) -> None:
        self.prompt = prompt
        self.join()
        self.join()
        if some:
            self.insert(some)

    @rule(some=st.lists(jobs, min_size=1, max_size=8))
    def insert(self, some: list[NewJob]) -> None:
        self.sent += some
        self.store.insert(some, now=self.now)

    @rule(duration=st.sampled_from((1, SECOND, 5 * SECOND, 30 * SECOND, 7_200 * SECOND)))
    def time_passes(self, duration: Micros) -> None:
        """Advance the clock while all workers send heartbeats."""
        self.now += duration
        for worker in self.workers:
            self.store.heartbeat(
                worker, [Report(id, each.claim) for id, (by, each, _) in self.running.items() if by == worker], now=self.now
            )
        self.store.promote(ALL, now=self.now)
        self.store.prune({}, 100, now=self.now)

    @precondition(lambda self: len(self.workers) < 3)
    @rule()
    def join(self) -> None:
        worker = WorkerRow(new_id(), "w", "here", 1, None, list(TASKS), 8, LEASE, "1")
        self.store.join(worker, now=self.now)
        self.workers.append(worker.id)

    @precondition(lambda self: len(self.workers) > 1)
    @rule()
    def leave(self) -> None:
        worker = self.workers.pop(0)
        self.store.leave(worker, now=self.now)
        self._ended([id for id, (by, _, _) in self.running.items() if by == worker])

    @rule()
    def deploy(self) -> None:
        """A worker with different limits starts, then the old workers stop."""
        self.limits = DEPLOYMENTS[1 - DEPLOYMENTS.index(self.limits)]
        old = self.workers.copy()
        worker = WorkerRow(new_id(), "w", "here", 1, None, list(TASKS), 8, LEASE, "1")
        self.store.join(worker, now=self.now)
        for each in old:
            self.store.leave(each, now=self.now)
        self.workers = [worker.id]
        self._ended(list(self.running))

    @rule(which=st.integers(0, 2), queues=st.sampled_from((("x",), ("y",), QUEUES)), slots=st.sampled_from((1, 2, 5)))
    def admit(self, which: int, queues: tuple[str, ...], slots: int) -> None:
        self._admit(self._worker(which), queues, slots, slots)

    @rule(which=st.integers(0, 2), slots=st.sampled_from((0, 1, 2)))
    def admit_with_prefetch(self, which: int, slots: int) -> None:
        """A worker asks for more jobs than it has free slots."""
        self._admit(self._worker(which), QUEUES, slots, slots + 3)

    @rule(which=st.integers(0, 2), at_once=st.sampled_from((0, 1, 2)))
    def admit_to_wait(self, which: int, at_once: int) -> None:
        """A worker prefetches jobs that have limits."""
        self._admit(self._worker(which), QUEUES, at_once + 3, at_once + 3, at_once)

    @rule(which=st.integers(0, 2), queues=st.sampled_from((("x",), ("y",), QUEUES)))
    def settle(self, which: int, queues: tuple[str, ...]) -> None:
        """Claim until there is no more work, then check that a limit blocks every waiting job."""
        worker = self._worker(which)
        for _ in range(100):
            found = self._admit(worker, queues, 1_000, 1_000)
            if not (found.more or found.next_in == 0):
                break
        else:
            raise AssertionError("claims never stop reporting more work")
        sizes = self.limits.sizes(self.overrides)
        for row in self.store.find(Filter(states=(State.QUEUED, State.HELD)), ALL):
            if row.queue in queues:
                self._assert_blocked(row, found, sizes)

    @precondition(lambda self: self.running)
    @rule(which=picks, outcome=outcomes, keep=st.booleans())
    def finish(self, which: list[int], outcome: Outcome, keep: bool) -> None:
        ids = list(self.running)
        chosen = {ids[number % len(ids)] for number in which}
        worker = self.running[min(chosen)][0]
        completions = [
            Completion(id, self.running[id][1].claim, outcome, keep=keep, permits=self.running[id][2])
            for id in sorted(chosen)
            if self.running[id][0] == worker
        ]
        assert self.store.finish(worker, completions, now=self.now).counted == {end.id for end in completions}
        self._ended([end.id for end in completions])

    @precondition(lambda self: self.running)
    @rule(which=st.integers(0, 9), duration=st.sampled_from((SECOND, 40 * SECOND)))
    def start_cooldown(self, which: int, duration: Micros) -> None:
        """A job reports an external rate limit, which starts a cooldown on its partitions."""
        id = list(self.running)[which % len(self.running)]
        worker, claimed, permits = self.running[id]
        partitions = self.limits.instances(id, claimed.task, claimed.args)
        cooldowns = tuple((partition.limit, partition.key) for partition in partitions)
        end = Completion(
            id, claimed.claim, Again(BROKEN, duration), permits=permits, cooldowns=cooldowns, cooldown_for=duration
        )
        self.store.finish(worker, [end], now=self.now)
        self._ended([id])
        for partition in partitions:
            used = self.usage.get(partition, Usage())
            self.usage[partition] = Usage(0, used.started_at, max(used.closed_until or 0, self.now + duration))

    @precondition(lambda self: self.running)
    @rule(which=st.integers(0, 9))
    def finish_too_late(self, which: int) -> None:
        """Completing an attempt with a stale claim number changes nothing."""
        id = list(self.running)[which % len(self.running)]
        worker, claimed, permits = self.running[id]
        end = Completion(id, claimed.claim - 1, Succeeded(), permits=permits)
        assert self.store.finish(worker, [end], now=self.now).counted == set()

    @precondition(lambda self: len(self.workers) > 1)
    @rule()
    def die(self) -> None:
        dead = self.workers.pop(0)
        self.now += LEASE
        for worker in self.workers:
            self.store.heartbeat(worker, [], now=self.now)
        while self.store.rescue(2, now=self.now).next_in == 0:
            pass
        self._ended([id for id, (by, _, _) in self.running.items() if by == dead])

    @precondition(lambda self: self.running)
    @rule(which=st.integers(0, 2), kept=picks)
    def reconcile(self, which: int, kept: list[int]) -> None:
        worker = self._worker(which)
        ids = list(self.running)
        in_flight = {ids[number % len(ids)] for number in kept}
        self.store.reconcile(worker, sorted(in_flight), now=self.now)
        self._ended([id for id, (by, _, _) in self.running.items() if by == worker and id not in in_flight])

    @precondition(lambda self: self.sent)
    @rule(
        which=picks,
        transition=st.sampled_from((Transition.CANCEL, Transition.RETRY, Transition.DELETE)),
        state=st.sampled_from((State.QUEUED, State.HELD, None)),
        after_claim=st.booleans(),
    )
    def change(self, which: list[int], transition: Transition, state: State | None, after_claim: bool) -> None:
        """Cancel, retry or delete jobs, optionally just after an empty claim has requeued held jobs."""
        if after_claim:
            self._admit(self._worker(0), QUEUES, 0, 0)
        rows = self.store.find(Filter(states=(state,) if state else ()), ALL)
        if rows:
            self.store.change(transition, sorted({rows[number % len(rows)].id for number in which}), now=self.now)

    @precondition(lambda self: self.sent)
    @rule(
        which=picks,
        edit=st.sampled_from(
            (Edit(priority=2), Edit(queue="x"), Edit(queue="y", priority=-1), Edit(delay=0), Edit(delay=SECOND))
        ),
        after_claim=st.booleans(),
    )
    def edit(self, which: list[int], edit: Edit, after_claim: bool) -> None:
        """Edit waiting jobs, optionally just after an empty claim has requeued held jobs."""
        if after_claim:
            self._admit(self._worker(0), QUEUES, 0, 0)
        rows = self.store.find(Filter(states=(State.QUEUED, State.HELD, State.SCHEDULED)), ALL)
        if rows:
            self.store.edit(edit, sorted({rows[number % len(rows)].id for number in which}), now=self.now)

    @rule(override=st.sampled_from(OVERRIDES), unset=st.booleans())
    def set_limit(self, override: tuple[str, str], unset: bool) -> None:
        name, text = override
        size = None if unset else read_size(text)
        self.store.set_limit(name, size, now=self.now)
        self.overrides.pop(name, None)
        if size is not None:
            self.overrides[name] = size
        assert self.store.overrides() == self.overrides

    @invariant()
    def no_job_waits_needlessly(self) -> None:
        if self.prompt:
            self.settle(0, QUEUES)

    @invariant()
    def permits_match_running_jobs(self) -> None:
        running: dict[Partition, int] = {}
        for partition in (partition for permits in self.permits.values() for partition in permits):
            running[partition] = running.get(partition, 0) + 1
        partitions = self.store.partitions()
        assert {Partition(each.name, each.key): each.running for each in partitions if each.running} == running
        held: dict[tuple[str, str], int] = {}
        for row in self.store.find(Filter(states=(State.HELD,)), ALL):
            assert row.held_by is not None
            held[row.held_by] = held.get(row.held_by, 0) + 1
        assert {(each.name, each.key): each.held for each in partitions if each.held} == held

    def _admit(
        self, worker: str, queues: tuple[str, ...], slots: int, limit: int, at_once: int | None = None
    ) -> AdmissionResult:
        found = self.store.admit(ClaimRequest(worker, queues, limit, slots, at_once), self.limits, now=self.now)
        assert len(found.claimed) <= limit
        sizes = self.limits.sizes(self.overrides)
        before = Counter(partition for permits in self.permits.values() for partition in permits)
        entered: Counter[Partition] = Counter()
        for position, claimed in enumerate(found.claimed):
            assert claimed.queue in queues
            needs = [
                partition
                for partition in self.limits.instances(claimed.id, claimed.task, claimed.args)
                if partition.limit in sizes
            ]
            assert not needs or position < slots
            for partition in needs:
                assert self._opening(partition, sizes) == self.now, f"{partition} admitted more jobs than its limit allows"
            for partition in needs:
                self.usage[partition] = Usage(0, self.now, self.usage.get(partition, Usage()).closed_until)
            permits = [partition for partition in needs if isinstance(sizes[partition.limit], Concurrency)]
            taken = tuple((partition.limit, partition.key) for partition in permits)
            assert found.permits.get(claimed.id, ()) == taken
            assert claimed.id not in self.running
            self.running[claimed.id] = (worker, claimed, taken)
            if permits:
                self.permits[claimed.id] = permits
            entered.update(needs)
        if at_once is not None:
            for partition, count in entered.items():
                size = sizes[partition.limit]
                ahead = size.most // 2 - before[partition] if isinstance(size, Concurrency) else 0
                assert count - max(0, ahead) <= (at_once or 0), f"too many jobs were prefetched in {partition}"
        return found

    def _assert_blocked(self, row: JobRow, found: AdmissionResult, sizes: Mapping[str, Size]) -> None:
        """Check that a waiting job is blocked by a limit, and that the next claim comes no later than the limit reopens.

        The partition that held the job counts even if its task no longer has that limit, as long as other tasks do.
        """
        assert row.state is State.HELD, f"{row.task} is waiting on {row.queue} although it could be claimed"
        assert row.held_by is not None
        needed = {Partition(*row.held_by), *self.limits.instances(row.id, row.task, row.args)}
        openings = {partition: self._opening(partition, sizes) for partition in needed if partition.limit in sizes}
        assert any(at != self.now for at in openings.values()), f"{row.task} is held by {row.held_by} but no limit blocks it"
        opening = openings.get(Partition(*row.held_by))
        if opening is not None:
            assert found.next_in is not None
            assert found.next_in <= opening - self.now

    def _opening(self, partition: Partition, sizes: Mapping[str, Size]) -> Micros | None:
        used = self.usage.get(partition, Usage())
        running = sum(partition in permits for permits in self.permits.values())
        return opens_at(sizes[partition.limit], Usage(running, used.started_at, used.closed_until), self.now)

    def _ended(self, ids: Sequence[str]) -> None:
        for id in ids:
            del self.running[id]
            self.permits.pop(id, None)

    def _worker(self, which: int) -> str:
        return self.workers[which % len(self.workers)]
