"""Human-readable formatting of jobs and their states."""

from __future__ import annotations

from collections.abc import Mapping

from rota._utils.clock import Micros
from rota._utils.formats import elapsed, plural
from rota.cli.output.tables import Cell, screen_width
from rota.model import JobRow, State
from rota.rules.workers.prefetch import is_starting

_NARROW = 100
"""Terminals narrower than this show short job ids, to leave space for the other columns."""
COLOURS = {
    State.SCHEDULED: "cyan",
    State.QUEUED: "blue",
    State.HELD: "magenta",
    State.RUNNING: "yellow",
    State.SUCCEEDED: "green",
    State.FAILED: "red",
    State.CANCELLED: "bright_black",
}


def job_timing(row: JobRow, now: Micros) -> str:
    """Describe how long ago a job finished, how long it has waited or run, or when it is due."""
    if row.finished_at is not None:
        return f"{elapsed(row.finished_at, now)} ago"
    if row.blocked:
        return f"after {plural(row.waits)}" if row.waits else "after a signal"
    if row.state is State.SCHEDULED and row.due > now:  # once it is due, the next worker to poll queues it
        return f"in {elapsed(now, row.due)}"
    if row.state is State.RUNNING and row.claimed_at is not None:
        return "starting" if is_starting(row, now) else f"for {elapsed(row.claimed_at, now)}"
    return f"for {elapsed(row.due, now)}"


def state_cells(counts: Mapping[State, int]) -> dict[str, Cell | str]:
    """Return a table cell for each state's job count."""
    return {state: Cell(str(counts[state]), COLOURS[state]) if counts.get(state) else "-" for state in State}


def short_id(id: str) -> str:
    """Return a job's id, or on a narrow terminal its last group, which every command also accepts."""
    width = screen_width()
    return id.rpartition("-")[2] if width is not None and width < _NARROW else id


def format_state_counts(counts: Mapping[State, int]) -> str:
    """Format the job counts that are not zero.

    >>> format_state_counts({State.FAILED: 2, State.CANCELLED: 0})
    '2 failed'
    """
    return ", ".join(f"{counts[state]} {state}" for state in State if counts.get(state))
