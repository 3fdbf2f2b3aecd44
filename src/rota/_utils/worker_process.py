"""Whether this process does nothing but run jobs."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

is_dedicated = False


@contextmanager
def dedicated() -> Iterator[None]:
    global is_dedicated
    before, is_dedicated = is_dedicated, True
    try:
        yield
    finally:
        is_dedicated = before
