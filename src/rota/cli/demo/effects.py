"""A log of what the demo's tasks did, which they write to files independently of the store."""

from __future__ import annotations

import os
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path

import msgspec

from rota import current_job
from rota._utils.clock import Micros, machine_now

PATH_VARIABLE = "ROTA_DEMO_EFFECTS"
"""The environment variable that holds the path of the log's folder."""
_lock = threading.Lock()


class Effect(msgspec.Struct, frozen=True):
    """One line of the log: an attempt started, or completed its work."""

    job: str
    task: str
    attempt: int
    completed: bool
    at: Micros


@contextmanager
def recorded() -> Iterator[None]:
    """Log the start of the current attempt and, unless it raises, its completion."""
    _write(completed=False)
    yield
    _write(completed=True)


def read(folder: Path) -> list[Effect]:
    """Return all effects in the order in which they were written."""
    lines = [line for path in folder.glob("*.effects") for line in path.read_bytes().splitlines()]
    return sorted((msgspec.json.decode(line, type=Effect) for line in lines), key=lambda effect: effect.at)


def _write(completed: bool) -> None:
    job = current_job()
    line = msgspec.json.encode(Effect(job.id, job.task, job.attempt, completed, machine_now()))
    with _lock:
        os.write(_file(), line + b"\n")  # unbuffered, so that it survives a SIGKILL


@cache
def _file() -> int:
    """Open a file for this process alone: appends to a shared file are not atomic on Windows."""
    return tempfile.mkstemp(".effects", dir=os.environ[PATH_VARIABLE])[0]
