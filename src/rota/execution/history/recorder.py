"""Records attempts for the history, in a worker or an inline run.

An attempt costs only an append to a list. Histograms are built at the flush, when the store's clock and the times at which
queues were resumed are known.
"""

from __future__ import annotations

import logging
import os
import threading
from collections import Counter, defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Mapping
from operator import sub

from msgspec import json
from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros, machine_now, monotonic, monotonic_ns
from rota.codec import kind_and_message
from rota.errors import StoreUnavailable
from rota.execution.attempt import Attempt
from rota.execution.history.streaks import StreakWriter
from rota.model import (
    Activity,
    Again,
    Cancelled,
    Claimed,
    Completion,
    Failed,
    Histogram,
    Lost,
    Outcome,
    Promoted,
    Released,
    ScheduleKey,
    SeriesRange,
    SeriesRow,
    Snoozed,
    State,
    Succeeded,
    WorkerRow,
)
from rota.model.context_facts import SCHEDULE
from rota.model.jobs import EXPIRED
from rota.model.workers import ResourceUsage
from rota.rules.history.rollup import HOUR, MINUTE, OTHER, PENDING, VERSION, Batch, depths_of, floor
from rota.rules.history.series import RESUMED
from rota.rules.history.streaks import FailureRecord, Streak
from rota.rules.queues.pauses import last_resume
from rota.stores.base import SeriesStore, Store
from rota.stores.shared.declarations import declaration_row
from rota.stores.shared.history import history_of, last_rollup_in, roll_up_pending
from rota.stores.shared.resumes import resume_times_in
from rota.stores.shared.series import SeriesTable
from rota.stores.shared.usage import usage_row
from rota.stores.shared.worker_names import name_row

log = logging.getLogger("rota")

FLUSH_INTERVAL = 10.0
"""The most seconds between flushes, and so the most history that a killed worker loses."""


class _Expired:
    """Takes the place of an outcome for a job that expired."""


_OUTCOMES: Mapping[type, str] = {
    Succeeded: "succeeded",
    Failed: "failed",
    Again: "retried",
    Snoozed: "snoozed",
    Released: "released",
    Cancelled: "cancelled",
    Lost: "lost",
    _Expired: "expired",
}
_MAX_BUFFERED = 50_000
"""The number of buffered attempts at which a flush is due early."""
_MAX_UNSENT = 10_000
"""The most sums, each of one minute, queue and task, that are kept while the store rejects them. The oldest are dropped."""
_MAX_PENDING = 200
"""The number of pending batches that causes a rollup before the minute is over. Every reader has to sum those batches."""

_Key = tuple[str, str, type]
"""A queue, a task and the type of an outcome."""


def _kind_of(outcome: Outcome) -> type:
    """Return the key of `_OUTCOMES` under which the history counts an outcome."""
    if isinstance(outcome, Cancelled) and outcome.reason == EXPIRED:
        return _Expired
    if isinstance(outcome, Snoozed) and outcome.has_failed:
        return Again
    return type(outcome)


