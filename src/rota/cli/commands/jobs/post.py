"""`rota jobs post`: add a message to those that a job receives one by one."""

from __future__ import annotations

import click

from rota.admin.messages.inbox import check_message
from rota.cli.audit import audit
from rota.cli.commands.jobs.filters import resolve_id
from rota.cli.loader.options import app_or_url_options, open_existing_app
from rota.cli.output.console import echo
from rota.cli.output.json import write_json
from rota.codec.typed_json import RefusedJson
from rota.codec.untyped import raw_json
from rota.errors import ArgumentsError


@click.command(short_help="Post a message to a job.")
@click.argument("id")
@click.argument("name")
@click.argument("value", default="null")
@click.option("--id", "message_id", metavar="TEXT", help="The message's id. Posting it again adds nothing.")
@click.option("--force", is_flag=True, help="Post a value that does not fit, because a deploy has changed the type.")
@click.option("--json", "as_json", is_flag=True, help="Print JSON.")
@app_or_url_options
@click.pass_context
def post(ctx: click.Context, id: str, name: str, value: str, message_id: str | None, force: bool, as_json: bool) -> None:
    """Add the JSON VALUE, by default null, to the messages that the job's receive_next(NAME) returns.

    ID is the job's id, or at least its last four characters. Exits with status 1 if the value does not fit the type that the
    job waits for, or the job has finished.

    \b
    Examples:
      rota jobs post 9f3a61 status '"delivered"'
      rota jobs post 9f3a61 status '"delivered"' --id event-7
    """
    try:
        raw = raw_json(value)
    except (ArgumentsError, RefusedJson) as error:
        raise click.UsageError(str(error)) from None
    app = open_existing_app(ctx)
    id = resolve_id(app, id)
    check = check_message(app.store, id, name, value, message_id)
    refused = check.mismatch is not None and not force
    if added := not refused and app.get(id).post(name, raw, message_id):
        audit(
            app, "post", f"posted a message {name!r} to job {id}{', overriding its type' if check.mismatch else ''}", ids=[id]
        )
    if as_json:
        found = {"expects": check.expected and str(check.expected), "mismatch": check.mismatch, "warning": check.warning}
        write_json({"id": id, "name": name, "added": added} | found)
    elif refused:
        advice = "Correct the value, or pass --force if the type has changed"
        echo(f"{id}  got no message: {check.mismatch}. The job expects {check.expected}. {advice}", err=True)
    else:
        echo(f"{id}  {'posted' if added else 'has had a message with that id, so nothing was added'}")
    if refused:
        ctx.exit(1)
    if check.warning:
        echo(f"warning: {check.warning}", err=True)
