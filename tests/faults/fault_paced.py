"""A worker whose tasks log their real start and end times. It runs on this version and on the last release."""

import asyncio
import os
import sys
import threading
import time

from rota import Limit, Rota
from rota.worker import Worker

app = Rota(os.environ["FAULT_URL"])
_log = os.open(os.environ["FAULT_LEDGER"], os.O_WRONLY | os.O_CREAT | os.O_APPEND)


def note(event: str) -> None:
    os.write(_log, f"{time.monotonic()} {os.getpid()} {event}\n".encode())


def spin() -> None:
    while True:
        note("beat")
        time.sleep(0.01)


def paced() -> None:
    note("start")


def narrow() -> None:
    note("enter")
    time.sleep(0.01)
    note("leave")


async def offloads() -> None:
    await asyncio.to_thread(spin)


if __name__ == "__main__":
    match sys.argv[1]:
        case "rate":
            app.task(paced, name="paced", rate="500/s", max_attempts=50)
        case "concurrency":
            app.task(narrow, name="narrow", concurrency=3)
        case _:
            one = Limit(1, name="one")
            app.task(spin, name="spin", concurrency=one)
            app.task(offloads, name="offloads", concurrency=one)
    known = threading.enumerate()
    status = Worker(app, concurrency=2, lease=float(sys.argv[2]), poll=0.5, shutdown_timeout=0).run()
    if sys.argv[1] == "endless":
        from rota.worker.shutdown import ensure_exit

        ensure_exit(status, known)
