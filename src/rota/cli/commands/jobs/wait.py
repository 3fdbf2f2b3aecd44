"""`rota jobs wait`: wait for a job, and exit with its outcome."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import click

from rota.admin.records import job_record
from rota.app import Rota
from rota.cli.commands.jobs.filters import resolve_id
from rota.cli.loader.options import app_or_url_options, open_existing_app
from rota.cli.output.console import echo
from rota.cli.output.json import write_json
from rota.cli.output.secrets import secrets_of, secrets_option
from rota.cli.params import duration
from rota.errors import JobNotFound, WaitTimeout
from rota.model import JobRow, State
from rota.tasks.job import Job

_TIMED_OUT = 124
"""The exit status of the `timeout` command."""


@click.command(short_help="Wait until a job has finished.")
@click.argument("id")
@click.option("--timeout", type=duration, help="Stop waiting after this long. The job goes on.")
@click.option("--json", "as_json", is_flag=True, help="Print the job as JSON.")
@secrets_option
@app_or_url_options
@click.pass_context
def wait(ctx: click.Context, id: str, timeout: float | None, as_json: bool) -> None:
    """Wait until a job has finished, through all its retries.

    ID is the job's id, or at least its last four characters. Exits with status 0 if the job succeeded, 1 if it failed, was
    cancelled, is gone or its result was dropped, and 124 after --timeout.

    A dropped result gives status 1 only with --app, because only your code shows that the task keeps a result.

    \b
    Examples:
      rota jobs wait 9f3a61 && echo done
      rota jobs wait 9f3a61 --timeout 10m --json | jq .result
    """
    app = open_existing_app(ctx)
    exit_with_outcome(ctx, app, app.get(resolve_id(app, id)), timeout, {} if as_json else None)


def lacks_result(app: Rota, job: JobRow) -> bool:
    """Return whether the job succeeded, but the result that its task keeps was dropped. That takes the task's code."""
    keeps_result = job.task in app.tasks and app.tasks[job.task].keep_result
    return keeps_result and job.state is State.SUCCEEDED and job.result is None and job.reason is not None


def exit_with_outcome(
    ctx: click.Context, app: Rota, job: Job[Any], timeout: float | None, json_fields: Mapping[str, Any] | None
) -> None:
    """Wait for the job and report how it ended: as JSON with these further fields, or else on stderr."""
    try:
        job = job.wait(timeout)
    except WaitTimeout:
        while (successor := job.refresh().row.superseded_by) is not None:
            job = app.get(successor)
    except JobNotFound as error:
        raise JobNotFound(
            f"job {job.id} is gone, so its outcome is unknown: it was deleted, or its app does not retain it. "
            "To wait for jobs, set keep_succeeded and keep_failed above zero"
        ) from error
    secrets = secrets_of(app, job.row)
    if json_fields is not None:
        write_json(job_record(secrets.job(delivers_result=True)) | dict(json_fields))
    elif not job.status.final:
        echo(f"job {job.id} is still {job.status}: see rota jobs explain {job.id}", err=True)
    else:
        echo(f"job {job.id} {job.status}{f': {secrets.text(job.reason)}' if job.reason else ''}", err=True)
    ctx.exit(0 if job.status is State.SUCCEEDED and not lacks_result(app, job.row) else 1 if job.status.final else _TIMED_OUT)
