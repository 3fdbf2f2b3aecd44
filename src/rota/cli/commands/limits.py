"""`rota limits`: lists concurrency and rate limits, and overrides, pauses and resumes them."""

from __future__ import annotations

from datetime import datetime

import click

from rota._utils.clock import Micros
from rota._utils.durations import format_duration
from rota._utils.formats import elapsed
from rota.admin.audit import limit_subject, overrides_by
from rota.admin.limits import (
    HOW_TO_DECLARE,
    change_key_size,
    closed_first,
    limits_of_key,
    list_limits,
    pauses,
    sample_limits,
    set_size,
)
from rota.admin.limits.shown import shown_limits
from rota.admin.records import limit_record
from rota.app import Rota
from rota.cli.audit import audit, current_user
from rota.cli.loader.options import app_or_url_options, current_time, open_existing_app
from rota.cli.output.console import echo, styled
from rota.cli.output.json import json_option, write_json
from rota.cli.output.secrets import redactor_of, secrets_option
from rota.cli.output.tables import Cell, Column, name_column, screen_width, write_table
from rota.cli.params import duration, timestamp
from rota.rules.limits.status import LimitStatus, burst_phrase
from rota.stores.partitions import MAX_SAMPLED

COLUMNS = (
    name_column("limit"),
    name_column("key"),
    Column("size", right=True),
    Column("set", drop=2),
    Column("running", right=True),
    Column("held", right=True),
    Column("available"),
    Column("tasks", flexible=True, drop=1),
)


@click.group(invoke_without_command=True, subcommand_metavar="[COMMAND]")
@click.option("--key", metavar="KEY", help="Only this key, such as a tenant, in every limit.")
@click.option("--limit", "max_rows", type=click.IntRange(min=1), default=100, show_default=True, help="Maximum number of rows.")
@json_option
@secrets_option
@app_or_url_options
@click.pass_context
def limits(ctx: click.Context, key: str | None, max_rows: int, as_json: bool) -> None:
    """List concurrency and rate limits: each limit's size, its running and held jobs, and whether it has capacity.

    A limit with keys has a row for each key that was used recently or has a size of its own. Paused and cooling keys come
    first. Beyond 1,000 keys of a limit, the rows come from a sample, which grows with --limit. Sizes declared in task code
    need --app; with --url, only overrides and current usage are shown.

    \b
    Examples:
      rota limits --app shop.tasks:app
      rota limits --key acme --app shop.tasks:app
      rota limits --url sqlite:///jobs.db --json | jq '.limits[] | select(.held > 0)'
      rota limits set partner 5/s
      rota limits clear partner
      rota limits pause api --key acme
    """
    if ctx.invoked_subcommand is not None:
        if key is not None:  # without its key, the command would change the whole limit
            raise click.UsageError(f"--key must follow the command: rota limits {ctx.invoked_subcommand} NAME --key KEY")
        return
    app = open_existing_app(ctx)
    store, registry = app._core.admin_store, app._core.limit_registry
    if key is None:
        size = max(MAX_SAMPLED, 2 * (max_rows + 1))  # a paused number has two partitions, and one row
        statuses, is_sampled = sample_limits(store, registry, app.now(), size)
    else:
        statuses, is_sampled = limits_of_key(store, registry, app.now(), key), False
    statuses = closed_first(statuses)
    shown = shown_limits(store, registry, redactor_of(app), statuses[:max_rows])
    setters = overrides_by(app.store, shown)
    if as_json:
        records = [
            limit_record(limit) | {"set_by": setters[limit.name].user if limit.name in setters else None} for limit in shown
        ]
        write_json({"limits": records, "more": max(0, len(statuses) - max_rows)})
        return
    if not statuses:
        echo("no limits" if key is None else "no limit has this key")
        return
    now = current_time(app)
    write_table(COLUMNS, [limit_cells(limit, now) for limit in shown])
    if screen_width() is None:
        return
    for record in setters.values():
        echo(styled(f"{record.user} {record.description} {elapsed(record.at, now)} ago", dim=True))
    if any(limit.size is None for limit in shown):
        echo(styled("? is defined in task code: pass --app to see it", dim=True))
    if len(statuses) > max_rows:
        echo(styled(f"{len(statuses) - max_rows}{'+' if is_sampled else ''} more: raise --limit, or pass --key", dim=True))


