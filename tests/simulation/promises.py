"""What the manual promises, checked against the store's rows and the calls of task functions."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import combinations
from math import inf
from typing import Any

from rota import State
from rota.model import AdmissionResult, Claimed, Filter, Inserted, JobRow, Reserved
from rota.stores.base import Store
from simulation.kernel import Kernel
from simulation.network import Link

RACE = 0.05
"""Seconds by which a job may start before an earlier one that another worker claimed first."""
MISS = 1.0
"""The same, if the earlier job missed its start time. A job reserves another within that time."""


@dataclass(frozen=True)
class Bucket:
    """A rate limit in units per second, with the tolerance in seconds that the manual states for it."""

    rate: float
    burst: int = 1
    tolerance: float = 0.02
    key: int | None = None


@dataclass(frozen=True)
class Bounds:
    """A worker's options `concurrency` and `prefetch`."""

    slots: dict[str | None, int]
    prefetch: int | None


@dataclass(frozen=True)
class Spec:
    """What was promised for a job."""

    number: int
    task: str
    priority: int = 0
    sequence: str | None = None
    permits: tuple[tuple[str, int], ...] = ()
    """The name and size of each concurrency partition."""
    bucket: Bucket | None = None
    cost: int = 1
    once: bool = False
    ranked: bool = False
    """Whether it is claimed strictly by priority and age among the other ranked jobs."""
    parent: str | None = None
    key: str | None = None
    key_for: float | str | None = None
    """The seconds for which its key lasts, or "forever"."""
    fatal: bool = False
    """Whether it ends its worker's process at every attempt."""
    exit_status: int = 0
    """The status of a program that its first run starts."""

    @property
    def partition(self) -> object:
        """The partition of its only limit, or `None` if it has none or several."""
        partitions = [*self.permits, self.bucket] if self.bucket else self.permits
        return partitions[0] if len(partitions) == 1 else None


@dataclass
class Run:
    """One call of a task function."""

    id: str
    claim: int
    worker: str
    at: float
    serial: int = 0
    """Its position among all runs. The task function returns it."""
    reply: Reply | None = None
    """The reply that reserved its start time."""
    misses: int = 0
    returned: bool = False
    abandoned: bool = False
    """Whether a timeout or a shutdown may have ended its attempt first."""
    superseded: bool = False
    """Whether the store undid its claim, and a later run of the job has started."""
    retries_at_once: bool = False
    """Whether a step has failed whose retry may be due at once, so that the next run may have the same claim."""


@dataclass(eq=False)
class Reply:
    """A reply with reserved start times, as it reached a worker."""

    link: Link
    at: float
    latency: float


class Specs(dict[str, Spec]):
    """The specs by job id. A job that the scenario did not enqueue is a scheduled run."""

    def __missing__(self, id: str) -> Spec:
        return self.setdefault(id, Spec(len(self), "periodic"))


