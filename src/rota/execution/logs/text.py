"""Turns a record of `logging`, structlog or loguru into the text of a job's log."""

from __future__ import annotations

import json
import logging
import sys
import traceback
from collections.abc import Collection, Mapping
from functools import cache
from typing import TYPE_CHECKING, Any

from rota._utils.lazy_modules import LazyModule
from rota._utils.log_records import extra_names, plain
from rota._utils.text import safe_repr

if TYPE_CHECKING:
    from rota.tasks.redaction import values as redaction
else:
    redaction = LazyModule("rota.tasks.redaction.values")

_OWN_FIELDS = ("rota", "celery")
"""The loggers whose `extra` repeats their message."""
_SHOWN_ANYWAY = ("level", "logger", "timestamp")
"""What structlog's usual processors add, and every line of a job's log has."""


def own_fields(record: logging.LogRecord) -> list[str]:
    """Return the names that `extra` has added. Call it before the handlers add theirs."""
    return [] if str(record.name).partition(".")[0] in _OWN_FIELDS else extra_names(record)


def text_of(record: logging.LogRecord, names: Collection[str]) -> str:
    """Return the message with the fields of these names, and then the traceback and the stack."""
    try:
        fields = {name: value for name, value in vars(record).items() if name in names}
        if isinstance(record.msg, dict) and {"_logger", "_name"} <= fields.keys():  # from structlog's `wrap_for_formatter`
            fields = {name: value for name, value in record.msg.items() if name not in _SHOWN_ANYWAY}
            message = str(fields.pop("event", ""))
            stack = fields.pop("stack", None)
            trace = _traceback(fields.pop("exc_info", None) or record.exc_info)
            if isinstance(fields.get("exception"), str):  # from `format_exc_info`
                trace = fields.pop("exception")
            return _joined(message, fields, trace, stack)
        return _joined(record.getMessage(), fields, record.exc_text or _traceback(record.exc_info), record.stack_info)
    except Exception as error:  # noqa: BLE001  # the arguments do not match the format string, or their own code raises
        return f"cannot format log record ({type(error).__name__}): {safe_repr(record.msg)}"


def text_of_loguru(record: Mapping[str, Any]) -> str:
    """Unlike loguru's own traceback, this one has no values of variables, which may be secrets."""
    return _joined(str(record["message"]), record["extra"], _traceback(record["exception"]), None)


def _traceback(error: Any) -> str | None:
    if error and not isinstance(error, BaseException):
        error = error[1] if isinstance(error, tuple) else sys.exception()
    return "".join(traceback.format_exception(error)).rstrip("\n") if isinstance(error, BaseException) else None


def _joined(message: str, fields: Mapping[str, object], trace: str | None, stack: object) -> str:
    if shown := {name: value for name, value in fields.items() if not str(name).startswith("_")}:
        try:
            redacted = _redactor().payload(json.dumps(plain(shown)))
            pairs = redacted.items() if isinstance(redacted, dict) else [("extra", redacted)]
            message = " ".join([message, *(f"{name}={value!r}" for name, value in pairs)])
        except Exception as error:  # noqa: BLE001  # a log call must not fail the job
            message += f" (cannot format its fields: {type(error).__name__})"
    return "\n".join([message, *(str(part) for part in (trace, stack) if part)])


@cache
def _redactor() -> redaction.Redactor:
    return redaction.Redactor()
