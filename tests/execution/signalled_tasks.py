"""Isolated tasks that a signal interrupts."""

import asyncio
import multiprocessing
import signal
import subprocess
import sys
import time
from contextlib import contextmanager, suppress
from pathlib import Path

from rota import Rota, SoftTimeout, current_job

app = Rota("memory://")

# A soft timeout is held until the task has entered its `try`.
if multiprocessing.parent_process() is not None:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])


def sleep_until_soft_timeout() -> None:
    try:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGUSR1])
        time.sleep(600)
    finally:
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])


@app.task(isolated=True, soft_timeout=0.05, timeout=60, keep_result=True, max_attempts=1)
def sleep(then: str) -> str:
    try:
        sleep_until_soft_timeout()
    except SoftTimeout:
        if then == "raise":
            raise
        if then == "hang":
            time.sleep(600)
        return "cleaned up"
    return "slept"


@app.batch(size=2, wait=0, isolated=True, soft_timeout=0.05, timeout=60, max_attempts=1)
def sleep_together(_items: list[str]) -> None:
    sleep_until_soft_timeout()


@app.task(isolated=True, soft_timeout=0.05, max_attempts=1)
def sleep_on(_item: str) -> None:
    sleep_until_soft_timeout()


@app.task(isolated=True, soft_timeout=0.05)
def sleep_carelessly() -> None:
    try:
        sleep_until_soft_timeout()
    except Exception:
        return


@app.task(isolated=True, max_attempts=1)
def handle(path: str) -> None:
    signal.signal(signal.SIGUSR2, lambda *_: sys.exit())
    try:
        Path(path).write_text("started")
        time.sleep(600)
    except SystemExit:
        Path(path).write_text("handled")


@contextmanager
def lock(path: str):
    try:
        Path(path).write_text("locked")
        yield
    finally:
        Path(path).write_text("freed")


@app.task(isolated=True, max_attempts=1)
async def await_with_lock(path: str) -> None:
    with lock(path):
        await asyncio.sleep(600)


@app.task(isolated=True, max_attempts=1)
def swallow(path: str) -> None:
    def work() -> str:
        with suppress(BaseException), lock(path):
            time.sleep(600)
        return "half of it"

    current_job().step("work", work)


@app.task(isolated=True, max_attempts=1)
def fail_to_clean_up(path: str) -> None:
    try:
        with subprocess.Popen(["sleep", "600"]), lock(path):
            time.sleep(600)
    finally:
        raise OSError("the folder is busy")


@app.task(isolated=True, max_attempts=1)
def clean_up_for_ever(path: str) -> None:
    try:
        with lock(path):
            time.sleep(600)
    finally:
        time.sleep(600)


@app.task(isolated=True, max_attempts=1)
def convert(path: str) -> None:
    """The signal reaches this process before the worker, and its program exits with a status of its own."""
    sys.modules["rota.execution.isolation.main"].SAME_REQUEST = 600
    with lock(path):
        subprocess.run(["sh", "-c", "kill $PPID; exit 255"], check=True)
