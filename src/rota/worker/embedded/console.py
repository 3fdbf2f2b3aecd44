"""Prints job outcomes to standard error in programs that have not configured logging.

A program that has configured the `rota` logger or the root logger gets them only there.
"""

from __future__ import annotations

import logging
import sys
from textwrap import indent

from rota.codec.text import one_line, visible
from rota.tasks.events import Event

log = logging.getLogger("rota")


class ConsoleReporter(logging.Handler):
    """Writes outcomes and warnings, such as `rota: ran deliver`, while no other handler would receive them. Never raises.

    If several are installed, only the first writes. Successes are included unless the program has set a log level.
    """

    def __init__(self) -> None:
        super().__init__()
        self._raised = False
        """Whether this handler has set the logger's level to INFO."""

    def install(self) -> None:
        if self in log.handlers:
            return
        log.addHandler(self)
        if log.level == logging.NOTSET and not _others():
            self._raise_level()

    def uninstall(self) -> None:
        log.removeHandler(self)
        if not self._raised:
            return
        self._raised = False
        log.removeFilter(self._as_configured)
        if (successor := _first()) is not None:
            successor._raise_level()
        elif log.level == logging.INFO:
            log.setLevel(logging.NOTSET)

    def emit(self, record: logging.LogRecord) -> None:
        relevant = isinstance(getattr(record, "rota", None), Event) or record.levelno >= logging.WARNING
        if not relevant or _first() is not self or _others() or sys.stderr is None:
            return
        try:
            text = record.getMessage()
            trace = record.exc_text or (record.exc_info and logging.Formatter().formatException(record.exc_info))
            text = f"{one_line(text)}\n{indent(visible(trace), '    ')}" if trace else one_line(text)
            sys.stderr.write(f"rota: {text}\n")
            sys.stderr.flush()
        except Exception:  # noqa: BLE001  # a closed stream or bad format arguments must not stop the worker
            return

    def _raise_level(self) -> None:
        self._raised = True
        log.setLevel(logging.INFO)
        log.addFilter(self._as_configured)

    def _as_configured(self, record: logging.LogRecord) -> bool:
        """Filter out records that the program's own log level would have dropped, once it has configured logging."""
        return log.parent is None or record.levelno >= log.parent.getEffectiveLevel() or not _others()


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
