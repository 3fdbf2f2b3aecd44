"""`rota audit`: lists what operators changed."""

from __future__ import annotations

import click

from rota.admin.records import audit_record, iso_timestamp
from rota.cli.commands.jobs.filters import resolve_id
from rota.cli.loader.options import app_or_url_options, open_existing_app
from rota.cli.output.console import echo, styled
from rota.cli.output.json import json_option, write_json
from rota.cli.output.tables import Column, name_column, screen_width, write_table

_COLUMNS = (
    Column("when"),
    name_column("who"),
    Column("from", drop=1),
    Column("jobs", right=True),
    Column("what", flexible=True),
)


@click.command()
@click.option("--job", metavar="ID", help="Only the changes of this job. A deleted job needs its full id.")
@click.option("--limit", type=click.IntRange(min=1), default=50, show_default=True, help="Maximum number of changes.")
@click.option("--before", type=int, metavar="NEXT", help="List older changes: pass the previous page's `next`.")
@json_option
@app_or_url_options
@click.pass_context
def audit(ctx: click.Context, job: str | None, limit: int, before: int | None, as_json: bool) -> None:
    """List what operators changed in the last 30 days, in the dashboard or on the command line, newest first.

    \b
    Examples:
      rota audit
      rota audit --job 0198c0de-0000-7000-8000-000000000000
      rota audit --json | jq '.changes[] | select(.action == "delete")'
    """
    app = open_existing_app(ctx)
    found = app.audit_log(job=None if job is None else resolve_id(app, job), limit=limit + 1, before=before)
    records = found[:limit]
    following = found[limit - 1].at if len(found) > limit else None
    if as_json:
        write_json({"changes": [audit_record(each) for each in records], "next": following})
        return
    if not records:
        echo("no changes")
        return
    rows = [
        {
            "when": iso_timestamp(each.at) or "",
            "who": each.user,
            "from": each.source,
            "jobs": str(each.jobs or "-"),
            "what": each.description
            + (f": {each.ids[0]}" if len(each.ids) == 1 and each.ids[0] not in each.description else ""),
        }
        for each in records
    ]
    write_table(_COLUMNS, rows)
    if following is not None and screen_width() is not None:
        echo(styled(f"there are more: add --before {following}", dim=True))
