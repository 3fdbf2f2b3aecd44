"""`rota jobs failures`: counts the failed and retrying jobs by error."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import click

from rota._utils.formats import plural
from rota.admin.failures import FailureGroup, groups_among, should_fold
from rota.admin.search import all_matches
from rota.cli.commands.jobs.filters import filter_options, given_filters, search_of
from rota.cli.loader.options import app_or_url_options, open_existing_app
from rota.cli.output.console import echo
from rota.cli.output.json import json_option, write_json
from rota.cli.output.secrets import redactor_of, secrets_option
from rota.cli.output.tables import Column, name_column, write_table
from rota.codec.text import one_line
from rota.rules.error_groups import public_name
from rota.stores.previews import previews

_COLUMNS = (
    Column("group"),
    Column("failed", right=True),
    Column("retrying", right=True),
    name_column("task"),
    Column("error", flexible=True),
)
_MAX_SUMMED = 10
"""The most errors that a confirmation lists."""


@click.command(short_help="Count the failed and retrying jobs by error.")
@filter_options
@click.option("--all-messages", "every_message", is_flag=True, help="List the rarer messages one by one.")
@json_option
@secrets_option
@app_or_url_options
@click.pass_context
def failures(ctx: click.Context, /, every_message: bool, as_json: bool, **_: Any) -> None:
    """Count the jobs whose last attempt failed, by task and error, the largest group first.

    Messages that differ only in their numbers, ids and paths are one group. Pass its id to --error-group to list or change
    its jobs. If one task raises one type of exception with many messages, the rarer ones share a row.

    The command reads every failed and retrying job.

    \b
    Examples:
      rota jobs failures
      rota jobs failures --task shop.tasks.charge --json
    """
    filters = given_filters(ctx)
    app = open_existing_app(ctx)
    search = search_of(app, filters | {"failing": True})
    rows = all_matches(previews(app._core.callers_store), search, now=app.now(), redactor=redactor_of(app))
    groups = groups_among(app.store, rows, redactor_of(app), fold=should_fold(search) and not every_message)
    if as_json:
        names = ("id", "task", "error_type", "message", "jobs", "retrying", "sample_id", "messages")
        write_json({"failures": [{name: getattr(group, name) for name in names} for group in groups]})
    elif groups:
        write_table(_COLUMNS, [_cells(group) for group in groups])
        if any(group.messages > 1 for group in groups):
            echo("to list the other messages, add --all-messages")
    else:
        echo("no matching job has failed")


def print_errors(groups: Sequence[FailureGroup]) -> None:
    """Print the errors of the jobs that a bulk change is about to reach, on stderr."""
    for group in groups[:_MAX_SUMMED]:
        echo(f"{plural(group.jobs)} of {group.task} (--error-group {group.id}): {_error(group)[:200]}", err=True)
    if rest := groups[_MAX_SUMMED:]:
        echo(f"{plural(sum(group.jobs for group in rest))} with {plural(len(rest), 'other error')}", err=True)


def _cells(group: FailureGroup) -> dict[str, Any]:
    counts = {"failed": str(group.jobs - group.retrying), "retrying": str(group.retrying)}
    return {"group": group.id if group.messages == 1 else "-", "task": group.task, "error": _error(group)} | counts


def _error(group: FailureGroup) -> str:
    """A message may repeat its exception's type."""
    message = group.message.removeprefix(f"{group.error_type}: ") if group.message != group.error_type else ""
    return one_line(": ".join(filter(None, (public_name(group.error_type), message))))
