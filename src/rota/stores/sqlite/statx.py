"""Reads a file's identity without its timestamps, with Linux's statx(2).

Since Linux 6.13, reading a file's timestamps makes the next write store finer ones, and the next fsync then commits the inode
too. With an `os.stat` before each commit, an enqueue takes a third longer or more. The standard library has no binding.
"""

from __future__ import annotations

import os
import struct
import sys
from collections.abc import Callable
from functools import cache, lru_cache

_AT_FDCWD = -100
_STATX_INO = 0x100
_STATX = struct.Struct("I28xQ96xII112x")
"""`struct statx`, which is the same on all architectures: the mask, the inode, and the device's major and minor numbers."""
_encoded = lru_cache(64)(os.fsencode)


def quiet_file_id(path: str) -> tuple[int, int] | None:
    """Return the device and the inode as `os.stat` does, or `None` if the file or statx is unavailable."""
    found = _statx()(_encoded(path))
    if found is None:
        return None
    mask, inode, major, minor = _STATX.unpack(found)
    return (os.makedev(major, minor), inode) if mask & _STATX_INO else None


@cache
def _statx() -> Callable[[bytes], bytes | None]:
    """Return a function that reads the `struct statx` of a path, or returns `None` if it cannot."""
    if sys.platform != "linux":
        return lambda path: None
    try:
        import ctypes

        function = ctypes.CDLL(None).statx
        buffer_type = ctypes.c_char * _STATX.size
    except (ImportError, OSError, AttributeError):
        return lambda path: None

    def call(path: bytes) -> bytes | None:
        buffer = buffer_type()
        failed = function(_AT_FDCWD, path, 0, _STATX_INO, buffer)
        return None if failed else buffer.raw

    return call
