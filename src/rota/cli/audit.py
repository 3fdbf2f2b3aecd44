"""Logs who changed what from the command line."""

from __future__ import annotations

import getpass
import logging
import socket

log = logging.getLogger("rota.cli")


def audit(description: str) -> None:
    """Log an action with its user, if the app has set a level on this very logger."""
    if log.level:  # an app that logs everything to stdout must not spoil the output that scripts read
        log.info("%s: %s", current_user(), description)


def current_user() -> str:
    try:
        user = getpass.getuser()
    except (OSError, KeyError, ImportError):  # the user id has no name
        user = "someone"
    return f"{user} on {socket.gethostname()}"
