"""Reads a job's log for display, without the secret values that its page hides."""

from __future__ import annotations

import json
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from msgspec.structs import replace

from rota.admin.batches import job_logs
from rota.codec.pending import readable_payload
from rota.model import JobRow
from rota.model.logs import LogRow
from rota.rules.logs import LogLine, lines_of, record_in
from rota.stores.base import Store
from rota.stores.fallback import extended
from rota.tasks.redaction.logs import masked, occurring, secrets_in
from rota.tasks.redaction.values import CELERY_ENVELOPE, REDACTED, Redactor


def shown_log(store: Store, id: str, redactor: Redactor, after: tuple[int, int] = (0, 0)) -> list[LogLine]:
    """Return the log lines that follow `after`, which is a run and a line's number. A job that is gone has no lines."""
    rows = job_logs(store, id)
    lines = lines_of(rows, after)
    found = store.get([id]) if lines else []
    if not found:
        return []
    job = found[0]
    if _has_opaque_arguments(job.args):
        return _blanked(lines)
    steps = extended(store).preview_reader().steps(id)
    values = [(step.result, redactor.step(step.name, step.result)) for step in steps if step.result]
    lines = _without(lines, secrets_in([*_values(job, redactor), *values]))
    if redactor.has_own_words:  # the worker of a batch call has hidden only the secrets that the default words match
        lines = [line for row in rows for line in _without_items(store, row, lines, redactor)]
    return lines


def _without_items(store: Store, row: LogRow, lines: Sequence[LogLine], redactor: Redactor) -> list[LogLine]:
    """Return the lines of this run, with the secrets of all items of its batch call hidden.

    The secrets of a deleted item are unknown, so the lines are then hidden entirely.
    """
    own = [line for line in lines if line.run == row.claim]
    if not own or (record := record_in(row)) is None:
        return own
    if len(items := store.get(record.items)) < record.size:
        return _blanked(own)
    secrets = secrets_in(value for item in items for value in _values(item, redactor))
    return _without(own, occurring(secrets, [line.text for line in own]))


def _values(job: JobRow, redactor: Redactor) -> list[tuple[str | None, Any]]:
    """Return the job's arguments, result and context, each as it is stored and as it is shown."""
    values = [(readable_payload(job.args), redactor.arguments(job)), (job.result, redactor.result(job))]
    return [*values, (job.context, redactor.payload(job.context))] if job.context else values


def _has_opaque_arguments(args: str) -> bool:
    """Return whether this is a Celery job whose page shows only a summary of its arguments. Its secrets are then unknown."""
    with suppress(ValueError, TypeError, KeyError, RecursionError):
        return CELERY_ENVELOPE in args and "body" in json.loads(json.loads(args)[CELERY_ENVELOPE])
    return False


def _blanked(lines: list[LogLine]) -> list[LogLine]:
    return [replace(line, text=str(REDACTED)) for line in lines]


def _without(lines: list[LogLine], secrets: set[str]) -> list[LogLine]:
    return [replace(line, text=text) for line, text in zip(lines, masked([line.text for line in lines], secrets), strict=True)]
