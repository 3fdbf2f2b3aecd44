"""Closes Rota's tables to a database's web API.

Supabase grants every new table and function in `public` to the roles `anon` and `authenticated`, as which its API runs the
requests of visitors. Rota revokes those rights in the transaction that creates a table, and never again: a later grant is
somebody's decision.
"""

from __future__ import annotations

from collections.abc import Iterable

from rota.stores.postgres.queries import QueryCatalog
from rota.stores.sql import migrate

CLOSED_SINCE = 44
"""The migration that closes all tables that exist by then."""

# The schema's name reaches the block through a setting, because it may contain the block's own quotes.
_REVOKE = """\
select set_config('rota.migrations_table', pg_typeof(null::{migrations})::text, false);

do $web_api$ declare
    schema constant oid := (select relnamespace from pg_class where oid = current_setting('rota.migrations_table')::regclass);
    names constant name[] := '{{{names}}}';
    exposed record;
    begin
    for exposed in
        select distinct object, owner, grantee::regrole from (
            select 'table ' || oid::regclass, relowner, relacl from pg_class
            where relnamespace = schema and relname = any(names)
            union all
            select 'function ' || oid::regprocedure, proowner, proacl from pg_proc
            where pronamespace = schema and proname = any(names)
        ) as objects (object, owner, acl), aclexplode(acl)
        where grantee in (to_regrole('anon'), to_regrole('authenticated')) and grantee <> owner
    loop
        -- Anybody else's `revoke` would only warn.
        if not pg_has_role(exposed.owner, 'usage') then
            raise insufficient_privilege using message = 'the owner of ' || exposed.object || ' must revoke all rights of '
                || exposed.grantee || ' on it';
        end if;
        execute 'revoke all on ' || exposed.object || ' from ' || exposed.grantee || ' cascade';
    end loop;
end $web_api$;"""


def to_close(before: int, after: int) -> set[str]:
    """Return the tables and functions that a migration from one schema version to another must close."""
    functions = set(migrate.functions("postgres"))
    if before < CLOSED_SINCE:
        return {*migrate.all_tables(), "rota_celery", *functions}
    return (set(migrate.tables("postgres", after)) - set(migrate.tables("postgres", before))) | functions


def revoke_sql(queries: QueryCatalog, names: Iterable[str]) -> str:
    """Return SQL that revokes the web API's rights on those of these tables and functions that exist."""
    return _REVOKE.format(migrations=queries.table("rota_migrations"), names=",".join(sorted(names)))
