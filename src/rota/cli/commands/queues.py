"""`rota queues`: lists, pauses and resumes queues."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime

import click

from rota._utils.clock import Micros, to_datetime
from rota._utils.formats import elapsed, plural
from rota.admin import queues as admin
from rota.admin.counts import unfinished_by_queue
from rota.admin.queues import Queue
from rota.admin.records import queue_record
from rota.admin.sequences import ordered_backlog
from rota.app import Rota
from rota.cli.audit import audit, current_user
from rota.cli.loader.options import app_or_url_options, current_time, open_existing_app
from rota.cli.output.console import echo
from rota.cli.output.humanize import state_cells
from rota.cli.output.json import json_option, write_json
from rota.cli.output.tables import Cell, Column, name_column, write_table
from rota.cli.params import duration, timestamp
from rota.model import State
from rota.rules.queues.pauses import ALL_QUEUES, EVERY, resume_command


@click.group(invoke_without_command=True, subcommand_metavar="[COMMAND]")
@json_option
@app_or_url_options
@click.pass_context
def queues(ctx: click.Context, as_json: bool) -> None:
    """List queues with their unfinished jobs, the wait of the oldest due job, and whether they are paused.

    A queue is listed if it has unfinished jobs, is paused, or is named by a worker or by the app.

    The column "ordered" has the scheduled jobs that wait behind the first job of their sequence, and "ordered wait" has the
    longest wait in a moving sequence. A "+" marks a lower bound, from a sample of the sequences.

    \b
    Examples:
      rota queues --app shop.tasks:app
      rota queues --json | jq -r '.queues[] | select(.paused).name'
      rota queues pause mail --for 10m
      rota queues resume mail
    """
    if ctx.invoked_subcommand is not None:
        return
    app = open_existing_app(ctx)
    found = app.queues()
    if as_json:
        write_json({"queues": [queue_record(queue) for queue in found]})
        return
    now = current_time(app)
    if found:
        write_table(queue_columns(found), [queue_cells(queue, now) for queue in found])
    else:
        echo("no queues")
    for queue in found:
        if queue.longest_head is not None:
            sample = " that was examined" if queue.ordered_is_partial else ""
            backlog = f"{plural(queue.longest_backlog)} behind job {queue.longest_head}"
            echo(f"{queue.name}: the longest sequence{sample} has {backlog}")
    if ALL_QUEUES in app.store.paused(now).queues:
        echo(f"every queue is paused, new ones too: end that with {resume_command(ALL_QUEUES)}")


@queues.command("pause", short_help="Stop workers from taking jobs from a queue.")
@click.argument("name")
@click.option("--for", "seconds", type=duration, help="Pause for this long, such as 10m. Default: until resumed.")
@click.option("--until", type=timestamp, metavar="TIMESTAMP", help="Pause until this time, such as 2030-01-31T09:00+01:00.")
@click.option("--by", help="Who paused the queue, shown in listings. Default: your user and host name.")
@json_option
@app_or_url_options
@click.pass_context
def pause(ctx: click.Context, name: str, seconds: float | None, until: datetime | None, by: str | None, as_json: bool) -> None:
    """Pause queue NAME on all workers until it is resumed. The pause lasts across restarts and deploys.

    Running jobs continue unless their task is pausable, and new jobs can still be enqueued. Workers notice within about a
    second. Pausing a paused queue replaces its end time. The name '*' pauses every queue, even those that get their first job
    later.

    \b
    Examples:
      rota queues pause mail
      rota queues pause mail --for 10m
      rota queues pause '*'
      rota queues pause mail --until 2030-01-31T09:00+01:00
    """
    if seconds is not None and until is not None:
        raise click.UsageError("--for and --until cannot be combined: pass only one")
    app = open_existing_app(ctx)
    admin.pause(app.store, name, until if until is not None else seconds, current_user() if by is None else by, app.now())
    audit(app, "pause", f"paused {admin.describe_queue(name)}", user=by)
    paused = _find_queue(app, name)
    if warning := admin.pause_warning(app, name):
        echo(f"rota: {warning}", err=True)
    if as_json:
        write_json(queue_record(paused))
        return
    echo(f"{_subject(name)} {_describe_pause(paused)}; {_describe_backlog(paused)}")


@queues.command("resume", short_help="Resume a paused queue.")
@click.argument("name")
@json_option
@app_or_url_options
@click.pass_context
def resume(ctx: click.Context, name: str, as_json: bool) -> None:
    """Resume queue NAME. Idle workers wake immediately. Succeeds even if the queue is not paused.

    The name '*' ends the pause of every queue, but not those of single queues.

    \b
    Examples:
      rota queues resume mail
    """
    app = open_existing_app(ctx)
    if was_paused := admin.resume(app.store, name, app.now()):
        audit(app, "resume", f"resumed {admin.describe_queue(name)}")
    queue = _find_queue(app, name)
    if warning := admin.resume_warning(app, name):
        echo(f"rota: {warning}", err=True)
    if as_json:
        write_json(queue_record(queue))
    elif name == EVERY:
        own = ", ".join(each.name for each in app.queues() if each.paused)
        ended = "the pause of every queue has ended" if was_paused else "there was no pause of every queue"
        echo(f"{ended}; still paused by name: {own}" if own else ended)
    elif not warning:
        echo(f"{name} is resumed; {_describe_backlog(queue)}" if was_paused else f"{name} was not paused")


def queue_columns(queues: Sequence[Queue], *more: Column) -> list[Column]:
    """Return the table columns for these queues, with `more` inserted before the pause column."""
    held = any(queue.states[State.HELD] for queue in queues)
    ordered = any(queue.ordered for queue in queues)
    return [
        name_column("queue"),
        Column(State.SCHEDULED, right=True, drop=2),
        Column(State.QUEUED, right=True),
        *([Column(State.HELD, right=True)] if held else []),
        Column(State.RUNNING, right=True),
        Column("oldest", right=True),
        *([Column("ordered", right=True), Column("ordered wait", right=True, drop=3)] if ordered else []),
        *more,
        Column("paused", flexible=True, drop=1),
    ]


def queue_cells(queue: Queue, now: Micros) -> dict[str, Cell | str]:
    """Return a queue's table cells."""
    or_more = "+" if queue.ordered_is_partial else ""
    return {
        "queue": Cell(queue.name, "yellow" if queue.paused else None, bold=True),
        **state_cells(queue.states),
        "oldest": "-" if queue.waiting_since is None else elapsed(queue.waiting_since, now),
        "ordered": f"{queue.ordered}{or_more}",
        "ordered wait": "-" if queue.ordered_since is None else elapsed(queue.ordered_since, now) + or_more,
        "paused": _pause_cell(queue, now),
    }


