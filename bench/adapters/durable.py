"""The clients' loops for durable steps, and the marks by which task functions report when they reached a line.

Moments are nanoseconds of the machine-wide monotonic clock. Only the standard library is used.
"""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path

import script

_PATH = Path(os.environ["BENCH_TALLY"], "marks")
_FILE = os.open(_PATH, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
_SETTLE = 0.2
"""Seconds in which a worker finishes what the client cannot observe."""


def mark() -> None:
    os.write(_FILE, time.monotonic_ns().to_bytes(8, sys.byteorder))


def forget_marks() -> None:
    os.truncate(_FILE, 0)


def backlog(enqueue: Callable[[], object], jobs: int, unfinished: Callable[[], bool]) -> None:
    """Time jobs that mark their first and last lines, until the store has recorded them all."""
    script.wait_at_gate()
    forget_marks()
    enqueue()
    start = min(marks(2 * jobs))
    while unfinished():
        time.sleep(0.002)
    script.answer(start=start, end=time.monotonic_ns())


def signals(enqueue: Callable[[], Sequence[str]], send: Callable[[str], object]) -> None:
    """Time a signal to each of some jobs, which mark the lines before and after their wait."""
    forget_marks()
    ids = enqueue()
    marks(len(ids))
    time.sleep(_SETTLE)
    for id, pause in zip(ids, script.pauses(len(ids)), strict=True):
        forget_marks()
        start = time.monotonic_ns()
        send(id)
        time.sleep(pause)
        script.answer(start=start, end=marks(1)[0])


def replay(id_of_new: Callable[[], str], cancel: Callable[[str], object], resume: Callable[[str], object]) -> None:
    """Time the second run of a job that marks the lines before and after its steps, and then goes on until it is cancelled."""
    forget_marks()
    id = id_of_new()
    marks(2)
    cancel(id)
    time.sleep(_SETTLE)
    resume(id)
    start, end = marks(4)[2:]
    cancel(id)
    script.answer(start=start, end=end)


def marks(count: int) -> list[int]:
    """Wait for this many marks, and return them."""
    while os.fstat(_FILE).st_size < 8 * count:
        time.sleep(0.002)
    return list(memoryview(_PATH.read_bytes()).cast("Q"))
