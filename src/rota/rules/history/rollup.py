"""History rules: how workers' batches add up to minutes, hours and totals of bounded size.

Workers append batches to the `PENDING` series. About once a minute, one of them rolls the batches up into a series for each
step and scope (everything, one queue, or one task in one queue), and into the totals of the `Index`.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from msgspec import Struct, json
from msgspec.structs import astuple, replace

from rota._utils.clock import SECOND, Micros
from rota.model import Activity, Depth, SeriesRange, State, Unfinished
from rota.rules.history.series import (
    APP_RETENTIONS,
    AUDIT,
    AUDIT_JOBS,
    AUDIT_SUBJECTS,
    RESUMED,
    STREAKS,
    STREAKS_VERSION,
    TENANTS,
    TENANTS_SINCE,
    WORKERS,
)
from rota.rules.queues.pauses import is_queue_paused, last_resume

MINUTE: Micros = 60 * SECOND
HOUR: Micros = 60 * MINUTE
RETENTION: Mapping[Micros, Micros] = {MINUTE: 24 * HOUR, HOUR: 30 * 24 * HOUR}
"""How long the points of each step are kept."""
MAX_NAMES = 500
"""The most queues, and the most pairs of queue and task, that get a name by a job that ran. As many queues may only wait."""
_MAX_STRAYS = 100
"""The most pairs that get a name although none of their jobs has started, such as those that no worker knows."""
OTHER = "(other)"
"""The name under which further queues and tasks are recorded."""
_MAX_WRITERS = 5_000
"""The number of recent workers whose resent batches are recognised."""

VERSION, INDEX, PENDING = "version", "index", "pending"
"""The history's series that are not time series."""

Scope = tuple[()] | tuple[str] | tuple[str, str]
"""Everything, a queue, or a queue and a task."""
Entry = tuple[Micros, str, str, Activity]
"""The activity of one minute, queue and task."""
CellKey = tuple[Micros, Scope, Micros]
"""The step, scope and start of a point."""


class Batch(Struct, frozen=True, array_like=True):
    """What a worker recorded between two flushes."""

    writer: str
    """Identifies the worker. Empty if the batch is never resent."""
    sequence: int
    """Grows with each batch of the writer, which sends the next only once this one is stored."""
    entries: list[Entry]


class Cell(Struct, frozen=True, array_like=True, gc=False):
    """The stored content of a point."""

    activity: Activity = Activity()
    depth: Depth | None = None

    @classmethod
    def merge(cls, cells: Sequence[Cell]) -> Cell:
        if len(cells) == 1:
            return cells[0]
        samples = [astuple(cell.depth) for cell in cells if cell.depth is not None]
        depth = Depth(*map(max, zip(*samples, strict=True))) if samples else None
        return cls(Activity.merge([cell.activity for cell in cells]), depth)


class Index(Struct, frozen=True):
    """The queues and tasks that have a series, their totals, and the batches that were counted."""

    queues: dict[str, Micros] = {}
    """The time of each queue's latest point."""
    pairs: list[Entry] = []
    """The time of the latest point, and the total, of each queue and task."""
    writers: dict[str, int] = {}
    """The last counted sequence number of each writer, the least recently active first."""

    @property
    def scopes(self) -> list[Scope]:
        return [(), *((queue,) for queue in self.queues), *((queue, task) for _, queue, task, _ in self.pairs)]


