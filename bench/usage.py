"""CPU time and peak memory of processes."""

from __future__ import annotations

import sys
import time
from contextlib import suppress
from pathlib import Path

import psutil

from bench.stores import Place, PostgresPlace
from bench.valkey import RedisPlace


def cpu_seconds(pid: int) -> float:
    """Return the CPU time of a process and its descendants, including children that have exited."""
    root = psutil.Process(pid)
    times = root.cpu_times()
    total = times.children_user + times.children_system
    for process in (root, *root.children(recursive=True)):
        with suppress(OSError, psutil.NoSuchProcess):
            total += _own_cpu_seconds(process)
    return total


def server_pid(place: Place) -> int | None:
    """Return the id of the server's main process. SQLite has none."""
    if isinstance(place, RedisPlace):
        return int(place.client.info("server")["process_id"])
    if isinstance(place, PostgresPlace):
        return int(place.ask("select split_part(pg_read_file('postmaster.pid'), chr(10), 1)"))
    return None


def proportional_megabytes(pid: int) -> float:
    """Return the memory of a process and its descendants, with each shared page divided among its users. Needs Linux."""
    root = psutil.Process(pid)
    return sum(each.memory_full_info().pss for each in (root, *root.children(recursive=True))) / 1e6


def peak_megabytes(pid: int) -> float:
    """Return the largest resident set that a process has had. Needs Linux."""
    status = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    return int(status["VmHWM"].split()[0]) * 1024 / 1e6


def _own_cpu_seconds(process: psutil.Process) -> float:
    if sys.platform == "linux":
        # The clock that clock_getcpuclockid(3) returns. psutil counts in steps of 10 ms, too coarse for idle processes.
        return time.clock_gettime(~process.pid << 3 | 2)
    return sum(process.cpu_times()[:2])
