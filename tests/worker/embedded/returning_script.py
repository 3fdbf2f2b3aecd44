"""A program whose main coroutine returns as soon as its worker begins to shut down, with a `block` or after `astart`."""

from __future__ import annotations

import asyncio
import os
import sys

from embedded_tasks import app, stopping


async def main() -> None:
    worker = app.beside(queues=["mail"], shutdown_timeout=600)
    if "block" in sys.argv:
        async with worker:
            await stopping.wait()
        os._exit(0)  # a terminated program must not get here
    await worker.astart()
    await stopping.wait()


asyncio.run(main())
