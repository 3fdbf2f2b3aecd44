"""A process's connections to one SQLite file: one writer and one reader."""

from __future__ import annotations

import logging
import os
import random
import sqlite3
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, suppress
from pathlib import Path
from typing import TypeVar
from weakref import ref

from rota._utils import fork, lock_waits
from rota._utils.clock import monotonic
from rota.errors import RotaError, SchemaMismatch, StoreError, StoreUnavailable
from rota.model import Migration, StoreWarning
from rota.stores.base.dialect import Params, Row
from rota.stores.base.row_locks import BRIEF_WAIT, check_not_withdrawn
from rota.stores.shared.errors import ErrorTranslator
from rota.stores.shared.lifecycle import at_exit
from rota.stores.sql import migrate as sql_migrate
from rota.stores.sqlite.channel import Version
from rota.stores.sqlite.engine_base import (
    TEXT_FACTORY,
    Engine,
    check_version,
    commit,
    connect,
    has_tables,
    is_current,
    migrate,
    nested_write_error,
    unsafe_error,
)
from rota.stores.sqlite.errors import translate
from rota.stores.sqlite.files import FileId, OpenFiles, conflict, file_id, wal_ids, withdraw_wal
from rota.stores.sqlite.filesystem import full_disk_warning, is_writable
from rota.stores.sqlite.fork import close_inherited, keep_inherited
from rota.stores.sqlite.queries import Cursor

__all__ = ["Engine", "FileEngine"]

T = TypeVar("T")

_WAL_LIMIT = 64 * 1024 * 1024
"""The size in bytes to which SQLite truncates the write-ahead log (WAL) when it starts the log again."""
_FORK_TIMEOUT = 5.0
"""Seconds that a fork waits for another thread's transaction."""
_CONFLICT_WAIT = 1.0
"""Seconds to wait for other processes to release the write-ahead log of a replaced file."""
_FILE_CHECK_INTERVAL = 0.05
"""The minimum number of seconds between the checks for a deleted or replaced file that `version` makes."""
_engines: dict[int, ref[FileEngine]] = {}
"""This process's engines. A dict can be copied atomically, which a `WeakSet` cannot."""

log = logging.getLogger("rota")