@limits.command("set", short_help="Override a limit until it is cleared.")
@click.argument("name")
@click.argument("size")
@click.option("--key", metavar="KEY", help="Only this key of the limit, such as a tenant.")
@click.option("--burst", type=click.IntRange(min=1), help="For a rate, how many starts can be saved up. Default: the limit's.")
@app_or_url_options
@click.pass_context
def set_(ctx: click.Context, name: str, size: str, key: str | None, burst: int | None) -> None:
    """Override limit NAME with SIZE. Takes effect immediately on all workers and lasts, across restarts and deploys, until
    cleared.

    SIZE is a number such as 5 for a concurrency limit, or a rate such as 10/m for a rate limit. Held jobs are checked against
    the new size immediately. With --key, only that key gets the size, which wins over the size of the whole limit.

    For --key, write a string without quotes, and a tuple as a JSON array.

    \b
    Examples:
      rota limits set "concurrency of shop.tasks.build" 5
      rota limits set partner 1/30s --app shop.tasks:app
      rota limits set api 600/m --key acme
      rota limits set api 1/m --key tiny --burst 1
    """
    app = open_existing_app(ctx)
    if key is not None:
        _set_key_size(app, name, size, key, burst)
        return
    override, warning = set_size(app.store, app._core.limit_registry, name, size, app.now(), burst=burst)
    with_burst = burst_phrase(burst)
    audit(app, "override", f"set limit {name!r} to {size!r}{with_burst}", subject=limit_subject(name), value=str(override))
    if warning:
        echo(f"stored {override}{with_burst} for {name}, but {warning}" + (f". {HOW_TO_DECLARE}" if app.tasks else ""))
    else:
        declared = _limit_field(app, name, "declared")
        note = f"the code declares {declared}" if declared else "pass its --app to see the declared size"
        echo(f"{name} is {override}{with_burst} until it is cleared; {note}")


@limits.command("clear", short_help="Remove a limit's override.")
@click.argument("name")
@click.option("--key", metavar="KEY", help="Only this key of the limit, such as a tenant.")
@app_or_url_options
@click.pass_context
def clear(ctx: click.Context, name: str, key: str | None) -> None:
    """Remove the override of limit NAME, so that the size declared in code applies again. Succeeds even if there is no
    override.

    \b
    Examples:
      rota limits clear partner
      rota limits clear api --key acme
    """
    app = open_existing_app(ctx)
    if key is not None:
        _set_key_size(app, name, None, key)
        return
    override = _limit_field(app, name, "set")
    app.set_limit(name, None)
    if override:
        audit(app, "override", f"cleared the override of limit {name!r}", subject=limit_subject(name))
    declared = _limit_field(app, name, "declared")
    note = f": the code declares {declared}" if declared else ""
    echo(f"{name} was {override} and is cleared{note}" if override else f"{name} has no override{note}")


@limits.command("pause", short_help="Hold the jobs of a limit, or of one key.")
@click.argument("name")
@click.option("--key", metavar="KEY", help="The key, such as a tenant. Required if the limit has keys.")
@click.option("--for", "seconds", type=duration, help="Pause for this long, such as 10m. Default: until resumed.")
@click.option("--until", type=timestamp, metavar="TIMESTAMP", help="Pause until this time, such as 2030-01-31T09:00+01:00.")
@app_or_url_options
@click.pass_context
def pause(ctx: click.Context, name: str, key: str | None, seconds: float | None, until: datetime | None) -> None:
    """Pause limit NAME, or one key of it, on all workers until it is resumed. The pause lasts across restarts and deploys.

    Running jobs continue unless their task is pausable, and the others are held. The key needs no job yet. A second pause
    replaces the end time.

    \b
    Examples:
      rota limits pause api --key acme
      rota limits pause partner --for 10m
      rota limits pause api --key acme --until 2030-01-31T09:00+01:00
    """
    if seconds is not None and until is not None:
        raise click.UsageError("--for and --until cannot be combined: pass only one")
    app = open_existing_app(ctx)
    store, registry = app.store, app._core.limit_registry
    target = pauses.target_of(store, registry, app._core.redactor(), name, key)
    warning = pauses.pause(store, registry, name, target.key, until or seconds, current_user(), app.now())
    done = f"paused {target.subject}"
    if until is not None:
        done += f" until {until.isoformat(timespec='seconds')}"
    elif seconds is not None:
        done += f" for {format_duration(seconds)}"
    audit(app, "pause", done)
    echo(done)
    if warning := warning or target.warning:
        echo(f"rota: {warning}", err=True)


