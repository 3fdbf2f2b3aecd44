"""An app with resources, for other processes to import. Each process notes what happens in a file."""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncIterator
from pathlib import Path

from rota import Rota

app = Rota()


def note(word: str) -> None:
    with Path(os.environ["RESOURCE_NOTES"]).open("a") as notes:
        notes.write(f"{os.getpid()} {word}\n")


@app.resource
async def loop() -> AsyncIterator[asyncio.AbstractEventLoop]:
    if "RESOURCE_FAILS" in os.environ:
        raise ConnectionError("no database")
    note("open")
    yield asyncio.get_running_loop()
    await asyncio.sleep(0.01)
    note("close")


@app.task(name="isolated", isolated=True, max_attempts=1)
async def isolated() -> None:
    assert loop.get() is asyncio.get_running_loop()
    note("job")
