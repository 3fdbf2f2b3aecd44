"""What the manual lets us expect of each job, and the checks of that. Times are seconds since `START`."""

from __future__ import annotations

from collections import Counter
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import count
from math import inf as NEVER
from typing import Any

from applications.plans import Options
from rota import CurrentJob, ResultNotKept, Rota
from rota.testing import Clock

START = datetime(2030, 1, 1, tzinfo=UTC)
FINAL = ("succeeded", "failed", "cancelled")
LONGEST_WAIT = 60
"""The longest `wait` that any release gives a batch."""


def parity(value: str) -> int:
    """The key of limits, fair share and `by`."""
    return ord(value[-1]) % 2


@dataclass(eq=False)
class Record:
    task: str
    value: str = ""
    """Its argument."""
    ours: bool = False
    """Whether the plan enqueued it, and not a schedule or a gather."""
    using: Options = field(default_factory=dict)
    script: list[str] = field(default_factory=list)
    """How its next runs end. Then it succeeds."""
    parents: list[Record] = field(default_factory=list)
    steps: dict[str, float] = field(default_factory=dict)
    """The steps that it has passed."""
    results: list[str] = field(default_factory=list)
    posted: int = 0
    """How many messages it was sent. They are numbered from 1."""
    heard: int = 0
    """The number of the last message that it got."""
    was_retried: bool = False
    status: str = "scheduled"
    """As it was last listed."""
    ended: str | None = None
    """The final state that its run or an operator has decided."""
    born: float = 0
    earliest: float = 0
    latest: float = NEVER
    """It runs by then, unless something holds it."""
    ready: float = 0
    """When its own time had come and its parents had ended."""
    stopped: float = 0
    """When its last run ended."""
    may_expire: float = NEVER
    expiry: float = NEVER
    max_attempts: int = 0
    attempts: int = 0
    place: int = 0
    """In its sequence."""
    group: Any = None
    """Items with equal groups can share a call. It begins with the release that enqueued them."""
    started: bool = False
    gone: bool = False
    cancelling: bool = False
    revived: bool = False


