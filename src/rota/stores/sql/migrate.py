"""Runs the numbered migration scripts once each, in order, and reports which locks they will take.

A script is the SQL file of one migration. Its first line states whether processes of older releases can keep running after the
migration. If they can, the migration is called compatible.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Callable, Container, Iterable, Mapping
from functools import cache, partial
from typing import NamedTuple

from rota.errors import SchemaMismatch
from rota.model import Migration
from rota.stores.sql import queries
from rota.stores.sql.database import RunQuery

log = logging.getLogger("rota")

TABLE = """\
create table if not exists rota_migrations (version integer primary key, name text not null, applied_at bigint not null);"""
"""Records which migrations have run. It is the only table that no migration creates."""

LAST_RELEASE = 43
"""The schema version of the last release, whose workers must run beside those of this one. A migration shuts out older ones."""
_TOO_OLD = "it is too old for this store: install a newer Rota there"

_COMPATIBILITY = re.compile(r"-- Older processes (?P<effect>go on|end)(?:: (?P<remark>[^\n]+))?\.\n")

_CREATE_TABLE = re.compile(r"create (?:unlogged )?table (\w+)")
_DROP_TABLE = re.compile(r"drop table (\w+)")
_CREATE_INDEX = re.compile(r"create (?:unique )?index \w+\s+on (\w+)")
_CONCURRENT_INDEX = re.compile(r"^create index concurrently (\w+)\s+on (\w+)[^;]*;", re.MULTILINE)
_CREATE_TRIGGER = re.compile(r"create trigger \w+ (?:before|after) [\w, ]+? on (\w+)")
_DROP_TRIGGER = re.compile(r"drop trigger (\w+)")
_DROP_TRIGGER_ON = re.compile(r"drop trigger \w+ on (\w+)")
"""The form on Postgres, which names the table."""
_FUNCTION = re.compile(
    r"(?:create|create or replace|alter|drop) function |revoke execute on function |select set_config\(|do \$\w+\$"
)
"""Matches a statement that creates, changes or drops a function, a call of `set_config`, or a `do` block."""
_CATALOG_ONLY = re.compile(
    r"alter table \w+\s+(?:add column (?!.*\bcheck\b)|alter column \w+ (?:set default|drop identity)|set \(|rename to "
    r"|replica identity |add constraint .* not valid$)|drop table "
)
"""The changes to a table that read none of its rows."""
_SOURCE = re.compile(r"\b(?:from|join) (rota_\w+)")
_SET_OPTIONS = re.compile(r"alter table (\w+) set \(")
_MODIFY_TABLE = re.compile(r"(?:alter table|drop table|update|delete from|insert into) (\w+)")
_DEFINE_TABLE = re.compile(r"(?:create (?:unlogged )?|alter |drop )table (\w+)")
_CREATE_FUNCTION = re.compile(r"create function (\w+)")
_RENAMED = {"rota_slots_closed": "rota_slots"}
"""The final name of each table that a script creates under another name and then renames."""


class ConcurrentIndex(NamedTuple):
    """An index that Postgres builds after its migration has committed, without blocking writes."""

    version: int
    name: str
    table: str
    statement: str

    @property
    def step(self) -> str:
        """The name under which building this index is listed among the migrations."""
        return f"{self.version:04}_index_{self.name}"

    @property
    def blocking(self) -> str:
        """The statement without `concurrently`, for a table that was created in the same transaction."""
        return self.statement.replace(" concurrently", "", 1)


def concurrent_indexes(dialect: str) -> list[ConcurrentIndex]:
    """Return the scripts' `create index concurrently` statements, which are run apart from the rest of their scripts."""
    return [
        ConcurrentIndex(version, found[1], found[2], found[0])
        for version, _, text in queries.migrations(dialect)
        for found in _CONCURRENT_INDEX.finditer(text)
    ]


def _transactional(text: str) -> str:
    """Return a script without its `create index concurrently` statements, which cannot run in a transaction."""
    return _CONCURRENT_INDEX.sub("", text)


def newest(dialect: str) -> int:
    """Return the schema version that this release uses."""
    return queries.migrations(dialect)[-1][0]