class _Second:
    """The attempts that ended in one second."""

    def __init__(self) -> None:
        self.timed: defaultdict[_Key, list[int]] = defaultdict(list)
        """Three numbers for each attempt that started: the start, the run time and the job's due time."""
        self.untimed: Counter[_Key] = Counter()
        self.calls: defaultdict[_Key, list[int]] = defaultdict(list)
        """The size of each call of a batch task, by its leader."""
        self.failures: list[tuple[str, str, FailureRecord, bool]] = []
        """The queue, task and undated record of each permanent failure, and whether the store keeps its job."""
        self.runs: set[tuple[str, str, str]] = set()
        """The queue, task and schedule of the scheduled runs that succeeded."""
        self.throttled: set[tuple[str, str, str]] = set()
        """The queue, task and id of the jobs that were throttled."""

    def note(self, job: Claimed, end: Completion) -> None:
        """Keep what a streak needs beyond the counts."""
        run = SCHEDULE.read(job.context)
        schedule = None if run is None else run[0]
        if isinstance(end.outcome, Failed):
            self.failures.append((job.queue, job.task, FailureRecord(job.id, 0, end.outcome.failure.type, schedule), end.keep))
        elif schedule is not None and isinstance(end.outcome, Succeeded):
            self.runs.add((job.queue, job.task, schedule))
        elif isinstance(end.outcome, Snoozed) and end.outcome.cooldown is not None:
            self.throttled.add((job.queue, job.task, job.id))

    def streaks(self, at: Micros) -> Iterator[Streak]:
        """Yield the parts of streaks, given the second's start. As in the history, a success counts at the second's end."""
        end = at + SECOND - 1
        for key in (*self.timed, *self.untimed):
            queue, task, outcome = key
            if task != OTHER and outcome is not Released:  # any worker releases a task that it does not know
                expiries = {at: self.untimed[key]} if outcome is _Expired else {}
                yield Streak(task, queue, at, at, end if outcome is Succeeded else 0, expiries=expiries)
        for queue, task, failure, _ in self.failures:
            yield Streak(task, queue, at, at, failures=(replace(failure, at=at),))
        for queue, task, schedule in self.runs:
            yield Streak(task, queue, at, at, schedules={schedule: end})
        for queue, task, id in self.throttled:
            yield Streak(task, queue, at, at, throttled={id: at})


