"""Writes a worker's log to stderr.

Records are formatted by the thread that logs them and written in batches by a background thread, so that a slow or closed
stream never blocks a job. When the buffer is full, lines are dropped and counted.
"""

from __future__ import annotations

import logging
import threading
import time
from collections import deque
from contextlib import suppress
from typing import TextIO

from rota._utils.fork import around_fork, in_child
from rota._utils.text import safe_repr
from rota.cli.output.log_format import LineFormatter

_BATCH_DELAY = 0.02
"""Seconds between writes, during which lines accumulate."""
_MAX_PENDING = 50_000
"""Maximum number of buffered lines."""
_FLUSH_TIMEOUT = 2.0
"""Seconds to wait at shutdown for buffered lines to be written."""


class BackgroundHandler(logging.Handler):
    """Writes log lines from a background thread. Never raises and never blocks on the stream."""

    def __init__(self, stream: TextIO, format_line: LineFormatter) -> None:
        super().__init__()
        self._stream = stream
        self._format_line = format_line
        self._lines: deque[str] = deque()
        self._dropped = 0
        self._pending = threading.Event()
        self._closing = False
        self._writing = threading.RLock()
        self._has_thread = True
        around_fork(self._before_fork, self._after_fork)
        in_child(self._in_fork)
        self._thread = threading.Thread(target=self._write_all, name="rota-log", daemon=True)
        self._thread.start()

    def handle(self, record: logging.LogRecord) -> bool:
        """Unlike the base class, take no lock, for which every job's thread would queue."""
        if passed := self.filter(record):
            self.emit(passed if isinstance(passed, logging.LogRecord) else record)
        return bool(passed)

    def emit(self, record: logging.LogRecord) -> None:
        if len(self._lines) >= _MAX_PENDING:
            self._dropped += 1
            return
        try:
            line = self._format_line(record)
        except Exception as error:  # noqa: BLE001  # the record's arguments do not match its format string
            line = self._notice(f"{record.name}: cannot format log record ({type(error).__name__}): {safe_repr(record.msg)}")
        if not self._has_thread:  # after a fork or `stop`
            self._write([line])
            return
        self._lines.append(line)
        if not self._pending.is_set():
            self._pending.set()

    def close(self) -> None:
        """Do nothing: `logging.config` closes all existing handlers when the app or Django configures logging."""

    def stop(self) -> None:
        """Flush buffered lines, waiting at most `_FLUSH_TIMEOUT` seconds."""
        self._has_thread = False
        self._closing = True
        self._pending.set()
        self._thread.join(_FLUSH_TIMEOUT)
        super().close()

    def _before_fork(self) -> None:
        """Wait for the current write. A child that inherited the stream's lock would hang when it flushes at exit."""
        self._writing.acquire(timeout=_FLUSH_TIMEOUT)

    def _after_fork(self) -> None:
        with suppress(RuntimeError):  # it was not acquired in time
            self._writing.release()

    def _in_fork(self) -> None:
        self._has_thread = False
        self._writing = threading.RLock()
        self._lines.clear()

    def _write_all(self) -> None:
        while True:
            self._pending.wait()
            self._pending.clear()
            with self._writing:
                self._write(self._drain())
            if self._closing and not self._lines:
                return
            if not self._closing:
                time.sleep(_BATCH_DELAY)

    def _drain(self) -> list[str]:
        lines = [self._lines.popleft() for _ in range(len(self._lines))]
        if self._dropped:
            lines.append(self._notice(f"{self._dropped} log lines were dropped: the stream was too slow"))
            self._dropped = 0
        return lines

    def _notice(self, message: str) -> str:
        return self._format_line(logging.LogRecord("rota", logging.WARNING, __file__, 0, message, (), None))

    def _write(self, lines: list[str]) -> None:
        text = "\n".join([*lines, ""])
        try:
            self._stream.write(text)
            self._stream.flush()
        except UnicodeError:  # the stream was reconfigured with errors="strict"
            self._write([line.encode("ascii", "backslashreplace").decode() for line in lines])
        except (OSError, ValueError):
            pass  # the stream is closed; jobs keep running
