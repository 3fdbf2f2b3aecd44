"""Collects what a running job logs and prints. The records and the text still go where they went before.

Records are taken in `Logger.callHandlers`, not by a handler. A root handler would disable `basicConfig` and the handler of last
resort, be removed by `dictConfig`, and miss loggers that do not propagate, such as those of Celery's tasks.
"""

from __future__ import annotations

import logging
import re
import sys
import threading
from collections import deque
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from itertools import count
from typing import Any

from rota._utils.clock import Micros, machine_now
from rota.codec.text import escape
from rota.execution.logs.text import own_fields, text_of, text_of_loguru
from rota.rules.logs import CUT, HEAD_BYTES, LINE_BYTES, TAIL_BYTES, WARNINGS, Entry, LogMode
from rota.tasks.current_job import attempt_of, running_job

_ENTRY_BYTES = 40
"""The stored size of a line without its logger and text."""
_LOGURU = "loguru._handler"
_TERMINAL_CODE = re.compile(r"\x1b\[[0-9;:?]*[A-HKhlm]|\x1b\][^\x07\x1b\n]*(?:\x07|\x1b\\)")
"""Colours and cursor movements, or the markup of a link or a window title."""
_CURSOR_UP = "\x1b[A"
"""Ends each frame of a nested progress bar, which the next frame overwrites."""

_lock = threading.Lock()
_next_call_handlers: Any = None
_next_emit: Any = None
_capturing = 0
_copied: set[int] = set()
"""The ids of the streams whose `write` is replaced. `_undo` keeps them alive."""
_undo = ExitStack()


class AttemptLog:
    """The first and last lines of an attempt.

    It has no lock, which a task's fork could inherit while it is held. Each change to its lines is one atomic call.
    """

    __slots__ = (
        "_head",
        "_head_bytes",
        "_numbers",
        "_partial",
        "_tail",
        "_tail_bytes",
        "captures",
        "changed",
        "mode",
        "stored",
    )

    def __init__(self, mode: LogMode) -> None:
        self.mode: LogMode = mode
        self.captures = mode != "off"
        """Whether it takes what the task logs and prints, and not only warnings."""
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
        if _next_call_handlers is None and self.captures:
            _capture_records()
        if _next_emit is None and self.captures and _LOGURU in sys.modules:
            _capture_loguru()

    def add(self, level: str, logger: str, text: str) -> None:
        """Add a message, without terminal codes. One that is too long is split at its line breaks, and those lines are cut."""
        if len(text) <= LINE_BYTES and text.isascii() and text.isprintable():
            self.append(machine_now(), level, logger, text)
            return
        text = _TERMINAL_CODE.sub("", text)
        lines = text.split("\n") if len(text) > LINE_BYTES // 2 else [text]
        for line in lines:
            data = escape(line[: LINE_BYTES + 1]).encode()
            kept = data.decode() if len(data) <= LINE_BYTES else data[:LINE_BYTES].decode(errors="ignore") + CUT
            self.append(machine_now(), level, logger, kept)

    def warn(self, message: str, trace: str) -> None:
        """Add a warning for the job's page, and keep the log even if the attempt succeeds."""
        self.mode = "all"
        self.add("WARNING", WARNINGS, message)
        if trace:
            self.add("ERROR", "rota", trace)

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
            if not line.endswith(_CURSOR_UP):
                self.add("INFO", stream, line.rstrip("\r").rpartition("\r")[2])
        if rest:
            self._partial[key] = rest[rest.rfind("\r", 0, -1) + 1 :][: LINE_BYTES + 1]

    def flush(self) -> None:
        """Add the printed lines that lack their line break."""
        if self._partial:
            partial, self._partial = self._partial.copy(), {}
            for (stream, _), text in partial.items():
                if shown := _TERMINAL_CODE.sub("", text).rstrip("\r"):
                    self.add("INFO", stream, shown)

    def entries(self) -> list[Entry]:
        tail = () if self._tail is None else self._tail.copy()
        return sorted([*self._head, *(entry for entry, _ in tail)])


class _Passing(threading.local):
    """Whether this thread is passing on a captured record or text. A handler may print it, and a stream may log it."""

    on = False
    taken: object = None
    """The time of the last record of loguru, which passes the same object to each sink."""


_passing = _Passing()


def _current_log() -> AttemptLog | None:
    if (job := running_job()) is None or _passing.on:
        return None
    attempt: Any = attempt_of(job)
    # An attempt has no thread in the worker of an isolated process, which logs that process's records again.
    log: AttemptLog | None = getattr(attempt, "log", None)
    return None if log is None or not log.captures or attempt.thread_or_task is None or attempt.ended is not None else log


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
        names = own_fields(record)
        _next_call_handlers(self, record)  # first, because a handler's filter may mask secrets in the record
        log.add(escape(str(record.levelname)), escape(str(record.name)), text_of(record, names))
    finally:
        _passing.on = False


# loguru's `InterceptHandler` recipe names as the caller the first frame outside this file of `logging`.
_call_handlers.__code__ = _call_handlers.__code__.replace(co_filename=logging.__file__)


def _capture_loguru() -> None:
    """Take records where each sink gets them. A sink of Rota's own would be lost to the usual `logger.remove()`."""
    global _next_emit
    handler: Any = getattr(sys.modules[_LOGURU], "Handler", None)
    with _lock:
        if _next_emit is None and hasattr(handler, "emit"):
            _next_emit, handler.emit = handler.emit, _emit


def _emit(self: object, record: dict[str, Any], *args: object, **kwargs: object) -> None:
    if (log := _current_log()) is None:
        _next_emit(self, record, *args, **kwargs)
        return
    try:
        _passing.on = True
        _next_emit(self, record, *args, **kwargs)
        if _passing.taken is not record["time"]:
            _passing.taken = record["time"]
            log.add(escape(record["level"].name), escape(str(record["name"])), text_of_loguru(record))
    finally:
        _passing.on = False


def _copy_writes(name: str, stream: Any, undo: ExitStack) -> None:
    """Replace the stream's `write` and not the stream, which a library may have taken at import."""
    original = stream.write
    is_own = "write" in vars(stream)

    def write(text: str) -> Any:
        if (log := _current_log()) is None or not isinstance(text, str):
            return original(text)
        try:
            _passing.on = True
            log.write(name, text)
            return original(text)
        finally:
            _passing.on = False

    def restore() -> None:
        if vars(stream).get("write") is write:
            del stream.write
            if is_own:
                stream.write = original

    stream.write = write
    undo.callback(restore)


@contextmanager
def capturing_prints() -> Iterator[None]:
    """Copy what jobs print to their logs within the block. The streams are restored when the last such block ends."""
    global _capturing
    with _lock:
        _capturing += 1
        for attribute in ("stdout", "stderr", "__stdout__", "__stderr__"):
            if id(stream := getattr(sys, attribute)) not in _copied:
                with suppress(AttributeError, TypeError):  # there is no stream, or it takes no attributes
                    _copy_writes(attribute.strip("_"), stream, _undo)
                    _copied.add(id(stream))
    try:
        yield
    finally:
        with _lock:
            _capturing -= 1
            if not _capturing:
                _undo.close()
                _copied.clear()