def tables(dialect: str, version: int) -> list[str]:
    """Return the tables that exist after the migrations up to this version."""
    names = []
    for statement in _statements(dialect, version):
        if created := _CREATE_TABLE.match(statement):
            names.append(_RENAMED.get(created[1], created[1]))
        elif dropped := _DROP_TABLE.match(statement):
            names.remove(dropped[1])
    return names


@cache
def all_tables() -> frozenset[str]:
    """Return the names of Rota's tables in any database, including `rota_seal`, which stores SQLite's transfer lock.

    A table that a migration drops is included, because a store has it until that migration runs.
    """
    statements = (each for dialect in ("sqlite", "postgres") for each in _statements(dialect, newest(dialect)))
    created = (match[1] for statement in statements if (match := _CREATE_TABLE.match(statement)))
    return frozenset(["rota_migrations", "rota_seal", *created])


def functions(dialect: str) -> list[str]:
    """Return the functions that the migrations create. They outlast dropped tables."""
    return [match[1] for statement in _statements(dialect, newest(dialect)) if (match := _CREATE_FUNCTION.match(statement))]


def dropped_tables(run: RunQuery, dialect: str) -> list[str]:
    """Return the tables that are missing although their migration has run.

    The list is empty if a newer Rota has migrated the store, because that release may have dropped a table on purpose.
    """
    version = _stored_version(run)
    existing = _existing_tables(run)
    if version > newest(dialect):
        return []
    return [name for name in tables(dialect, version) if name not in existing]


def restore_tables(run: RunQuery, execute_sql: Callable[[str], None], dialect: str) -> list[str]:
    """Create the dropped tables again, empty, and return a step name for each table. The caller holds the migration lock."""
    dropped = dropped_tables(run, dialect)
    if not dropped:
        return []
    # Collect the statements of all migrations that have run. Leave out the triggers that a later statement has dropped.
    statements: list[str] = []
    for statement in _statements(dialect, _stored_version(run)):
        if trigger := _DROP_TRIGGER.match(statement):
            statements = [each for each in statements if not each.startswith(f"create trigger {trigger[1]} ")]
        statements.append(statement)
    # Renamed tables come last: SQLite renames a table only once no trigger refers to a missing table.
    for name in sorted(dropped, key=lambda name: name in _RENAMED.values()):
        for statement in statements:
            match = _DEFINE_TABLE.match(statement) or _CREATE_INDEX.match(statement) or _CREATE_TRIGGER.match(statement)
            if match and _RENAMED.get(match[1], match[1]) == name:
                execute_sql(f"{statement};")
    log.warning("these tables had been dropped and are created again, empty: %s", ", ".join(dropped))
    return [f"restore_{name}" for name in dropped]


def _stored_version(run: RunQuery) -> int:
    """Return the number of the latest migration that has run, or 0."""
    return run("version", {})[0][0] or 0


def _existing_tables(run: RunQuery) -> set[str]:
    return {name for (name,) in run("existing_tables", {})}


def _statements(dialect: str, version: int) -> list[str]:
    scripts = (text for number, _, text in queries.migrations(dialect) if number <= version)
    return [statement for text in scripts for statement in queries.statements(text)]


def compatibility(name: str, text: str) -> tuple[bool, str]:
    """Parse a script's first line. Return whether older processes can keep running after it, and the line's remark."""
    header = _COMPATIBILITY.match(text)
    assert header is not None, f"the first line of {name} does not state whether older processes can keep running"
    # `LAST_RELEASE` is the oldest release whose processes may share a store with this release. To shut out older processes, the
    # migration with that release's schema version counts as incompatible, whatever its first line says.
    if name.startswith(f"{LAST_RELEASE:04}_"):
        return False, "only those of the last release can run beside this one"
    return header["effect"] == "go on", header["remark"] or ""


def required_version(dialect: str) -> int:
    """Return the lowest schema version that a process must support, which is the newest incompatible migration's number."""
    return max(number for number, name, text in queries.migrations(dialect) if not compatibility(name, text)[0])


