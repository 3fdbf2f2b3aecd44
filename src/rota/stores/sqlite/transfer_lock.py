"""The transfer lock on SQLite: triggers reject every write, from any client."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import TypeVar

from rota.model import TransferLock
from rota.stores.shared import transfer_lock
from rota.stores.shared.transfer_lock import TABLES, check_acquirable, check_held, error_text, sql_literal, to_json
from rota.stores.sql.database import RunQuery
from rota.stores.sqlite.queries import Cursor

T = TypeVar("T")


def current(run: RunQuery) -> TransferLock | None:
    """Return the transfer lock, if any. Call it in a transaction, or its table may be dropped between the two reads."""
    if not run("has_transfer_lock", {}):
        return None
    [[text]] = run("transfer_lock", {})
    return transfer_lock.from_json(text)


def acquire(cursor: Cursor, lock: TransferLock) -> None:
    """Acquire the transfer lock, inside a transaction; see `check_acquirable`."""
    check_acquirable(current(cursor.run), lock)
    _drop_triggers(cursor)
    # `seal` is the lock as JSON. The triggers allow writes while `lifted` is true; see `under_transfer_lock`.
    cursor.script("create table rota_seal (seal text not null, lifted integer not null)")
    cursor.run("insert_transfer_lock", {"lock": to_json(lock)})
    for name, table, change in _triggers():
        # SQLite accepts no parameter as the message of `raise`, and before 3.47 only a literal.
        cursor.script(
            f"create trigger {name} before {change} on {table} "  # noqa: S608  # fixed names, and the message is quoted
            f"when not (select lifted from rota_seal) begin select raise(abort, {sql_literal(error_text(lock))}); end"
        )


def release(cursor: Cursor, lock: TransferLock) -> bool:
    if current(cursor.run) != lock:
        return False
    _drop_triggers(cursor)
    return True


def under_transfer_lock(cursor: Cursor, id: str, func: Callable[[RunQuery], T]) -> T:
    """Run `func` with the transfer lock bypassed for the current transaction only."""
    check_held(current(cursor.run), id)
    cursor.run("bypass_transfer_lock", {"lifted": True})
    result = func(cursor.run)
    cursor.run("bypass_transfer_lock", {"lifted": False})
    return result


def _drop_triggers(cursor: Cursor) -> None:
    """Drop the triggers, and the table that stores the lock."""
    for name, _, _ in _triggers():
        cursor.script(f"drop trigger if exists {name}")
    cursor.script("drop table if exists rota_seal")


def _triggers() -> Iterator[tuple[str, str, str]]:
    for table in TABLES:
        for change in ("insert", "update", "delete"):
            yield f"{table}_sealed_{change}", table, change
