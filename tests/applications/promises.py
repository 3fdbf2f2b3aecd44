"""What the manual lets us expect of each job, and the checks of that. Times are seconds since `START`."""

from __future__ import annotations

import json
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import count
from math import inf as NEVER
from typing import Any

from applications.options import INTERVAL, LIMITS, cost, limit_name, parity
from applications.plans import Options
from rota import CurrentJob, ResultNotKept, Rota
from rota.testing import Clock

START = datetime(2030, 1, 1, tzinfo=UTC)
FINAL = ("succeeded", "failed", "cancelled")
LONGEST_WAIT = 60
"""The longest `wait` that any release gives a batch."""
RECEIPT = "receipt"
"""The task of the jobs that transactions enqueue. They never become due, and have no `Record`."""


@dataclass
class Timetable:
    """A schedule as it was saved."""

    task: str
    value: str
    """The argument of its jobs, which names it."""
    timing: Options
    using: Options
    saved: float
    first: float
    """One of its run times."""
    interval: int

    def has(self, at: float) -> bool:
        is_inside = self.timing.get("start", 0) <= at - self.saved <= self.timing.get("until", NEVER)
        return is_inside and (at - self.first) % self.interval == 0

    def last(self, now: float) -> float:
        """Return its last run time until now."""
        now = min(now, self.saved + self.timing.get("until", NEVER))
        at = now - (now - self.first) % self.interval
        return at if at > self.saved and self.has(at) else -NEVER

    @property
    def catch_up(self) -> int:
        """A run that is less than a minute late is always enqueued."""
        return max(60, self.timing.get("catch_up", 3600))


