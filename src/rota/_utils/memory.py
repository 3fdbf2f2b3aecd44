"""Measures the memory of a process."""

from __future__ import annotations

import os
import sys
from pathlib import Path


def resident(pid: int) -> int | None:
    """Return a process's resident memory in bytes, or `None` if the process is gone or cannot be measured.

    Uses `/proc` on Linux and `ps` on other Unix systems.

    >>> (resident(os.getpid()) or 0) > 1_000_000
    True
    """
    if sys.platform == "win32":
        return None
    try:
        pages = Path(f"/proc/{pid}/statm").read_text().split()[1]
        return int(pages) * os.sysconf("SC_PAGE_SIZE")
    except (OSError, IndexError, ValueError):
        return None if sys.platform == "linux" else _resident_from_ps(pid)


def _resident_from_ps(pid: int) -> int | None:
    import subprocess  # slow to import, and not needed on Linux

    try:
        result = subprocess.run(
            ["/bin/ps", "-o", "rss=", "-p", str(pid)], capture_output=True, text=True, check=False, timeout=5
        )
        return int(result.stdout) * 1024
    except (OSError, ValueError, subprocess.TimeoutExpired):
        return None
