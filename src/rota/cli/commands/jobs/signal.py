"""`rota jobs signal`: send a value to a job that waits for it."""

from __future__ import annotations

import click

from rota.cli.commands.jobs.filters import resolve_id
from rota.cli.loader.options import app_or_url_options, open_existing_app
from rota.cli.output.console import echo
from rota.cli.output.json import write_json
from rota.codec.untyped import raw_json
from rota.errors import ArgumentsError


@click.command(short_help="Send a signal to a job.")
@click.argument("id")
@click.argument("name")
@click.argument("value", default="null")
@click.option("--json", "as_json", is_flag=True, help="Print JSON.")
@app_or_url_options
@click.pass_context
def signal(ctx: click.Context, id: str, name: str, value: str, as_json: bool) -> None:
    """Send the JSON VALUE, by default null, that the job's receive(NAME) returns.

    ID is the job's id, or at least its last four characters. Exits with status 1 if another signal of this name came first, the
    wait has timed out, or the job has finished.

    \b
    Examples:
      rota jobs signal 9f3a61 approval '{"ok": true}'
      rota jobs signal 9f3a61 reply '"yes"'
    """
    try:
        raw = raw_json(value)
    except ArgumentsError as error:
        raise click.UsageError(str(error)) from None
    app = open_existing_app(ctx)
    id = resolve_id(app, id)
    sent = app.signal(id, name, raw)
    if as_json:
        write_json({"id": id, "name": name, "sent": sent})
    else:
        echo(
            f"{id}  {'signalled' if sent else 'was not signalled: another signal came first, or the wait timed out'}",
            err=not sent,
        )
    if not sent:
        ctx.exit(1)
