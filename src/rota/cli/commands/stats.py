"""`rota stats`: a summary of jobs, queues and workers."""

from __future__ import annotations

import sys

import click

from rota._utils.clock import SECOND, Micros
from rota._utils.durations import format_duration
from rota._utils.formats import plural
from rota.admin.history import GroupBy
from rota.admin.records import stats_record
from rota.admin.stats import Stats
from rota.cli.commands.stats_history import history_record, print_history
from rota.cli.commands.workers import COLUMNS, worker_cells
from rota.cli.loader.options import app_or_url_options, current_time, open_existing_app
from rota.cli.output.console import Styled, echo, styled
from rota.cli.output.humanize import COLOURS, state_cells
from rota.cli.output.json import json_option, write_json
from rota.cli.output.tables import Cell, Column, Row, name_column, screen_width, select_columns, write_table
from rota.cli.params import duration
from rota.model import State, WorkerRow
from rota.rules.history.rollup import HOUR, RETENTION
from rota.rules.settings import DAY

_NARROW = 78
"""Terminals narrower than this cannot fit a column for each state."""


def _period(text: str) -> float:
    seconds = duration(text)
    if seconds * SECOND > RETENTION[HOUR]:
        raise click.BadParameter(f"{text!r} is too long: history is kept for 30 days, so write 30d or less")
    return seconds


@click.command()
@click.option(
    "--by",
    type=click.Choice(["task", "queue"], case_sensitive=False),
    help="Show the history of attempts by task or queue instead.",
)
@click.option("--since", type=_period, metavar="DURATION", help="The period for --by, at most 30d.  [default: 24h]")
@json_option
@app_or_url_options
@click.pass_context
def stats(ctx: click.Context, by: GroupBy | None, since: float | None, as_json: bool) -> None:
    """Show job counts by queue and state, how long the oldest due job has waited, and the workers.

    With --by, show the outcomes, run times and wait times of past attempts. These do not depend on kept jobs.

    \b
    Examples:
      rota stats --url sqlite:///jobs.db
      rota stats --app shop.tasks:app --json | jq .states.failed
      rota stats --by task --since 24h
    """
    if by is None and since is not None:
        raise click.UsageError("--since selects a period of the history: add --by task or --by queue")
    app = open_existing_app(ctx)
    if by is not None:
        period = DAY if since is None else since
        summaries = app.history_by(by, period)
        if as_json:
            write_json(history_record(by, period, summaries))
        else:
            print_history(by, period, summaries)
        return
    summary = app.stats()
    if as_json:
        write_json(stats_record(summary))
        return
    echo(styled(plural(sum(summary.states.values())), bold=True), f" in {app.store.url}")
    _print_bar(summary)
    _print_queues(summary)
    if summary.oldest_wait is not None:
        echo(f"\nThe oldest due job has waited for {format_duration(summary.oldest_wait / SECOND)}.")
    _print_workers(summary.workers, current_time(app))


def _print_bar(summary: Stats) -> None:
    """On a terminal, print a bar with a segment for each state."""
    width = screen_width()
    total = sum(summary.states.values())
    if width is None or not total:
        return
    block = "█" if (sys.stdout.encoding or "").lower().startswith("utf") else "#"
    counts = {state: number for state, number in summary.states.items() if number}
    bar_width = min(width, 100) - len(counts)
    lengths = {state: 1 + number * bar_width // total for state, number in counts.items()}
    echo(*(styled(block * length, fg=COLOURS[state]) for state, length in lengths.items()))
    line, used = "", 0
    for state, number in counts.items():
        text = f"{number} {state}"
        if used and used + 2 + len(text) > width:
            echo(Styled(line))
            line, used = "", 0
        line += "  " * bool(used) + styled(text, fg=COLOURS[state])
        used += len(text) + 2 * bool(used)
    echo(Styled(line), "\n")


def _print_queues(summary: Stats) -> None:
    counts: dict[str, dict[State, int]] = {}
    for count in summary.counts:
        states = counts.setdefault(count.queue, {})
        states[count.state] = states.get(count.state, 0) + count.jobs
    if not counts:
        return
    shown = [state for state in State if state is not State.HELD or summary.states[State.HELD]]
    width = screen_width()
    if width is not None and width < _NARROW:
        _print_queues_narrow(counts)
        return
    columns = [name_column("queue"), *(Column(state, right=True) for state in shown)]
    write_table(columns, [{"queue": name} | state_cells(states) for name, states in sorted(counts.items())])


def _print_queues_narrow(counts: dict[str, dict[State, int]]) -> None:
    """Print a row for each queue and state, for narrow terminals."""
    columns = [name_column("queue"), Column("status"), Column("jobs", right=True)]
    rows: list[Row] = [
        {"queue": name, "status": Cell(state, COLOURS[state]), "jobs": str(states[state])}
        for name, states in sorted(counts.items())
        for state in State
        if states.get(state)
    ]
    write_table(columns, rows)


def _print_workers(workers: list[WorkerRow], now: Micros) -> None:
    if not workers:
        echo("\nNo workers are running.")
        return
    echo()
    columns = select_columns(COLUMNS, "worker", "queues", "slots", "since", "lease", "version")
    write_table(columns, [worker_cells(row, now) for row in workers])
