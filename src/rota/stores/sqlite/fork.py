"""Disposes of SQLite connections that a child inherited because they could not be closed before the fork.

SQLite records its file locks per process. A child inherits the record but not the locks, so the child's new connections take no
locks. Another process that closes the file then seems to be its last user, and deletes the write-ahead log (WAL) that the child
writes to. Closing the last inherited connection clears the record. See "Carrying an open database connection across a fork()"
in SQLite's "How To Corrupt An SQLite Database File".
"""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path

_KEPT_OPEN: list[sqlite3.Connection] = []


def close_inherited(path: Path, connections: Sequence[sqlite3.Connection]) -> None:
    """Close connections that were idle at the fork, without checkpointing and deleting a WAL that others may use.

    Only a process's last connection checkpoints and deletes the WAL, and a read-only connection cannot. So this opens a
    read-only connection, makes it open the files with one read, and closes it last.
    """
    try:
        with closing(sqlite3.connect(f"{path.as_uri()}?mode=ro", uri=True)) as last:
            last.execute("pragma schema_version").fetchall()
            for connection in connections:
                connection.close()
    except sqlite3.Error:
        keep_inherited(connections)


def keep_inherited(connections: Sequence[sqlite3.Connection]) -> None:
    """Keep connections open that are in one of the parent's transactions: closing them would roll that transaction back."""
    _KEPT_OPEN.extend(connections)
