"""Translates SQLite's errors into Rota's."""

from __future__ import annotations

import re
import sqlite3
from pathlib import Path

from rota.errors import SchemaMismatch, StoreError, StoreUnavailable
from rota.stores.shared.transfer_lock import parse_error

_MISSING = re.compile("no such (table|column)|table .* has no column")


def translate(error: sqlite3.Error, path: Path, timeout: float) -> StoreError:
    """Return the `StoreError` for a `sqlite3` error, with a one-line message."""
    name = getattr(error, "sqlite_errorname", "")
    primary_code = "_".join(name.split("_")[:2])  # SQLITE_IOERR for SQLITE_IOERR_WRITE
    match primary_code:
        case "SQLITE_FULL":
            return StoreUnavailable(f"the disk is full, so the SQLite file {path} cannot be written: free some space")
        case "SQLITE_IOERR":
            return StoreUnavailable(f"the disk is full or broken, so the SQLite file {path} cannot be used ({name}: {error})")
        case "SQLITE_BUSY" | "SQLITE_LOCKED":
            return StoreUnavailable(
                f"the SQLite file {path} was locked by another connection for {timeout:g} s: find the transaction that stays "
                "open; inside a transaction of your own, enqueue through its connection. If a test's fixture holds one, make "
                "other calls, such as app.pause, before it begins"
            )
        case "SQLITE_READONLY" if name == "SQLITE_READONLY_DBMOVED":
            return StoreUnavailable(f"the SQLite file {path} was deleted or replaced while in use: reconnect and try again")
        case "SQLITE_CANTOPEN" | "SQLITE_READONLY" | "SQLITE_PERM":
            return StoreUnavailable(
                f"the SQLite file {path} cannot be opened for writing ({error}): check the permissions of the file and its "
                "directory"
            )
        case "SQLITE_CORRUPT" | "SQLITE_NOTADB":
            return StoreError(
                f"{path} is corrupt or not a SQLite file ({error}): restore it from a backup, or use another file"
            )
        case _ if _MISSING.match(f"{error}"):
            return SchemaMismatch(
                f"the tables in the SQLite file {path} do not match this version of Rota ({error}): run `rota migrate`, which "
                "upgrades older tables, creates missing ones and reports newer ones"
            )
        case _ if locked := parse_error(f"{error}"):
            return locked
        case _:
            return StoreError(f"the SQLite file {path} refused a query: {error}")
