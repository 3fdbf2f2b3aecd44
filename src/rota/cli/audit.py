"""Records who changed what from the command line."""

from __future__ import annotations

import getpass
import logging
import os
import socket
from collections.abc import Sequence

from rota.admin.audit import describe_change, record
from rota.admin.jobs import was_applied
from rota.app import Rota
from rota.cli.output.console import echo
from rota.errors import StoreError
from rota.model import Changed, Edit, Transition

log = logging.getLogger("rota.cli")


def audit(
    app: Rota,
    action: str,
    description: str,
    *,
    ids: Sequence[str] = (),
    jobs: int | None = None,
    subject: str = "",
    value: str | None = None,
    user: str | None = None,
) -> None:
    """Add a change to the audit log. Also log it, if the app has set a level on this very logger."""
    user = user or current_user()
    if log.level:  # an app that logs everything to stdout must not spoil the output that scripts read
        log.info("%s: %s", user, description)
    try:
        record(
            app.store, user, "command line", action, description, app.now(), ids=ids, jobs=jobs, subject=subject, value=value
        )
    except StoreError as error:
        echo(f"rota: warning: the change was made, but is missing from the audit log: {error}", err=True)


def audit_jobs(
    app: Rota,
    transition: Transition,
    edit: Edit | None,
    changed: Sequence[Changed],
    revived: Sequence[Changed] = (),
    how: str = "",
) -> None:
    """Add one record for those of these jobs and followers that were changed, if any were."""
    ids, followers = ([each.id for each in part if was_applied(transition, each)] for part in (changed, revived))
    if ids or followers:
        audit(app, transition, describe_change(transition, edit, len(ids), len(followers)) + how, ids=[*ids, *followers])


def current_user() -> str:
    if name := os.environ.get("ROTA_USER"):
        return name
    try:
        user = getpass.getuser()
    except (OSError, KeyError, ImportError):  # the user id has no name
        user = "someone"
    if (caller := os.environ.get("SUDO_USER", user)) != user:
        user = f"{caller} as {user}"
    return f"{user} on {socket.gethostname()}"
