"""The success of an attempt: its result, and a completion in the task's own transaction."""

from __future__ import annotations

import logging
from contextlib import suppress
from typing import Any

from msgspec import UNSET, Struct

from rota.codec import failure_of
from rota.codec.json_values import check_size
from rota.errors import ConfigError
from rota.model import (
    SUCCEEDED,
    Claimed,
    Succeeded,
)
from rota.tasks.task import Task

log = logging.getLogger("rota")


class OwnCompletion(Struct, frozen=True):
    """A call of `finish_within`. It may have failed, or its transaction been rolled back."""

    result: str | None = None
    """The result that was passed, as JSON."""
    is_confirmed: bool = False
    """Whether the store has committed it."""


def success_with(task: Task[..., Any, Any], job: Claimed, value: object, *, log_failure: bool = True) -> Succeeded:
    """A result that cannot be stored is logged and dropped."""
    try:
        result = task.signature.encode_result(value)
        check_size(result.encode(), task.client.max_payload, f"the result of {task.name}")
        return Succeeded(result)
    except Exception as error:  # noqa: BLE001  # the value's own code may raise anything
        why = failure_of(error).message
        with suppress(Exception):  # a logging error must not fail a job whose work is done
            if log_failure:
                log.warning("the result of %s (job %s) is not kept: %s", task.name, job.id, why)
        return Succeeded(reason=f"the result was dropped: {why}")


def success_within(task: Task[..., Any, Any], job: Claimed, result: object) -> Succeeded:
    """Return the outcome for the `result` of `finish_within`. Raises `ConfigError` if the task keeps none."""
    if result is UNSET:
        return SUCCEEDED
    if not task.keep_result:
        raise ConfigError(
            f"finish_within got a result, but {task.name} keeps none: declare it with @app.task(keep_result=True)"
        )
    return success_with(task, job, result)