@limits.command("resume", short_help="End the pause or the cooldown of a limit, or of one key.")
@click.argument("name")
@click.option("--key", metavar="KEY", help="The key, such as a tenant. Required if the limit has keys.")
@app_or_url_options
@click.pass_context
def resume(ctx: click.Context, name: str, key: str | None) -> None:
    """Resume limit NAME, or one key of it. This also ends a cooldown that a job has asked for. Succeeds even if there is
    neither.

    The job that asked for the cooldown keeps its own delay.

    \b
    Examples:
      rota limits resume api --key acme --app shop.tasks:app
    """
    app = open_existing_app(ctx)
    store, registry = app.store, app._core.limit_registry
    target = pauses.target_of(store, registry, app._core.redactor(), name, key)
    if pauses.resume(store, registry, name, target.key, app.now()):
        audit(app, "resume", f"resumed {target.subject}")
        echo(f"resumed {target.subject}")
        warning: str | None = pauses.DELAY_HINT
    else:
        echo(f"{target.subject} was neither paused nor cooling down")
        warning = target.warning
    if warning:
        echo(f"rota: {warning}", err=True)


def _set_key_size(app: Rota, name: str, size: str | None, key: str, burst: int | None = None) -> None:
    done, warning = change_key_size(
        app.store, app._core.limit_registry, app._core.redactor(), name, size, key, app.now(), burst
    )
    if done is not None:
        audit(app, "override", done)
    echo(done or f"key {key} of {name} has no size of its own")
    if warning:
        echo(f"rota: {warning}", err=True)


def limit_cells(limit: LimitStatus, now: Micros) -> dict[str, Cell | str]:
    """Return the table cells of a limit or of one of its partitions."""
    ignored = "(may be ignored)" if limit.size is None else "(ignored: wrong kind of limit)"
    override = ""
    if limit.key_size is not None:
        override = f"{limit.key_size}{burst_phrase(limit.key_burst)} "
        override += "for this key" if limit.key_size == limit.size else ignored
    elif limit.set is not None:
        override = f"{limit.set}{burst_phrase(limit.set_burst)}" + ("" if limit.set == limit.size else f" {ignored}")
    return {
        "limit": Cell(limit.name, bold=True),
        "key": limit.key or "-",
        "size": limit.size or "?",
        "set": override or "-",
        "running": str(limit.running),
        "held": Cell(str(limit.held), "magenta") if limit.held else "-",
        "available": _availability(limit, now),
        "tasks": ", ".join(limit.tasks) or "-",
    }


def _availability(limit: LimitStatus, now: Micros) -> Cell | str:
    if limit.pause is not None:
        who = f" by {limit.pause.by}" if limit.pause.by else ""
        end = "" if limit.pause.until is None else f", for another {elapsed(now, limit.pause.until)}"
        return Cell(f"paused{who} {elapsed(limit.pause.at, now)} ago{end}", "yellow")
    if not limit.full and limit.left is not None:
        return f"{limit.left} of {limit.burst}"
    if not limit.full:
        lacks_costs = limit.declared is None and limit.started_at is not None and "/" in (limit.size or "")
        return "?" if limit.size is None or lacks_costs else "yes"
    if limit.closed_until is not None:
        return Cell(f"closed for {elapsed(now, limit.closed_until)}", "red")
    if limit.opens_at is not None:
        return Cell(f"in {elapsed(now, limit.opens_at)}", "yellow")
    return Cell("full", "yellow")


def _limit_field(app: Rota, name: str, field: str) -> str | None:
    statuses = list_limits(app.store, app._core.limit_registry, app.now(), stored=[])
    value: str | None = next((getattr(limit, field) for limit in statuses if limit.name == name), None)
    return value
