"""The public JSON form of a job. Its keys are a stable interface."""

from __future__ import annotations

import json
from typing import Any

from rota._utils.clock import SECOND, Micros, to_datetime
from rota.codec.pending import readable_payload
from rota.codec.typed_json import is_too_deep
from rota.model import JobRow, State
from rota.tasks.redaction.values import CELERY_ENVELOPE, REDACTED

Record = dict[str, Any]
_MAX_DEPTH = 700


def job_record(row: JobRow) -> Record:
    args, kwargs = split_arguments(row.args)
    if CELERY_ENVELOPE in kwargs:
        kwargs[CELERY_ENVELOPE] = str(REDACTED)
    # `null` would look like a result of `None`.
    is_dropped = row.state is State.SUCCEEDED and row.result is None and row.reason is not None
    return {
        "id": row.id,
        "task": row.task,
        "queue": row.queue,
        "status": row.state.value,
        "priority": row.priority,
        "key": row.given_key,
        "attempt": row.attempt,
        "max_attempts": row.max_attempts,
        "args": args,
        "kwargs": kwargs,
        "context": decode_payload(row.context),
        "created_at": iso_timestamp(row.created_at),
        "run_at": None if row.blocked else iso_timestamp(row.due),
        "started_at": iso_timestamp(row.claimed_at),
        "finished_at": iso_timestamp(row.finished_at),
        "expires_at": iso_timestamp(row.expires_at),
        "debounce": None if row.replaced is None else {"replaced": row.replaced, "max_run_at": iso_timestamp(row.max_due)},
        "took": to_seconds(row.took),
        "reason": row.reason,
        **({} if is_dropped else {"result": decode_payload(row.result)}),
        "progress": progress_record(decode_payload(row.progress)),
        "worker": row.worker,
        "cancelling": row.cancelling,
        "held_by": None if row.held_by is None else {"limit": row.held_by[0], "key": partition_key(row.held_by[1])},
        "waits_for": (row.waits or 0) if row.blocked else None,
        "sequence": row.sequence,
        "halt": row.halt,
        "fair": row.fair,
        "version": row.version or 1,
        "superseded_by": row.superseded_by,
    }


def partition_key(text: str) -> Any:
    return decode_payload(text) if text else None


def iso_timestamp(micros: Micros | None) -> str | None:
    return None if micros is None else to_datetime(micros).isoformat()


def to_seconds(micros: Micros | None) -> float | None:
    return None if micros is None else micros / SECOND


def decode_payload(text: str | None) -> Any:
    """Decode a stored JSON payload. JSON that is invalid, or too deep to be printed again, is returned as text."""
    if text is None:
        return None
    try:
        return text if is_too_deep(text, _MAX_DEPTH) else json.loads(text)
    except (ValueError, RecursionError):
        return text


def split_arguments(text: str) -> tuple[Any, Any]:
    """Return a job's positional and keyword arguments, with a description in place of another job's output."""
    payload = decode_payload(readable_payload(text))
    if not isinstance(payload, dict):
        return [payload], {}
    return payload.pop("*", []), payload


def progress_record(progress: Any) -> Any:
    """Leave out the time of the report, which is by the worker's clock."""
    return {name: value for name, value in progress.items() if name != "at"} if isinstance(progress, dict) else progress
