"""The names under which messages are stored, and those of the waits for them.

A message lies in its job's inbox until the job asks for it. The job then makes it the signal of its wait.

A message that is posted to a key has an envelope until it is read. When its job ends, the envelope decides where it goes.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Any
from zlib import crc32

from rota.codec.values import brief
from rota.errors import ConfigError, JobNotFound, MoveRefused
from rota.model import NewJob, State
from rota.rules.options import check_name
from rota.rules.steps.names import ENVELOPE, INBOX, POSTED, step_of, stored_name

MESSAGE = "message"
"""The field that the saved value of a wait has if it is for a message."""
ID_PREFIX = stored_name("", POSTED).removesuffix("0")
"""Begins the stored names of the links that record the ids of messages."""
MESSAGE_SIZE = 100
"""The bytes that an unread message counts besides its value."""
NO_MESSAGES = "eager mode runs a job when it is enqueued, so no later message can reach it: use rota.testing.fresh_store(app)"
ID_UNTIL = "7d"
"""How long the id of a message that is posted to a key lasts by default."""
MAX_COUNTED = 100
"""The most unread messages that a warning counts."""
_MAX_NAME = 180
"""The name of a step has room for this and a number."""


def check_message_name(name: str) -> str:
    if len(name := check_name("message", name)) > _MAX_NAME:
        raise ConfigError(f"message={name[:20]!r}…: the name of a message may have at most {_MAX_NAME} characters")
    return name


def check_any_names(names: Sequence[str]) -> list[str]:
    """Return the names that `wait_any` was given, in an order that does not depend on the caller's."""
    if not names:
        raise ConfigError('wait_any needs the names of signals or messages, as in wait_any("item", "checkout")')
    if wrong := [name for name in names if not isinstance(name, str)]:
        raise ConfigError(f"wait_any got {brief(wrong[0])} as a name: write wait_any(*names) for a list, and timeout=…")
    return sorted({check_name("signal", name) for name in names})


def any_label(names: Sequence[str]) -> str:
    """Return what the steps of `wait_any` are called, before their numbers.

    >>> any_label(["checkout", "item"])
    'any(checkout, item)'
    """
    label = f"any({', '.join(names)})"
    return label if len(label) <= _MAX_NAME else f"{label[: _MAX_NAME - 11]}… {crc32(label.encode()):08x})"


def inbox_name(name: str) -> str:
    """Return the stored name of the unread messages with this name. Their numbers give their order."""
    return stored_name(name, INBOX)


def posted_name(name: str, id: str) -> str:
    """Return the stored name of the link that records a message's id."""
    return f"{ID_PREFIX}{name}\x1e{id}"


def envelope_name(inbox: str) -> str:
    """Return the stored name of the envelopes of an inbox's messages."""
    return stored_name(step_of(inbox), ENVELOPE)


def call_of(args: Sequence[Any], kwargs: Mapping[str, Any] | None) -> tuple[tuple[Any, ...], dict[str, Any]]:
    """Return the arguments that `post` was given for its job."""
    if not isinstance(args, tuple | list) or not isinstance(kwargs, Mapping | None):
        raise ConfigError("post takes the job's arguments as a tuple and a dict: write args=(user,) or kwargs={'user': user}")
    return tuple(args), dict(kwargs or {})


def check_starts(job: NewJob) -> None:
    """Raise `ConfigError` unless a message can start this job."""
    if job.key is None:
        raise ConfigError(f"post needs the key of the job that gets the message: write {job.task}.using(key=…).post(…)")
    refused = {
        "replace": job.replace,
        "key_until": job.key_waiting or job.key_for,
        "after": job.after,
        "sequence": job.sequence,
    }
    if option := next((name for name, used in refused.items() if used), None):
        raise ConfigError(
            f"a job that a message starts cannot have `{option}`: omit it or switch it off, or enqueue {job.task} and "
            "post to that job"
        )


def unread_warning(inboxes: Iterable[str]) -> str:
    """Return the warning for a job that has ended with unread messages, given the inbox of each.

    >>> unread_warning(map(inbox_name, ["item", "item", "checkout"]))
    "it ended with unread messages: 2 of 'item', 1 of 'checkout'"
    """
    counts = Counter(step_of(inbox) for inbox in inboxes)
    listed = ", ".join(f"{count} of {name!r}" for name, count in counts.items())
    return f"it ended with unread messages: {listed}{', or more' if counts.total() >= MAX_COUNTED else ''}"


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
