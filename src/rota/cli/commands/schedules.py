"""`rota schedules`: lists, adds, changes, pauses and runs the schedules of periodic jobs."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Mapping, Sequence
from typing import Any, TypeVar

import click

from rota._utils.clock import Micros
from rota._utils.formats import elapsed
from rota.admin.audit import pauses_by, schedule_subject
from rota.admin.records import enqueued_record, iso_timestamp, schedule_record
from rota.admin.schedules import Schedule, listed_stored, run_states
from rota.app import Rota
from rota.app.schedules import UNCHECKED_ARGUMENTS, ScheduleEdit
from rota.cli.audit import audit
from rota.cli.commands.send import as_declared, parse_call
from rota.cli.loader.options import app_or_url_options, current_time, open_app, open_existing_app
from rota.cli.output.console import echo
from rota.cli.output.json import json_option, wants_json, write_json
from rota.cli.output.secrets import redactor_of, secrets_of, secrets_option
from rota.cli.output.tables import Cell, Column, name_column, write_table
from rota.cli.params import duration
from rota.codec import encode_untyped
from rota.errors import ConfigError
from rota.model import State
from rota.rules.schedules import changes
from rota.rules.schedules.changes import ScheduleForm
from rota.rules.schedules.intervals import Every
from rota.rules.schedules.options import INHERITABLE
from rota.rules.schedules.text import local_time, timing_text, timing_warning
from rota.tasks.redaction.placeholders import check_arguments

_COLUMNS = (
    name_column("task"),
    name_column("name"),
    Column("cron", flexible=True),
    Column("zone", drop=1),
    Column("status"),
    Column("next", right=True),
    Column("last", right=True, drop=2),
    Column("outcome", drop=2),
    Column("missed", right=True, drop=3),
)
_COLOURS = {
    "active": "green",
    "new": "cyan",
    "changed": "yellow",
    "overdue": "red",
    "paused": "yellow",
    "ended": "bright_black",
}


_TABLE_LIMIT = 100
C = TypeVar("C", bound=Callable[..., Any])


@click.group(invoke_without_command=True, subcommand_metavar="[COMMAND]")
@click.option("--task", help="Only the schedules of this task.")
@click.option("--search", metavar="TEXT", help="Only schedules whose task or name contains this text.")
@click.option("--limit", type=click.IntRange(min=1), help=f"Maximum to list. Default: {_TABLE_LIMIT}, or all with --json.")
@click.option("--after", nargs=2, metavar="TASK NAME", help="List the schedules that follow this one.")
@click.option("--json", "as_json", is_flag=True, help="Print JSON, with each schedule's next and last five runs.")
@secrets_option
@app_or_url_options
@click.pass_context
def schedules(
    ctx: click.Context, task: str | None, search: str | None, limit: int | None, after: tuple[str, str] | None, as_json: bool
) -> None:
    """List the schedules of periodic jobs: next run, last run and how it ended, and number of missed runs.

    A schedule is overdue if no worker that can enqueue it is running. With --app, schedules that no worker has registered yet
    are listed too.

    \b
    Examples:
      rota schedules --app shop.tasks:app
      rota schedules --url sqlite:///jobs.db --json | jq '.schedules[] | {task, upcoming}'
      rota schedules --search user-7
    """
    if ctx.invoked_subcommand is not None:
        return
    app = open_existing_app(ctx)
    limit = limit or (None if as_json else _TABLE_LIMIT)
    found = app.schedules(task, search=search, after=after, limit=limit and limit + 1)
    page = found[:limit]
    states = run_states(app.store, found[:limit])
    following = [page[-1].task, page[-1].name] if len(found) > len(page) else None
    if as_json:
        redactor = redactor_of(app)
        write_json({"schedules": [schedule_record(each, redactor, states) for each in page], "after": following})
    elif page:
        now = current_time(app)
        write_table(_COLUMNS, [_cells(each, states, now) for each in page])
        if following:
            echo(f"there are more: add --after {shlex.join(following)}", err=True)
    else:
        echo("no schedules")


def _named(command: C) -> C:
    """Add the arguments that select a schedule, and the options of every subcommand."""
    decorators = (
        click.argument("task"),
        click.argument("name", default="default"),
        click.option("--json", "as_json", is_flag=True, help="Print JSON."),
        secrets_option,
        app_or_url_options,
        click.pass_context,
    )
    return _decorated(command, decorators)


def _fields(command: C) -> C:
    """Add the arguments and options of a stored schedule."""
    decorators = (
        click.argument("task"),
        click.argument("name"),
        click.argument("args", nargs=-1),
        click.option("--cron", metavar="EXPRESSION", help="When it runs, such as '0 8 * * mon-fri'."),
        click.option(
            "--zone", help="The time zone of --cron, or of --every in whole days, such as Europe/Berlin. Default: UTC."
        ),
        click.option("--every", metavar="DURATION", help="Run at this interval instead, such as 90min."),
        click.option("--start", metavar="TIMESTAMP", help="The earliest run, and the first of --every. Default: now."),
        click.option("--until", metavar="TIMESTAMP", help="The latest run. A date includes that day. Default: none."),
        click.option("--catch-up", type=duration, help="How late a missed run may still be enqueued. Default: 1h."),
        click.option("--json-args", metavar="JSON", help="Positional arguments as one JSON list, instead of ARGS."),
        click.option("--kwargs", metavar="JSON", help="Keyword arguments as a JSON object."),
        click.option("--queue", help="Queue for its jobs. Default: the task's queue."),
        click.option("--priority", type=int, help="Higher runs first. Default: the task's priority."),
        click.option("--max-attempts", type=click.IntRange(min=1), help="Maximum attempts of each job. Default: the task's."),
        click.option("--key", help="Unique key: skip a run while an unfinished job of the task has it. '' removes it."),
        click.option("--dry-run", is_flag=True, help="Show the next runs, and store nothing."),
        click.option("--json", "as_json", is_flag=True, help="Print JSON."),
        secrets_option,
        app_or_url_options,
        click.pass_context,
    )
    return _decorated(command, decorators)


def _decorated(command: C, decorators: Sequence[Callable[[Any], Any]]) -> C:
    for decorate in reversed(decorators):
        command = decorate(command)
    return command


@schedules.command("show", short_help="Show a schedule's next and last runs.")
@_named
def show(ctx: click.Context, task: str, name: str, as_json: bool) -> None:
    """Show the schedule NAME of TASK: its arguments, its next five runs, and the jobs of its last five.

    \b
    Examples:
      rota schedules show shop.tasks.digest user-7
    """
    app = open_existing_app(ctx)
    _show(ctx, app, _find(app, task, name), as_json)


@schedules.command("add", short_help="Store a new schedule.")
@_fields
def add(ctx: click.Context, /, **given: Any) -> None:
    """Store a schedule NAME for TASK, and show its next runs. ARGS are read as by `rota send`.

    The task must be in --app, which also validates the arguments, or be known from a worker. Each run has the task's current
    options, except those given here.

    \b
    Examples:
      rota schedules add shop.tasks.digest user-7 7 --cron '0 8 * * *' --zone Asia/Tokyo
      rota schedules add shop.tasks.poll feed-3 --every 90min --kwargs '{"feed_id": 3}'
    """
    if given["cron"] is None and given["every"] is None:
        raise click.UsageError("a schedule needs a time: pass --cron or --every")
    _save(ctx, new=True, **given)


@schedules.command("edit", short_help="Change a stored schedule.")
@click.option(
    "--inherit", multiple=True, type=click.Choice(INHERITABLE), help="Follow the task in this option again. Repeatable."
)
@_fields
def edit(ctx: click.Context, /, **given: Any) -> None:
    """Change the stored schedule NAME of TASK, and show its next runs. What is not given stays as it is.

    ARGS, --json-args and --kwargs together replace all arguments. A new interval counts from the start, or else from now.

    --start and --until may take their zone from --zone; an empty one removes that time. A new --every keeps the zone only if it
    is whole days and has a start.

    \b
    Examples:
      rota schedules edit shop.tasks.digest user-7 --cron '30 7 * * *'
    """
    _save(ctx, new=False, **given)


@schedules.command("pause", short_help="Pause a schedule.")
@_named
def pause(ctx: click.Context, task: str, name: str, as_json: bool) -> None:
    """Pause the declared or stored schedule NAME of TASK. Jobs that are already enqueued stay.

    \b
    Examples:
      rota schedules pause shop.tasks.report
    """
    app = open_existing_app(ctx)
    if changed := app.pause_schedule(task, name):
        _audit(app, "pause", "paused", task, name)
    _report(ctx, task, name, changed, "is paused" if changed else "was already paused", as_json)


@schedules.command("resume", short_help="Resume a paused schedule.")
@_named
def resume(ctx: click.Context, task: str, name: str, as_json: bool) -> None:
    """Resume the schedule NAME of TASK with its next run from now.

    \b
    Examples:
      rota schedules resume shop.tasks.report
    """
    app = open_existing_app(ctx)
    if changed := app.resume_schedule(task, name):
        _audit(app, "resume", "resumed", task, name)
    _report(ctx, task, name, changed, "is resumed" if changed else "was not paused", as_json)


@schedules.command("delete", short_help="Delete a stored schedule.")
@click.option("--removed", is_flag=True, help="Delete what remains of a schedule that was removed from the code instead.")
@_named
def delete(ctx: click.Context, task: str, name: str, removed: bool, as_json: bool) -> None:
    """Delete the stored schedule NAME of TASK. Jobs that are already enqueued stay.

    Use --removed only when no worker declares the schedule any more: such a worker starts it again, even if it was paused.

    \b
    Examples:
      rota schedules delete shop.tasks.digest user-7
      rota schedules delete shop.tasks.report --removed
    """
    app = open_existing_app(ctx)
    if not ScheduleEdit.named(app._core.client, changes.purge if removed else changes.delete, task, name, None).apply():
        _find(app, task, name)
        raise ConfigError(f"schedule {name!r} of {task} is from code: if the code no longer has it, pass --removed")
    _audit(app, "delete", "deleted", task, name)
    _report(ctx, task, name, True, "is deleted", as_json)


@schedules.command("run", short_help="Enqueue a periodic job now.")
@click.argument("task")
@click.argument("name", required=False)
@json_option
@secrets_option
@app_or_url_options
@click.pass_context
def run(ctx: click.Context, task: str, name: str | None, as_json: bool) -> None:
    """Enqueue the periodic job of TASK now and print its id. The schedule's next run does not change.

    NAME selects a schedule if the task has several. One that is declared in code needs --app.

    \b
    Examples:
      rota schedules run shop.tasks.report --app shop.tasks:app
      rota schedules run shop.tasks.report japan --json
    """
    app = open_app(ctx)
    if app.url.startswith("memory:"):
        raise click.UsageError("a job in memory:// would be lost when this command exits: use a persistent store")
    job, replaced = app._core.run_schedule(task, name)
    ran = f"ran {f'schedule {name!r}' if name else 'the schedule'} of task {task!r}"
    if replaced:
        audit(app, "run", f"{ran}, which replaced the arguments of job {job.id}", ids=[job.id])
        echo(f"rota: a waiting job of {task} has the schedule's key, so its arguments were replaced", err=True)
    elif job.existed:
        echo(f"rota: another job of {task} has the schedule's unique key, so none was added", err=True)
    else:
        audit(app, "run", f"{ran} as job {job.id}", ids=[job.id])
    if wants_json(ctx, as_json):
        write_json(enqueued_record(job, redactor_of(app), app.store))
    else:
        echo(job.id)


def _save(ctx: click.Context, /, *, new: bool, task: str, name: str, dry_run: bool, as_json: bool, **given: Any) -> None:
    args, json_args, kwargs, cron, every = map(given.pop, ("args", "json_args", "kwargs", "cron", "every"))
    if cron is not None and every is not None:
        raise click.UsageError("--cron and --every cannot be combined: pass only one")
    positional, named = parse_call(args, json_args, kwargs)
    app = open_app(ctx) if new else open_existing_app(ctx)
    if app.url.startswith("memory:"):
        raise click.UsageError("a schedule in memory:// would be lost when this command exits: use a persistent store")
    if args or json_args is not None or kwargs is not None:
        given["args"] = encode_untyped(tuple(as_declared(app, task, args, positional)), named, app.max_payload)
        check_arguments(app._core.redactor(), task, given["args"])
    form = ScheduleForm(when=cron if every is None else Every(every).expression, **given)
    if form == ScheduleForm():
        raise click.UsageError("nothing to change: pass new arguments, or an option such as --cron")
    change = ScheduleEdit.from_form(app._core.client, task, name, form, new=new)
    if (new or form.args is not None) and task not in app.tasks:
        echo(UNCHECKED_ARGUMENTS, err=True)
    if dry_run:
        stored = change.preview().stored
        assert stored is not None
        _show(ctx, app, listed_stored(stored, current_time(app)), as_json)
    else:
        change.apply()
        _audit(app, "add" if new else "edit", "added" if new else "edited", task, name)
        _show(ctx, app, _find(app, task, name), as_json)


def _audit(app: Rota, action: str, verb: str, task: str, name: str) -> None:
    audit(app, action, f"{verb} schedule {name!r} of task {task!r}", subject=schedule_subject(task, name))


def _find(app: Rota, task: str, name: str) -> Schedule:
    for found in app.schedules(task, name=name):
        return found
    raise _not_found(task, name)


def _not_found(task: str, name: str) -> ConfigError:
    return ConfigError(f"task {task} has no schedule named {name!r}: list the schedules with `rota schedules`")


def _show(ctx: click.Context, app: Rota, schedule: Schedule, as_json: bool) -> None:
    states = run_states(app.store, [schedule])
    if warning := timing_warning(schedule.cron):
        echo(f"rota: {warning}", err=True)
    key = schedule.task, schedule.name
    pause = pauses_by(app.store, [key]).get(key) if schedule.status == "paused" else None
    if wants_json(ctx, as_json):
        write_json(schedule_record(schedule, redactor_of(app), states) | {"paused_by": pause and pause.user})
        return
    source = "stored" if schedule.stored else "declared in code"
    timing = timing_text(schedule.cron, schedule.zone)
    echo(f"schedule {schedule.name} of {schedule.task}: {timing}; {schedule.status}, {source}")
    if pause is not None:
        echo(f"paused by {pause.user} at {iso_timestamp(pause.at)}")
    if (job := schedule.job) is not None:
        secrets = secrets_of(app, job)
        arguments = secrets.arguments_json()
        unique = secrets.key(job.key)
        echo(f"arguments {arguments}, queue {job.queue}, priority {job.priority}" + (f", key {unique}" if unique else ""))
    if schedule.inherited:
        echo(f"follows its task in {', '.join(schedule.inherited)}")
    for at in schedule.upcoming:
        echo(f"  next {local_time(at, schedule.zone)}")
    for at, id in schedule.runs:
        echo(f"  last {local_time(at, schedule.zone)}  {id}  {states.get(id, 'skipped or pruned')}")


def _report(ctx: click.Context, task: str, name: str, changed: bool, text: str, as_json: bool) -> None:
    if wants_json(ctx, as_json):
        write_json({"task": task, "name": name, "changed": changed})
    else:
        echo(f"schedule {name} of {task} {text}")


def _cells(schedule: Schedule, states: Mapping[str, State], now: Micros) -> dict[str, Cell | str]:
    outcome = states.get(schedule.runs[0][1]) if schedule.runs else None
    return {
        "task": Cell(schedule.task, bold=True),
        "name": schedule.name,
        "cron": schedule.cron,
        "zone": schedule.zone,
        "status": Cell(schedule.status, _COLOURS[schedule.status]),
        "next": _relative_time(schedule.next_at, now) if schedule.upcoming else "-",
        "last": "-" if schedule.last_at is None else _relative_time(schedule.last_at, now),
        "outcome": Cell(outcome, "red") if outcome is State.FAILED else outcome or "-",
        "missed": Cell(str(schedule.missed), "red") if schedule.missed else "-",
    }


def _relative_time(timestamp: Micros, now: Micros) -> str:
    return f"in {elapsed(now, timestamp)}" if timestamp > now else f"{elapsed(timestamp, now)} ago"
