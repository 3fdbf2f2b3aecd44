"""`rota check`: a health check for monitoring."""

from __future__ import annotations

from collections.abc import Sequence

import click

from rota._utils.clock import Micros
from rota.admin.queues import Queue
from rota.admin.records import problems_record, queue_record
from rota.cli.loader.options import app_or_url_options, current_time, open_existing_app
from rota.cli.output.console import echo, styled
from rota.cli.output.humanize import elapsed, plural
from rota.cli.output.json import write_json
from rota.cli.output.tables import wrap_text
from rota.cli.params import duration
from rota.rules.health import NAMES


@click.command(short_help="Run a health check; exit with status 1 on a problem.")
@click.option(
    "--max-wait", type=duration, help="Report due jobs that have waited longer than this, such as 5m. Default: no limit."
)
@click.option("--max-pause", type=duration, help="Report queues paused for longer than this, such as 1d. Default: no limit.")
@click.option(
    "--jobs",
    is_flag=True,
    help="Also report failing tasks, hung jobs, stuck queues and sequences, growing backlogs and stranded followers.",
)
@click.option(
    "--ignore",
    type=click.Choice(NAMES, case_sensitive=False),
    multiple=True,
    metavar="NAME",
    help="Ignore problems with this name. Can be repeated.",
)
@click.option("--json", "as_json", is_flag=True, help="Print JSON.")
@app_or_url_options
@click.pass_context
def check(
    ctx: click.Context, max_wait: float | None, max_pause: float | None, jobs: bool, ignore: tuple[str, ...], as_json: bool
) -> None:
    """Check for expired leases, stalled workers, unserved queues, unknown tasks, overdue schedules and jobs that wait too long.

    Each line starts with the name that --ignore accepts. For a store warning, the name follows in brackets.

    Exits with status 0 if healthy and 1 if there is a problem. Paused queues are listed, but only count as a problem after
    --max-pause. Their waiting jobs do not count.

    \b
    Examples:
      rota check --app shop.tasks:app --max-wait 5m
      rota check --url sqlite:///jobs.db --json
      rota check --app shop.tasks:app --ignore fsync
    """
    app = open_existing_app(ctx)
    problems = app.check(max_wait, max_pause, ignore=ignore, jobs=jobs)
    paused = [queue for queue in app.queues() if queue.paused]
    if as_json:
        write_json(problems_record(problems) | {"paused": [queue_record(queue) for queue in paused]})
    elif not problems:
        echo(styled("all is well", fg="green"))
    else:
        for problem in problems:
            number = f" ({plural(problem.jobs)})" if problem.jobs else ""
            name = f"[{problem.name}] " if problem.warning else ""
            _print_line(problem.trouble, "red", f"{name}{problem.text}{number}")
    if not as_json:
        _print_pauses(paused, current_time(app))
        for task in app.paused_tasks():
            _print_line("paused", "yellow", f"task {task!r} is paused")
    ctx.exit(1 if problems else 0)


def _print_line(kind: str, colour: str, text: str) -> None:
    """Print a labelled line, wrapped on a terminal."""
    first, *rest = wrap_text(f"{kind}: {text}")
    echo(styled(kind, fg=colour), first.removeprefix(kind))
    for line in rest:
        echo(line)


def _print_pauses(paused: Sequence[Queue], now: Micros) -> None:
    for queue in paused:
        if queue.pause is not None:
            end = "" if queue.pause.until is None else f", for another {elapsed(now, queue.pause.until)}"
            by = f" by {queue.pause.by}" if queue.pause.by else ""
            text = f"queue {queue.name!r} has been paused{by} for {elapsed(queue.pause.at, now)}{end}"
            _print_line("paused", "yellow", f"{text} ({plural(queue.jobs)})")