def is_compatible(run: RunQuery, dialect: str) -> bool:
    """Return whether the store's schema is up to date, so that this process can use it without migrating.

    The function's name refers to the store and this process, and not to compatible migrations.

    Raises `SchemaMismatch` if a newer Rota has run a migration that this release does not support.
    """
    stored_version = _stored_version(run)
    if stored_version > newest(dialect):
        check(run("needs", {})[0][0], dialect)
    return stored_version >= newest(dialect)


def check(needed: int, dialect: str) -> None:
    """Raise `SchemaMismatch` if the store requires a newer schema version than this release supports."""
    known = newest(dialect)
    if needed > known:
        raise SchemaMismatch(
            f"the store's tables were migrated by a newer Rota: they require schema version {needed}, and this process "
            f"supports {known} at most; install a newer Rota here"
        )


def mismatch_error(run: RunQuery | None, dialect: str, where: str) -> SchemaMismatch:
    """Return the error for outdated or missing tables that this process may not migrate.

    `run` is `None` if there are no tables.
    """
    stored_version = 0 if run is None else _stored_version(run)
    problem = f"have version {stored_version}, and this Rota uses {newest(dialect)}" if stored_version else "do not exist"
    return SchemaMismatch(f"in {where} the store's tables {problem}: run `rota migrate` as a user who may change them")


def script(dialect: str) -> list[tuple[str, str]]:
    """Return the name and SQL of each step that creates the schema from scratch, with its `rota_migrations` record."""
    steps = [("0000_migrations", TABLE)]
    for version, name, text in queries.migrations(dialect):
        record = f"insert into rota_migrations (version, name, applied_at) values ({version}, '{name}', 0);"  # noqa: S608  # no user input
        steps.append((name, f"{_transactional(text).strip()}\n\n{record}"))
    # The last migration also records the lowest schema version that a process must support.
    last, text = steps.pop()
    record = queries.load(dialect)["record_needs"].replace(":needs", str(required_version(dialect)))
    steps.append((last, f"{text}\n\n{record};"))
    steps += [(index.step, index.blocking) for index in concurrent_indexes(dialect)]
    return steps


def pending(run: RunQuery | None, dialect: str, sizes: Mapping[str, int]) -> list[Migration]:
    """Return the migrations that `migrate` would run, preceded by a step for each dropped table that has to be restored.

    `sizes` maps each table to its row count. `run` is `None` if the store has no tables.
    """
    stored_version = 0
    dropped = []
    describe: Callable[[str], list[str]] = partial(locks, sizes=sizes)
    if run is not None:
        is_compatible(run, dialect)  # raises if the tables are too new
        stored_version = _stored_version(run)
        dropped = dropped_tables(run, dialect)
        if dialect == "sqlite":
            describe = partial(_sqlite_locks, existing=_existing_tables(run))
    # Older processes can keep running after a table is restored.
    steps = [Migration(f"restore_{name}", older=True, remark="the table was dropped", locks=[]) for name in dropped]
    for version, name, text in queries.migrations(dialect):
        if version > stored_version:
            compatible, remark = compatibility(name, text)
            steps.append(Migration(name, compatible, remark, describe(_transactional(text))))
    return steps


def migrate(run: RunQuery, execute_sql: Callable[[str], None], dialect: str) -> list[str]:
    """Run the pending scripts and return their names. The caller's transaction must hold the migration lock."""
    if is_compatible(run, dialect):
        return []
    stored_version = _stored_version(run)
    if not stored_version:
        _refuse_unrecorded_tables(run, dialect)
    ran = []
    for version, name, text in queries.migrations(dialect):
        if version <= stored_version:
            continue
        execute_sql(_transactional(text))
        run("record_migration", {"number": version, "name": name, "now": None})
        ran.append(name)
    if not stored_version:
        # The tables were created in this transaction, so building their indexes here blocks nobody.
        for index in concurrent_indexes(dialect):
            execute_sql(index.blocking)
    run("record_needs", {"needs": required_version(dialect)})
    shut_out(run, LAST_RELEASE)
    return ran


