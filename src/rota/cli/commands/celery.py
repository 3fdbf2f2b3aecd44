"""`rota celery`: runs a Celery application's commands on Rota."""

from __future__ import annotations

import click


@click.command(
    context_settings={"ignore_unknown_options": True, "allow_interspersed_args": False},
)
@click.argument("args", nargs=-1, type=click.UNPROCESSED)
def celery(args: tuple[str, ...]) -> None:
    """Run a Celery command with Rota as the broker. ARGS are those of `celery`. Needs the `celery` extra.

    `worker` starts a Rota worker, as Celery's own command does on a rota+ URL. `check` lists what will differ, and
    `move` transfers waiting tasks from or to another broker.

    \b
    Examples:
      rota celery -A shop check
      rota celery -A shop worker -Q mail -c 4 -B
      rota celery -A shop inspect active
    """
    from rota.celery.command import main

    main(args)
