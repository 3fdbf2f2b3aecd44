"""The tables of links and of sequence locks are created for roles that were granted only the tables of an earlier schema."""

from __future__ import annotations

from contextlib import closing

import psycopg
import pytest

from rota.stores import open_store
from support.postgres_servers import PostgresServer


@pytest.mark.slow
@pytest.mark.parametrize(
    ("migration", "table"), [("0016_workflows", "rota_links"), ("0041_sequences_and_limits", "rota_sequence_locks")]
)
def test_roles_get_the_privileges_that_they_have_on_the_jobs(
    postgres_server: PostgresServer, migration: str, table: str
) -> None:
    with postgres_server.database() as url, psycopg.connect(url, autocommit=True) as admin, closing(open_store(url)) as store:
        admin.execute('create role "Earlier Worker"')
        try:
            for name, text in store.schema():
                if name == migration:
                    admin.execute('grant select, update on all tables in schema public to "Earlier Worker"')
                admin.execute(text.encode())
            query = "select has_table_privilege('Earlier Worker', %s, p) from unnest(%s::text[]) as p"
            assert admin.execute(query, [table, ["select", "update", "delete"]]).fetchall() == [(True,), (True,), (False,)]
        finally:
            admin.execute('drop owned by "Earlier Worker"; drop role "Earlier Worker"')
