"""`rota jobs stack`: show where a running job is."""

from __future__ import annotations

import click

from rota.admin.records import iso_timestamp
from rota.admin.stacks import fetch_stack
from rota.cli.commands.jobs.filters import resolve_id
from rota.cli.loader.options import app_or_url_options, open_existing_app
from rota.cli.output.console import echo
from rota.cli.output.json import json_option, write_json
from rota.cli.params import duration


@click.command(short_help="Show where a running job is.")
@click.argument("id")
@click.option("--timeout", type=duration, default="10s", show_default=True, help="How long to wait for the job's worker.")
@json_option
@app_or_url_options
@click.pass_context
def stack(ctx: click.Context, id: str, timeout: float, as_json: bool) -> None:
    """Ask a running job's worker for the job's stack, and print it with the innermost call last. It shows no variables.

    ID is the job's id, or at least its last four characters. Exits with status 1 if the job is not running or its worker does
    not reply.

    \b
    Examples:
      rota jobs stack 9f3a61
    """
    app = open_existing_app(ctx)
    found = fetch_stack(app.store, resolve_id(app, id), timeout, app.now)
    if as_json:
        write_json({"id": found.job, "at": iso_timestamp(found.at), "stack": found.text})
        return
    for line in found.text.split("\n"):
        echo(line)
