"""A program that runs its own event loop, and awaits the remaining tasks at its end."""

from __future__ import annotations

import asyncio

from embedded_tasks import app

worker = app.beside(queues=["mail"], shutdown_timeout=600)


async def finish() -> None:
    await worker.astop()
    await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()})


loop = asyncio.new_event_loop()
loop.run_until_complete(worker.astart())
try:
    loop.call_soon(lambda: print("the program is ready", flush=True))
    loop.run_forever()
finally:
    loop.run_until_complete(finish())
    loop.close()
