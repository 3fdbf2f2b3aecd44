"""`rota stats --by`: the history of a period, summed by task or queue."""

from __future__ import annotations

from collections.abc import Sequence

from rota._utils.clock import SECOND, Micros, to_datetime
from rota._utils.durations import format_duration
from rota.admin import Histogram, Summary
from rota.admin.history import GroupBy
from rota.admin.records import Record, iso_timestamp, to_seconds
from rota.cli.output.console import echo
from rota.cli.output.tables import Cell, Column, Row, name_column, write_table

_PERCENTILES = (50, 95, 99)


def history_record(by: GroupBy, since: float, summaries: Sequence[Summary]) -> Record:
    """Return the JSON output. Durations are in seconds."""
    groups = [
        {
            "name": summary.name,
            "attempts": summary.activity.attempts,
            "outcomes": summary.activity.outcomes,
            "expired": summary.activity.expired,
            "failure_rate": summary.activity.failure_rate,
            "run_time": _times(summary.activity.run),
            "wait_time": _times(summary.activity.wait),
        }
        for summary in summaries
    ]
    return {"by": by, "since": since, "start": iso_timestamp(summaries[0].start) if summaries else None, "groups": groups}


def print_history(by: GroupBy, since: float, summaries: Sequence[Summary]) -> None:
    """Print a row for each task or queue."""
    if not summaries:
        echo(f"No attempts were recorded in the last {format_duration(since)}.")
        return
    echo(f"Attempts since {to_datetime(summaries[0].start):%Y-%m-%d %H:%M} UTC\n")
    dropped = {"attempts": 0, "succeeded": 5, "failed": 3, "errors": 0, "run p50": 2, "run p95": 0, "run p99": 6}
    dropped |= {"wait p50": 4, "wait p95": 1}
    if any(summary.activity.expired for summary in summaries):
        dropped["expired"] = 0
    columns = [name_column(by), *(Column(name, right=True, drop=drop) for name, drop in dropped.items())]
    write_table(columns, [_row(by, summary) for summary in summaries])


def _row(by: GroupBy, summary: Summary) -> Row:
    activity = summary.activity
    return {
        by: summary.name,
        "attempts": str(activity.attempts),
        "succeeded": str(activity.succeeded),
        "failed": str(activity.failed),
        "expired": Cell(str(activity.expired), "red") if activity.expired else "-",
        "errors": Cell(f"{activity.failure_rate:.1%}", "red") if activity.errors else "-",
        **{f"run p{percent}": _duration(activity.run.percentile(percent)) for percent in _PERCENTILES},
        **{f"wait p{percent}": _duration(activity.wait.percentile(percent)) for percent in _PERCENTILES},
    }


def _duration(value: Micros | None) -> str:
    if value is None:
        return "-"
    return "<1 ms" if value < 1_000 else format_duration(value / SECOND)


def _times(histogram: Histogram) -> Record | None:
    if not histogram.count:
        return None
    percentiles = {f"p{percent}": to_seconds(histogram.percentile(percent)) for percent in _PERCENTILES}
    return {"mean": to_seconds(histogram.mean), **percentiles, "max": to_seconds(histogram.max)}
