"""Measures the memory and processor time of this process and its descendants."""

from __future__ import annotations

import os
import sys
from contextlib import suppress
from pathlib import Path


def tree_usage() -> tuple[int | None, float]:
    """Return the bytes in memory, if the system tells, and the processor seconds used so far.

    On Linux, memory that processes share is divided among them. Windows reports only this process's own time.

    >>> memory, seconds = tree_usage()
    >>> seconds > 0 and (memory is None or memory > 1_000_000)
    True
    """
    if sys.platform == "win32":
        return None, sum(os.times()[:2])
    processes = _from_proc() if sys.platform == "linux" else _from_ps()
    tree = [os.getpid()]
    for pid in tree:
        tree += [child for child, (parent, _, _) in processes.items() if parent == pid and child not in tree]
    if tree[0] not in processes:
        return None, sum(os.times()[:4])
    memory = sum((len(tree) > 1 and _proportional(pid)) or processes[pid][1] for pid in tree)
    return memory, sum(os.times()[:4]) + sum(processes[pid][2] for pid in tree[1:])


def format_size(size: int) -> str:
    """
    >>> format_size(45_600_000), format_size(2_340_000_000)
    ('46 MB', '2.3 GB')
    """
    return f"{size / 1e9:.1f} GB" if size >= 999_500_000 else f"{size / 1e6:.0f} MB"


def _from_proc() -> dict[int, tuple[int, int, float]]:
    """Return the parent, the resident bytes and the processor seconds of this process and its descendants, or of all."""
    processes = {}
    pids = [os.getpid()]
    try:
        for pid in pids:
            with suppress(ProcessLookupError):
                for thread in Path(f"/proc/{pid}/task").iterdir():
                    pids += map(int, (thread / "children").read_bytes().split())
    except OSError:  # a thread has ended, or the kernel lacks these files
        with suppress(OSError):
            pids = [int(entry.name) for entry in Path("/proc").iterdir() if entry.name.isdecimal()]
    for pid in pids:
        with suppress(OSError, ValueError, IndexError):
            fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
            ticks = sum(map(int, fields[11:15]))
            processes[pid] = int(fields[1]), int(fields[21]) * os.sysconf("SC_PAGE_SIZE"), ticks / os.sysconf("SC_CLK_TCK")
    return processes


def _from_ps() -> dict[int, tuple[int, int, float]]:
    import subprocess  # slow to import, and not needed on Linux

    processes = {}
    with suppress(OSError, ValueError, subprocess.TimeoutExpired):
        command = ["/bin/ps", "-A", "-o", "pid=", "-o", "ppid=", "-o", "rss=", "-o", "time="]
        for line in subprocess.run(command, capture_output=True, text=True, check=False, timeout=5).stdout.splitlines():
            pid, parent, kilobytes, used = line.split()
            parts = zip(reversed(used.replace("-", ":").split(":")), (1, 60, 3_600, 86_400), strict=False)
            processes[int(pid)] = int(parent), int(kilobytes) * 1024, sum(float(part) * unit for part, unit in parts)
    return processes


def _proportional(pid: int) -> int | None:
    with suppress(OSError, IndexError, ValueError):
        return int(Path(f"/proc/{pid}/smaps_rollup").read_text().partition("\nPss:")[2].split()[0]) * 1024
    return None
