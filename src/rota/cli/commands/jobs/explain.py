"""`rota jobs explain`: why a job is not running."""

from __future__ import annotations

import click
from msgspec.structs import replace

from rota.admin.records import explanation_record
from rota.cli.commands.jobs.filters import resolve_id
from rota.cli.loader.options import app_or_url_options, open_existing_app
from rota.cli.output.console import echo, styled
from rota.cli.output.humanize import COLOURS
from rota.cli.output.json import json_option, write_json
from rota.cli.output.secrets import redactor_of, secrets_option
from rota.cli.output.tables import wrap_text
from rota.codec.text import clean
from rota.model import State
from rota.rules.explain import Explanation

_APP_HINT = "Limits are defined in task code: pass --app to see this task's limits and the jobs that occupy them."


@click.command(short_help="Explain why a job is not running.")
@click.argument("id")
@json_option
@secrets_option
@app_or_url_options
@click.pass_context
def explain(ctx: click.Context, id: str, as_json: bool) -> None:
    """Explain why a job is not running: when it is due, which limit holds it, which jobs occupy that limit, and whether any
    worker can run it.

    ID is the job's id, or at least its last four characters. Pass --app if you can: finding the jobs that occupy a limit needs
    the task code.

    \b
    Examples:
      rota jobs explain 0198c0de-0000-7000-8000-000000000000
      rota jobs explain 9f3a61 --app shop.tasks:app --json
    """
    app = open_existing_app(ctx)
    explanation = app._core.client.explain(resolve_id(app, id), redactor_of(app))
    if explanation.task not in app.tasks and _depends_on_code(explanation):
        explanation = replace(explanation, sentences=[*explanation.sentences, _APP_HINT])
    if as_json:
        write_json(explanation_record(explanation))
        return
    echo(styled(explanation.task, bold=True), "  ", styled(explanation.status, fg=COLOURS[explanation.status], bold=True))
    for sentence in explanation.sentences:
        for line in wrap_text(clean(sentence, 4_000), first="  "):
            echo(line)


def _depends_on_code(explanation: Explanation) -> bool:
    """Return whether loading the task's code would give a fuller explanation."""
    if explanation.seal is not None:
        return False
    if explanation.status is State.HELD:
        return (
            explanation.room is None
            or explanation.room.size is None
            or (explanation.room.running > 0 and not explanation.holders)
        )
    return explanation.status is State.QUEUED
