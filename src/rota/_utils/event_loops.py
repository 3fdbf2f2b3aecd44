"""Creates event loops."""

from __future__ import annotations

import asyncio
import sys
from importlib.util import find_spec

from rota._utils.modules import imported_module


def new_event_loop() -> asyncio.AbstractEventLoop:
    """Return a loop that another thread may run. A selector of gevent works only in the native thread that created it."""
    monkey = imported_module("gevent.monkey", "is_module_patched", "get_original")
    if monkey is not None and monkey.is_module_patched("selectors") and not monkey.is_module_patched("threading"):
        return asyncio.SelectorEventLoop(monkey.get_original("selectors", "DefaultSelector")())
    loop = asyncio.new_event_loop()
    if sys.platform == "win32" and type(loop) is asyncio.ProactorEventLoop and find_spec("psycopg") is not None:
        from rota._utils.windows_loop import WindowsLoop

        loop.close()
        return WindowsLoop()
    return loop
