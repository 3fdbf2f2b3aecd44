"""Probes for what this process may do. Being root is not enough: an ordinary container forbids mounts and namespaces."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path

PID_NAMESPACE = ("unshare", "--pid", "--fork", "--kill-child")
"""The prefix that runs a command as process 1."""


@cache
def may_unshare() -> bool:
    return _succeeds(*PID_NAMESPACE, "true")


@contextmanager
def small_disk(folder: Path, megabytes: int) -> Iterator[bool]:
    """Mount an empty file system on the folder during the block, and yield whether that was allowed."""
    mounted = _succeeds("mount", "-t", "tmpfs", "-o", f"size={megabytes}m", "tmpfs", str(folder))
    try:
        yield mounted
    finally:
        if mounted:
            subprocess.run(["umount", "--lazy", folder], check=True)


def _succeeds(*command: str) -> bool:
    return bool(shutil.which(command[0])) and subprocess.run(command, capture_output=True, check=False).returncode == 0
