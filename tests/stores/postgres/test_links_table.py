"""The table of links is created for roles that were granted only the tables of an earlier schema."""

from __future__ import annotations

from contextlib import closing

import psycopg
import pytest

from rota.stores import open_store
from support.postgres_servers import PostgresServer


@pytest.mark.slow
def test_roles_get_the_privileges_that_they_have_on_the_jobs(postgres_server: PostgresServer) -> None:
    with postgres_server.database() as url, psycopg.connect(url, autocommit=True) as admin, closing(open_store(url)) as store:
        admin.execute('create role "Earlier Worker"')
        try:
            for name, text in store.schema():
                if name == "0016_workflows":
                    admin.execute('grant select, update on all tables in schema public to "Earlier Worker"')
                admin.execute(text.encode())
            query = "select has_table_privilege('Earlier Worker', 'rota_links', p) from unnest(%s::text[]) as p"
            assert admin.execute(query, [["select", "update", "delete"]]).fetchall() == [(True,), (True,), (False,)]
        finally:
            admin.execute('drop owned by "Earlier Worker"; drop role "Earlier Worker"')
