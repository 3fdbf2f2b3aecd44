"""Each `schema.sql` creates what the migrations create. Both catalogs come from one server, so its version does not matter."""

from __future__ import annotations

import re
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING

import psycopg

import rota.stores
from rota.stores import open_store

if TYPE_CHECKING:
    from support.postgres_servers import PostgresServer

STORES = Path(rota.stores.__file__).parent
POSTGRES_CATALOG = """
with relations as (select * from pg_class where relnamespace = current_schema()::regnamespace)
select concat_ws(' ', 'relation', relname, relkind, relpersistence, relreplident, relacl,
                 array(select unnest(reloptions) order by 1))
from relations
union all
select concat_ws(' ', 'column', relname, rank() over (partition by attrelid order by attnum), attname,
                 format_type(atttypid, atttypmod), attcollation::regcollation, attnotnull, attidentity, attgenerated,
                 pg_get_expr(adbin, adrelid))
from relations as r
join pg_attribute on attrelid = r.oid and attnum > 0 and not attisdropped
left join pg_attrdef on adrelid = attrelid and adnum = attnum
where relkind = 'r'
union all
select concat_ws(' ', 'constraint', relname, conname, pg_get_constraintdef(c.oid))
from relations as r join pg_constraint as c on conrelid = r.oid
union all
select pg_get_indexdef(oid) from relations where relkind = 'i'
union all
select pg_get_triggerdef(t.oid) from relations as r join pg_trigger as t on tgrelid = r.oid where not tgisinternal
union all
select concat_ws(' ', pg_get_functiondef(oid), proacl) from pg_proc where pronamespace = current_schema()::regnamespace
"""


def postgres_catalog(url: str) -> set[str]:
    """Describe each object. A function's body has no comments here, because Rota removes them from a migration."""
    with psycopg.connect(url) as connection:
        return {re.sub(r"\n\s*(--.*\n\s*)*", "\n", text) for (text,) in connection.execute(POSTGRES_CATALOG)}


def sqlite_catalog(connection: sqlite3.Connection) -> dict[str, list[str]]:
    """Return the tokens of each object's definition. The pragmas would omit checks, conditions and the bodies of triggers."""
    catalog = {}
    for name, sql in connection.execute("select name, coalesce(sql, '') from sqlite_master"):
        tokens = re.findall(r"--.*|'[^']*'|\w+|[^\s\"]", sql)  # a renamed table's name is quoted
        catalog[name] = [token for token in tokens if not token.startswith("--")]
    return catalog


def test_the_schema_file_creates_what_the_migrations_do_on_sqlite(tmp_path: Path) -> None:
    with closing(open_store(f"sqlite:///{tmp_path / 'jobs.db'}")) as store:
        store.open()
    with closing(sqlite3.connect(tmp_path / "jobs.db")) as migrated, closing(sqlite3.connect(":memory:")) as created:
        created.executescript((STORES / "sqlite/schema.sql").read_text("utf-8"))
        assert sqlite_catalog(created) == sqlite_catalog(migrated) != {}


def test_the_schema_file_creates_what_the_migrations_do_on_postgres(postgres_server: PostgresServer) -> None:
    with postgres_server.database(tables=True) as migrated, postgres_server.database() as created:
        with psycopg.connect(created) as connection:
            connection.execute((STORES / "postgres/schema.sql").read_bytes())
        assert postgres_catalog(created) == postgres_catalog(migrated) != set()
