"""Reads log records and logging set-ups that an application has made."""

from __future__ import annotations

import logging
import math
from collections.abc import Iterator, Mapping
from contextlib import suppress

import msgspec

_STANDARD = frozenset(vars(logging.LogRecord("", 0, "", 0, "", (), None))) | {"message", "asctime"}
_MAX_DEPTH = 20


def extra_of(record: logging.LogRecord, without: str | None = None) -> dict[str, object]:
    """Return what `extra`, filters and record factories have added to a record, as values that JSON can hold."""
    return {_text(name): plain(vars(record)[name]) for name in extra_names(record) if name != without}


def extra_names(record: logging.LogRecord) -> list[str]:
    return [name for name in vars(record) if name not in _STANDARD]


def loggers_above(logger: logging.Logger) -> Iterator[logging.Logger]:
    """Yield this logger and those that its records propagate to."""
    each: logging.Logger | None = logger
    while each is not None:
        yield each
        each = each.parent if each.propagate else None


def all_loggers() -> list[logging.Logger]:
    """Return the root logger and every named one."""
    named = list(logging.root.manager.loggerDict.values())
    return [logging.root, *[logger for logger in named if isinstance(logger, logging.Logger)]]


def enable_own_loggers() -> None:
    """Enable Rota's loggers, which `logging.config` disables only because they existed before the app was imported."""
    for logger in all_loggers():
        if logger.name.partition(".")[0] == "rota":
            logger.disabled = False


def plain(value: object, parents: tuple[int, ...] = ()) -> object:
    """Return a value that JSON can hold. What has no such form becomes its `repr`."""
    if value is None or type(value) in (bool, int) or (type(value) is float and math.isfinite(value)):
        return value
    if type(value) is str:
        return _text(value)
    if id(value) not in parents and len(parents) < _MAX_DEPTH and not isinstance(value, bytes | bytearray):
        parents = (*parents, id(value))
        with suppress(Exception):  # a value's own code may raise anything
            if isinstance(value, Mapping):
                return {_text(key): plain(each, parents) for key, each in value.items()}
            if isinstance(value, list | tuple | set | frozenset):
                return [plain(each, parents) for each in value]
            if (converted := msgspec.to_builtins(value)) is not value:  # dates, UUIDs, enums, dataclasses
                return plain(converted, parents)
    return _text(value)


def _text(value: object) -> str:
    try:
        text = value if isinstance(value, str) else repr(value)
    except Exception:  # noqa: BLE001  # as above
        text = object.__repr__(value)
    return text.encode(errors="backslashreplace").decode()
