"""Forwards log records from an isolated process to its worker, which logs them as its own."""

from __future__ import annotations

import logging
import os
from collections.abc import Callable
from contextvars import copy_context
from typing import Any

from msgspec import Struct

from rota._utils.log_records import all_loggers, enable_own_loggers, extra_of, loggers_above
from rota.execution.logs.capture import foreign_call_handlers
from rota.execution.secrets import mask_record
from rota.tasks.current_job import CurrentJob, enter

process_setup: Callable[[], object] | None = None
"""A picklable function that isolated processes call after loading the app. `rota worker` applies its flags with it."""

_PLAIN = (str, int, float, bool, type(None))


class LogSettings(Struct, frozen=True):
    """The part of a worker's logging set-up that its isolated processes follow."""

    levels: dict[str, int]
    setup: Callable[[], object] | None

    @classmethod
    def current(cls) -> LogSettings:
        levels = {logger.name: int(logger.level) for logger in all_loggers() if logger.level}
        return cls({logging.root.name: logging.NOTSET} | levels, process_setup)


class RecordData(Struct, frozen=True):
    """A log record, and what the isolated process has done with it, which the worker must not repeat."""

    fields: dict[str, Any]
    """Plain values: its message, its traceback as `exc_text`, and its `extra`."""
    filtered: bool
    """Whether its logger had filters."""
    handled: list[str]
    """The loggers whose handlers have received it."""
    intercepted: bool
    """Whether an integration such as Sentry's has seen it."""


class Forwarder(logging.Handler):
    """A logging handler that sends each record to the worker, with the id of the current job. Never raises."""

    def __init__(self, send: Callable[[str, RecordData], object]) -> None:
        super().__init__()
        self._send = send
        self._job = ""
        self._levels: dict[str, int] | None = None
        self._process = os.getpid()
        # As the last resort, it forwards what is logged on import and leaves `basicConfig` working.
        self._last_resort, logging.lastResort = logging.lastResort, self

    def set_job(self, job: str, settings: LogSettings) -> None:
        """Attribute further records to this job, and forward those that the worker's levels accept.

        If the app's code configured root handlers when it was imported, that configuration stays in effect.
        """
        self._job = job
        root = logging.getLogger()
        if all(isinstance(handler, logging.NullHandler) for handler in root.handlers):
            root.addHandler(self)
        if self._levels is None:
            enable_own_loggers()
            if settings.setup is not None:
                settings.setup()
        if self in root.handlers and settings.levels != self._levels:
            for name, level in (dict.fromkeys(self._levels or (), logging.NOTSET) | settings.levels).items():
                logging.getLogger(name).setLevel(level)
        self._levels = settings.levels

    def emit(self, record: logging.LogRecord) -> None:
        if os.getpid() == self._process:
            try:
                self._send(self._job, self._serialize(record))
            except Exception:  # noqa: BLE001  # the arguments do not match the format string, or the worker is gone
                self.handleError(record)
        elif self._last_resort is not None and record.levelno >= self._last_resort.level:
            self._last_resort.handle(record)  # a process that the task forked must not write to the pipe

    def _serialize(self, record: logging.LogRecord) -> RecordData:
        # Private attributes are a library's own objects, which its formatter would try to use.
        fields = {name: value for name, value in extra_of(record).items() if not name.startswith("_")}
        fields |= {name: value for name, value in vars(record).items() if type(value) in _PLAIN}
        trace = logging.Formatter().formatException(record.exc_info) if record.exc_info else record.exc_text
        fields |= {"msg": record.getMessage(), "exc_text": trace}
        logger = logging.getLogger(record.name)
        handled = [each.name for each in loggers_above(logger) if any(map(self._is_apps, each.handlers))]
        original = getattr(foreign_call_handlers(), "__globals__", None) is vars(logging)
        return RecordData(fields, any(each is not mask_record for each in logger.filters), handled, not original)

    def _is_apps(self, handler: logging.Handler) -> bool:
        return handler is not self and not isinstance(handler, logging.NullHandler)


def log_forwarded(data: RecordData, job: CurrentJob | None) -> None:
    """Log a forwarded record as a record of `job`, through this process's loggers and levels."""
    if logging.getLogger(data.fields["name"]).isEnabledFor(data.fields["levelno"]):
        copy_context().run(_handle, data, job)


def _handle(data: RecordData, job: CurrentJob | None) -> None:
    if job is not None:
        enter(job)
    fields = data.fields
    logger = logging.getLogger(fields["name"])
    record = logger.makeRecord(logger.name, fields["levelno"], fields["pathname"], fields["lineno"], fields["msg"], (), None)
    vars(record).update(fields)
    if not (data.filtered or data.handled or data.intercepted):
        logger.handle(record)
    elif data.filtered or logger.filter(record):
        for each in loggers_above(logger):
            if each.name in data.handled:
                continue
            for handler in each.handlers:
                if record.levelno >= handler.level:
                    handler.handle(record)
