"""Which runs of a job keep their log, and how its lines are stored and read."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import datetime
from typing import Literal, get_args

import msgspec

from rota._utils.clock import Micros, to_datetime
from rota._utils.dataclass_view import like_dataclass
from rota._utils.text import safe_repr
from rota.errors import ConfigError
from rota.model import Outcome, Snoozed, Succeeded
from rota.model.calls import CallRecord
from rota.model.logs import LogRow

LogMode = Literal["all", "failed", "off"]
Entry = tuple[int, Micros, str, str, str]
"""A stored line: its number in the run, time, level, logger and text.

Number 0 is no line: its text is the `CallRecord` of a batch's item. Every release skips it when it reads the lines.
"""

HEAD_BYTES, TAIL_BYTES = 16_000, 48_000
"""A run keeps this much of the beginning and of the end of its log."""
LINE_BYTES = 4_000
CUT = "…"
"""Ends a line that was longer than `LINE_BYTES`."""

WARNINGS = "rota.warnings"
"""The logger of the lines that a job's page shows as its warnings. They are kept whatever `job_logs` says."""

LEVELS = ("TRACE", "DEBUG", "INFO", "SUCCESS", "WARNING", "ERROR", "CRITICAL")
"""Those of `logging` and loguru, from the lowest."""

_encode = msgspec.json.Encoder().encode
_decode = msgspec.json.Decoder(list[Entry]).decode


@like_dataclass
class LogLine(msgspec.Struct, frozen=True):
    """A log record or printed line of a job, as returned by `Job.logs`."""

    time: datetime
    level: str
    """The level's name. A printed line has `INFO`."""
    logger: str
    """The logger's name, or `stdout` or `stderr` for a printed line."""
    text: str
    """The message, with its traceback if it has one."""
    attempt: int
    run: int
    """Counts every start of the job. Unlike `attempt`, it grows after a snooze and is not reset by a manual retry."""
    number: int
    """The line's position in its run, from 1. A note about omitted lines has that of the last of them."""


def check_mode(mode: LogMode | None) -> LogMode | None:
    """Validate the option `job_logs`. Raises `ConfigError`."""
    if mode is not None and mode not in get_args(LogMode):
        raise ConfigError(f"job_logs={safe_repr(mode)}: pass 'all', 'failed' or 'off'")
    return mode


def keeps_log(mode: LogMode, outcome: Outcome) -> bool:
    """Return whether a run that ended with this outcome keeps its log."""
    return mode == "all" or (outcome.has_failed if isinstance(outcome, Snoozed) else not isinstance(outcome, Succeeded))


def encode_entries(entries: list[Entry]) -> str:
    return _encode(entries).decode() if entries else ""


def record_entry(record: CallRecord) -> Entry:
    return 0, 0, "", "", _encode(record).decode()


def record_in(row: LogRow) -> CallRecord | None:
    """Return the record of the call that this run was part of."""
    return msgspec.json.decode(_decode(row.data)[0][4], type=CallRecord) if row.data.startswith("[[0,") else None


def with_lines(data: str, lines: Iterable[tuple[Micros, str, str, str]]) -> str:
    """Return a stored log with these lines after its last."""
    entries = _decode(data) if data else []
    return encode_entries(
        entries + [(number, *line) for number, line in enumerate(lines, entries[-1][0] + 1 if entries else 1)]
    )


def has_lines(row: LogRow) -> bool:
    return any(entry[0] for entry in _decode(row.data))


def last_entries(entries: list[Entry], size: int) -> list[Entry]:
    """Return the last lines that fit into this many stored bytes. The very last is cut rather than left out."""
    kept: list[Entry] = []
    for entry in reversed(entries):
        if (left := size - len(_encode(entry))) < 0:
            if not kept:
                kept.append(entry if len(entry[4]) <= size else (*entry[:4], entry[4][:size] + CUT))
            break
        kept.append(entry)
        size = left
    return kept[::-1]


def matches(line: LogLine, level: str | None, text: str) -> bool:
    """Return whether a line has at least this level and contains the text, in any case. An unknown level counts as enough."""
    if level is not None and line.level in LEVELS[: LEVELS.index(level)]:
        return False
    return text.casefold() in f"{line.logger} {line.text}".casefold()


def lines_of(rows: Iterable[LogRow], after: tuple[int, int] = (0, 0)) -> list[LogLine]:
    """Decode the lines that follow `after`, a run and a line's number. A note stands in for those that were omitted."""
    lines = []
    for row in rows:
        if row.claim < after[0]:
            continue
        last = after[1] if row.claim == after[0] else 0
        for number, at, level, logger, text in _decode(row.data):
            if (omitted := number - last - 1) > 0:
                note = f"{omitted:,} {'line' if omitted == 1 else 'lines'} omitted"
                lines.append(LogLine(to_datetime(at), "WARNING", "rota", note, row.attempt, row.claim, number - 1))
            if number > last:
                lines.append(LogLine(to_datetime(at), level, logger, text, row.attempt, row.claim, number))
                last = number
    return lines
