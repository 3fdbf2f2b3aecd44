"""`--show-secrets`: which redactor a command uses."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

import click

from rota.admin.steps.shown import ShownSteps
from rota.app import Rota
from rota.model import JobRow, NewJob
from rota.tasks.redaction.jobs import Causes, JobSecrets
from rota.tasks.redaction.values import Redactor, Unredacted

_SHOWN = "rota.show_secrets"


def _remember(ctx: click.Context, _: click.Parameter, value: bool) -> None:
    if value:
        ctx.meta[_SHOWN] = True


secrets_option = click.option(
    "--show-secrets", is_flag=True, expose_value=False, callback=_remember, help="Do not redact secret values."
)


def redactor_of(app: Rota) -> Redactor:
    """Return the app's redactor, unless the running command or its group was given `--show-secrets`."""
    ctx = click.get_current_context(silent=True)
    return Unredacted(app.tasks) if ctx is not None and ctx.meta.get(_SHOWN) else app._core.redactor()


def secrets_of(app: Rota, job: JobRow | NewJob) -> JobSecrets:
    return JobSecrets(redactor_of(app), job, app.store)


def shown_steps(app: Rota, job: JobRow) -> ShownSteps:
    return ShownSteps(app.store, job.id, secrets_of(app, job))


def secrets_of_all(app: Rota, jobs: Iterable[JobRow]) -> Iterator[JobSecrets]:
    redactor = redactor_of(app)
    causes = Causes()
    return (JobSecrets(redactor, job, app.store, causes) for job in jobs)


def shown_jobs(app: Rota, jobs: Iterable[JobRow]) -> list[JobRow]:
    """Return the jobs with placeholders for their secrets."""
    return [each.job() for each in secrets_of_all(app, jobs)]
