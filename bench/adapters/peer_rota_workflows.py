"""Rota's chains and fan-ins."""

from __future__ import annotations

import time
from pathlib import Path

import script
import tally

from rota import Rota, outputs

app = Rota(script.url())


@app.task(keep_result=True)
def increment(n: int) -> int:
    tally.body()
    return n + 1


@app.task
def last(n: int) -> None:
    tally.stamped(n)


@app.task
def callback(results: list[int]) -> None:
    tally.stamped(sum(results))
    tally.body()


def setup() -> None:
    app.store.open()


def wake() -> None:
    last.enqueue(1)


def chain(size: int, repeats: int) -> None:
    script.workflow(send_chain, size, repeats)


def fan_in(size: int, repeats: int) -> None:
    script.workflow(send_fan_in, size, repeats)


def start_fan_in(size: int) -> None:
    """Enqueue a fan-in without waiting for it. Reports when that began, and by how many bytes it raised the peak memory."""
    app.store.open()
    before, start = _peak_bytes(), time.monotonic_ns()
    send_fan_in(size)
    script.answer(start=start, grown=_peak_bytes() - before)


def send_chain(size: int) -> None:
    with app.together():
        value = 0
        for _ in range(size):
            value = increment.enqueue(value).output
        last.enqueue(value)


def send_fan_in(size: int) -> None:
    with app.together():
        callback.enqueue(outputs(increment.enqueue_many([(0,)] * size)))


def _peak_bytes() -> int:
    """Return the peak resident memory. `getrusage` would start from that of the parent process."""
    return int(Path("/proc/self/status").read_text().split("VmHWM:")[1].split()[0]) * 1024