def _pause_cell(queue: Queue, now: Micros) -> Cell | str:
    """Describe how long a queue has been paused, for how much longer, and by whom."""
    if queue.pause is None:
        return "-"
    by = f" by {queue.pause.by}" if queue.pause.by else ""
    left = "" if queue.pause.until is None else f", {elapsed(now, queue.pause.until)} left"
    return Cell(f"for {elapsed(queue.pause.at, now)}{left}{by}", "yellow")


def _find_queue(app: Rota, name: str) -> Queue:
    """Return a queue, or all queues as one."""
    now = current_time(app)
    jobs = [each for each in unfinished_by_queue(app.store, now) if name in (EVERY, each.queue)]
    pause = admin.queue_pause(ALL_QUEUES if name == EVERY else name, app.store.pauses(), now)
    ordered = ordered_backlog(app.store, jobs, now)
    return admin.queue_of(name, jobs, pause, now, ordered if name == EVERY else ordered.in_queue(name))


def _subject(name: str) -> str:
    return "every queue" if name == EVERY else name


def _describe_pause(queue: Queue) -> str:
    if queue.pause is None:  # the pause has already expired, or someone resumed the queue
        return "was paused and has already resumed"
    if queue.pause.until is None:
        return "is paused until it is resumed"
    return f"is paused until {to_datetime(queue.pause.until).isoformat(sep=' ', timespec='seconds')}"


def _describe_backlog(queue: Queue) -> str:
    if not queue.due:
        return "no due jobs are waiting"
    return "1 due job is waiting" if queue.due == 1 else f"{queue.due} due jobs are waiting"