class FileEngine:
    """The connections to a file. A write waits first for this process's other threads, then for other processes.

    The lock `_writing` guards the write connection, and the lock `_reading` guards the read connection. Opening or closing the
    connections needs both locks.
    """

    _pid: int

    def __init__(self, path: Path, journal: str, timeout: float) -> None:
        check_version()
        self.users = 0
        self.path = path.absolute()  # it may be reopened after a fork and a change of directory
        self._journal = journal
        self._timeout = timeout
        self._errors: ErrorTranslator[sqlite3.Error] = ErrorTranslator(sqlite3.Error, self._translate)
        self._opened_read_only = False
        """Whether a file was not writable when it was opened. SQLite then keeps it read-only until it is closed."""
        self._auto_migrate = False
        self._openings = 0
        self._replacements = 0
        self._must_exist = False
        """Whether the file was deleted or replaced while open, so that reopening must not create it."""
        self._check_files_at = 0.0
        self._durable_sync = "full"
        """The value of `pragma synchronous` for durable writes."""
        self._fork_locks: dict[int, list[threading.Lock]] = {}
        """The locks that each forking thread holds, by thread id."""
        self._reset_locks: dict[int, threading.Lock] = {}
        """The locks of `_reset_if_forked`, by process id. Each child makes its own, as an inherited lock could be held."""
        self._start()
        at_exit(self)
        key = id(self)
        _engines[key] = ref(self, lambda _: _engines.pop(key, None))
        fork.around_fork(self._before_fork, self._after_fork)

    def _translate(self, error: sqlite3.Error) -> StoreError:
        refused = getattr(error, "sqlite_errorname", "") == "SQLITE_READONLY"
        if refused and self._writer is not None and not self._opened_read_only and is_writable(self.path):
            # The file is writable and was opened as such, but SQLite refuses to write. SQLite shares the index of the
            # write-ahead log among all connections of a process, so one read-only connection causes this.
            stuck = StoreUnavailable(
                f"the SQLite file {self.path} stays read-only, because another connection of this process opened it while it "
                "was not writable: close that connection, or restart the process"
            )
            stuck.for_good = True
            self._opened_read_only = True  # the next call reopens the file, in case the other connection is closed by then
            return stuck
        return translate(error, self.path, self._timeout)

    def _before_fork(self) -> None:
        """Take both locks and, in WAL mode, close the file, so that the child does not inherit SQLite's record of file locks.

        This does nothing in a forked child that has not reset its inherited locks yet. It also does nothing in a thread that
        forks during its own write, because that thread would wait for itself.
        """
        if self._pid != os.getpid() or self._writer_thread == threading.get_ident():
            return
        taken = [lock for lock in (self._writing, self._reading) if lock.acquire(timeout=_FORK_TIMEOUT)]
        self._fork_locks[threading.get_ident()] = taken
        has_both_locks = len(taken) == 2
        # Only WAL mode needs the file closed: in other modes, idle connections hold no file locks.
        if has_both_locks and self._writer is not None and self._journal == "wal":
            self._close()
            self._paused = True

    def _after_fork(self) -> None:
        taken = self._fork_locks.pop(threading.get_ident(), [])
        has_both_locks = len(taken) == 2
        try:
            if has_both_locks and self._paused and self._pid == os.getpid():
                self._paused = False
                with suppress(RotaError), self._errors:  # the next operation retries and raises the error
                    self._open()
        finally:
            for lock in taken:
                lock.release()

    def _start(self) -> None:
        self._writing = threading.Lock()
        self._writer_thread: int | None = None
        self._reading = threading.Lock()
        self._writer: sqlite3.Connection | None = None
        self._reader: sqlite3.Connection | None = None
        self._files: OpenFiles | None = None
        self._paused = False
        """Whether the connections were closed for a fork, and are to be reopened after it."""
        self._full_sync = True
        """Whether the writer is set to sync each commit to disk."""
        self._pid = os.getpid()  # set last: it signals other threads that the reset is complete

    def _reset_if_forked(self) -> None:
        """Reset the locks and connections if this process is a forked child.

        A fork made in C does not run `_before_fork`, so the child may have inherited open connections.
        """
        if self._pid == os.getpid():
            return
        with self._reset_locks.setdefault(os.getpid(), threading.Lock()):
            if self._pid == os.getpid():
                return
            inherited = [connection for connection in (self._writer, self._reader) if connection is not None]
            # A lock that is held means that one of the parent's threads was using a connection at the fork.
            if self._writing.locked() or self._reading.locked():
                keep_inherited(inherited)
            elif inherited:
                close_inherited(self.path, inherited)
            self._start()

    def ready(self, auto_migrate: bool) -> list[str]:
        self._reset_if_forked()
        needs_reopening = self._changed() or self._became_writable()
        # The file cannot be reopened inside this thread's own transaction. If the file was deleted or replaced and that
        # transaction is durable, `_with_writer` raises after the commit.
        if self._writer is None or (needs_reopening and self._writer_thread != threading.get_ident()):
            with self._writing, self._reading, self._errors:
                if self._changed():
                    self._close_stale(will_reopen=True)
                elif self._became_writable():
                    self._close_read_only()
                if self._writer is None:
                    self._auto_migrate = auto_migrate
                    return self._open()
        return []

    def _changed(self) -> str | None:
        """Return the path of an open file that was deleted or replaced, if there is one."""
        files = self._files
        return None if files is None else files.changed()

    def _changed_lately(self) -> bool:
        """Return whether an open file was deleted or replaced, checking at most once per `_FILE_CHECK_INTERVAL`.

        Calls in between return false. The check is throttled because it costs more than the rest of a poll for commits.
        """
        if (now := monotonic()) < self._check_files_at:
            return False
        self._check_files_at = now + _FILE_CHECK_INTERVAL
        return self._changed() is not None

    def _became_writable(self) -> bool:
        return self._opened_read_only and is_writable(self.path)

    def _close_read_only(self) -> None:
        """Close this engine's connections, and the idle ones of any other engine that opened the file while it was read-only.

        The caller holds both locks.
        """
        self._close()
        for engine in _live_engines():
            if engine._opened_read_only and engine.path == self.path:
                engine.close_idle()

    def _close_stale(self, will_reopen: bool) -> None:
        """Close the connections to files that were deleted or replaced. The caller holds both locks.

        This first tries to save the commits in the old write-ahead log. It keeps trying for the busy timeout if `will_reopen`
        is true, and otherwise for `_CONFLICT_WAIT`. With `will_reopen`, it also logs a warning about the deleted or replaced
        file.
        """
        files, writer, reader = self._files, self._writer, self._reader
        if files is None or writer is None or reader is None:
            return
        deadline = monotonic() + (self._timeout if will_reopen else _CONFLICT_WAIT)
        with suppress(sqlite3.Error):  # the old files may be beyond saving
            while not files.save_wal(writer) and monotonic() < deadline:
                time.sleep(0.01)
        changed = files.changed()
        self._writer = self._reader = self._files = None
        self._replacements += 1
        self._must_exist = True
        files.close([writer, reader])
        if will_reopen:
            log.warning("the SQLite file %s was deleted or replaced while in use: reopening the database", changed)

    def exists(self) -> bool:
        return self._inspect(has_tables) or False

    def pending(self) -> list[Migration]:
        def read_pending(reader: sqlite3.Connection) -> list[Migration]:
            run = Cursor(reader).run if has_tables(reader) else None
            return sql_migrate.pending(run, "sqlite", {})

        if (pending := self._inspect(read_pending)) is not None:
            return pending
        return sql_migrate.pending(None, "sqlite", {})  # there is no file yet

    def _schema_mismatch(self) -> SchemaMismatch | None:
        """Return the error to raise if the tables are missing or outdated."""
        url = f"sqlite:///{self.path}"

        def check(reader: sqlite3.Connection) -> SchemaMismatch | None:
            if is_current(reader):
                return None
            run = Cursor(reader).run if has_tables(reader) else None
            return sql_migrate.mismatch_error(run, "sqlite", url)

        if not self.path.exists():
            return sql_migrate.mismatch_error(None, "sqlite", url)
        return self._inspect(check)

    def _inspect(self, func: Callable[[sqlite3.Connection], T]) -> T | None:
        """Run `func` on a temporary connection that creates and changes nothing. Return `None` if there is no file."""
        if not self.path.exists():
            return None
        wal_file_ids = self._check_pairing()
        with self._errors, closing(self._connect(wal_file_ids)) as reader:
            return func(reader)

    def read(self, query: str, params: Params) -> list[Row]:
        with self._reading, self._errors:
            return Cursor(self._require_open(self._reader)).run(query, params)

    def read_transaction(self, func: Callable[[Cursor], T]) -> T:
        with self._reading, self._errors:
            reader = self._require_open(self._reader)
            reader.execute("begin")
            return commit(reader, func)

    @property
    def is_writer(self) -> bool:
        """Whether this thread is inside a write."""
        return self._writer_thread == threading.get_ident()

    def write(self, func: Callable[[Cursor], T], durable: bool) -> T:
        return self._with_writer(lambda writer: self._transaction(writer, func), durable)

    def write_one(self, query: str, params: Params) -> int:
        return self._with_writer(
            lambda writer: self._retry_while_locked(lambda: Cursor(writer).change(query, params)), durable=True
        )

    def _with_writer(self, write: Callable[[sqlite3.Connection], T], durable: bool) -> T:
        """Call `write` with sole use of the write connection. A `durable` write is synced to disk when it commits."""
        if self.is_writer:  # it would deadlock, and block all other processes
            raise nested_write_error(self.path)
        lock = self._writing
        was_blocked = False
        if not lock.acquire(blocking=False):
            began = monotonic()
            lock_waits.acquire(lock)
            was_blocked = monotonic() - began >= BRIEF_WAIT
        try:
            if was_blocked:
                check_not_withdrawn()
            with self._errors:
                writer = self._require_open(self._writer)
                self._writer_thread = threading.get_ident()
                if durable is not self._full_sync:
                    writer.execute(f"pragma synchronous = {self._durable_sync if durable else 'normal'}")
                    self._full_sync = durable
                result = write(writer)
                if durable and (changed := self._changed()):
                    raise StoreUnavailable(
                        f"the SQLite file {changed} was deleted or replaced during a write, which may be lost: try again"
                    )
                return result
        finally:
            self._writer_thread = None
            lock.release()

    def _connect(self, wal: Mapping[str, FileId | None]) -> sqlite3.Connection:
        """Open the database and its write-ahead log. `wal` has the file identities that `_check_pairing` returned."""
        with self._errors:
            connection = connect(self.path)
            connection.execute("pragma busy_timeout = 0")
            with suppress(sqlite3.Error):  # the first read opens the log; a lasting error is raised by the next read
                connection.execute("pragma schema_version").fetchall()
            if reason := withdraw_wal(self.path, wal):
                connection.close()
                raise unsafe_error(self.path, reason)
            connection.text_factory = TEXT_FACTORY
            connection.execute(f"pragma busy_timeout = {int(self._timeout * 1000)}")
            connection.execute("pragma fullfsync = on")  # macOS's fsync leaves data in the drive's cache; ignored elsewhere
            return connection

    def close(self) -> None:
        self._reset_if_forked()
        with self._writing, self._reading:
            self._close()

    def close_idle(self) -> None:
        """Close the connections unless they are in use. The last process to close a file checkpoints its WAL."""
        self._reset_if_forked()
        taken = [lock for lock in (self._writing, self._reading) if lock.acquire(blocking=False)]
        has_both_locks = len(taken) == 2
        if has_both_locks:
            self._close()
        for lock in taken:
            lock.release()

    def _close(self) -> None:
        if self._changed():
            self._close_stale(will_reopen=False)
        for connection in (self._writer, self._reader):
            if connection is not None:
                connection.close()
        self._writer = self._reader = self._files = None

    def _require_open(self, connection: sqlite3.Connection | None) -> sqlite3.Connection:
        if connection is None:
            raise StoreUnavailable(f"the SQLite file {self.path} was closed by another thread just now")
        return connection

    def version(self) -> Version:
        """Return a value that changes with every commit of any process. Takes no file lock."""
        if self._must_exist or self._opened_read_only or self._changed_lately():
            self.ready(self._auto_migrate)
        with self._reading, self._errors:
            [commits] = self._require_open(self._reader).execute("pragma data_version").fetchone()
            return Version(self._openings, self._replacements, commits)

    def health(self) -> tuple[dict[StoreWarning, str], dict[str, str | int | float]]:
        wal = Path(f"{self.path}-wal")
        wal_bytes = wal.stat().st_size if wal.exists() else 0
        warnings = {}
        if full := full_disk_warning(self.path):
            warnings[StoreWarning.DISK_FULL] = full
        if not is_writable(self.path):
            warnings[StoreWarning.READ_ONLY] = (
                f"the SQLite file {self.path} has become read-only, so writes fail: check its permissions and its mount"
            )
        if wal_bytes > 4 * _WAL_LIMIT:
            warnings[StoreWarning.WAL_SIZE] = (
                f"the write-ahead log {wal} has {wal_bytes >> 20} MB: some reader keeps a transaction open, find and end it"
            )
        [journal] = self._fetch_one("pragma journal_mode")
        if self._journal == "wal" and journal != "wal":
            warnings[StoreWarning.NO_WAL] = (
                f"the SQLite file {self.path} cannot keep a write-ahead log here and is slower without it"
            )
        return warnings, {
            "store": "sqlite",
            "path": str(self.path),
            "version": sqlite3.sqlite_version,
            "journal": journal,
            "bytes": self.path.stat().st_size,
            "wal_bytes": wal_bytes,
        }

    def _check_pairing(self) -> Mapping[str, FileId | None]:
        """Return the identities of the write-ahead log and its index, once the database is safe to open.

        It is unsafe while SQLite would pair the database with the wrong log, which would corrupt the database. Raises
        `StoreUnavailable` if it is still unsafe after `_CONFLICT_WAIT`.
        """
        deadline = monotonic() + _CONFLICT_WAIT
        while True:
            wal_file_ids = wal_ids(self.path)
            if (reason := conflict(self.path)) is None:
                return wal_file_ids
            if monotonic() > deadline:
                raise unsafe_error(self.path, reason)
            # The conflict may come from another engine of this process that still has the old files open.
            for engine in _live_engines():
                if engine._changed():
                    engine.close_idle()
            time.sleep(0.02)

    def _open(self) -> list[str]:
        """Open both connections, and return the names of the migrations that ran. The caller holds both locks."""
        # Creating the file here would race with a restore that is about to copy a backup to this path.
        if self._must_exist and not self.path.exists():
            raise StoreUnavailable(
                f"the SQLite file {self.path} was deleted while in use: restore it, or create an empty one with `rota migrate`"
            )
        wal_ids_before = self._check_pairing()
        if not self._auto_migrate and (mismatch := self._schema_mismatch()) is not None:
            raise mismatch
        id_before = file_id(self.path)
        self._opened_read_only = not is_writable(self.path)
        writer = self._connect(wal_ids_before)
        database_id = id_before or file_id(self.path)  # a new file has an identity only once the connection has created it
        try:
            ran = self._prepare(writer)
            [journal] = writer.execute("pragma journal_mode").fetchone()
            files = OpenFiles(self.path, database_id, wal_ids_before if journal == "wal" else {})
            wal_ids_after = wal_ids(self.path)
            if changed := files.changed():  # the reader would be paired with other files than the writer
                files.save_wal(writer)
                files.close([writer])
                raise unsafe_error(self.path, f"{changed} was deleted or replaced just now: try again")
            reader = self._connect(wal_ids_after)
        except BaseException:
            writer.close()
            raise
        reader.execute("pragma query_only = 1")
        self._openings += 1
        self._files = files
        self._must_exist = False
        self._reader = reader
        self._writer = writer  # set last: it signals other threads that both are open
        return ran

    def _prepare(self, writer: sqlite3.Connection) -> list[str]:
        """Set the writer's pragmas and migrate the tables. Return the names of the migrations that ran."""
        if self._journal == "kept":
            [found] = writer.execute("pragma journal_mode").fetchone()
            self._journal = found if has_tables(writer) else "wal"
        [journal] = self._retry_while_locked(lambda: writer.execute(f"pragma journal_mode = {self._journal}").fetchone())
        # Without a WAL, a transaction commits by deleting its journal. Only "extra" syncs the directory after that deletion.
        self._durable_sync = "full" if journal == "wal" else "extra"
        writer.execute(f"pragma synchronous = {self._durable_sync}")
        self._full_sync = True
        writer.execute(f"pragma journal_size_limit = {_WAL_LIMIT}")
        ran: list[str] = []
        if not is_current(writer):
            ran = self._transaction(writer, migrate)
        # Skip the check constraints for speed. For `check (state in …)`, SQLite builds a temporary table for each row, which
        # takes a quarter of an insert's time. The constraints still apply to all other connections, and to `memory://`, which
        # runs the same queries.
        writer.execute("pragma ignore_check_constraints = on")
        if self._journal == "wal":
            # Turn off SQLite's busy handler. In WAL mode the writer waits only for the write lock, and `_retry_while_locked`
            # waits for that lock more fairly.
            writer.execute("pragma busy_timeout = 0")
        return ran

    def _transaction(self, connection: sqlite3.Connection, func: Callable[[Cursor], T]) -> T:
        self._retry_while_locked(lambda: connection.execute("begin immediate"))
        return commit(connection, func)

    def _retry_while_locked(self, attempt: Callable[[], T]) -> T:
        """Call `attempt` until no other process holds the lock, and return its result.

        SQLite's own busy handler backs off to 100 ms, so new writers would overtake waiting ones. In this loop all writers
        retry at the same rate.
        """
        began = monotonic()
        deadline = began + self._timeout
        while True:
            try:
                return attempt()
            except sqlite3.OperationalError as error:
                if not error.sqlite_errorname.startswith(("SQLITE_BUSY", "SQLITE_LOCKED")) or monotonic() > deadline:
                    raise
            lock_waits.run_callback()  # lets a waiting dispatcher time out overdue jobs, one of which may hold the lock
            time.sleep(random.uniform(0.0005, 0.003))  # noqa: S311  # jitter, not security
            if monotonic() - began >= BRIEF_WAIT:
                check_not_withdrawn()

    def _fetch_one(self, statement: str) -> Row:
        with self._reading, self._errors:
            row: Row = self._require_open(self._reader).execute(statement).fetchone()
            return row


def _live_engines() -> Iterator[FileEngine]:
    """Yield this process's engines that have not been garbage collected."""
    for reference in _engines.copy().values():
        if (engine := reference()) is not None:
            yield engine
