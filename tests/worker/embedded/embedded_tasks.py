"""The app that the programs in this folder share."""

from __future__ import annotations

import asyncio
import os
import threading
import time

from rota import Rota, current_job

app = Rota(os.environ["BESIDE_URL"])


@app.task(name="deliver", queue="mail")
def deliver(to: str) -> None:
    if to == "nobody":
        raise ValueError("nobody lives there")


@app.task(name="linger", queue="mail")
def linger(seconds: float) -> None:
    print("a job has begun", flush=True)
    end = time.monotonic() + seconds
    pause = threading.Event()
    asked = False
    while time.monotonic() < end:
        if not asked and current_job().should_stop:
            asked = True
            print("a job was asked to stop", flush=True)
        pause.wait(0.02)


stopping = asyncio.Event()


@app.task(name="charge", queue="mail", at_most_once=True)
async def charge() -> None:
    print("a charge has begun", flush=True)
    while not current_job().should_stop:  # noqa: ASYNC110
        await asyncio.sleep(0.02)
    stopping.set()
    await asyncio.sleep(0.1)
