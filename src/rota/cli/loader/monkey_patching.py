"""Stops a worker whose app has gevent replace threads after the worker has started its own."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager

from rota.cli.loader.errors import AppLoadError

_TOO_LATE = (
    "the app called gevent's monkey.patch_all() after this worker had started its threads, which breaks their locks: "
    "move that call to the web server's entry point, such as wsgi.py, which the worker does not import; "
    "or call monkey.patch_all(thread=False, queue=False)"
)


@contextmanager
def refusing_late_patch() -> Iterator[None]:
    """Raise `AppLoadError` if gevent patches `threading` within the block. A process that was patched earlier is accepted."""
    before = _threads_patched()
    try:
        yield
    except Exception:
        if before or not _threads_patched():
            raise
        raise AppLoadError(_TOO_LATE) from None
    if not before and _threads_patched():
        raise AppLoadError(_TOO_LATE)


def _threads_patched() -> bool:
    monkey = sys.modules.get("gevent.monkey")
    return monkey is not None and bool(monkey.is_module_patched("threading"))