def series_name(step: Micros, scope: Scope) -> str:
    """Return the name of a time series.

    >>> series_name(MINUTE, ("mail", "shop.greet"))
    '[60,"mail","shop.greet"]'
    """
    return json.encode([step // SECOND, *scope]).decode()


def floor(at: Micros, step: Micros) -> Micros:
    """Return the start of the step that contains `at`."""
    return at - at % step


def roll_up(
    index: Index, batches: Iterable[Batch], depths: Mapping[str, Depth] | None = None, now: Micros = 0
) -> tuple[Index, dict[CellKey, Cell]]:
    """Add batches, and the depth of each queue at `now` if it is given. Return the new index and what each point gains.

    A batch that was counted before is skipped.
    """
    queues, writers = dict(index.queues), dict(index.writers)
    pairs = {(queue, task): (at, _dated(total, at)) for at, queue, task, total in index.pairs}
    minutes: dict[tuple[Micros, str, str], list[Activity]] = {}
    for batch in sorted(batches, key=lambda batch: batch.sequence):
        if batch.writer:
            if batch.sequence <= writers.get(batch.writer, -1):
                continue
            writers.pop(batch.writer, None)
            writers[batch.writer] = batch.sequence
        for at, queue, task, activity in batch.entries:
            minutes.setdefault((at, queue, task), []).append(_dated(activity, at))

    gains: dict[CellKey, list[Cell]] = {}

    def add(scopes: Iterable[Scope], at: Micros, cell: Cell) -> None:
        for scope in scopes:
            for step in RETENTION:
                gains.setdefault((step, scope, floor(at, step)), []).append(cell)

    ran = {pair for pair, (_, total) in pairs.items() if _has_run(total)}
    ran_queues = {queue for queue, _ in ran}

    def queue_name(queue: str, at: Micros, has_run: bool = False) -> str:
        name = queue if queue in queues or len(ran_queues if has_run else queues) < MAX_NAMES else OTHER
        queues[name] = max(at, queues.get(name, at))
        return name

    for (at, queue, task), parts in sorted(minutes.items()):
        activity = Activity.merge(parts)
        name = queue_name(queue, at, has_run := _has_run(activity))
        is_free = len(ran) < MAX_NAMES if has_run else len(pairs) - len(ran) < _MAX_STRAYS
        pair = (name, task if is_free or (name, task) in pairs else OTHER)
        if has_run:
            ran.add(pair)
            ran_queues.add(name)
        latest, total = pairs.get(pair, (at, Activity()))
        pairs[pair] = max(at, latest), Activity.merge([total, activity])
        add([(), (name,), pair], at, Cell(activity))
    if depths is not None:
        by_name: dict[str, list[Depth]] = {}
        for queue, depth in sorted(depths.items()):
            by_name.setdefault(queue_name(queue, now), []).append(depth)
        for name, samples in by_name.items():
            add([(name,)], now, Cell(depth=_combined(samples)))
        add([()], now, Cell(depth=_combined(list(depths.values()))))
    entries = [(at, queue, task, total) for (queue, task), (at, total) in pairs.items()]
    recent = dict(list(writers.items())[-_MAX_WRITERS:])
    return Index(queues, entries, recent), {key: Cell.merge(cells) for key, cells in gains.items()}


def _dated(activity: Activity, minute: Micros) -> Activity:
    """Give the successes that a worker of 0.2.0 recorded or rolled up the latest time that they can have."""
    return replace(activity, last_success=minute + MINUTE - 1) if activity.succeeded and not activity.last_success else activity


def _has_run(activity: Activity) -> bool:
    return bool(activity.run.count or activity.succeeded)


def expire(index: Index, now: Micros) -> tuple[Index, list[SeriesRange]]:
    """Return the index without the queues and tasks whose points have all expired, and the rows to delete."""
    first = {step: floor(now - kept, step) for step, kept in RETENTION.items()}
    expired = [SeriesRange(series_name(step, scope), 0, first[step] - 1) for step in RETENTION for scope in index.scopes]
    expired += [SeriesRange(series, 0, first[HOUR] - 1) for series in (AUDIT, *AUDIT_JOBS)]
    queues = {queue: at for queue, at in index.queues.items() if at >= first[HOUR]}
    return Index(queues, [pair for pair in index.pairs if pair[0] >= first[HOUR]], index.writers), expired


def all_series(index: Index) -> list[str]:
    """Return the name of every series that may have rows."""
    return [
        *(series_name(step, scope) for step in RETENTION for scope in index.scopes),
        PENDING,
        RESUMED,
        WORKERS,
        STREAKS,
        STREAKS_VERSION,
        APP_RETENTIONS,
        TENANTS,
        TENANTS_SINCE,
        AUDIT,
        AUDIT_SUBJECTS,
        *AUDIT_JOBS,
        VERSION,
        INDEX,
    ]


def depths_of(
    unfinished: Iterable[Unfinished], resumed: Mapping[str, Micros], paused: frozenset[str], now: Micros
) -> dict[str, Depth]:
    """Return the depth of each queue that has unfinished jobs."""
    parts: dict[str, list[Depth]] = {}
    for each in unfinished:
        if each.state is State.RUNNING:
            depth = Depth(running=each.jobs)
        else:
            wait = (
                0 if is_queue_paused(each.queue, paused) else max(0, now - max(each.oldest, last_resume(each.queue, resumed)))
            )
            depth = Depth(0, 0, each.jobs, wait) if each.state is State.SCHEDULED else Depth(each.jobs, 0, 0, wait)
        # A name with invalid UTF-8, which only another program can write, could not be stored.
        parts.setdefault(each.queue.encode(errors="replace").decode(), []).append(depth)
    return {queue: _combined(samples) for queue, samples in parts.items()}


def _combined(depths: Sequence[Depth]) -> Depth:
    """Return the depth of several groups of jobs at one time."""
    return Depth(
        sum(depth.waiting for depth in depths),
        sum(depth.running for depth in depths),
        sum(depth.scheduled for depth in depths),
        max((depth.oldest_wait for depth in depths), default=0),
    )
