"""The health of a Postgres store: its size, and the settings and grants that put jobs at risk."""

from __future__ import annotations

from collections.abc import Sequence

from rota.model import StoreHealth, StoreWarning
from rota.stores.base.dialect import Row
from rota.stores.postgres.errors import NOTIFY_QUEUE_REMEDY
from rota.stores.postgres.optional import OptionalReads
from rota.stores.postgres.queries import QueryCatalog
from rota.stores.sql.database import RunQuery

_CONNECTION_SHARE = 0.9
"""The share of the server's connections in use at which a warning is given."""

_LONG_TRANSACTION = "5 minutes"
"""How long any transaction may stay open before a warning is given."""

_NOTIFY_QUEUE_PERCENT = 50
"""How full the NOTIFY queue may be, in percent, before a warning is given. The queue is normally empty."""

_ENCODINGS = frozenset({"UTF8", "SQL_ASCII"})
"""The database encodings that store any text. SQL_ASCII stores the bytes without converting them."""


def check(read: RunQuery, optional: OptionalReads, queries: QueryCatalog) -> StoreHealth:
    """Return the server's clock, facts and warnings, except those whose source is revoked. `read` opens the store if needed."""
    [row] = read("health", {"now": None})
    now, server_version, database, synchronous_commit, fsync, autovacuum, read_only, last_migration, isolation, encoding = row
    facts: dict[str, str | int | float] = {
        "store": "postgres",
        "version": server_version,
        "database": database,
        "schema": queries.schema,
    }
    warnings = _durability(synchronous_commit, fsync)
    if autovacuum == "off":
        warnings[StoreWarning.AUTOVACUUM] = "autovacuum is off: the tables will grow and claims become slow; switch it on"
    if read_only and optional("is_standby", {}):
        warnings[StoreWarning.REPLICA] = (
            "this server is a read-only standby: point the URL at the primary, or list all hosts in it"
        )
    elif read_only and optional("read_only_default", {}):
        warnings[StoreWarning.READ_ONLY] = (
            "default_transaction_read_only is on for this server or database, so jobs can be neither enqueued nor run: "
            "switch it off, or point the URL at the server that accepts writes"
        )
    for connections, connection_limit in optional("connections", {}) or ():
        if connections >= connection_limit * _CONNECTION_SHARE:
            warnings[StoreWarning.CONNECTIONS] = (
                f"{connections} of the server's {connection_limit} connections are in use, and further clients will be "
                "rejected: raise max_connections, run fewer processes, or use a pooler"
            )
    if isolation != "read committed":
        warnings[StoreWarning.ISOLATION] = (
            f"transactions are {isolation} here, so Postgres aborts those that conflict, and behind a pooler Rota cannot "
            "choose the level: set default_transaction_isolation to 'read committed' for this user or database"
        )
    for pid, user, program, seconds in optional("oldest_transaction", {"timeout": _LONG_TRANSACTION}) or ():
        warnings[StoreWarning.LONG_TRANSACTION] = (
            f"a transaction of {user} ({program or 'unnamed'}, process {pid}) is open for {seconds // 60} minutes: "
            "vacuum cannot clear finished jobs meanwhile, so the tables grow and Rota becomes slower"
        )
    names = {"jobs_table": queries.table("rota_jobs"), "finished_table": queries.table("rota_history")}
    for live_bytes, history_bytes, percent in optional("space_used", names) or ():
        # `history_bytes` is the size of `rota_history`. The name is part of a published release, so it must not change.
        facts |= {"live_bytes": live_bytes, "history_bytes": history_bytes}
        if percent >= _NOTIFY_QUEUE_PERCENT:
            warnings[StoreWarning.NOTIFY_QUEUE] = (
                f"the server's NOTIFY queue is {percent}% full, and once it is full, waking workers fails: "
                f"{NOTIFY_QUEUE_REMEDY}"
            )
    warnings |= _encoding(database, encoding)
    warnings |= _grants(optional("exposing_grants", {"schema": queries.schema}) or (), queries)
    facts["tables"] = last_migration
    return StoreHealth.named(now, warnings, facts)


def _durability(commit: str, fsync: str) -> dict[StoreWarning, str]:
    """Return a separate warning for each setting, so that a user who ignores `fsync=off` still sees the other warning."""
    warnings = {}
    if commit == "off":
        warnings[StoreWarning.SYNCHRONOUS_COMMIT] = (
            "synchronous_commit is off: a crash of the server loses jobs that were accepted; switch it on"
        )
    if fsync == "off":
        warnings[StoreWarning.FSYNC] = (
            "fsync is off: a crash of the server loses jobs that were accepted; switch it on, unless your provider makes "
            "commits durable in another way"
        )
    return warnings


def _encoding(database: str, encoding: str) -> dict[StoreWarning, str]:
    if encoding in _ENCODINGS:
        return {}
    text = (
        f"the database {database!r} has the encoding {encoding}, so arguments with other characters are rejected, and such "
        "results and error texts are lost: use a database created with ENCODING 'UTF8' (`rota move` copies the jobs)"
    )
    return {StoreWarning.ENCODING: text}


def _grants(rows: Sequence[Row], queries: QueryCatalog) -> dict[StoreWarning, str]:
    # The application may have tables that start with rota_ too. `qualify` changes only the names of Rota's own.
    granted = [(role, table) for role, table in rows if queries.qualify(table) != table]
    if not granted:
        return {}
    public = {table for role, table in granted if role == "public"}
    # Every role has the rights of PUBLIC, so name a role only for tables on which PUBLIC has no rights.
    roles = sorted({"PUBLIC" if table in public else role for role, table in granted})
    tables = ", ".join(sorted({table for _, table in granted}))
    text = (
        f"Rota's tables in the schema {queries.schema!r} grant rights to {' and '.join(roles)} ({tables}), so other users "
        "of the database, or anybody through a web API such as Supabase's, may read or add jobs: revoke the rights, or keep "
        "the jobs in a schema that is not exposed, for example with ?schema=rota in the URL (`rota move` copies the jobs)"
    )
    return {StoreWarning.PUBLIC_ACCESS: text}