class HistoryRecorder:
    """Buffers attempts and writes them to the store in batches. Any thread may add attempts; one at a time may flush.

    `clock` returns the app's time, or `None` for the store's. With `resends`, a batch that failed is sent again by the next
    flush, and counts once even if the store had received it.
    """

    def __init__(self, store: Store, history: SeriesStore, clock: Callable[[], Micros | None], resends: bool) -> None:
        self._store = store
        self._history = history
        self._table = SeriesTable(history)
        self._streaks = StreakWriter(store)
        self._clock = clock
        self._writer = os.urandom(8).hex() if resends else ""
        self._sequence = 0
        self._lock = threading.Lock()
        self._seconds: defaultdict[int, _Second] = defaultdict(_Second)
        """The buffered attempts, by the second of the app's clock, or of the monotonic clock if the app has none."""
        self._buffered = 0
        self._offset = machine_now() - monotonic_ns() // 1000
        """The microseconds to add to a buffered time to get the store's time."""
        self._resumed: Mapping[str, Micros] = {}
        self._unsent: dict[tuple[Micros, str, str], Activity] = {}
        self._unconfirmed: SeriesRow | None = None
        self._failing = False
        self.worker: Callable[[], WorkerRow] | None = None
        """Returns the worker whose name is recorded with its first attempts."""
        self.usage: Callable[[str, Micros], ResourceUsage] | None = None
        """Samples that worker's memory and CPU, given its id and the time."""
        self.schedules: Callable[[], Iterable[ScheduleKey]] = tuple
        """Returns the schedules that the worker declares."""
        self._named: str | None = None
        self._declared: tuple[str, list[ScheduleKey]] | None = None
        self.due = threading.Event()
        """Set when the buffer is full."""

    @classmethod
    def of(cls, store: Store, enabled: bool, clock: Callable[[], Micros | None], *, resends: bool) -> HistoryRecorder | None:
        """Return a recorder, or `None` if history is switched off or the store has none."""
        if not enabled:
            return None
        history = history_of(store)
        return None if history is None else cls(store, history, clock, resends)

    @property
    def has_data(self) -> bool:
        """Whether some attempts are not known to be stored."""
        return bool(self._seconds or self._unsent or self._unconfirmed or self._streaks.unsent)

    def ended(self, attempts: Iterable[tuple[Attempt, object]], completions: list[Completion], counted: Container[str]) -> None:
        """Add the attempts whose completions the store has accepted."""
        now = self._clock()
        with self._lock:
            second = self._second(now)
            queue = task = ""
            outcome: object = None
            numbers: list[int] = []
            for (attempt, _), end in zip(attempts, completions, strict=True):
                if end.id not in counted:
                    continue
                job = attempt.job
                started = attempt.started
                # Consecutive plain successes of one task and queue reuse `numbers`, which saves a lookup for each job.
                if end.outcome is not outcome or job.task != task or job.queue != queue or started is None:
                    outcome = end.outcome
                    kind: type = type(outcome)
                    if kind is not Succeeded or job.context:
                        second.note(job, end)
                        kind = _kind_of(end.outcome)
                        outcome = None  # the items of a batch may share one, and each has to be noted
                    if kind is _Expired or started is None:
                        second.untimed[job.queue, job.task, kind] += 1
                        outcome = None
                        continue
                    queue, task = job.queue, job.task
                    numbers = second.timed[queue, task, kind]
                start = started // 1000 if now is None else now - end.took
                numbers += (start, end.took, job.due)
                if attempt.batch.log is not None:
                    second.calls[queue, task, type(end.outcome)].append(attempt.batch.log.size)
            self._buffered += len(completions)
            if self._buffered >= _MAX_BUFFERED:
                self.due.set()

    def lost(self, jobs: Iterable[Lost]) -> None:
        """Add the attempts of orphaned jobs that this process rescued."""
        now = self._clock()
        with self._lock:
            for job in jobs:
                self._second(now).untimed[job.queue, job.task, Lost] += 1
                if job.state is State.FAILED:
                    self._second(now).failures.append((job.queue, job.task, FailureRecord(job.id, 0, "WorkerLost"), False))

    def expired(self, promoted: Promoted) -> None:
        """Add the jobs that the store cancelled in this call because they had expired."""
        now = self._clock()
        with self._lock:
            tasks = promoted.expired_tasks or [(OTHER, OTHER)] * promoted.expired
            for queue, task in tasks:
                self._second(now).untimed[queue, task, _Expired] += 1

    def flush(self, *, roll_up: bool = True) -> None:
        """Write the buffer. With `roll_up`, also sample depth and roll up if no process has this minute. Never raises."""
        try:
            self._flush(roll_up)
        except StoreUnavailable as error:  # whatever runs the jobs reports an outage
            log.debug("history cannot be recorded now: %s", error)
        except Exception as error:  # noqa: BLE001  # history must never stop a job or a worker
            if not self._failing:
                log.warning(
                    "history cannot be recorded (%s): jobs are not affected; pass history=False to Rota to switch it off",
                    kind_and_message(error),
                )
            self._failing = True
        else:
            self._failing = False

    def _second(self, now: Micros | None) -> _Second:
        return self._seconds[int(monotonic()) if now is None else now // SECOND]

    def _flush(self, roll_up: bool) -> None:
        with self._lock:
            seconds = self._seconds
            self._seconds = defaultdict(_Second)
            self._buffered = 0
        try:
            given = self._clock()
            if given is not None:
                self._offset = 0
            before = monotonic_ns()
            now, rows = self._history.read_series([SeriesRange(VERSION), SeriesRange(RESUMED)], given)
            if given is None:
                self._offset = now - (before + monotonic_ns()) // 2000
            sample = roll_up and floor(last_rollup_in(rows), MINUTE) != floor(now, MINUTE)
            pauses = self._store.pauses() if seconds or sample else []
            self._resumed = resume_times_in(rows, pauses, now)
        finally:
            self._sum_up(seconds)  # by the last known clock if the store is failing, so that the buffer stays bounded
        pending = self._send()
        self._record_worker(now, has_attempts=bool(seconds), with_usage=roll_up)
        if sample:
            paused = frozenset(pause.queue for pause in pauses if pause.until is None or pause.until > now)
            roll_up_pending(self._history, depths_of(self._store.unfinished(), self._resumed, paused, now), now)
        elif pending >= _MAX_PENDING:
            roll_up_pending(self._history, None, now)
        self._streaks.send()
        if sample and floor(last_rollup_in(rows), HOUR) != floor(now, HOUR):
            self._streaks.delete_obsolete(now)

    def _record_worker(self, now: Micros, *, has_attempts: bool, with_usage: bool) -> None:
        """Write the worker's name and schedules unless already stored, and with `with_usage` a sample of memory and CPU."""
        if self.worker is None:
            return
        if has_attempts and (worker := self.worker()).id != self._named:
            self._table.put(name_row(worker))
            self._named = worker.id
        worker_id = self.worker().id
        schedules = list(self.schedules())
        if (worker_id, schedules) != self._declared:
            self._table.put(declaration_row(self.worker(), schedules, now))
            self._declared = worker_id, schedules
        if with_usage and self.usage is not None:
            self._table.put(usage_row(self.usage(self.worker().id, now)))

    def _sum_up(self, seconds: Mapping[int, _Second]) -> None:
        """Turn buffered attempts into unsent sums."""
        self._streaks.add(
            (part for at, second in seconds.items() for part in second.streaks(at * SECOND + self._offset)),
            (failure.id for second in seconds.values() for _, _, failure, is_kept in second.failures if is_kept),
        )
        timed: defaultdict[tuple[Micros, _Key], list[int]] = defaultdict(list)
        counts: Counter[tuple[Micros, _Key]] = Counter()
        calls: defaultdict[tuple[Micros, _Key], list[int]] = defaultdict(list)
        successes: dict[tuple[Micros, _Key], Micros] = {}
        for at, second in sorted(seconds.items()):
            # A second of the monotonic clock may span two minutes. Its start is used, which is never in the future.
            minute = floor(at * SECOND + self._offset, MINUTE)
            for key, numbers in second.timed.items():
                timed[minute, key] += numbers
                counts[minute, key] += len(numbers) // 3
                if key[2] is Succeeded:
                    successes[minute, key] = (at + 1) * SECOND + self._offset - 1
            for key, sizes in second.calls.items():
                calls[minute, key] += sizes
            counts.update({(minute, key): count for key, count in second.untimed.items()})
        for (minute, key), count in counts.items():
            queue, task, outcome = key
            numbers = timed[minute, key]
            run = Histogram.of(numbers[1::3])
            wait = Histogram.of(self._waits(queue, starts=numbers[::3], dues=numbers[2::3]))
            before = self._unsent.get((minute, queue, task))
            sizes = calls[minute, key]
            figures = {_OUTCOMES[outcome]: count, "last_success": successes.get((minute, key), 0)}
            activity = Activity(**figures, run=run, wait=wait, calls=len(sizes), items=sum(sizes))
            self._unsent[minute, queue, task] = activity if before is None else Activity.merge([before, activity])
        for oldest in sorted(self._unsent)[:-_MAX_UNSENT]:
            del self._unsent[oldest]

    def _waits(self, queue: str, starts: list[int], dues: list[Micros]) -> Iterable[Micros]:
        """Return how long each job waited to start, since its due time or since the queue was resumed."""
        offset = self._offset
        resumed = last_resume(queue, self._resumed) or None
        if resumed is not None and dues and min(dues) < resumed:
            # The second of tolerance is for the error of the offset. Jobs that started earlier ran before the pause.
            earliest = resumed - offset - SECOND
            dues = [resumed if due < resumed and start >= earliest else due for start, due in zip(starts, dues, strict=True)]
        return map(offset.__add__, map(sub, starts, dues))

    def _send(self) -> int:
        """Write the unsent sums, after any batch that may not have arrived. Return the number of pending batches."""
        pending = 0
        while self._unconfirmed is not None or self._unsent:
            if self._unconfirmed is None:
                entries = [(*key, activity) for key, activity in self._unsent.items()]
                self._unsent = {}
                self._sequence += 1
                data = json.encode(Batch(self._writer, self._sequence, entries)).decode()
                self._unconfirmed = SeriesRow(PENDING, int.from_bytes(os.urandom(6), "big"), data)
            try:
                pending = self._history.put_series(self._unconfirmed)
                self._unconfirmed = None
            finally:
                if not self._writer:
                    self._unconfirmed = None
        return pending
