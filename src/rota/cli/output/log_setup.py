"""Sets up logging for `rota worker`: the app's configuration applies, and Rota's own fills in where there is none."""

from __future__ import annotations

import io
import logging
import os
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import lru_cache, partial
from typing import TextIO

import click

from rota._utils.log_records import all_loggers, enable_own_loggers
from rota.cli.output.log_format import LineFormatter, json_formatter, text_formatter
from rota.cli.output.log_writer import BackgroundHandler
from rota.execution.logs import relay as log_relay

log = logging.getLogger("rota")


class _DefaultLevel(int):
    """A level that Rota has set, as opposed to the same level set by the app."""


@contextmanager
def worker_logging(
    level: str | None, log_format: str | None, process: str | None, keep: Callable[[], bool]
) -> Iterator[Callable[[], None]]:
    """Log to stderr within the block, unless the app configures logging. Yield a function to call once the app is loaded.

    `level` and `log_format` are `None` unless the user has chosen them. `process` labels this process's lines when several
    share the stream. The set-up is undone at the end of the block, unless `keep` returns true.
    """
    root = logging.getLogger()
    stream = sys.stderr or io.StringIO()  # stderr is None if it was closed at startup
    handler = BackgroundHandler(stream, _line_formatter(log_format, process, _use_colour(stream)))
    handler.addFilter(partial(_is_unprinted, handler, log_format is not None))
    default_level = _DefaultLevel(logging.getLevelNamesMapping()[(level or "info").upper()])
    undo = ExitStack()

    def reset_root_level() -> None:
        if root.level is default_level:
            root.setLevel(logging.WARNING)

    def app_loaded() -> None:
        if _configured(handler):
            reset_root_level()
        elif level is not None and root.level is not default_level:
            undo.callback(root.setLevel, root.level)
            root.setLevel(level.upper())
        # Without a root handler, a call of `logging.info` would add one.
        root.addHandler(handler)
        undo.enter_context(_apply_flags(level, log_format, process))

    # While the app loads, the root logger must have no handler of Rota's, or `basicConfig` would do nothing.
    undo.callback(setattr, logging, "lastResort", logging.lastResort)
    logging.lastResort = handler
    undo.callback(root.removeHandler, handler)
    undo.callback(reset_root_level)
    if root.level == logging.WARNING and not _configured(handler):
        root.setLevel(default_level)
    undo.callback(setattr, log_relay, "process_setup", log_relay.process_setup)
    log_relay.process_setup = partial(_apply_flags, level, log_format, process)
    try:
        yield app_loaded
    finally:
        if not keep():
            undo.close()
        handler.stop()


def _apply_flags(level: str | None, log_format: str | None, process: str | None) -> ExitStack:
    """Apply the level and format that the user has chosen to the app's configuration. Closing the result undoes that."""
    undo = ExitStack()
    enable_own_loggers()
    if level is not None:
        undo.callback(log.setLevel, log.level)
        log.setLevel(level.upper())
    if log_format is not None:
        format_line = _line_formatter(log_format, process, coloured=False)
        for handler in {handler for logger in all_loggers() for handler in logger.handlers if _prints(handler)}:
            undo.callback(handler.setFormatter, handler.formatter)
            handler.setFormatter(_ChosenFormat(format_line, handler.formatter))
    return undo


class _ChosenFormat(logging.Formatter):
    """Replaces a console handler's format string. A formatter class of the app's still formats the app's records."""

    def __init__(self, format_line: LineFormatter, original: logging.Formatter | None) -> None:
        super().__init__()
        self._format_line = format_line
        self._custom = None if type(original) is logging.Formatter else original

    def format(self, record: logging.LogRecord) -> str:
        return self._format_line(record) if self._custom is None or _is_own(record) else self._custom.format(record)


def _is_unprinted(own: logging.Handler, format_chosen: bool, record: logging.LogRecord) -> bool:
    """Return whether Rota's handler must write this record, because the app's configuration does not cover it."""
    logger: logging.Logger | None = _logger_named(record.name)
    insist = format_chosen and _is_own(record)
    if not insist and logging.root.handlers != [own] and _configured(own):
        return False
    while logger is not None:
        for handler in logger.handlers:
            if handler is not own and (_prints(handler) or (not insist and hasattr(handler, "queue"))):
                return False
        logger = logger.parent if logger.propagate else None
    return True


_logger_named = lru_cache(maxsize=1024)(logging.getLogger)  # which takes the lock of the `logging` module


def _configured(own: logging.Handler) -> bool:
    """Return whether the app has given the root logger a handler."""
    return any(each is not own and not isinstance(each, logging.NullHandler) for each in logging.root.handlers)


def _prints(handler: logging.Handler) -> bool:
    """Return whether the handler writes to stdout or stderr. Django's default one does so only with `DEBUG`."""
    streams = (sys.stderr, sys.stdout, sys.__stderr__, sys.__stdout__)
    if not isinstance(handler, logging.StreamHandler) or handler.stream is None or handler.stream not in streams:
        return False
    return all(each.filter(None) for each in handler.filters if type(each).__name__ == "RequireDebugTrue")  # type: ignore[union-attr, arg-type]


def _is_own(record: logging.LogRecord) -> bool:
    return record.name == "rota" or record.name.startswith("rota.")


def _line_formatter(log_format: str | None, process: str | None, coloured: bool) -> LineFormatter:
    if log_format != "json":
        return text_formatter(coloured, process)
    encoding = getattr(sys.stderr, "encoding", None) or "utf-8"
    return json_formatter(process, only_ascii=encoding.lower() != "utf-8")


def _use_colour(stream: TextIO) -> bool:
    if (ctx := click.get_current_context(silent=True)) is not None and ctx.color is not None:
        return ctx.color
    if os.environ.get("NO_COLOR"):
        return False
    return stream.isatty() and os.environ.get("TERM") != "dumb"
