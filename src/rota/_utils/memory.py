"""Measures the memory of a process, and frees the memory that an exception holds."""

from __future__ import annotations

import gc
import os
import sys
from pathlib import Path


def clear_frames(error: BaseException) -> None:
    """Free the variables of the finished calls in the tracebacks of an exception, its causes and its group's members.

    Tracebacks are often part of reference cycles, which would keep those variables until the cycle collector runs.
    """
    pending: list[BaseException | None] = [error]
    seen = set()
    while pending:
        if (each := pending.pop()) is None or id(each) in seen:
            continue
        seen.add(id(each))
        pending += [each.__cause__, each.__context__, *(each.exceptions if isinstance(each, BaseExceptionGroup) else ())]
        trace = each.__traceback__
        while trace is not None:
            # Only finished frames are tracked. `traceback.clear_frames` would also close the suspended coroutine that
            # caught this exception and passed it to the task, such as a client's reader.
            if gc.is_tracked(frame := trace.tb_frame):
                frame.clear()
                _ = frame.f_locals  # before Python 3.13, this empties the copy that an error reporter has read
            trace = trace.tb_next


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
