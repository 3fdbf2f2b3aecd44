"""Freezes processes in the middle of their work, like a paused container or a sleeping machine."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path
from urllib.parse import urlsplit

import psutil

from support.workers import eventually


def freeze(pid: int, url: str) -> None:
    """Stop a process, but not in the midst of a transaction on a SQLite file: that has one writer, and all wait for it."""
    process = psutil.Process(pid)

    def frozen() -> bool:
        process.suspend()
        eventually(lambda: _stands_still(process))
        if _writable(url):
            return True
        process.resume()
        return False

    eventually(frozen)


def _stands_still(process: psutil.Process) -> bool:
    """Whether the signal has stopped it: each of its threads goes on for a moment."""
    tasks = Path(f"/proc/{process.pid}/task")
    if not tasks.exists():
        return bool(process.status() == psutil.STATUS_STOPPED)
    return all((task / "stat").read_text().rpartition(")")[2].split()[0] == "T" for task in tasks.iterdir())


def _writable(url: str) -> bool:
    if not url.startswith("sqlite:"):
        return True
    with closing(sqlite3.connect(urlsplit(url).path[1:], timeout=0)) as connection:
        try:
            connection.execute("begin immediate")
        except sqlite3.OperationalError:
            return False
        connection.execute("rollback")
        return True
