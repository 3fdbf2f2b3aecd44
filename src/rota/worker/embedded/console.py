"""Prints job outcomes to standard error in programs that have not configured logging.

A program that has configured the `rota` logger or the root logger gets them only there.
"""

from __future__ import annotations

import logging
import sys
from collections import Counter
from textwrap import indent

from rota._utils.clock import monotonic
from rota.codec.text import one_line, visible
from rota.tasks.events import Event, EventKind

log = logging.getLogger("rota")
_MAX_LINES, _WINDOW = 20, 60.0
"""Outcomes are summed up once there are more than this many within this many seconds."""
_SUMMARY_INTERVAL = 10.0
"""Seconds between summaries. After a pause of this length, outcomes get their own lines again."""


class ConsoleReporter(logging.Handler):
    """Writes outcomes and warnings, such as `rota: ran deliver`, while no other handler would receive them. Never raises.

    If several are installed, only the first writes. Successes are included unless the program has set a log level.
    Many outcomes are summed up, except for the first of each kind of error.
    """

    def __init__(self) -> None:
        super().__init__()
        self._raised = False
        """Whether this handler has set the logger's level to INFO."""
        self._tally = _Tally()

    def install(self) -> None:
        if self in log.handlers:
            return
        log.addHandler(self)
        if log.level == logging.NOTSET and not _others():
            self._raise_level()

    def uninstall(self) -> None:
        log.removeHandler(self)
        self.acquire()
        try:
            tally, self._tally = self._tally, _Tally()
            if tally.has_summed:
                _write(f"in total: {tally}")
        finally:
            self.release()
        if not self._raised:
            return
        self._raised = False
        log.removeFilter(self._as_configured)
        if (successor := _first()) is not None:
            successor._raise_level()
        elif log.level == logging.INFO:
            log.setLevel(logging.NOTSET)

    def emit(self, record: logging.LogRecord) -> None:
        event = getattr(record, "rota", None)
        relevant = isinstance(event, Event) or record.levelno >= logging.WARNING
        if not relevant or _first() is not self or _others() or sys.stderr is None:
            return
        if isinstance(event, Event) and not self._tally.add(event, record):
            return
        try:
            text = record.getMessage()
            trace = record.exc_text or (record.exc_info and logging.Formatter().formatException(record.exc_info))
            _write(f"{one_line(text)}\n{indent(visible(trace), '    ')}" if trace else one_line(text))
        except Exception:  # noqa: BLE001  # bad format arguments must not stop the worker
            return

    def _raise_level(self) -> None:
        self._raised = True
        log.setLevel(logging.INFO)
        log.addFilter(self._as_configured)

    def _as_configured(self, record: logging.LogRecord) -> bool:
        """Filter out records that the program's own log level would have dropped, once it has configured logging."""
        return log.parent is None or record.levelno >= log.parent.getEffectiveLevel() or not _others()


class _Tally:
    """Counts outcomes by task, kind and error class, and writes summaries while they are too many for a line each."""

    def __init__(self) -> None:
        self._counts: Counter[tuple[str, EventKind, str]] = Counter()
        self._shown: set[tuple[str, EventKind, str]] = set()
        self._in_window = 0
        self._window_at = self._last_at = self._summary_at = monotonic()
        self.has_summed = False

    def add(self, event: Event, record: logging.LogRecord) -> bool:
        """Count an outcome, and return whether it gets its own line."""
        now = monotonic()
        summing = self._in_window > _MAX_LINES
        if summing and now - self._summary_at >= _SUMMARY_INTERVAL:
            self._summary_at = now
            _write(f"so far: {self}")
        if now - self._last_at >= _SUMMARY_INTERVAL if summing else now - self._window_at >= _WINDOW:
            self._window_at, self._in_window = now, 0
            self._shown.clear()
        key = (event.task, event.kind, getattr(record, "error_type", ""))
        self._counts[key] += 1
        self._in_window += 1
        self._last_at = now
        if self._in_window == _MAX_LINES + 1:
            self._summary_at, self.has_summed = now, True
            _write("many jobs: their outcomes are summed up from here, except for new kinds of error")
        is_new_problem = record.levelno >= logging.WARNING and key not in self._shown
        if is_new_problem:
            self._shown.add(key)
        return is_new_problem or self._in_window <= _MAX_LINES

    def __str__(self) -> str:
        tasks: dict[str, list[str]] = {}
        for (task, kind, error), count in self._counts.most_common():
            outcome = "retried" if kind is EventKind.AGAIN else kind
            tasks.setdefault(task, []).append(f"{count:,} {outcome}{f' ({error})' if error else ''}")
        return one_line("; ".join(f"{task}: {', '.join(counts)}" for task, counts in tasks.items()))


def _write(text: str) -> None:
    try:
        sys.stderr.write(f"rota: {text}\n")
        sys.stderr.flush()
    except Exception:  # noqa: BLE001  # a closed stream must not stop the worker
        return


def _first() -> ConsoleReporter | None:
    return next((handler for handler in log.handlers if isinstance(handler, ConsoleReporter)), None)


def _others() -> bool:
    """Return whether another handler receives Rota's log records."""
    logger: logging.Logger | None = log
    while logger is not None:
        if any(not isinstance(handler, ConsoleReporter) for handler in logger.handlers):
            return True
        logger = logger.parent if logger.propagate else None
    return False
