"""Formats a worker's log records as text, with colours and short ids, or as one JSON object per line."""

from __future__ import annotations

import json
import logging
import os
import re
import time
from collections.abc import Callable
from datetime import UTC, datetime
from textwrap import indent

import msgspec

from rota._utils.clock import SECOND
from rota._utils.durations import format_duration
from rota._utils.log_records import extra_of
from rota.codec.text import escape, json_visible, one_line, visible
from rota.tasks.current_job import running_job
from rota.tasks.events import Event, EventKind

LineFormatter = Callable[[logging.LogRecord], str]
_NOT_ASCII = re.compile(r"[^\x00-\x7f]+")
_COLOURS = {logging.DEBUG: "2", logging.WARNING: "33", logging.ERROR: "31", logging.CRITICAL: "1;31"}


def text_formatter(coloured: bool, process: str | None = None) -> LineFormatter:
    """Return a formatter for lines such as `12:00:00 ran greet  [9f3a61 3.1 ms]`, where `9f3a61` ends the job's id.

    With `process`: `12:00:00 [front-1] ran greet  [9f3a61 3.1 ms]`.
    """
    clock = _Clock()
    prefix = "" if process is None else f" [{one_line(process)}]"

    def format_line(record: logging.LogRecord) -> str:
        event = getattr(record, "rota", None)
        message = _event_text(event) if isinstance(event, Event) else _text(record)
        colour = _COLOURS.get(record.levelno) if coloured else None
        output = message if colour is None else f"\x1b[{colour}m{message}\x1b[0m"
        if isinstance(event, Event) and (trace := _trace(record)):
            # Indented, so that no line of an exception's message can pass for a log line.
            output = f"{output}\n{indent(visible(trace), '    ')}"
        return f"{clock.time(record.created)}{prefix} {output}"

    return format_line


def json_formatter(process: str | None = None, only_ascii: bool = False) -> LineFormatter:
    """Return a formatter for JSON lines, which include `process` and `pid` if `process` is given.

    `only_ascii` escapes other characters, which keeps the lines valid on a stream that is not UTF-8.
    """
    if only_ascii:
        return lambda record: _NOT_ASCII.sub(lambda found: json.dumps(found[0])[1:-1], json_line(record, process))
    return json_line if process is None else lambda record: json_line(record, process)


def json_line(record: logging.LogRecord, process: str | None = None) -> str:
    """Format a record as JSON: `at`, `level`, `message` and, for a job's `Event`, all its fields. Durations are in seconds."""
    fields: dict[str, object] = {
        "at": datetime.fromtimestamp(record.created, UTC).isoformat(timespec="milliseconds"),
        "level": record.levelname.lower(),
    }
    if process is not None:
        fields |= {"process": process, "pid": os.getpid()}
    event = getattr(record, "rota", None)
    extra = extra_of(record, "rota" if isinstance(event, Event) else None)
    if isinstance(event, Event):
        fields |= {
            "message": str(event),
            "event": event.kind,
            "id": event.id,
            "task": event.task,
            "queue": event.queue,
            "attempt": event.attempt,
            "max_attempts": event.max_attempts,
            "took": event.took / SECOND,
            "wait": None if event.wait is None else event.wait / SECOND,
            "reason": event.reason,
        }
        if (error_type := extra.pop("error_type", None)) is not None:
            fields |= {"error_type": error_type, "trace": _trace(record) or None}
    else:
        fields |= {"message": record.getMessage(), "logger": record.name}
        if (job := running_job()) is not None:
            fields |= {"id": job.id, "task": job.task, "queue": job.queue, "attempt": job.attempt, "worker": job.worker}
        if trace := _trace(record):
            fields["trace"] = trace
    if record.stack_info:
        fields["stack"] = record.stack_info
    if extra:
        fields["extra"] = extra  # nested, so that no name clashes with a field above
    return json_visible(_encode(fields))


def _event_text(event: Event) -> str:
    details = [event.id[-6:]]
    if event.took or event.kind is EventKind.SUCCEEDED:
        details.append(format_duration(event.took / SECOND))
    if event.max_attempts and event.kind in (EventKind.AGAIN, EventKind.FAILED):
        details.append(f"attempt {event.attempt} of {event.max_attempts}")
    elif event.attempt > 1 and event.kind is EventKind.SUCCEEDED:
        details.append(f"attempt {event.attempt}")
    if event.kind is EventKind.AGAIN:
        details.append(f"again in {format_duration((event.wait or 0) / SECOND)}")
    elif event.kind is EventKind.FAILED:
        details.append("no more attempts" if event.attempt >= event.max_attempts else "given up")
    return f"{one_line(str(event))}  [{', '.join(details)}]"


def _text(record: logging.LogRecord) -> str:
    message = visible(record.getMessage())
    if not record.name.startswith("rota"):
        message = f"{record.name}: {message}"
    if record.levelno >= logging.WARNING:
        message = f"{record.levelname.lower()}: {message}"
    if (job := running_job()) is not None:
        message = f"{message}  [{job.id[-6:]}]"
    trace = "\n".join(filter(None, (_trace(record), record.stack_info)))
    return visible(f"{message}\n{trace}").rstrip() if trace else message


class _Clock:
    """Formats the time of day, caching the text for each second."""

    def __init__(self) -> None:
        self._cached = (0, "")

    def time(self, created: float) -> str:
        second, text = self._cached
        if int(created) != second:
            text = time.strftime("%H:%M:%S", time.localtime(created))
            self._cached = (int(created), text)
        return text


def _encode(fields: dict[str, object]) -> str:
    try:
        return msgspec.json.encode(fields).decode()
    except UnicodeEncodeError:  # JSON cannot encode lone surrogates
        return msgspec.json.encode({k: escape(v) if isinstance(v, str) else v for k, v in fields.items()}).decode()


def _trace(record: logging.LogRecord) -> str:
    """Return the record's traceback, or an empty string. Records from isolated tasks carry it only as text."""
    return record.exc_text or (logging.Formatter().formatException(record.exc_info) if record.exc_info else "")
