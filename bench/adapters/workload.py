"""The mixed workload, for every library: limited and plain jobs, when they arrive, and the record of their starts.

Only the standard library is used, since the benchmark and every contender's interpreter import it.
"""

from __future__ import annotations

import asyncio
import json
import os
import random
import struct
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

WORKERS, SLOTS = 2, 8
ALLOWED = 20
"""The limited jobs per second that either limit allows: the rate, or one job at a time."""
LIMITED_SECONDS, PLAIN_SECONDS = 1 / ALLOWED, 0.12
LIMITED_ARRIVALS, PLAIN_ARRIVALS = 30, 100
"""Jobs per second."""
WARM_UP = 2
"""Seconds of arrivals that are not measured, in which a backlog forms under the limit."""
PLAIN = -1
"""The number of every plain job. Limited jobs count from 0, in the order of their enqueues."""

_RECORD = struct.Struct("qdq")


class Start(NamedTuple):
    number: int
    at: float
    """Seconds of the machine-wide monotonic clock."""
    worker: int
    """The session of the worker command, which its child processes share."""


def is_rate() -> bool:
    """Return whether this run's limit is the rate, and not the concurrency limit."""
    return os.environ["BENCH_MIXED"] == "rate"


def work(number: int) -> None:
    time.sleep(_begin(number))


async def awork(number: int) -> None:
    await asyncio.sleep(_begin(number))


def arrivals(seconds: int) -> Iterator[int]:
    """Yield each job's number when it is to be enqueued, and block in between. Then print what was sent, as JSON.

    The gaps are random, so that no poll falls into step with them, and the same for every library.
    """
    yield from _until_workers_run()
    rng = random.Random(7)
    per_second = LIMITED_ARRIVALS + PLAIN_ARRIVALS
    due = time.monotonic()
    begin = due + WARM_UP
    limited = plain = 0
    while time.monotonic() < begin + seconds:
        if rng.random() < LIMITED_ARRIVALS / per_second:
            limited += 1
            yield limited
        else:
            plain += time.monotonic() >= begin
            yield PLAIN
        due += rng.uniform(0, 2 / per_second)
        time.sleep(max(0, due - time.monotonic()))
    print(json.dumps({"begin": begin, "plain": plain, "late": time.monotonic() - due}), flush=True)


def starts(folder: Path) -> list[Start]:
    """Return the starts that a run has recorded so far, in order of time."""
    file = folder / "mixed"
    records = _RECORD.iter_unpack(file.read_bytes() if file.exists() else b"")
    return sorted(map(Start._make, records), key=lambda start: start.at)


def _until_workers_run() -> Iterator[int]:
    """Yield the first limited job, and more plain jobs than one worker has slots, until every worker has run some."""
    folder = Path(os.environ["BENCH_TALLY"])
    yield 0
    sent = 1
    while len({start.worker for start in starts(folder) if start.number == PLAIN}) < WORKERS:
        yield from [PLAIN] * (WORKERS * SLOTS)
        sent += WORKERS * SLOTS
        while len(starts(folder)) < sent:
            time.sleep(0.05)


def _begin(number: int) -> float:
    """Record a job's start, and return the seconds that the job takes."""
    record = _RECORD.pack(number, time.monotonic(), os.getsid(0))
    with Path(os.environ["BENCH_TALLY"], "mixed").open("ab", buffering=0) as file:
        file.write(record)
    return PLAIN_SECONDS if number == PLAIN else LIMITED_SECONDS