class Promises:
    """Observes one simulation, and collects the broken promises in `broken`."""

    def __init__(self, kernel: Kernel, store: Store, lease: float) -> None:
        self.specs = Specs()
        self.runs: list[Run] = []
        self.broken: list[str] = []
        self.trace: list[str] = []
        self.calls: Counter[str] = Counter()
        self.cancelled: dict[str, int] = {}
        """Each cancelled job's claim number at that time."""
        self.ticks: dict[str, float] = {}
        """The time of each scheduled run that has started, by job id."""
        self.sent_jobs: set[str] = set()
        """The ids of the jobs whose insert by a task has reached the store, or whose enqueue has ended."""
        self.forgot = False
        """Whether the store has lost writes. Jobs may then run again, and beside a run whose claim was undone."""
        self.bounds: dict[Link, Bounds] = {}
        self._calls: defaultdict[Link, set[tuple[str, str, int]]] = defaultdict(set)
        """The worker id, job id and claim number of each call of a task function."""
        self._in_slots: Counter[tuple[Link, str]] = Counter()
        self._kernel = kernel
        self._store = store
        self._lease = lease
        self._renewed: dict[str, float] = {}
        self._lapsed: set[str] = set()
        self._keys: dict[str | None, tuple[str, float]] = {}
        """The job that last took each lasting key, and until when in microseconds."""
        self._last_start: dict[Bucket, int] = {}
        self._reserved: dict[tuple[Link, str], tuple[Reply, int]] = {}
        """Each job's latest reservation on a worker, and how often it has missed its start since the claim."""
        self._held: dict[str, JobRow] = {}
        """The jobs that a limit has held, as they were then. It may have requeued them since."""
        self._held_at: dict[str, float] = {}
        """When each job was first held."""

    def note(self, text: str) -> None:
        self.trace.append(f"{self._kernel.now:.6f} {text}")

    def require(self, holds: object, promise: str) -> None:
        if not holds:
            self.broken.append(promise)
            self.note(f"BROKEN: {promise}")

    def row(self, id: str) -> JobRow:
        return self._store.get([id])[0]

    def holds(self, run: Run) -> bool:
        """Return whether the store still has the job running under this claim."""
        row = self.row(run.id)
        return (row.state, row.worker, row.claim) == (State.RUNNING, run.worker, run.claim)

    def call(self, link: Link, name: str, method: Callable[..., Any], args: tuple[Any, ...]) -> Any:
        """Make a worker's call on the store, and check the fence and the leases."""
        now = self._kernel.now
        completions = args[1] if name == "finish" else ()
        stale = {end.id for end in completions} - {
            end.id for end in completions if self.holds(Run(end.id, end.claim, args[0], now))
        }
        result = method(*args)
        self.calls[name] += 1
        if name == "finish":
            self.require(not stale & result.counted, "fence: an outcome counted without its claim")
        elif name == "insert":
            ids = {job.id for job in args[0]}
            self.require(not ids & self.sent_jobs, "enqueue: a job was sent again, or after its call had ended")
            self.sent_jobs |= ids
        elif name == "join":
            self._renewed[args[0].id] = now
        elif name == "leave":
            self._lapsed.add(args[0])
        elif name == "heartbeat" and result.alive:
            if now - self._renewed[args[0]] >= self._lease:
                self._lapsed.add(args[0])
            self._renewed[args[0]] = now
        if claimed := getattr(result, "claimed", None):
            self.note(f"{link.process.name} claims {[self.specs[job.id].number for job in claimed]}")
            self._check_claims([job.id for job in claimed])
            self._check_held_jobs_are_claimed_first(claimed)
        if name == "admit" and result.held:
            for row in self._store.find(Filter((State.HELD,)), 10_000):
                self._held[row.id] = row
                self._held_at.setdefault(row.id, now)
        if isinstance(reserved := result.starts if name == "admit" else result, Reserved):
            self._check_spacing(reserved)
        if completions:
            outcomes = [f"{self.specs[end.id].number} {type(end.outcome).__name__}" for end in completions]
            self.note(f"{link.process.name} writes {sorted(outcomes)}")
        if name in ("join", "leave") or (name == "reconcile" and result) or (name == "rescue" and result.lost):
            self.note(f"{link.process.name} calls {name}")
        return result

    def replied(self, link: Link, result: object, latency: float) -> None:
        """Track the reservations that reach a worker, on which the tolerance of its starts depends."""
        reserved = result.starts if isinstance(result, AdmissionResult) else result
        if isinstance(reserved, Reserved):
            reply = Reply(link, self._kernel.now, latency)
            for id in reserved.starts:
                self._reserved[link, id] = reply, self._reserved[link, id][1] + 1 if reserved is result else 0

    def started(self, link: Link, id: str, claim: int, worker: str) -> Run:
        spec = self.specs[id]
        run = Run(id, claim, worker, self._kernel.now, len(self.runs), *self._reserved.get((link, id), ()))
        self.note(f"{link.process.name} starts {spec.number} ({spec.task}), claim {claim}")
        earlier = [each for each in self.runs if each.id == id]
        self.runs.append(run)
        if self.forgot:
            for each in earlier:
                each.superseded |= (each.worker, each.claim) == (worker, claim) and not each.returned
            return run
        self.require(self.holds(run), f"claim: job {spec.number} started without its claim")
        lost = [each for each in earlier if each.returned and not self._may_lose(each)]
        self.require(not lost, f"outcome: job {spec.number} started again after it succeeded on a live worker")
        twice = [each for each in earlier if each.claim == claim and not (each.retries_at_once and each.worker == worker)]
        self.require(not twice, f"claim: job {spec.number} started twice under one claim")
        self.require(not (spec.once and earlier), f"at most once: job {spec.number} started again")
        self.require(claim <= self.cancelled.get(id, claim), f"cancel: job {spec.number} was started after its cancellation")
        return run

    @contextmanager
    def in_slot(self, link: Link, run: Run, queue: str) -> Iterator[None]:
        """Check a worker's bounds at the start of a call. A call that may time out can outlast its slot, and is not counted."""
        bounds, counts = self.bounds[link], self.specs[run.id].task not in ("timed", "batched")
        self._calls[link].add((run.worker, run.id, run.claim))
        if bounds.prefetch is not None and not self.forgot:
            most = bounds.slots[None] + bounds.prefetch
            self.require(
                self.repeatable(link) <= most, f"prefetch: a crash of {link.process.name} would repeat over {most} jobs"
            )
        taken = self._in_slots[link, queue]
        self.require(taken < bounds.slots.get(queue, inf), f"slots: {link.process.name} runs {taken + 1} jobs of {queue}")
        self._in_slots[link, queue] += counts
        try:
            yield
        finally:
            self._in_slots[link, queue] -= counts

    def repeatable(self, link: Link) -> int:
        """Return how many calls on this worker have no stored outcome."""
        running = self._store.find(Filter((State.RUNNING,)), 10_000)
        return sum((row.worker, row.id, row.claim) in self._calls[link] for row in running)

    def enqueued(self, id: str, spec: Spec) -> None:
        """Check that a unique key was held exactly if the job's id is a known one."""
        same = [each for each, other in self.specs.items() if spec.key is not None and other.key == spec.key]
        holders = [row.id for row in self._store.get(same) if not row.state.final]
        self.require(holders == ([id] if id in self.specs else []), f"unique: the key {spec.key} has the wrong job")
        self.specs.setdefault(id, spec)

    def inserted(self, id: str, spec: Spec, result: Inserted, now: int) -> None:
        """Check an insert with a lasting key, which may be a repeat. The key holds for its time, and until its job ends."""
        holder, until = self._keys.get(spec.key, (id, 0))
        if now >= until and (holder == id or self.row(holder).state.final):
            holder = id
            self._keys[spec.key] = id, now + spec.key_for * 1_000_000 if isinstance(spec.key_for, float) else inf
            self.specs[id] = spec
        self.require(result == Inserted(holder, holder != id), f"lasting: the key {spec.key} has the wrong job")
        stored = {row.id for row in self._store.find(Filter(key=spec.key), 1000)}
        self.require(stored <= self.specs.keys(), f"lasting: a duplicate of the key {spec.key} was stored")

    def ended(self, run: Run) -> None:
        number = self.specs[run.id].number
        self.require(self._may_lose(run) or self.holds(run), f"lease: job {number} was taken from a live worker")

    def _may_lose(self, run: Run) -> bool:
        lapsed = run.worker in self._lapsed or self._kernel.now - self._renewed[run.worker] >= self._lease
        return self.forgot or run.abandoned or lapsed

    def finish(self) -> None:
        """Check the final state."""
        rows = {row.id: row for row in self._store.get(list(self.specs))}
        for id, spec in self.specs.items():
            if spec.task != "periodic" or rows[id].state.final:  # the schedule goes on
                self._check_end(spec, rows[id], [run for run in self.runs if run.id == id])
        times = Counter(self.ticks.values())
        self.require(set(times.values()) <= {1}, "schedule: two jobs were enqueued for one time")
        if all(row.state.final for row in rows.values()):
            self.require(not any(row.running for row in self._store.partitions()), "concurrency: a permit was never freed")
        by_bucket = defaultdict(list)
        for run in self.runs:
            by_bucket[self.specs[run.id].bucket].append(run)
        for bucket, runs in by_bucket.items():
            if bucket is not None:
                self._check_rate(bucket, runs)

    def _check_claims(self, ids: list[str]) -> None:
        specs = [self.specs[id] for id in ids]
        if any(spec.permits for spec in specs):
            running = self._store.find(Filter((State.RUNNING,)), 1000)
            for (name, size), taken in Counter(each for row in running for each in self.specs[row.id].permits).items():
                self.require(taken <= size, f"concurrency: {taken} jobs are claimed under {name}, whose size is {size}")
        for spec in specs:
            if spec.parent is not None:
                ready = self.row(spec.parent).state is State.SUCCEEDED
                self.require(ready, f"dependency: job {spec.number} was claimed before its parent succeeded")
            if spec.sequence is not None:
                before = [id for id, each in self.specs.items() if each.sequence == spec.sequence and each.number < spec.number]
                ended = all(row.state.final for row in self._store.get(before))
                self.require(ended, f"sequence: job {spec.number} was claimed before an earlier one ended")
        if ranks := [(-spec.priority, spec.number) for spec in specs if spec.ranked]:
            before = [id for id, each in self.specs.items() if each.ranked and (-each.priority, each.number) < max(ranks)]
            passed = [row for row in self._store.get(before) if row.state is State.QUEUED and not row.claim]
            self.require(not passed, f"priority: job {max(ranks)[1]} overtook another")

    def _check_held_jobs_are_claimed_first(self, claimed: list[Claimed]) -> None:
        """Check that no earlier job of the same partition and queue is left held. Simulated claims are never simultaneous."""
        for job in claimed:
            spec = self.specs[job.id]
            if spec.partition is None or self.forgot:
                continue
            rivals = [row for row in self._held.values() if self.specs[row.id].partition == spec.partition]
            earlier = [row.id for row in rivals if row.queue == job.queue and _position(row) < _position(job)]
            unclaimed = [row for row in self._store.get(earlier) if row.claim == self._held[row.id].claim]
            passed = [self.specs[row.id] for row in unclaimed if not row.state.final]
            was_requeued = job.id in self._held and self._held[job.id].claim == job.claim - 1
            if was_requeued and any(each.cost > spec.cost for each in passed):
                continue  # a costlier job was held again, perhaps with others behind it, which the manual allows
            numbers = sorted(each.number for each in passed)
            self.require(not passed, f"order: job {spec.number} was claimed before the held jobs {numbers}")

    def check_held_jobs_started_first(self) -> None:
        """Check that no job started before an earlier one that its partition already held. Only for runs without faults."""
        by_partition = defaultdict(list)
        for run in self.runs:
            by_partition[self.specs[run.id].partition].append(run)
        by_partition.pop(None, None)
        for runs in by_partition.values():
            for first, second in combinations(runs, 2):
                numbers = self.specs[first.id].number, self.specs[second.id].number
                if numbers[0] > numbers[1] and self._held_at.get(second.id, inf) < first.at:
                    is_race = first.worker != second.worker and second.at - first.at < RACE
                    has_missed = (second.misses or second.claim > 1) and second.at - first.at < MISS
                    self.require(is_race or has_missed, f"order: job {numbers[0]} started before the held job {numbers[1]}")

    def _check_spacing(self, reserved: Reserved) -> None:
        for id, at in sorted(reserved.starts.items(), key=lambda item: item[1]):
            if (bucket := self.specs[id].bucket) is not None and bucket.burst == 1:
                gap, self._last_start[bucket] = at - self._last_start.get(bucket, 0), at
                self.require(gap >= 1_000_000 / bucket.rate, f"rate: two start times are {gap} µs apart under {bucket}")

    def _check_end(self, spec: Spec, row: JobRow, runs: list[Run]) -> None:
        name = f"job {spec.number}"
        if row.state is State.SUCCEEDED:
            last = [run for run in runs if run.returned and run.claim == row.claim]
            serials = [str(run.serial) for run in last if not run.superseded]
            self.require(row.result in serials, f"fence: {name} lacks the result of its last attempt")
        elif row.state is State.FAILED:
            self.require(spec.once or spec.fatal or spec.exit_status, f"end: {name} failed: {row.reason}")
        else:
            orphaned = spec.parent is not None and self.row(spec.parent).state is not State.SUCCEEDED
            self.require(row.state.final and (row.id in self.cancelled or orphaned), f"end: {name} is {row.state.value}")

    def _check_rate(self, bucket: Bucket, runs: list[Run]) -> None:
        """Check every window between two starts. No start is exempt."""
        replies = {run.reply for run in self.runs if run.reply is not None}
        starts = [(run.at, run.at - _tolerance(bucket, run, replies), self.specs[run.id].cost) for run in runs]
        for last, (closes, _, _) in enumerate(starts):
            units, opens = 0, closes
            for at, earliest, cost in reversed(starts[: last + 1]):
                units = units + cost
                opens = min(opens, earliest)
                if units > bucket.burst + bucket.rate * (closes - opens):
                    self.require(False, f"rate: {units} units started between {at:.4f} and {closes:.4f} under {bucket}")
                    return


def _position(job: JobRow | Claimed) -> tuple[int, int, str]:
    return -job.priority, job.due, job.id


def _tolerance(bucket: Bucket, run: Run, replies: set[Reply]) -> float:
    """Return how late the manual lets this start be: the tolerance, doubled from the second miss on, plus the latency.

    The latency is that of the worker's fastest reply until then, and at most half a second. Clocks may drift by 0.1 % since.
    """
    own = run.reply
    assert own is not None
    latency = min(each.latency + (own.at - each.at) / 1000 for each in replies if each.link is own.link and each.at <= own.at)
    return bucket.tolerance * 2 ** max(0, run.misses - 1) + min(latency, 0.5)
