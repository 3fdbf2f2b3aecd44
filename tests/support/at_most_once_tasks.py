"""Tasks that run at most once, or have one attempt. As a program, it runs a worker with the options in its argument."""

from __future__ import annotations

import asyncio
import json
import os
import signal
import sys
import time

from rota import Rota
from rota.worker import Worker
from support.execution_log import note

app = Rota(os.environ.get("FAULT_URL", "memory://"))


@app.task(name="thread", at_most_once=True)
def in_thread(execution_log: str, seconds: float) -> None:
    note(execution_log, "start")
    time.sleep(seconds)


@app.task(name="coroutine", at_most_once=True)
async def in_coroutine(execution_log: str, seconds: float) -> None:
    note(execution_log, "start")
    await asyncio.sleep(seconds)


@app.task(name="process", at_most_once=True, isolated=True)
def in_process(execution_log: str, seconds: float) -> None:
    in_thread(execution_log, seconds)


@app.task(name="killed process", at_most_once=True, isolated=True)
def killed_process() -> None:
    os.kill(os.getpid(), signal.SIGKILL)


@app.task(name="one attempt", max_attempts=1)
def one_attempt(execution_log: str, fatal: bool) -> None:
    note(execution_log, "start")
    if fatal:
        os.kill(os.getpid(), signal.SIGKILL)


if __name__ == "__main__":
    sys.exit(Worker(app, **json.loads(sys.argv[1])).run())
