"""Runs the statements of `SqlKeyValues` on Postgres."""

from __future__ import annotations

from typing import Any

from rota.stores.postgres.pool import Pool
from rota.stores.postgres.queries import Queries
from rota.stores.sql.key_values import SqlKeyValues, schema

_CREATE_LOCK = 0x726F746163656C
"""The advisory lock under which the table is created."""


def open_key_values(pool: Pool, queries: Queries) -> SqlKeyValues:
    table = queries.table("rota_celery")

    def run(statement: str, *params: object) -> list[Any]:
        # psycopg reads % as a placeholder only in a statement that has parameters.
        escaped_table = table.replace("%", "%%") if params else table
        statement = statement.replace("?", "%s").replace("rota_celery", escaped_table)
        with pool.session(queries, "generic") as session:
            cursor = session.driver().execute(statement.encode(), params or None, prepare=False)
            return list(cursor.fetchall()) if cursor.description else []

    [(is_missing,)] = run("select to_regclass(?) is null", table)
    if is_missing:
        run("; ".join([f"select pg_advisory_xact_lock({_CREATE_LOCK})", *schema("bytea")]))
    return SqlKeyValues(run)
