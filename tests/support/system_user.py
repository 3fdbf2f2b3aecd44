"""The user that runs the servers that refuse to run as root, and its access to their programs."""

from __future__ import annotations

import atexit
import os
import shutil
import subprocess
import tempfile
from functools import cache
from pathlib import Path

USER = "nobody" if os.geteuid() == 0 else None
"""For `subprocess`, where `None` means the current user."""


def give(folder: Path) -> None:
    """Make the user the owner of a folder that the tests have created."""
    if USER is not None:
        shutil.chown(folder, USER)
        folder.chmod(0o755)


@cache
def reachable(root: Path, *parts: str) -> Path:
    """Return `root` if the user can read it, or else a temporary copy of it or of these parts of it.

    A checkout in root's home directory is closed to other users, and must stay so.
    """
    parts = parts or (".",)
    checks = (["test", "-r", root / part, "-a", "-x", root / part] for part in parts)
    if USER is None or all(subprocess.call(check, user=USER, cwd="/") == 0 for check in checks):
        return root
    copy = temporary_folder()
    for part in parts:
        shutil.copytree(root / part, copy / part, symlinks=True, dirs_exist_ok=True)
    subprocess.run(["chown", "-hR", USER, copy], check=True)
    return copy


def temporary_folder(parent: str | None = None) -> Path:
    """Return a folder of the user's, which is removed when this process ends, even if it is killed."""
    folder = Path(tempfile.mkdtemp(prefix="rota-", dir=parent))
    give(folder)
    # The pause lets the servers' guards stop them with programs from this folder.
    command = ["sh", "-c", 'read -r end || sleep 5; rm -rf "$0"', folder]
    silent = subprocess.DEVNULL
    guard = subprocess.Popen(command, cwd="/", stdin=subprocess.PIPE, stdout=silent, stderr=silent, start_new_session=True)
    atexit.register(guard.communicate, b"\n")
    return folder
