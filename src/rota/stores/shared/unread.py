"""Logs the messages that were posted to a key, and that no job is going to read."""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Iterable
from typing import NamedTuple

from rota._utils.formats import plural

log = logging.getLogger("rota")


class Undelivered(NamedTuple):
    """A message that was not handed over when its job ended."""

    job: str
    task: str
    inbox: str
    is_dropped: bool
    """Whether the job has been deleted."""


def log_undelivered(messages: Iterable[Undelivered]) -> None:
    """Log one warning for each job. It omits the messages' names, because a store cannot mask a secret in them."""
    counts = Counter((each.job, each.task, each.is_dropped) for each in messages)
    for (job, task, is_dropped), count in counts.items():
        fate = "They were deleted with the job: post them again" if is_dropped else "`rota jobs show` lists them"
        log.warning("job %s (%s): it ended with %s. %s", job, task, plural(count, "unread message"), fate)
