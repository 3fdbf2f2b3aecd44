"""Creates event loops."""

from __future__ import annotations

import asyncio
import sys


def new_event_loop() -> asyncio.AbstractEventLoop:
    """Return a loop that another thread may run. If gevent has patched selectors but not threads, its own would not allow that."""
    monkey = sys.modules.get("gevent.monkey")
    if monkey is not None and monkey.is_module_patched("selectors") and not monkey.is_module_patched("threading"):
        return asyncio.SelectorEventLoop(monkey.get_original("selectors", "DefaultSelector")())
    return asyncio.new_event_loop()
