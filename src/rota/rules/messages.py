"""The names under which messages are stored, and those of the waits for them.

A message lies in its job's inbox until the job asks for it. The job then makes it the signal of its wait.
"""

from __future__ import annotations

from rota.errors import ConfigError, JobNotFound, MoveRefused
from rota.model import State
from rota.rules.options import check_name
from rota.rules.steps import INBOX, POSTED, stored_name

MESSAGE = "message"
"""The field that the saved value of a wait has if it is for a message."""
MESSAGE_SIZE = 100
"""The bytes that an unread message counts besides its value."""
NO_MESSAGES = "eager mode runs a job when it is enqueued, so no message can reach it: use rota.testing.fresh_store(app)"
_MAX_NAME = 180
"""The name of a step has room for this and a number."""


def check_message_name(name: str) -> str:
    if len(name := check_name("message", name)) > _MAX_NAME:
        raise ConfigError(f"message={name[:20]!r}…: the name of a message may have at most {_MAX_NAME} characters")
    return name


def inbox_name(name: str) -> str:
    """Return the stored name of the unread messages with this name. Their numbers give their order."""
    return stored_name(name, INBOX)


def posted_name(name: str, id: str) -> str:
    """Return the stored name of the link that records a message's id."""
    return f"{stored_name('', POSTED).removesuffix('0')}{name}\x1e{id}"


def message_step(name: str, number: int) -> str:
    """Return the name of the step that waits for a message, counting from 1.

    >>> message_step("reply", 3), message_name("reply #3")
    ('reply #3', 'reply')
    """
    return f"{name} #{number}"


def message_name(step: str) -> str:
    """Return the name that `message_step` was given."""
    return step.rpartition(" #")[0]


def message_refused(job: str, state: State | None) -> JobNotFound | MoveRefused:
    """Return the error for a message to a job that has finished or, without a state, does not exist."""
    if state is None:
        return JobNotFound(f"no job {job} to post to: it was never in this store, was deleted, or is past retention")
    return MoveRefused(f"job {job} has finished ({state}), so it cannot receive a message: retry it first, or enqueue another")
