"""Checks the file system of a SQLite file: whether it is writable and has space, and whether its locks are reliable."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

from rota.errors import ConfigError

_SHARED = frozenset(
    {"nfs", "nfs4", "cifs", "smb", "smb2", "smb3", "smbfs", "ncpfs", "afs", "coda", "davfs"}
    | {"ceph", "lustre", "gpfs", "beegfs", "gfs2", "ocfs2", "panfs", "pvfs2", "wekafs"}
    | {"9p", "vboxsf", "vmhgfs", "prl_fs", "virtiofs", "fakeowner", "drvfs"}
)
"""Network and cluster file systems, and the host's folders in a virtual machine. Docker Desktop's are `fakeowner`."""

_MIN_FREE = 4 * 1024 * 1024
"""The free bytes below which a disk counts as full. The write-ahead log grows about this much between checkpoints."""


def check_writable(path: Path) -> None:
    """Raise `ConfigError`, naming the path, if a SQLite file cannot be written there."""
    folder = path.absolute().parent
    if not folder.is_dir():
        raise ConfigError(
            f"the SQLite file {path} cannot be created: there is no directory {folder}. Create it, or change the path"
        )
    if path.is_dir():
        raise ConfigError(f"{path} is a directory: name a file in it, for example {path / 'jobs.db'}")
    # SQLite keeps its journal next to the file, so the directory must be writable too.
    for target in (path, folder):
        if target.exists() and not os.access(target, os.W_OK):
            raise ConfigError(
                f"the SQLite file {path} cannot be written: this user may not write {target}. Change its permissions or the "
                "path"
            )


def is_writable(path: Path) -> bool:
    """Return whether this process may write to the file, and to its write-ahead log and index if they exist."""
    real = path.resolve()
    return all(os.access(file, os.W_OK) or not file.exists() for file in (real, Path(f"{real}-wal"), Path(f"{real}-shm")))


def full_disk_warning(path: Path) -> str | None:
    """Return a warning if the file's disk has almost no space left."""
    usage = shutil.disk_usage(path)
    if usage.free >= _MIN_FREE or not usage.total:  # some file systems report no sizes
        return None
    return f"the disk of the SQLite file {path} is full ({usage.free >> 10} kB are free), so writes fail: free some space"


def warning(path: Path) -> str | None:
    """Return a warning if the file is on a network or shared file system."""
    kind = file_system(path)
    if kind in _SHARED or kind.startswith("fuse"):
        return (
            f"the SQLite file {path} is on a network or shared file system ({kind}), where unreliable locks can corrupt it: "
            "move it to a local disk, or use Postgres"
        )
    return None


def file_system(path: Path) -> str:
    """Return the kernel's name for the type of a path's file system, or an empty string if there is no mount table."""
    import psutil  # slow to import

    try:
        mounts = psutil.disk_partitions(all=True)
    except OSError:
        return ""
    resolved = path.resolve()
    # The deepest mount point that contains the path decides. If several mounts have that point, the last hides the others.
    depth = -1
    kind = ""
    for mount in mounts:
        point = Path(mount.mountpoint)
        if resolved.is_relative_to(point) and len(point.parts) >= depth:
            depth = len(point.parts)
            kind = mount.fstype
    return kind
