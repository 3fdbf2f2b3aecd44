"""Detects writes to a file by any local process, with Linux's inotify(7).

The standard library has no binding, and these few lines do not justify a dependency. On other systems, or when no watches are
left, the caller polls instead.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence
from pathlib import Path

_MODIFIED = 0x2
"""`IN_MODIFY`, the event for a write to a file."""


class FileWatch:
    """Watches a few files. Owned by one thread."""

    def __init__(self, paths: Sequence[Path]) -> None:
        import ctypes

        libc = ctypes.CDLL(None, use_errno=True)
        self.file: int = libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC)
        """The inotify descriptor, which becomes readable when a file is modified."""
        if self.file < 0:
            raise OSError(ctypes.get_errno(), "inotify_init1")
        for path in paths:
            if libc.inotify_add_watch(self.file, os.fsencode(path), _MODIFIED) < 0:
                self.close()
                raise OSError(ctypes.get_errno(), "inotify_add_watch", str(path))

    def modified(self) -> bool:
        """Return whether a file was modified since the last call, without blocking."""
        try:
            os.read(self.file, 65_536)  # the events themselves do not matter
        except BlockingIOError:
            return False
        return True

    def close(self) -> None:
        if self.file >= 0:
            os.close(self.file)
            self.file = -1


def watch_files(paths: Sequence[Path]) -> FileWatch | None:
    """Watch those of the files that exist. Return `None` if inotify is unavailable."""
    if sys.platform != "linux":
        return None
    try:
        return FileWatch([path for path in paths if path.exists()])
    except (OSError, AttributeError):
        return None
