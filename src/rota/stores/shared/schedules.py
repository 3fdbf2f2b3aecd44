"""The text in which stores keep a stored schedule: JSON, so that a new field needs no migration."""

from __future__ import annotations

import logging
import os
from collections.abc import Iterable
from functools import lru_cache
from typing import Any

import msgspec
from msgspec.structs import replace

from rota.model import NewJob, ScheduleRow, StoredSchedule

log = logging.getLogger("rota")
_decode = msgspec.json.Decoder(StoredSchedule).decode
_members = msgspec.json.Decoder(dict[str, Any]).decode
_FIELDS = frozenset(StoredSchedule.__struct_fields__)
_PARTS = {"state": frozenset(ScheduleRow.__struct_fields__), "job": frozenset(NewJob.__struct_fields__)}
"""The nested records of a stored schedule, each with the fields that this release knows."""


def revised(schedule: StoredSchedule) -> StoredSchedule:
    """Return the schedule with a new revision."""
    return replace(schedule, revision=os.urandom(8).hex())


def encode(schedule: StoredSchedule) -> str:
    """Return the schedule as JSON, with the fields of newer releases that `decode_all` kept in `unknown`."""
    record = msgspec.to_builtins(schedule)
    for name, value in _members(record.pop("unknown") or "{}").items():
        if name in _PARTS:
            record[name] = record[name] | value
        else:
            record[name] = value
    return msgspec.json.encode(record).decode()


def decode_all(texts: Iterable[str | bytes]) -> list[StoredSchedule]:
    """Decode stored schedules. Leaves out a corrupt record, so that it does not stop the other schedules."""
    found = []
    for text in texts:
        try:
            found.append(replace(_decode(text), unknown=_unknown(_members(text))))
        except (msgspec.MsgspecError, ValueError):
            _warn_once(repr(text[:200]))
    return found


def _unknown(record: dict[str, Any]) -> str:
    """Return the fields that this release does not know as JSON, or an empty string if there are none."""
    unknown = {name: record[name] for name in record.keys() - _FIELDS}
    for part, known in _PARTS.items():
        if names := record[part].keys() - known:
            unknown[part] = {name: record[part][name] for name in names}
    return msgspec.json.encode(unknown, order="sorted").decode() if unknown else ""


@lru_cache(100)
def _warn_once(start: str) -> None:
    """Log a corrupt record, given the start of its text. The cache keeps the warning from being repeated."""
    log.warning("a stored schedule is corrupt and does not run; save or delete it: %s", start)
