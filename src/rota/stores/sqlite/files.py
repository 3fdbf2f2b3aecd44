"""Detects that a SQLite database or its write-ahead log (WAL) was deleted or replaced, and closes such connections safely.

SQLite keeps using its open file descriptors and reports no error. See "Unlinking or renaming a database file while in use" and
"Mispairing database files and hot journals" in SQLite's "How To Corrupt An SQLite Database File".

In WAL mode a database is three files: the database itself, the WAL (`-wal`) and the WAL's index (`-shm`). Linux's /proc shows
an open file that was deleted as "PATH (deleted)", which is how this module finds such files.
"""

from __future__ import annotations

import os
import sqlite3
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path

from rota._utils.clock import monotonic
from rota.stores.sqlite.statx import quiet_file_id

FileId = tuple[int, int]
"""Device and inode. The inode of an open file is not reused."""
_GONE: FileId = (-1, -1)
"""Stands for a file that was deleted before its identity was read."""
_WITHDRAWAL_WAIT = 1.0
"""Seconds to wait for another process's `withdraw_wal`."""


def file_id(path: str | Path) -> FileId | None:
    """Return the identity of the file at `path`, or `None` if there is no such file or it cannot be reached."""
    try:
        status = os.stat(path)  # noqa: PTH116  # runs for every query, and a Path would double its cost
    except OSError:
        return None
    return status.st_dev, status.st_ino


def wal_ids(path: Path) -> dict[str, FileId | None]:
    """Return the identities of a database's WAL and its index, by path."""
    real = path.resolve()
    return {name: file_id(name) for name in (f"{real}-wal", f"{real}-shm")}


class OpenFiles:
    """The files behind an engine's open connections.

    `database` is the identity of the file at `path` when the connections were opened. `wal` is the result of `wal_ids` from
    just before they were opened, or is empty if the database has no WAL.
    """

    def __init__(self, path: Path, database: FileId | None, wal: Mapping[str, FileId | None]) -> None:
        self._real = path.resolve()  # SQLite follows symbolic links and keeps the WAL next to their target
        self._database = database
        self._wal, self._shm = f"{self._real}-wal", f"{self._real}-shm"
        self._ids = {str(path): database} | {name: _opened_id(name, before) for name, before in wal.items()}

    def changed(self) -> str | None:
        """Return the path of a file that was deleted or replaced, or `None` if all are in place."""
        if sys.platform == "win32":  # open files cannot be replaced there
            return None
        for name, opened in self._ids.items():
            if opened is not None and quiet_file_id(name) == opened:
                continue
            if file_id(name) != opened:  # `quiet_file_id` finds nothing where statx is unavailable
                return name
        return None

    def save_wal(self, writer: sqlite3.Connection) -> bool:
        """Checkpoint a WAL that was separated from its database, so that its commits survive.

        The two are separated if only the WAL was deleted, or if only the database has left its path (`_moved`).

        Returns false if the database was too busy for the checkpoint. Returns true otherwise, even if there is nothing to save.
        """
        if self._wal not in self._ids:
            return True
        # If the WAL was deleted, a new connection of another process may have created an empty WAL in its place. Give that
        # process's `withdraw_wal` time to delete the empty file.
        deadline = monotonic() + _WITHDRAWAL_WAIT
        while self._displaced() and monotonic() < deadline:
            time.sleep(0.01)
        wal_deleted = file_id(self._wal) is None and not self._moved()
        is_separated = wal_deleted or (self._moved() and self._in_place(self._wal))
        if not is_separated:
            return True
        [busy, *_] = writer.execute("pragma wal_checkpoint(truncate)").fetchone()
        return not busy

    def close(self, connections: Sequence[sqlite3.Connection]) -> None:
        """Close stale connections without touching the files that have replaced theirs."""
        with ExitStack() as stack:
            if self._moved():
                # SQLite neither checkpoints nor deletes anything when it closes a database that has moved. So the old WAL and
                # its index must be deleted here.
                self._remove_orphans()
            elif self._wal in self._ids:
                if not self._in_place(self._wal):
                    # Delete the old index too: a write in progress elsewhere could still add the old WAL's frames to it.
                    self._remove_orphans()
                # The last connection to close would checkpoint the old WAL and delete the new one. A read-only connection
                # cannot do that, so open a read-only connection and close it last. The pragma is needed because a connection
                # opens the files only at its first read.
                with suppress(sqlite3.Error):
                    last = stack.enter_context(closing(sqlite3.connect(f"{self._real.as_uri()}?mode=ro", uri=True)))
                    last.execute("pragma schema_version").fetchall()
            for connection in connections:
                connection.close()

    def _remove_orphans(self) -> None:
        """Delete what remains of the old WAL and its index, which SQLite would pair with the new files."""
        with suppress(OSError), _locked(self._real.parent):
            for name in (self._wal, self._shm):
                if self._in_place(name):
                    Path(name).unlink()

    def _displaced(self) -> bool:
        """Return whether an empty WAL has taken the place of a deleted one that has commits."""
        only_wal_changed = not self._moved() and not self._in_place(self._wal)
        return only_wal_changed and _size(self._wal) == 0 and _has_deleted_commits(_open_files(os.getpid()), self._wal)

    def _moved(self) -> bool:
        """Return whether the database was deleted, renamed or replaced."""
        return file_id(self._real) != self._database

    def _in_place(self, name: str) -> bool:
        """Return whether this path still leads to the file that was opened."""
        opened = self._ids.get(name)
        return opened is not None and file_id(name) == opened


