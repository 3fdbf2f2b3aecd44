"""Logs the messages that were posted to a key, and that no job is going to read."""

from __future__ import annotations

import logging
from collections.abc import Iterable
from typing import NamedTuple

from rota.rules.messages import unread_warning

log = logging.getLogger("rota")


class Undelivered(NamedTuple):
    """A message that was not handed over when its job ended."""

    job: str
    task: str
    inbox: str
    is_dropped: bool
    """Whether the job has been deleted."""


def log_undelivered(messages: Iterable[Undelivered]) -> None:
    """Log one warning for each job."""
    inboxes: dict[tuple[str, str, bool], list[str]] = {}
    for job, task, inbox, is_dropped in messages:
        inboxes.setdefault((job, task, is_dropped), []).append(inbox)
    for (job, task, is_dropped), names in inboxes.items():
        fate = "They were deleted with the job: post them again" if is_dropped else "`rota jobs show` lists them"
        log.warning("job %s (%s): %s. %s", job, task, unread_warning(names), fate)
