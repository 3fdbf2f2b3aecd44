"""Collects what a running job logs and prints. The records and the text still go where they went before.

Records are taken in `Logger.callHandlers`, not by a handler. A root handler would disable `basicConfig` and the handler of last
resort, be removed by `dictConfig`, and miss loggers that do not propagate, such as those of Celery's tasks.
"""

from __future__ import annotations

import io
import logging
import sys
import threading
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from itertools import count
from typing import Any

from rota._utils.clock import Micros, machine_now
from rota._utils.text import safe_repr
from rota.codec.text import escape
from rota.rules.job_logs import CUT, HEAD_BYTES, LINE_BYTES, TAIL_BYTES, Entry, LogMode
from rota.tasks.current_job import attempt_of, running_job

_ENTRY_BYTES = 40
"""The stored size of a line without its logger and text."""
_STREAMS = ("stdout", "stderr")

_lock = threading.Lock()
_next_call_handlers: Any = None
_tee_users = 0
_tees: dict[str, _Tee] = {}
"""The last stand-in for each stream. It stays alive, because `print` in another thread uses it without owning a reference."""


class AttemptLog:
    """The first and last lines of an attempt.

    It has no lock, which a task's fork could inherit while it is held. Each change to its lines is one atomic call.
    """

    __slots__ = ("_head", "_head_bytes", "_numbers", "_partial", "_tail", "_tail_bytes", "changed", "mode", "stored")

    def __init__(self, mode: LogMode) -> None:
        self.mode: LogMode = mode
        self.changed = False
        """Whether it has lines that are not saved."""
        self.stored = False
        """Whether the store may have some of its lines."""
        self._numbers = count(1)
        self._head: list[Entry] = []
        self._tail: deque[tuple[Entry, int]] | None = None
        self._head_bytes = self._tail_bytes = 0
        self._partial: dict[tuple[str, int], str] = {}
        """The unfinished printed lines, by stream and thread."""
        if _next_call_handlers is None:
            _capture_records()

    def add(self, level: str, logger: str, text: str) -> None:
        """Add a message. One that is too long is split at its line breaks, and those lines are cut."""
        if len(text) <= LINE_BYTES and text.isascii() and text.isprintable():
            self.append(machine_now(), level, logger, text)
            return
        for line in text.split("\n") if len(text) > LINE_BYTES // 2 else (text,):
            data = escape(line[: LINE_BYTES + 1]).encode()
            kept = data.decode() if len(data) <= LINE_BYTES else data[:LINE_BYTES].decode(errors="ignore") + CUT
            self.append(machine_now(), level, logger, kept)

    def append(self, at: Micros, level: str, logger: str, text: str) -> None:
        """Add a line that is already escaped and cut."""
        entry = (next(self._numbers), at, level, logger, text)
        size = _ENTRY_BYTES + len(logger) + (len(text) if text.isascii() else len(text.encode()))
        if self._head_bytes < HEAD_BYTES:
            self._head_bytes += size
            self._head.append(entry)
        else:
            if (tail := self._tail) is None:
                tail = self._tail = deque()
            tail.append((entry, size))
            self._tail_bytes += size
            while self._tail_bytes > TAIL_BYTES and tail:
                dropped = tail.popleft()[1]
                self._tail_bytes -= dropped
        self.changed = True

    def write(self, stream: str, text: str) -> None:
        """Add printed text. As on a terminal, a carriage return starts the line again."""
        key = stream, threading.get_ident()
        *lines, rest = (self._partial.pop(key, "") + text).split("\n")
        for line in lines:
            self.add("INFO", stream, line.rstrip("\r").rpartition("\r")[2])
        if rest:
            self._partial[key] = rest[rest.rfind("\r", 0, -1) + 1 :][: LINE_BYTES + 1]

    def flush(self) -> None:
        """Add the printed lines that lack their line break."""
        if self._partial:
            partial, self._partial = self._partial.copy(), {}
            for (stream, _), text in partial.items():
                self.add("INFO", stream, text.rstrip("\r"))

    def entries(self) -> list[Entry]:
        tail = () if self._tail is None else self._tail.copy()
        return sorted([*self._head, *(entry for entry, _ in tail)])


class _Passing(threading.local):
    """Whether this thread is passing on a captured record or text. A handler may print it, and a stream may log it."""

    on = False


_passing = _Passing()


def _current_log() -> AttemptLog | None:
    if (job := running_job()) is None or _passing.on:
        return None
    attempt: Any = attempt_of(job)
    # An attempt has no flow in the worker of an isolated process, which logs that process's records again.
    log: AttemptLog | None = getattr(attempt, "log", None)
    return None if log is None or attempt.flow is None or attempt.ended is not None else log


def _capture_records() -> None:
    global _next_call_handlers
    with _lock:
        if _next_call_handlers is None:
            _next_call_handlers = logging.Logger.callHandlers
            logging.Logger.callHandlers = _call_handlers  # type: ignore[method-assign]


def foreign_call_handlers() -> object:
    """Return what `Logger.callHandlers` would be without this module."""
    return _next_call_handlers if logging.Logger.callHandlers is _call_handlers else logging.Logger.callHandlers


def _call_handlers(self: logging.Logger, record: logging.LogRecord) -> None:
    if (log := _current_log()) is None:
        _next_call_handlers(self, record)
        return
    try:
        _passing.on = True
        _next_call_handlers(self, record)  # first, because a handler's filter may mask secrets in the record
        log.add(escape(str(record.levelname)), escape(str(record.name)), _text_of(record))
    finally:
        _passing.on = False


def _text_of(record: logging.LogRecord) -> str:
    try:
        text = record.getMessage()
        if record.exc_info or record.exc_text:
            text += "\n" + (record.exc_text or logging.Formatter().formatException(record.exc_info))  # type: ignore[arg-type]
    except Exception as error:  # noqa: BLE001  # the arguments do not match the format string, or their own code raises
        return f"cannot format log record ({type(error).__name__}): {safe_repr(record.msg)}"
    return f"{text}\n{record.stack_info}" if record.stack_info else text


@io.TextIOBase.register
class _Tee:
    """Stands in for `sys.stdout` or `sys.stderr`, and copies what a job writes to its log."""

    def __init__(self, name: str, stream: Any) -> None:
        self._name = name
        self._stream = stream

    def write(self, text: str) -> Any:
        if (log := _current_log()) is None or not isinstance(text, str):
            return self._stream.write(text)
        try:
            _passing.on = True
            log.write(self._name, text)
            return self._stream.write(text)
        finally:
            _passing.on = False

    def writelines(self, lines: Iterable[str]) -> None:
        for line in lines:
            self.write(line)

    def __enter__(self) -> _Tee:
        self._stream.__enter__()
        return self

    def __exit__(self, *error: object) -> None:
        self._stream.__exit__(*error)

    def __getattr__(self, name: str) -> Any:
        return getattr(object.__getattribute__(self, "_stream"), name)


@contextmanager
def capturing_prints() -> Iterator[None]:
    """Copy what jobs print to their logs within the block. The streams are restored when the last such block ends."""
    global _tee_users
    with _lock:
        _tee_users += 1
        for name in _STREAMS:
            if (stream := getattr(sys, name)) is not None and not isinstance(stream, _Tee):
                if name not in _tees or _tees[name]._stream is not stream:
                    _tees[name] = _Tee(name, stream)
                setattr(sys, name, _tees[name])
    try:
        yield
    finally:
        with _lock:
            _tee_users -= 1
            for name in () if _tee_users else _STREAMS:
                if isinstance(stream := getattr(sys, name), _Tee):
                    setattr(sys, name, stream._stream)
