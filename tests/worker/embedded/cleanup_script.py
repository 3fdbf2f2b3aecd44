"""A program whose sync job ends only when the main coroutine cleans up."""

from __future__ import annotations

import asyncio
import threading

from embedded_tasks import app

closing = threading.Event()


@app.task(name="listen", queue="mail")
def listen() -> None:
    print("a listener has begun", flush=True)
    closing.wait()


async def main() -> None:
    async with app.beside(queues=["mail"], shutdown_timeout=600):
        try:
            print("the program is ready", flush=True)
            await asyncio.Event().wait()
        finally:
            closing.set()


asyncio.run(main())
