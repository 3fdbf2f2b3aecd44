"""Job ids: UUIDv7 (RFC 9562), made by the process that enqueues and sorted by creation time."""

from __future__ import annotations

import re
from os import urandom
from time import time_ns
from typing import Any
from uuid import UUID

_ID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_FRACTION_BITS = 18

_last_tick = 0


def new_id() -> str:
    """Return a new id in the usual form with dashes. It sorts after every earlier id of this process.

    An id holds the millisecond (48 bits), a fraction of it that also serves as a counter (18 bits), and 56 random bits.
    The random bits come from the kernel on every call. UUID libraries keep a generator in memory, which a fork copies, and
    a fork made in C (uWSGI's) runs no hook that could reseed it.

    >>> first, second = new_id(), new_id()
    >>> is_id(first), first < second
    (True, True)
    """
    global _last_tick
    tick = (time_ns() << _FRACTION_BITS) // 1_000_000
    # No lock, which a fork could copy while it is held: threads that get the same tick still differ in the random bits.
    if tick <= _last_tick:
        tick = _last_tick + 1
    _last_tick = tick
    return _format(tick, urandom(7).hex())


def derived_id(micros: int, seed: str, position: int) -> str:
    """Return the same id for the same arguments, in the form of `new_id`. Ids of one time and seed sort by position.

    >>> first, second = derived_id(10**15, "a", 0), derived_id(10**15, "a", 1)
    >>> is_id(first), first < second, first == derived_id(10**15, "a", 0)
    (True, True, True)
    """
    from hashlib import sha256

    return _format((micros << _FRACTION_BITS) // 1_000 + position, sha256(f"{seed} {position}".encode()).hexdigest()[:14])


def _format(tick: int, tail: str) -> str:
    head = f"{tick >> 6:015x}"
    return f"{head[:8]}-{head[8:12]}-7{head[12:]}-{0x80 | (tick & 0x3F):02x}{tail[:2]}-{tail[2:]}"


def id_text(id: object) -> Any:
    """Return a `UUID` as the text of a job id, and any other value as it is."""
    return str(id) if isinstance(id, UUID) else id


def is_id(text: object) -> bool:
    """Return whether `text` has the form of a job id. Other text is never looked up: a database would reject its syntax."""
    return isinstance(text, str) and _ID.fullmatch(text) is not None
