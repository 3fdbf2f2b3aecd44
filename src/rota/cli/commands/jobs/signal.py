"""`rota jobs signal` and `post`: send a value to a job that waits for it."""

from __future__ import annotations

import click

from rota.admin.messages.inbox import check_message
from rota.admin.messages.signal_checks import SignalCheck, check_signal, was_late
from rota.cli.audit import audit
from rota.cli.commands.jobs.filters import resolve_id
from rota.cli.loader.options import app_or_url_options, open_existing_app
from rota.cli.output.console import echo
from rota.cli.output.json import json_option, write_json
from rota.cli.output.secrets import shown_steps
from rota.codec.typed_json import RefusedJson
from rota.codec.untyped import raw_json
from rota.errors import ArgumentsError, MoveRefused
from rota.model import State
from rota.tasks.redaction.jobs import JobSecrets
from rota.tasks.redaction.placeholders import check_value


@click.command(short_help="Send a signal to a job.")
@click.argument("id")
@click.argument("name")
@click.argument("value", default="null")
@click.option("--force", is_flag=True, help="Send a value that does not fit, because a deploy has changed the type.")
@click.option("--keep", is_flag=True, help="If the job has failed or was cancelled, keep the signal for its retry.")
@json_option
@app_or_url_options
@click.pass_context
def signal(ctx: click.Context, id: str, name: str, value: str, force: bool, keep: bool, as_json: bool) -> None:
    """Send the JSON VALUE, by default null, that the job's receive(NAME) returns.

    ID is the job's id, or at least its last four characters. Exits with status 1 if the value does not fit the type that the
    job waits for, another signal of this name came first, the wait has timed out, or the job has finished.

    \b
    Examples:
      rota jobs signal 9f3a61 approval '{"ok": true}'
      rota jobs signal 9f3a61 reply '"yes"'
      rota jobs signal 9f3a61 reply '"yes"' --keep
    """
    raw = _raw_value(value)
    app = open_existing_app(ctx)
    id = resolve_id(app, id)
    job = app.get(id).row
    state = job.state
    shown = shown_steps(app, job)
    name = shown.true_name(name)
    stopped = state.final and state is not State.SUCCEEDED
    if stopped and not keep:
        raise MoveRefused(f"job {id} has finished ({state}): pass --keep to keep the signal for its retry")
    check_value(app._core.redactor(), name, value)
    check = check_signal(app.store, id, name, value).by_own_type(app, job, value).without(shown.secrets)
    if check.mismatch and not force:
        sent = late = False
        problem = _refusal(check, shown.secrets)
    else:
        sent = app.signal(id, name, raw, keep=keep)
        late = not sent and was_late(app.store, id, name, check)
        problem = "another signal came first"
    if sent or late:
        overridden = ", overriding its type" if check.mismatch else ""
        audit(app, "signal", f"sent the signal {shown.name(name)!r} to job {id}{overridden}", ids=[id])
    if as_json:
        write_json({"id": id, "name": shown.name(name), "sent": sent, "late": late} | _check_record(check, shown.secrets))
    elif sent:
        echo(f"{id}  signalled{f'; deliver it with rota jobs retry {id}' if stopped else ''}")
    elif late:
        echo(f"{id}  was signalled late: the wait timed out, so the job gets the signal only if it waits again", err=True)
    else:
        echo(f"{id}  was not signalled: {problem}", err=True)
    if not sent:
        ctx.exit(1)
    _warn(check)


@click.command(short_help="Post a message to a job.")
@click.argument("id")
@click.argument("name")
@click.argument("value", default="null")
@click.option("--id", "message_id", metavar="TEXT", help="The message's id. Posting it again adds nothing.")
@click.option("--force", is_flag=True, help="Post a value that does not fit, because a deploy has changed the type.")
@json_option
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
    raw = _raw_value(value)
    app = open_existing_app(ctx)
    id = resolve_id(app, id)
    job = app.get(id)
    shown = shown_steps(app, job.row)
    name = shown.true_name(name)
    check_value(app._core.redactor(), name, value)
    check = check_message(app.store, id, name, value, message_id).by_own_type(app, job.row, value).without(shown.secrets)
    refused = check.mismatch is not None and not force
    if added := not refused and job.post(name, raw, message_id):
        overridden = ", overriding its type" if check.mismatch else ""
        audit(app, "post", f"posted a message {shown.name(name)!r} to job {id}{overridden}", ids=[id])
    if as_json:
        write_json({"id": id, "name": shown.name(name), "added": added} | _check_record(check, shown.secrets))
    elif refused:
        echo(f"{id}  got no message: {_refusal(check, shown.secrets)}", err=True)
    else:
        echo(f"{id}  {'posted' if added else 'has had a message with that id, so nothing was added'}")
    if refused:
        ctx.exit(1)
    _warn(check)


def _refusal(check: SignalCheck, secrets: JobSecrets) -> str:
    expected = secrets.text(str(check.expected))
    return f"{check.mismatch}. The job expects {expected}. Correct the value, or pass --force if the type has changed"


def _warn(check: SignalCheck) -> None:
    if check.warning:
        echo(f"warning: {check.warning}", err=True)
    if check.unchecked:
        echo(check.unchecked, err=True)


def _raw_value(value: str) -> object:
    try:
        return raw_json(value)
    except (ArgumentsError, RefusedJson) as error:
        raise click.UsageError(str(error)) from None


def _check_record(check: SignalCheck, secrets: JobSecrets) -> dict[str, object]:
    expects = check.expected and secrets.text(str(check.expected))
    return {"expects": expects, "mismatch": check.mismatch, "warning": check.warning}