class Promises:
    """Collects the broken promises in `broken`."""

    app: Rota
    """The current release."""
    specs: dict[str, Options]
    """The options of its tasks."""

    def __init__(self) -> None:
        self.clock = Clock(START)
        self.broken: list[tuple[str, str]] = []
        self.jobs: dict[str, Record] = {}
        self.rows: dict[str, Any] = {}
        """The last listing of the store."""
        self.stored_specs: dict[str, Options] = {}
        """The options of the last release that has looked for jobs. Its retentions hold until the next one does."""
        self.paused: dict[str, float] = {}
        self.running: list[object] = []
        """The partition of each call in progress."""
        self.last_start: dict[object, float] = {}
        self.key_sizes: dict[tuple[object, str], int | None] = {}
        """By partition and kind of limit."""
        self.schedules: list[tuple[str, datetime, datetime]] = []
        """The task, start and end of each schedule that was saved."""
        self.places = count(1)

    @property
    def now(self) -> float:
        return (self.clock.now - START).total_seconds()

    def check(self, holds: object, promise: str, job: Record | None = None, *details: object) -> None:
        if not holds:
            self.broken.append((promise, f"at {self.now:g} s: {job and job.value} {details}"))

    def partition(self, task: str, value: str) -> object:
        return task, parity(value) if self.specs[task].get("per_key") else None

    def check_start(self, job: Record, current: CurrentJob, value: str) -> None:
        self.check(self.now >= job.earliest, "nothing starts before its time", job, job.earliest)
        self.check(job.started or self.now <= job.expiry, "nothing starts after its expiry", job, job.expiry)
        self.check(not (job.ended and job.ours), f"nothing starts once {job.ended}", job)
        self.check(not self._is_paused(current.id), "nothing starts during a pause", job)
        self.check(not self._ahead(job), "a sequence keeps its order", job, [each.value for each in self._ahead(job)])
        if (at := current.scheduled_at) is not None:
            is_inside = any(task == job.task and start <= at <= until for task, start, until in self.schedules)
            self.check(is_inside, "a schedule runs only from its start to its end", job, at)
        if self._may_keep_outcome(job):
            return
        self.check(self._is_released(job), "a follower waits for its parents", job, [each.status for each in job.parents])
        wanted = job.parents[0].results[-1:] if job.using.get("output") else [job.value]
        self.check([value] == wanted, "a job gets its last arguments, or its parent's result", job, value, wanted)
        if job.parents and "size" not in self.specs[job.task]:
            seen = [(str(parent.status), self.jobs[parent.id].status) for parent in current.after()]
            self.check(seen and all(told == true for told, true in seen), "after() has the true outcomes", job, seen)

    def check_batch(self, jobs: list[Record], values: list[str]) -> None:
        first, spec = jobs[0], self.specs[jobs[0].task]
        self.check(len(jobs) <= spec["size"], "a call obeys size", first)
        self.check(not spec.get("by") or len(set(map(parity, values))) == 1, "a call obeys by", first)
        if len(jobs) >= spec["size"] or not all(job.group and job.group[0] is self.app and not job.started for job in jobs):
            return
        left = [each.value for each in self.jobs.values() if each.group == first.group and self._may_join(each)]
        self.check(not left, "a batch takes the items that wait", first, left)
        ancestors = [parent for job in jobs for parent in job.parents]
        others = [each for each in self.jobs.values() if each.task == first.task and each not in (*jobs, *ancestors)]
        if all(each.status == "scheduled" and each.group for each in others):  # otherwise it may have been full once
            ends = [job.ready + min(spec["wait"], (job.expiry - job.ready) / 2 if job.parents else NEVER) for job in jobs]
            self.check(self.now >= min(ends), "a batch that is not full waits", first)

    def check_limits(self, job: Record, value: str) -> None:
        spec, partition = self.specs[job.task], self.partition(job.task, value)
        spec = spec | {
            kind: size for kind in ("rate", "concurrency") if kind in spec and (size := self.key_sizes.get((partition, kind)))
        }
        self.check(self.now - self.last_start.get(partition, -NEVER) >= spec.get("rate", 0) * 0.9, "a rate spaces starts", job)
        self.check(self.running.count(partition) < spec.get("concurrency", NEVER), "a concurrency limit holds", job)
        self.last_start[partition] = self.now

    def check_retention(self) -> None:
        """Check a purge against the last listing, which was made before it."""
        left = {row.id for row in self.app.jobs(limit=1000)}
        for id, row in self.rows.items():
            if (option := f"keep_{row.status}") in self.specs[row.task]:
                specs = (self.specs[row.task], self.stored_specs.get(row.task, {}))
                kept = max(spec[option] or NEVER for spec in specs if option in spec)
                age = (self.clock.now - row.finished_at).total_seconds()
                self.check((id in left) == (age <= kept), "a job stays as long as its task says", self.jobs[id], age, kept)

    def look(self, *, retrying: bool = False) -> None:
        """List the store, and check each change of state."""
        earlier, self.rows = self.rows, {row.id: row for row in self.app.jobs(limit=1000, oldest_first=True)}
        for id in self.rows.keys() - self.jobs.keys():
            self.jobs[id] = Record(self.rows[id].task, max_attempts=self.rows[id].max_attempts)
        for id, job in sorted(self.jobs.items()):
            row, before = self.rows.get(id), job.status
            job.gone = row is None
            job.status = str(row.status) if row else before if before in FINAL else job.ended or "cancelled"
            self.check(row or before in FINAL or job.ended or not job.ours, "no unfinished job vanishes", job)
            if before in FINAL and job.status != before:
                self.check(retrying or not job.ours, "only a retry leaves a final state", job, job.status)
                self._revive(job, before)
            elif retrying and job.status not in FINAL and id in earlier and row.reason != earlier[id].reason:
                self._revive(job, "cancelled")  # the retry first applied the end of its parent, which no worker had yet
            if job.status in FINAL and job.status != before:
                self._check_end(job, row)
            self.check(job.ended in (None, job.status) or not job.ours, f"a job that must be {job.ended} is", job, job.status)

    def check_drained(self) -> None:
        """Check the store when no job is due."""
        for id, job in self.jobs.items():
            is_free = self._is_released(job) and not self._ahead(job) and not (job.gone or self._is_paused(id))
            if job.status not in FINAL and self.now >= job.latest and is_free:
                is_excused = "rate" in self.specs[job.task] or self._may_keep_outcome(job)
                self.check(is_excused, "a job runs when nothing holds it", job, str(self.app.explain(id)))
        counted = Counter({str(state): number for state, number in self.app.stats().states.items()})
        self.check(+counted == Counter(str(row.status) for row in self.rows.values()), "counts equal listings")

    def check_halted(self, ids: list[str]) -> None:
        """Check that each of these unfinished jobs is behind a failed job of a sequence."""
        halted = {job for job in self.jobs.values() if job.status == "failed"}
        for job in [self.jobs[id] for id in ids] * len(ids):
            if halted & {*self._ahead(job), *(each for each in job.parents if each.status not in FINAL)}:
                halted.add(job)
        for id in ids:
            why = self.app.explain(id)
            self.check(self.jobs[id] in halted and why.blocked, "every job ends, unless it is halted", self.jobs[id], str(why))

    def reset(self, job: Record) -> None:
        """Note a manual retry."""
        job.was_retried = True
        job.ended, job.attempts, job.group, job.earliest, job.expiry = None, 0, None, 0, NEVER
        job.latest = NEVER if self.may_be_suspended(job) else self.now + self.slack(job)

    def slack(self, job: Record) -> float:
        return LONGEST_WAIT if "size" in self.specs[job.task] else 0

    def may_be_suspended(self, job: Record) -> bool:
        return job.started and "steps" in self.specs[job.task]

    def _revive(self, job: Record, before: str) -> None:
        self.reset(job)
        job.revived, job.may_expire = True, NEVER
        if not (before == "failed" and job.using.get("halt")):
            job.place = next(self.places)
        if before == "succeeded":
            job.steps = {}

    def _check_end(self, job: Record, row: Any) -> None:
        lacks_parent = any(each.status != "succeeded" or each.revived for each in job.parents) and not job.using.get("when")
        causes = {
            "cancelled": lacks_parent or not job.ours or (not job.started and self.now >= job.may_expire),
            "failed": job.using.get("output") and "result" in str(row and row.reason),
        }
        has_cause = job.ended == job.status or causes.get(job.status)
        self.check(has_cause, f"a job is {job.status} only with a cause", job, row and row.reason)
        if row and job.status == "succeeded" and self.specs[job.task]["keep_result"]:
            with suppress(ResultNotKept):
                self.check([self.app.get(row.id).result()] == job.results[-1:], "a job has its own result", job)
        for follower in self.jobs.values():
            if job in follower.parents:
                follower.ready = max(follower.ready, job.stopped)
                follower.latest = max(follower.latest, self.now + self.slack(follower))

    def _may_join(self, item: Record) -> bool:
        waits = item.status in ("scheduled", "queued", "held") and not item.started
        return waits and item.earliest <= self.now < item.expiry and self._is_released(item)

    def _is_paused(self, id: str) -> bool:
        return any(self.paused.get(name, 0) > self.now for name in (self.rows[id].queue, self.rows[id].task))

    def _is_released(self, job: Record) -> bool:
        return all(each.status in (FINAL if job.using.get("when") else ["succeeded"]) for each in job.parents)

    def _may_keep_outcome(self, job: Record) -> bool:
        """Return whether docs/tasks/dependencies.md may let the job keep the earlier outcome of a retried parent."""
        jobs = self.jobs.values()
        is_awaited = "sequence" in job.using or any(job in each.parents for each in jobs)
        may_deadlock = is_awaited and any("sequence" in each.using for each in jobs)
        return any(each.revived for each in job.parents) and (self.may_be_suspended(job) or may_deadlock)

    def _ahead(self, job: Record) -> list[Record]:
        """Return the jobs that hold this one in its sequence."""
        sequence = job.using.get("sequence", False)
        earlier = [each for each in self.jobs.values() if each.place < job.place and each.using.get("sequence") == sequence]
        halts = [each for each in earlier if each.status == "failed" and each.using.get("halt") and not each.gone]
        return [each for each in earlier if each.status not in FINAL] + halts
