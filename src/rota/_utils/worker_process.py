"""Whether this process does nothing but run jobs."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

_is_dedicated = False


def is_dedicated() -> bool:
    return _is_dedicated


def set_dedicated(value: bool) -> None:
    global _is_dedicated
    _is_dedicated = value


@contextmanager
def dedicated() -> Iterator[None]:
    before = _is_dedicated
    set_dedicated(True)
    try:
        yield
    finally:
        set_dedicated(before)
