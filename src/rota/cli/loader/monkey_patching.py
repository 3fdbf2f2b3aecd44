"""Stops a worker whose app has gevent replace threads after the worker has started its own."""

from __future__ import annotations

import importlib
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from rota._utils.modules import imported_module
from rota.cli.loader.errors import AppLoadError

_THREAD_MODULES = ("thread", "_thread", "threading")
_TOO_LATE = (
    "the app called gevent's monkey.patch_all() after this worker had started its threads, which would break their locks: "
    "move that call to the web server's entry point, such as wsgi.py, which the worker does not import; "
    "or call monkey.patch_all(thread=False, queue=False)"
)


@contextmanager
def refusing_late_patch() -> Iterator[None]:
    """Raise `AppLoadError` if gevent is about to patch threads within the block. A process patched earlier is accepted."""
    monkey = imported_module("gevent.monkey", "is_module_patched")
    if monkey is not None and monkey.is_module_patched("threading"):
        yield
        return
    guard = _Guard()
    if monkey is not None:
        guard.subscribe()
    sys.meta_path.insert(0, guard)
    try:
        yield
    finally:
        sys.meta_path.remove(guard)
        if guard.subscribers is not None:
            guard.subscribers.remove(guard.on_event)


class _Guard:
    """An import hook that finds nothing, but subscribes to gevent's events once the app imports gevent."""

    def __init__(self) -> None:
        self.subscribers: list[object] | None = None

    def find_spec(self, name: str, *_: object, **__: object) -> None:
        if name == "gevent.monkey":
            self.subscribe()

    def subscribe(self) -> None:
        if self.subscribers is None:
            subscribers = importlib.import_module("gevent.events").subscribers
            subscribers.append(self.on_event)
            self.subscribers = subscribers

    def on_event(self, event: object) -> None:
        if type(event).__name__ == "GeventWillPatchModuleEvent" and getattr(event, "module_name", "") in _THREAD_MODULES:
            raise AppLoadError(_TOO_LATE)
