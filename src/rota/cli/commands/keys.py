"""`rota keys`: lists and releases the unique keys that outlast their jobs."""

from __future__ import annotations

import click
from msgspec.structs import replace

from rota.admin.keys import holder_of
from rota.admin.records import iso_timestamp, key_record
from rota.admin.secrets import hides_unique_keys, secrets_by_id, shown_unique_key
from rota.app import Rota
from rota.cli.audit import audit
from rota.cli.loader.options import app_or_url_options, open_existing_app
from rota.cli.output.console import echo
from rota.cli.output.json import json_option, wants_json, write_json
from rota.cli.output.secrets import redactor_of, secrets_option
from rota.cli.output.tables import Column, name_column, write_table
from rota.model.lasting_keys import LastingKey
from rota.stores.previews import previews
from rota.tasks.redaction.values import REDACTED, Redactor

COLUMNS = (name_column("task"), name_column("key"), Column("job"), Column("status", drop=1), Column("until"))


@click.group(invoke_without_command=True, subcommand_metavar="[COMMAND]")
@click.option("--task", help="Only the keys of this task.")
@click.option("--key", help="With --task: only this key.")
@click.option("--limit", type=click.IntRange(min=1), default=100, show_default=True, help="Maximum number of rows.")
@json_option
@secrets_option
@app_or_url_options
@click.pass_context
def keys(ctx: click.Context, task: str | None, key: str | None, limit: int, as_json: bool) -> None:
    """List the unique keys that were enqueued with a key_until of "forever" or a duration: the job that took each, and until
    when it lasts. For the jobs that have any other key, use `rota jobs --key`.

    \b
    Examples:
      rota keys --task shop.tasks.charge
      rota keys --task shop.tasks.charge --key evt_1 --json
      rota keys release shop.tasks.charge evt_1
    """
    if ctx.invoked_subcommand is not None:
        return
    if key is not None and task is None:
        raise click.UsageError("a key belongs to a task: add --task")
    app = open_existing_app(ctx)
    found = app.lasting_keys(task, key, limit=limit + 1)
    shown = _redacted(app, redactor_of(app), found[:limit])
    more = len(found) > limit
    states = {row.id: row.state.value for row in previews(app.store).get([each.job for each in shown])}
    if as_json:
        write_json({"keys": [key_record(each) | {"status": states.get(each.job)} for each in shown], "more": more})
        return
    if not shown:
        echo("no lasting keys")
        return
    rows = [
        {
            "task": each.task,
            "key": each.key,
            "job": each.job,
            "status": states.get(each.job, "gone"),
            "until": iso_timestamp(each.expires_at) or "forever",
        }
        for each in shown
    ]
    write_table(COLUMNS, rows)
    if more:
        echo("rota: there are more keys: raise --limit", err=True)


@keys.command(short_help="Release a lasting key.")
@click.argument("task")
@click.argument("key")
@json_option
@secrets_option
@app_or_url_options
@click.pass_context
def release(ctx: click.Context, task: str, key: str, as_json: bool) -> None:
    """Release the lasting key KEY of TASK, so that the next enqueue with it adds a job. An unfinished job keeps its key until
    it finishes. Succeeds even if there is no such key.

    \b
    Examples:
      rota keys release shop.tasks.charge evt_1
    """
    app = open_existing_app(ctx)
    released = app.release_key(task, key)
    shown = shown_unique_key(app.store, redactor_of(app), task, key)
    if released is not None:
        recorded = shown_unique_key(app.store, app._core.redactor(), task, key)
        [released] = _redacted(app, redactor_of(app), [released])
        audit(app, "release", f"released the key {recorded!r} of task {task!r}", ids=[released.job], jobs=0)
    row = holder_of(previews(app.store), task, app._core.client.stored_key(key) or key)
    holder = None if row is None else row.id
    if wants_json(ctx, as_json):
        write_json({"released": None if released is None else key_record(released), "unfinished_job": holder})
        return
    echo(f"{task} has no lasting key {shown!r}" if released is None else f"released the key {shown!r} of {task}")
    if holder is not None:
        echo(f"job {holder} keeps the key until it finishes")


def _redacted(app: Rota, redactor: Redactor, keys: list[LastingKey]) -> list[LastingKey]:
    """Redact each key by its job or, if that is gone, by the declaration and the other jobs of its task."""
    secrets = dict(secrets_by_id(app.store, redactor, {each.job for each in keys}))
    with_gone_jobs = {each.task for each in keys if each.job not in secrets}
    hidden = {task for task in with_gone_jobs if hides_unique_keys(app.store, redactor, task)}
    hidden |= {each.task for each in keys if each.job in secrets and secrets[each.job].hides_key(each.key)}

    def shown(each: LastingKey) -> str | None:
        if each.job in secrets:
            return secrets[each.job].key(each.key)
        return REDACTED if each.task in hidden else redactor.unique_key(each.task, each.key)

    return [replace(each, key=shown(each)) for each in keys]
