"""The text in which stores keep a stored schedule: JSON, so that a new field needs no migration."""

from __future__ import annotations

import logging
import os
from collections.abc import Iterable
from functools import lru_cache

import msgspec
from msgspec.structs import replace

from rota.model import StoredSchedule

log = logging.getLogger("rota")
_decode = msgspec.json.Decoder(StoredSchedule).decode


def revised(schedule: StoredSchedule) -> StoredSchedule:
    """Return the schedule with a new revision."""
    return replace(schedule, revision=os.urandom(8).hex())


def encode(schedule: StoredSchedule) -> str:
    return msgspec.json.encode(schedule).decode()


def decode_all(texts: Iterable[str | bytes]) -> list[StoredSchedule]:
    """Leave out a corrupt record, so that it does not stop the other schedules."""
    found = []
    for text in texts:
        try:
            found.append(_decode(text))
        except (msgspec.MsgspecError, ValueError):
            _warn_once(repr(text[:200]))
    return found


@lru_cache(100)
def _warn_once(start: str) -> None:
    log.warning("a stored schedule is corrupt and does not run; save or delete it: %s", start)
