"""`rota jobs logs`: print what a job has logged."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from typing import Any

import click

from rota.admin.logs import shown_log
from rota.app import Rota
from rota.cli.commands.jobs.filters import resolve_id
from rota.cli.loader.options import app_or_url_options, open_existing_app
from rota.cli.output.console import echo, styled
from rota.cli.output.json import write_json
from rota.cli.output.secrets import redactor_of, secrets_option
from rota.rules.logs import LEVELS, LogLine, matches

_POLL_INTERVAL = 0.5
_COLOURS = {"WARNING": "yellow", "ERROR": "red", "CRITICAL": "red"}


@click.command(short_help="Print what a job has logged.")
@click.argument("id")
@click.option("--follow", "-f", is_flag=True, help="Keep printing new lines until the job has finished.")
@click.option("--attempt", type=click.IntRange(min=1), metavar="N", help="Print only this attempt's lines.")
@click.option("--level", type=click.Choice(LEVELS, case_sensitive=False), help="Print only lines of this level or above.")
@click.option("--search", metavar="TEXT", help="Print only lines that contain this text, in any case.")
@click.option("--json", "as_json", is_flag=True, help="Print JSON. With --follow, print one object per line.")
@secrets_option
@app_or_url_options
@click.pass_context
def logs(
    ctx: click.Context, id: str, follow: bool, attempt: int | None, level: str | None, search: str | None, as_json: bool
) -> None:
    """Print what a job has logged and printed. Its app or task needs job_logs="all" or "failed".

    ID is the job's id, or at least its last four characters. The values of secret arguments are hidden.

    \b
    Examples:
      rota jobs logs 9f3a61
      rota jobs logs 9f3a61 --follow
      rota jobs logs 9f3a61 --level warning --search supplier
      rota jobs logs 9f3a61 --attempt 2 --json
    """
    app = open_existing_app(ctx)
    id = app.get(resolve_id(app, id)).id
    lines = (line for line in _read(app, id, follow) if attempt in (None, line.attempt) and matches(line, level, search or ""))
    if as_json and follow:
        for line in lines:
            click.echo(json.dumps(_record(line)))
    elif as_json:
        write_json({"id": id, "lines": [_record(line) for line in lines]})
    elif _print(lines):
        return
    elif level or search:
        echo(f"no line in the log of job {id} matches", err=True)
    else:
        which = "" if attempt is None else f" for attempt {attempt}"
        echo(f'job {id} has no log{which}: with job_logs="all" on its app or task, every attempt keeps its lines', err=True)


def _read(app: Rota, id: str, follow: bool) -> Iterator[LogLine]:
    redactor = redactor_of(app)
    after = (0, 0)
    while True:
        ended = not follow or all(row.state.final for row in app.store.get([id]))  # first: a log precedes its outcome
        for line in shown_log(app.store, id, redactor, after):
            after = line.run, line.number
            yield line
        if ended:
            return
        time.sleep(_POLL_INTERVAL)


def _print(lines: Iterator[LogLine]) -> bool:
    """Print the lines under a heading for each run, and return whether there were any."""
    run = attempt = None
    for line in lines:
        if line.run != run:
            echo(styled(f"attempt {line.attempt}{', continued' if line.attempt == attempt else ''}", bold=True))
            run, attempt = line.run, line.attempt
        first, *rest = line.text.splitlines() or [""]
        level = styled(f"{line.level:<7}", fg=_COLOURS.get(line.level))
        echo(styled(line.time.isoformat(timespec="milliseconds"), dim=True), " ", level, f" {line.logger}: {first}")
        for text in rest:
            echo(f"    {text}")
    return run is not None


def _record(line: LogLine) -> dict[str, Any]:
    return {
        "time": line.time.isoformat(),
        "level": line.level,
        "logger": line.logger,
        "text": line.text,
        "attempt": line.attempt,
        "run": line.run,
    }
