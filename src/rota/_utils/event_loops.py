"""Creates event loops."""

from __future__ import annotations

import asyncio
import sys


def new_event_loop() -> asyncio.AbstractEventLoop:
    """Return a loop that another thread may run. A selector of gevent works only in the native thread that created it."""
    monkey = sys.modules.get("gevent.monkey")
    if monkey is not None and monkey.is_module_patched("selectors") and not monkey.is_module_patched("threading"):
        return asyncio.SelectorEventLoop(monkey.get_original("selectors", "DefaultSelector")())
    return asyncio.new_event_loop()
