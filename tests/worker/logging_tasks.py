"""Tasks that log and print, at the top of a module for isolated processes."""

import asyncio
import logging
import os
import time

from rota import Rota

app = Rota("memory://", job_logs="all")
log = logging.getLogger("logging_tasks")


@app.task
def in_thread(n: int) -> None:
    log.warning("first %d", n)
    time.sleep(0.001)
    log.debug("below the level")
    print("last", n, end="")


@app.task
async def on_loop(n: int) -> None:
    log.warning("first %d", n)
    await asyncio.sleep(0.001)
    await asyncio.to_thread(print, "last", n)


@app.task(isolated=True, max_attempts=1)
def in_process(n: int, crash: bool = False) -> None:
    log.warning("first %d", n)
    print("last", n, end="\n" if crash else "")
    if crash:
        os._exit(3)