def _refuse_unrecorded_tables(run: RunQuery, dialect: str) -> None:
    """Raise `SchemaMismatch` if some of Rota's tables exist, although no migration is recorded."""
    left = sorted(_existing_tables(run).intersection(tables(dialect, newest(dialect))))
    if left:
        raise SchemaMismatch(
            f"the table rota_migrations is missing or empty, but these tables exist: {', '.join(left)}. Restore it from a "
            "backup, or drop them, with the jobs in them, and run `rota migrate`"
        )


def locks(text: str, sizes: Mapping[str, int]) -> list[str]:
    """Describe what a script blocks and reads on Postgres, in one line for each affected table in `sizes`.

    A further line reports each statement whose locks are unknown: it has no recognized table, and is not known to be harmless.
    """
    statements = queries.statements(text)
    scanned = _scanned_tables(statements)
    lines = []
    locked = [table for table in map(table_of, statements) if table]
    for table in dict.fromkeys([*locked, *scanned]):
        if table not in sizes:
            continue
        blocking = [each for each in statements if table_of(each) == table and not _SET_OPTIONS.match(each)]
        if any(each.startswith(("alter", "drop")) for each in blocking):
            lock = "reads and writes are blocked until the migrations commit"
        elif blocking:
            lock = "writes are blocked until the migrations commit"
        else:
            lock = "reads and writes continue"
        rows = f"all its rows (about {sizes[table]}) are {scanned[table]}" if table in scanned else "no rows are read"
        lines.append(f"{table}: {lock}; {rows}")
    harmless = (_CREATE_TABLE, _FUNCTION, _DROP_TRIGGER)
    unknown = [each for each in statements if not table_of(each) and not any(pattern.match(each) for pattern in harmless)]
    return lines + [f"unknown locks for {each.splitlines()[0]!r}" for each in unknown]


def _sqlite_locks(text: str, existing: Container[str]) -> list[str]:
    """Describe what a script blocks and reads on SQLite, which has one lock and no estimate of a table's size."""
    scanned = _scanned_tables(queries.statements(text))
    return [
        "the whole database: writes are blocked until the migrations commit",
        *(f"{table}: all its rows are {verb}" for table, verb in scanned.items() if table in existing),
    ]


def _scanned_tables(statements: Iterable[str]) -> dict[str, str]:
    """Map each table that these statements scan to what happens to its rows, such as "read"."""
    scanned: dict[str, str] = {}
    for statement in statements:
        if found := _CREATE_INDEX.match(statement):
            scanned.setdefault(found[1], "read")
        elif (found := _MODIFY_TABLE.match(statement)) and not _CATALOG_ONLY.match(statement):
            if not statement.startswith("insert"):
                scanned[found[1]] = "read, and may be changed"
            for table in _SOURCE.findall(statement):
                scanned.setdefault(table, "read")
    return scanned


def locked_tables(dialect: str, after: int) -> dict[str, bool]:
    """Return the existing tables whose writes are blocked by the scripts after the version `after`.

    The value for each table is whether its reads are blocked too.
    """
    new: set[str] = set()
    locked: dict[str, bool] = {}
    for version, _, text in queries.migrations(dialect):
        if version <= after:
            continue
        for statement in queries.statements(text):
            if found := _CREATE_TABLE.match(statement):
                new.add(found[1])
            elif (table := table_of(statement)) and table not in new and not _SET_OPTIONS.match(statement):
                locked[table] = locked.get(table, False) or statement.startswith(("alter", "drop"))
    return locked


def table_of(statement: str) -> str | None:
    """Return the table that a statement locks, or `None` if this is not a kind of statement that is known to lock one."""
    for pattern in (_CREATE_INDEX, _CREATE_TRIGGER, _DROP_TRIGGER_ON, _MODIFY_TABLE):
        if found := pattern.match(statement):
            return found[1]
    return None


def shut_out(run: RunQuery, version: int) -> None:
    """Stop the live workers that do not support this schema version from claiming, without waiting for their next heartbeat."""
    # `suspend_outdated` renames the workers, and waits for their claims in progress. Only a second statement can see the jobs
    # of those claims, and so which workers have jobs.
    if run("suspend_outdated", {"needs": version, "trouble": _TOO_OLD, "now": None}):
        run("expire_outdated", {})
