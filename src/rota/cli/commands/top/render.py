"""Renders a snapshot as lines of text, optionally fitted to a screen."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from rota._utils.clock import to_datetime
from rota._utils.formats import elapsed, plural
from rota.cli.commands import limits, workers
from rota.cli.commands.queues import queue_cells, queue_columns
from rota.cli.commands.top.snapshot import Rates, Snapshot
from rota.cli.output.console import Styled, styled
from rota.cli.output.tables import Cell, Column, Row, ellipsis, name_column, select_columns, table_lines
from rota.codec.text import clean, visible
from rota.model import State

_HEADER_LINES = 2
"""Lines before a section's rows: a blank line and the column headers."""
_MIN_ROWS = 3
"""A section is omitted unless this many of its rows fit."""


@dataclass(frozen=True)
class _Section:
    """A table below the header, with its most important rows first."""

    name: str
    columns: Sequence[Column]
    rows: Sequence[Row]


def render_snapshot(snapshot: Snapshot, width: int | None, height: int | None) -> list[str]:
    """Return at most `height` styled lines of at most `width` characters. `None` means no limit."""
    lines = _header(snapshot, width)
    sections = [each for each in (_queues(snapshot), _workers(snapshot), _limits(snapshot), _failures(snapshot)) if each.rows]
    counts = [len(section.rows) for section in sections]
    for section, shown in zip(
        sections, counts if height is None else _allocate_rows(counts, height - len(lines)), strict=False
    ):
        left = len(section.rows) - shown
        if left:
            shown -= 1  # reserve a line for "and N more"
            left += 1
        lines += ["", *table_lines(section.columns, section.rows[:shown], width)]
        if left:
            lines.append(styled(f"{ellipsis()} and {plural(left, section.name)} more", dim=True))
    return lines if height is None else lines[:height]


def _allocate_rows(wanted: Sequence[int], height: int) -> list[int]:
    """Return the number of rows for each section.

    Small sections are shown in full and the others share the rest equally. Trailing sections that do not fit are dropped.

    >>> _allocate_rows([60, 2, 60], 30), _allocate_rows([60, 60], 13), _allocate_rows([60, 60, 60], 8)
    ([11, 2, 11], [5, 4], [6])
    """
    shown = list(wanted)
    while len(shown) > 1 and sum(_HEADER_LINES + min(each, _MIN_ROWS) for each in shown) > height:
        shown.pop()
    left = height - _HEADER_LINES * len(shown)
    shares: dict[int, int] = {}
    for number, index in enumerate(sorted(range(len(shown)), key=lambda index: (shown[index], -index))):
        shares[index] = max(0, min(shown[index], left // (len(shown) - number)))
        left -= shares[index]
    return [shares[index] for index in range(len(shown))]


def _header(snapshot: Snapshot, width: int | None) -> list[str]:
    total = snapshot.total
    live = [row for row in snapshot.workers if row.lease_until > snapshot.now and not row.crashed]
    down = f" ({len(snapshot.workers) - len(live)} down)" if len(live) < len(snapshot.workers) else ""
    quiet = f" ({number} quiet)" if (number := sum(row.quiet for row in live)) else ""
    slots = sum(row.concurrency for row in live if not row.quiet)
    running = sum(queue.states[State.RUNNING] for queue in snapshot.queues)
    extra = sum(max(0, snapshot.load.get(row.id, 0) - row.concurrency) for row in live)
    prefetched = f" ({extra} prefetched)" if extra else ""
    waits = [queue.waiting_since for queue in snapshot.queues if queue.waiting_since is not None and not queue.paused]
    oldest = f", the oldest waits {elapsed(min(waits), snapshot.now)}" if waits else ""
    # Scheduled jobs that are due are not counted until a worker queues them.
    due = sum(queue.due for queue in snapshot.queues) or ("some" if waits else 0)
    store = visible(snapshot.store)
    clock = f"{to_datetime(snapshot.now):%H:%M:%S} UTC"
    if width is not None and len(store) + len(clock) + 2 > width:
        store = store[: width - len(clock) - 3] + ellipsis()
    gap = 2 if width is None else max(2, width - len(store) - len(clock))
    return [
        Styled(styled(store, bold=True) + " " * gap + clock),
        _cut(
            f"{plural(len(live), 'worker')}{quiet}{down}, {plural(slots, 'slot')}; "
            f"{running} running{prefetched}, {due} due{oldest}",
            width,
        ),
        _cut(
            f"per second: {_rate(total.enqueued)} in, {_rate(total.succeeded)} succeeded, {_rate(total.failed)} failed, "
            f"{_rate(total.cancelled)} cancelled (over {snapshot.window:g} s)",
            width,
        ),
    ]


def _queues(snapshot: Snapshot) -> _Section:
    columns = queue_columns(snapshot.queues, Column("in/s", right=True), Column("out/s", right=True))
    rows: list[Row] = []
    for queue in sorted(snapshot.queues, key=lambda queue: (-queue.due, -queue.jobs, queue.name)):
        rates = snapshot.rates.get(queue.name, Rates())
        rows.append(queue_cells(queue, snapshot.now) | {"in/s": _rate_cell(rates.enqueued), "out/s": _rate_cell(rates.ended)})
    return _Section("queue", columns, rows)


def _workers(snapshot: Snapshot) -> _Section:
    worker, queues, jobs, slots, lease = select_columns(workers.COLUMNS, "worker", "queues", "jobs", "slots", "lease")
    rates = (Column("done/s", right=True), Column("failed/s", right=True))
    rows: list[Row] = []
    for row in sorted(
        snapshot.workers, key=lambda row: (row.lease_until > snapshot.now, -snapshot.load.get(row.id, 0), row.name)
    ):
        worker_rates = snapshot.worker_rates.get(row.id, Rates())
        more = {"done/s": _rate_cell(worker_rates.succeeded), "failed/s": _rate_cell(worker_rates.failed)}
        load = workers.jobs_cell(snapshot.load.get(row.id, 0), row.concurrency)
        rows.append(workers.worker_cells(row, snapshot.now) | {"jobs": load} | more)
    return _Section("worker", [worker, replace(queues, drop=1), jobs, slots, *rates, lease], rows)


def _limits(snapshot: Snapshot) -> _Section:
    columns = select_columns(limits.COLUMNS, "limit", "key", "size", "running", "held")
    return _Section("limit", columns, [limits.limit_cells(each, snapshot.now) for each in snapshot.limits])


def _failures(snapshot: Snapshot) -> _Section:
    columns = [Column("failed", right=True), Column("job"), name_column("task"), Column("reason", flexible=True)]
    rows: list[Row] = [
        {
            "failed": "-" if job.finished_at is None else f"{elapsed(job.finished_at, snapshot.now)} ago",
            "job": job.id.rpartition("-")[2],
            "task": job.task,
            "reason": Cell(clean(job.reason or "", 300), "red"),
        }
        for job in snapshot.failures
    ]
    return _Section("failure", columns, rows)


def _rate_cell(rate: float) -> str:
    return _rate(rate) if rate else "-"


def _rate(rate: float) -> str:
    """Format a rate in jobs per second.

    >>> _rate(0), _rate(0.04), _rate(3.14), _rate(1234.5)
    ('0', '<0.1', '3.1', '1234')
    """
    return "0" if not rate else "<0.1" if rate < 0.05 else f"{rate:.1f}" if rate < 100 else f"{rate:.0f}"


def _cut(text: str, width: int | None) -> str:
    return text if width is None or len(text) <= width else text[: width - 1] + ellipsis()
