"""`rota tasks`: lists, pauses and resumes tasks."""

from __future__ import annotations

from collections import Counter

import click

from rota.admin import queues
from rota.admin.counts import unfinished_counts
from rota.admin.failures import read_retrying
from rota.admin.records import iso_timestamp
from rota.app import Rota
from rota.cli.audit import audit, current_user
from rota.cli.loader.options import app_or_url_options, open_existing_app
from rota.cli.output.console import echo
from rota.cli.output.json import json_option, write_json
from rota.cli.output.tables import Cell, Column, name_column, write_table
from rota.cli.params import duration

_COLUMNS = (
    name_column("task"),
    Column("unfinished", right=True),
    Column("retrying", right=True),
    Column("paused", flexible=True),
)


@click.group(invoke_without_command=True, subcommand_metavar="[COMMAND]")
@json_option
@app_or_url_options
@click.pass_context
def tasks(ctx: click.Context, as_json: bool) -> None:
    """List tasks with their unfinished and retrying jobs, and whether they are paused.

    \b
    Examples:
      rota tasks --app shop.tasks:app
      rota tasks pause shop.tasks.charge --for 10m
    """
    if ctx.invoked_subcommand is not None:
        return
    app = open_existing_app(ctx)
    jobs = _unfinished(app)
    pauses = app.paused_tasks()
    read = read_retrying(app.store)
    retrying = Counter(job.task for job in read.jobs)
    names = sorted({*jobs, *pauses})
    more = "" if read.complete else "+"
    if as_json:
        records = [
            {"name": name, "jobs": jobs[name], "retrying": retrying[name], "paused": name in pauses}
            | {"paused_until": iso_timestamp(pauses[name].until) if name in pauses else None}
            for name in names
        ]
        write_json({"tasks": records})
    elif not names:
        echo("no tasks")
    else:
        paused = {name: Cell(f"by {pause.by}" if pause.by else "yes", "yellow") for name, pause in pauses.items()}
        write_table(
            _COLUMNS,
            [
                {
                    "task": name,
                    "unfinished": str(jobs[name]),
                    "retrying": f"{retrying[name]}{more}",
                    "paused": paused.get(name, "-"),
                }
                for name in names
            ],
        )


@tasks.command("pause", short_help="Stop workers from starting a task's jobs.")
@click.argument("name")
@click.option("--for", "seconds", type=duration, help="Pause for this long, such as 10m. Default: until resumed.")
@click.option("--by", help="Who paused the task, shown in listings. Default: your user and host name.")
@app_or_url_options
@click.pass_context
def pause(ctx: click.Context, name: str, seconds: float | None, by: str | None) -> None:
    """Pause task NAME in all queues. Running jobs continue unless it is pausable, and new jobs can still be enqueued.

    \b
    Examples:
      rota tasks pause shop.tasks.charge --for 10m
    """
    app = open_existing_app(ctx)
    queues.pause_task(app.store, name, seconds, current_user() if by is None else by, app.now())
    audit(app, "pause", f"paused task {name!r}", user=by)
    if warning := queues.task_pause_warning(app, name):
        echo(f"rota: {warning}", err=True)
    echo(f"{name} is paused")


@tasks.command("resume", short_help="Resume a paused task.")
@click.argument("name")
@app_or_url_options
@click.pass_context
def resume(ctx: click.Context, name: str) -> None:
    """Resume task NAME. Succeeds even if it is not paused.

    \b
    Examples:
      rota tasks resume shop.tasks.charge
    """
    app = open_existing_app(ctx)
    if was_paused := app.resume_task(name):
        audit(app, "resume", f"resumed task {name!r}")
    echo(f"{name} is resumed" if was_paused else f"{name} was not paused")


def _unfinished(app: Rota) -> Counter[str]:
    """Return the number of unfinished jobs of every known task."""
    jobs = Counter(dict.fromkeys([*app.tasks, *(task.name for task in app.store.declarations())], 0))
    for count in unfinished_counts(app.store):
        jobs[count.task] += count.jobs
    return jobs
