"""Operations lock jobs in the order of their ids, so that they cannot deadlock."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import psycopg
import pytest

from rota.model import Completion, Succeeded
from rota.stores import open_store
from rota.testing.contract.helpers import OUTCOMES, join, running
from support.postgres_servers import PostgresServer
from support.workers import eventually


@pytest.mark.parametrize("outcome", ["succeeded", "failed", "again"])
def test_a_finish_that_waits_for_a_job_has_locked_no_later_one(postgres_server: PostgresServer, outcome: str) -> None:
    with postgres_server.database(tables=True) as url, closing(open_store(url)) as store, ThreadPoolExecutor(1) as pool:
        worker = join(store)
        earlier, later = running(store, worker), running(store, worker)
        completions = [Completion(later.id, later.claim, Succeeded()), Completion(earlier.id, earlier.claim, OUTCOMES[outcome])]
        with psycopg.connect(url) as other:
            other.execute("select from rota_jobs where id = %s for update", [earlier.id])
            finished = pool.submit(store.finish, worker, completions)
            eventually(lambda: other.execute("select 1 from pg_locks where not granted").fetchall())
            other.execute("select from rota_jobs where id = %s for update nowait", [later.id])
        assert finished.result().counted == {earlier.id, later.id}