def _opened_id(name: str, before: FileId | None) -> FileId | None:
    """Return the identity of a file that SQLite has just opened or created, or `_GONE` if the file has been deleted since.

    `before` is the identity that the path had before SQLite opened it.
    """
    found = file_id(name)
    if found is not None and found == before:
        return found
    files = _open_files(os.getpid())
    open_only_as_deleted = name not in files and f"{name} (deleted)" in files
    path_vanished = found is None and before is not None
    return _GONE if open_only_as_deleted or path_vanished else found


@contextmanager
def _locked(directory: Path) -> Iterator[None]:
    """Serialise the clean-up, so that no process deletes the WAL that another has just created."""
    if sys.platform == "win32":  # open files cannot be replaced there
        yield
        return
    import fcntl

    descriptor = os.open(directory, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        try:
            yield
        finally:
            fcntl.flock(descriptor, fcntl.LOCK_UN)  # a child forked meanwhile shares the lock
    finally:
        os.close(descriptor)


def conflict(path: Path) -> str | None:
    """Return why opening the database now would pair it with the wrong WAL, or `None`.

    Reads Linux's /proc and finds nothing elsewhere. This function must not open the database's files: closing a file would drop
    this process's locks on it.
    """
    real = path.resolve()
    wal, shm = f"{real}-wal", f"{real}-shm"
    database_pids, shm_pids = _lock_holders([file_id(real), file_id(shm)])
    # A process that locks the index but not the database may be using the index for an earlier database at this path.
    for pid in shm_pids - database_pids:
        files = _open_files(pid)
        if shm in files and str(real) not in files:
            return (
                f"process {pid} still uses {wal} for the database that was deleted or replaced: stop that process, and delete "
                f"{wal} and {shm} if they remain"
            )
    # The WAL is gone, but a process may still have unsaved commits in the deleted file.
    if file_id(wal) is None:
        for pid in database_pids:
            if _has_deleted_commits(_open_files(pid), wal):
                return _unsaved(wal, pid)
    # This process locks the database but not the current index, so it may still be using a deleted index.
    if os.getpid() in database_pids - shm_pids and f"{shm} (deleted)" in _open_files(os.getpid()):
        return f"{shm} was deleted while another connection of this process uses it: close that connection"
    return None


def withdraw_wal(path: Path, before: Mapping[str, FileId | None]) -> str | None:
    """Delete an empty WAL that a new connection has created in place of a deleted WAL with unsaved commits.

    Returns the description of that conflict, or `None` if there is none. This catches a WAL that was deleted between the call
    of `conflict` and the connection's first read. `before` is the result of `wal_ids` from before `conflict` was called.
    """
    wal, _shm = before  # the keys, which are the two paths
    old_wal_id = before[wal]
    # There is nothing to withdraw unless a WAL existed before, and a different, empty file is at its path now.
    if old_wal_id is None or file_id(wal) == old_wal_id or _size(wal) != 0:
        return None
    [database_pids] = _lock_holders([file_id(path)])
    for pid in database_pids:
        files = _open_files(pid)
        # Look for a process that still has the old WAL open, with commits in it. Skip a process that has the new WAL open too:
        # it may merely have inherited a descriptor of the old WAL.
        if wal not in files and _has_deleted_commits(files, wal) and file_id(files[f"{wal} (deleted)"]) == old_wal_id:
            Path(wal).unlink(missing_ok=True)
            return _unsaved(wal, pid)
    return None


def _unsaved(wal: str, pid: int) -> str:
    return f"{wal} was deleted while process {pid} has commits in it: stop that process gracefully to save them"


def _has_deleted_commits(files: Mapping[str, Path], wal: str) -> bool:
    descriptor = files.get(f"{wal} (deleted)")
    return descriptor is not None and bool(_size(descriptor))


def _size(path: str | Path) -> int | None:
    try:
        return Path(path).stat().st_size
    except OSError:
        return None


def deleted_but_open(names: Sequence[str]) -> str | None:
    """Return the first of these paths whose deleted file this process still has open. Finds nothing outside Linux."""
    files = _open_files(os.getpid())
    return next((name for name in names if f"{name} (deleted)" in files), None)


def open_under(file: FileId) -> str | None:
    """Return the present path of a file that this process has open, or `None`. Finds nothing outside Linux."""
    return next((name for name, descriptor in _open_files(os.getpid()).items() if file_id(descriptor) == file), None)


def _lock_holders(files: Sequence[FileId | None]) -> list[set[int]]:
    """Return the ids of the processes that lock each file.

    Only inodes are compared, because a stacked file system may report another device number for the same file.
    """
    holders: dict[int, set[int]] = {}
    with suppress(OSError, ValueError):
        if any(files):
            for line in Path("/proc/locks").read_text().splitlines():
                # A line ends with the process id, the file, and the start and end of the locked range.
                *_, pid, file, _, _ = line.split()
                if " POSIX " in line and ":" in file:
                    inode = int(file.rpartition(":")[2])  # the field is major:minor:inode
                    holders.setdefault(inode, set()).add(int(pid))
    return [set() if file is None else holders.get(file[1], set()) for file in files]


def _open_files(pid: int) -> dict[str, Path]:
    """Map the paths that a process has open to their descriptors in /proc; empty for another user's process."""
    files = {}
    with suppress(OSError):
        for descriptor in Path(f"/proc/{pid}/fd").iterdir():
            with suppress(OSError):
                files[str(descriptor.readlink())] = descriptor
    return files