def seconds(at: datetime) -> float:
    return (at - START).total_seconds()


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
    last_message: int = 0
    """The number of the last message that it got."""
    was_retried: bool = False
    was_replaced: bool = False
    holds_key: bool = True
    """Whether it has a key that is released at the start."""
    call: int = 0
    """Orders the debounced jobs by the calls that gave them their arguments. It is 0 for other jobs."""
    successor: Record | None = None
    """The job that has superseded it."""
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
    position: int = 0
    """In its sequence."""
    group: Any = None
    """Items with equal groups can share a call. It begins with the release that enqueued them."""
    started: bool = False
    gone: bool = False
    cancelling: bool = False
    revived: bool = False
    runs: int = 0
    version: int | None = None
    """The version of its last run. It is 0 if the next run takes the worker's, and `None` if we cannot know."""
    options: Options = field(default_factory=dict)
    """What its row must show."""
    last_log: tuple[str, str] | None = None
    """The line that its last run logged, and the `job_logs` of that run."""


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
        """The concurrency limit's partition of each call in progress."""
        self.saved_up: dict[object, tuple[float, float]] = {}
        """By partition of a rate: the most units that it had left after its last start, and the time of that."""
        self.key_sizes: dict[object, int | None] = {}
        """By partition."""
        self.timetables: list[Timetable] = []
        self.schedules: dict[tuple[str, str], Timetable] = {}
        """The current ones, by task and value."""
        self.scheduled: dict[tuple[str, str], float] = {}
        """When each of them last enqueued a job."""
        self.scheduled_runs: dict[tuple[str, str, float], str] = {}
        """The job of each run."""
        self.committed: list[str] = []
        """The entries of the runs, steps and batch calls that have succeeded in a transaction."""
        self.receipts: list[str] = []
        """The entries that had a receipt in the last listing."""
        self.last_calls: dict[str, int] = {}
        """By task: the `call` of the debounced job that started last."""
        self.deploys = 0
        self.positions = count(1)

    @property
    def now(self) -> float:
        return seconds(self.clock.now)

    def check(self, holds: object, promise: str, job: Record | None = None, *details: object) -> None:
        if not holds:
            self.broken.append((promise, f"at {self.now:g} s: {job and job.value} {details}"))

    def partition(self, task: str, kind: str, value: str) -> tuple[str, int | None] | None:
        limit = self.specs[task].get(kind)
        return limit and (limit_name(task, kind, limit), parity(value) if "key" in limit else None)

    def is_keyed(self, task: str) -> bool:
        spec = self.specs[task]
        return "by" in spec or "fair" in spec or any("key" in spec.get(kind, ()) for kind in LIMITS)

    def note_schedule(self, task: str, value: str, timing: Options, using: Options) -> None:
        now = self.now
        old = self.schedules.get((task, value))
        if "cron" in timing:  # Kathmandu is an odd number of minutes ahead
            first, interval = 60 * ("zone" in timing), 120
        elif "zone" in timing:
            first = now + timing.get("start", 10)
            interval = 86_400
        else:
            keeps_phase = old and {"cron", "zone", "start"}.isdisjoint(old.timing | timing)
            first = old.first if keeps_phase else now + timing.get("start", 0)
            interval = INTERVAL
        self.schedules[task, value] = Timetable(task, value, timing, using, now, first, interval)
        self.timetables.append(self.schedules[task, value])

    def check_start(self, job: Record, current: CurrentJob, value: str) -> None:
        self.check(self.now >= job.earliest, "nothing starts before its time", job, job.earliest)
        self.check(job.started or self.now <= job.expiry, "nothing starts after its expiry", job, job.expiry)
        self.check(not (job.ended and job.ours), f"nothing starts once {job.ended}", job)
        self.check(not self._is_paused(current.id), "nothing starts during a pause", job)
        self.check(not self._ahead(job), "a sequence keeps its order", job, [each.value for each in self._ahead(job)])
        self._check_debounce(job)
        self._check_options(job, current)
        self._check_version(job, current)
        self._check_priority(current.id)
        if current.scheduled_at is not None:
            self._check_scheduled(job, current, seconds(current.scheduled_at))
        if self._may_keep_outcome(job):
            return
        self.check(self._is_released(job), "a follower waits for its parents", job, [each.status for each in job.parents])
        wanted = job.parents[0].results[-1:] if job.using.get("output") else [job.value]
        self.check([value] == wanted, "a job gets its last arguments, or its parent's result", job, value, wanted)
        if job.parents and "size" not in self.specs[job.task]:
            seen = [(str(parent.status), self.jobs[parent.id].status) for parent in current.after()]
            self.check(seen and all(reported == true for reported, true in seen), "after() has the true outcomes", job, seen)

    def check_batch(self, jobs: list[Record], values: list[str]) -> None:
        first, spec = jobs[0], self.specs[jobs[0].task]
        self.check(len(jobs) <= spec["size"], "a call obeys size", first)
        self.check(not spec.get("by") or len(set(map(parity, values))) == 1, "a call obeys by", first)
        if "cost" in spec.get("rate", ()):  # a call leaves out the items that it cannot pay for
            return
        if len(jobs) >= spec["size"] or not all(job.group and job.group[0] is self.app and not job.started for job in jobs):
            return
        left = [each.value for each in self.jobs.values() if each.group == first.group and self._may_join(each)]
        self.check(not left, "a batch takes the items that wait", first, left)
        ancestors = [parent for job in jobs for parent in job.parents]
        others = [each for each in self.jobs.values() if each.task == first.task and each not in (*jobs, *ancestors)]
        # Otherwise it may have been full once, before an item ran or was cancelled, edited or debounced.
        if all(each.status == "scheduled" and each.group and not each.was_replaced for each in others):
            ends = [job.ready + min(spec["wait"], (job.expiry - job.ready) / 2 if job.parents else NEVER) for job in jobs]
            self.check(self.now >= min(ends), "a batch that is not full waits", first)

    def check_limits(self, job: Record, value: str) -> None:
        spec = self.specs[job.task]
        if partition := self.partition(job.task, "concurrency", value):
            size = self.key_sizes.get(partition) or spec["concurrency"]["size"]
            self.check(self.running.count(partition) < size, "a concurrency limit holds", job)
        if partition := self.partition(job.task, "rate", value):
            rate = spec["rate"]
            burst = rate.get("burst", 1)
            units = cost(value) if "cost" in rate else 1
            left, since = self.saved_up.get(partition, (0, -NEVER))
            left = min(burst, left + (self.now - since) / (self.key_sizes.get(partition) or rate["size"]) / 0.9)
            self.check(left >= min(units, burst), "a rate spaces starts", job, left, units)
            self.saved_up[partition] = left - units, self.now

    def check_retention(self) -> None:
        """Check a purge against the last listing, which was made before it."""
        left = {row.id for row in self.app.jobs(limit=1000)}
        for id, row in self.rows.items():
            if (option := f"keep_{row.status}") in self.specs[row.task]:
                specs = (self.specs[row.task], self.stored_specs.get(row.task, {}))
                kept = max(spec[option] or NEVER for spec in specs if option in spec)
                kept = NEVER if row.status == "failed" and self.jobs[id].using.get("halt") else kept
                age = (self.clock.now - row.finished_at).total_seconds()
                self.check((id in left) == (age <= kept), "a job stays as long as its task says", self.jobs[id], age, kept)

    def look(self, *, retrying: bool = False) -> None:
        """List the store, and check each change of state."""
        listed = self.app.jobs(limit=1000, oldest_first=True)
        earlier, self.rows = self.rows, {row.id: row for row in listed if row.task != RECEIPT}
        self.receipts = [json.loads(row.row.args)["entry"] for row in listed if row.task == RECEIPT]
        self.check_entries(self.receipts, "enqueues")
        for id in [id for id in self.rows if id not in self.jobs]:  # in order, so that a schedule's last run counts
            self.jobs[id] = Record(self.rows[id].task, max_attempts=self.rows[id].max_attempts)
            self.scheduled[self.rows[id].task, json.loads(self.rows[id].row.args)["value"]] = seconds(self.rows[id].created_at)
        self._follow_successors()
        for id, job in sorted(self.jobs.items()):
            row = self.rows.get(id)
            before = job.status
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

    def check_entries(self, found: list[str], what: str) -> None:
        extra = Counter(found) - Counter(self.committed)
        missing = Counter(self.committed) - Counter(found)
        self.check(not (extra or missing), f"a transaction {what} once if its work succeeds, else never", None, extra, missing)

    def check_drained(self) -> None:
        """Check the store when no job is due."""
        for id, job in self.jobs.items():
            is_free = self._is_released(job) and not self._ahead(job) and not (job.gone or self._is_paused(id))
            if job.status not in FINAL and (earlier := [each for each in self._rivals(job) if each.call < job.call]):
                has_saved = all(self.may_be_suspended(each) or each.posted for each in earlier)
                self.check(has_saved, "a debounce leaves one waiting job", job)
            elif job.status not in FINAL and self.now >= job.latest and is_free:
                is_excused = self._may_wait_for_rate(job, self.rows[id].row.held_by) or self._may_keep_outcome(job)
                self.check(is_excused, "a job runs when nothing holds it", job, str(self.app.explain(id)))
        for name, each in self.schedules.items():
            if self.now - (last := each.last(self.now)) < each.catch_up and "key" not in each.using:
                self.check(self.scheduled.get(name, -NEVER) >= last, "a schedule enqueues its last run", None, name, last)
        counted = Counter({str(state): number for state, number in self.app.stats().states.items()})
        counted["scheduled"] -= len(self.receipts)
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
        job.was_retried, job.last_log = True, None
        job.version = job.version or None
        job.ended, job.attempts, job.group, job.earliest, job.expiry = None, 0, None, 0, NEVER
        job.latest = NEVER if self.may_be_suspended(job) else self.now + self.slack(job)

    def slack(self, job: Record) -> float:
        return LONGEST_WAIT if "size" in self.specs[job.task] else 0

    def may_be_suspended(self, job: Record) -> bool:
        return job.started and "steps" in self.specs[job.task]

    def _revive(self, job: Record, before: str) -> None:
        self.reset(job)
        job.revived, job.may_expire = True, NEVER
        job.holds_key |= job.call > 0
        if not (before == "failed" and job.using.get("halt")):
            job.position = next(self.positions)
        if before == "succeeded":
            job.steps, job.version = {}, None

    def _check_debounce(self, job: Record) -> None:
        if not job.call:
            return
        self.check(all(each.status != "running" for each in self._rivals(job)), "debounced jobs never overlap", job)
        # An operator may ask for a job that has succeeded to run again.
        self.check(job.call >= self.last_calls.get(job.task, 0) or job.results, "the newest arguments run last", job)
        self.last_calls[job.task] = job.call

    def _rivals(self, job: Record) -> list[Record]:
        """Return the other unfinished jobs with this one's debounce key."""
        others = [each for each in self.jobs.values() if each is not job and each.task == job.task]
        return [each for each in others if job.call and each.call and each.status not in FINAL]

    def _follow_successors(self) -> None:
        for id, row in self.rows.items():
            if row.row.superseded_by is not None and (job := self.jobs[id]).successor is None:
                job.successor, job.ended = self.jobs[row.row.superseded_by], "cancelled"
                self.check(0 < job.call < job.successor.call, "a job gives way only to a later call", job)
                self.check(not job.steps.keys() - {"racing"}, "a job with a saved step never gives way", job)
        for job in self.jobs.values():
            while any(each.successor for each in job.parents):
                job.parents = [each.successor or each for each in job.parents]

    def _check_options(self, job: Record, current: CurrentJob) -> None:
        row = self.rows[current.id].row
        found = {name: getattr(row, name) for name in job.options}
        self.check(found == job.options, "a job has its own options, or else its task's", job, found, job.options)
        self.check(current.metadata == job.using.get("metadata", {}), "a job has its own metadata", job, current.metadata)
        if "size" not in (spec := self.specs[job.task]):
            # `drain` cannot stop a sync task, and no public name shows the timeout that a worker would apply.
            timeout = current._attempt.timeout
            wanted = job.using.get("timeout", spec.get("timeout"))
            self.check(
                timeout == (wanted and wanted * 1_000_000), "a job has its own timeout, or else its task's", job, timeout
            )

    def _check_version(self, job: Record, current: CurrentJob) -> None:
        spec = self.specs[job.task]
        deployed = spec.get("version", 1)
        if job.version is None:
            allowed = range(1, deployed + 1)
        elif job.version > 1 or (job.version and job.steps):
            allowed = [job.version]
        else:  # a wait that it has begun may count as a saved step
            allowed = [deployed, *([1] if job.version and "steps" in spec else [])]
        self.check(current.version in allowed, "a job keeps the version that it began with", job, current.version, allowed)
        job.version = current.version

    def _check_priority(self, id: str) -> None:
        def is_plain(row: Any) -> bool:
            return row.row.fair is None and {"size", *LIMITS}.isdisjoint(self.specs[row.task])

        own = self.rows[id]
        higher = [row for row in self.rows.values() if row.status == "queued" and row.priority > own.priority and is_plain(row)]
        passed = [self.jobs[row.id].value for row in higher if row.queue == own.queue and not self._is_paused(row.id)]
        self.check(not (passed and is_plain(own)), "a higher priority runs first", self.jobs[id], passed)

    def _check_scheduled(self, job: Record, current: CurrentJob, at: float) -> None:
        saved = [each for each in self.timetables if (each.task, each.value) == (job.task, job.value)]
        self.check(any(each.has(at) for each in saved), "a schedule runs only at its times", job, at)
        late = seconds(current.enqueued_at) - at
        self.check(any(late <= each.catch_up for each in saved), "a run is caught up only within catch_up", job, late)
        self.check(
            self.scheduled_runs.setdefault((job.task, job.value, at), current.id) == current.id, "a run has one job", job
        )

    def _may_wait_for_rate(self, job: Record, held_by: tuple[str, str] | None) -> bool:
        """Return whether the job has a rate, unless its burst is enough for all runs so far and one more.

        A job whose task has left a shared rate stays held until that rate admits a job.
        """
        if (rate := self.specs[job.task].get("rate")) is None:
            rates = [limit_name(task, "rate", spec["rate"]) for task, spec in self.specs.items() if "rate" in spec]
            return held_by is not None and held_by[0] in rates
        is_exact = self.deploys == 1 and not self.key_sizes and "cost" not in rate and "size" not in self.specs[job.task]
        claims = sum(max(each.runs, each.status in FINAL) + each.was_retried for each in self.jobs.values())
        return not is_exact or claims >= rate.get("burst", 1)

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
        if row and job.last_log and job.status == job.ended != "cancelled":
            line, mode = job.last_log
            is_kept = any(each.text == line for each in row.logs())
            self.check(is_kept == (mode in ("all", job.status)), "a log is kept as job_logs says", job, mode, job.status)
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
        earlier = [
            each for each in self.jobs.values() if each.position < job.position and each.using.get("sequence") == sequence
        ]
        halts = [each for each in earlier if each.status == "failed" and each.using.get("halt") and not each.gone]
        return [each for each in earlier if each.status not in FINAL] + halts
