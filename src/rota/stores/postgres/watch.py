"""A connection on which Postgres reports that jobs have finished."""

from __future__ import annotations

import secrets
from collections.abc import Collection

from rota._utils.wakeup import Wakeup
from rota.errors import NotSupported
from rota.stores.postgres.pool import Pool
from rota.stores.postgres.queries import Query, QueryCatalog
from rota.stores.postgres.session import Session


class PostgresWatch:
    """A `JobWatch` that lists its jobs in the table `rota_watches`.

    A trigger reads the table when jobs finish and notifies the listener, so it works whichever version of Rota finishes them.
    """

    def __init__(self, pool: Pool, queries: QueryCatalog) -> None:
        if pool.pooled:
            raise NotSupported("notifications do not pass through a transaction pooler")
        self._pool = pool
        self._listener = secrets.randbits(63)
        self._finished: list[str] = []
        self._pipeline = pipeline = pool.connect("generic")
        self._session = Session(pipeline, queries)
        pipeline.on_notification = self._finished.append
        try:
            if pipeline.pooled:
                raise NotSupported("notifications do not pass through a transaction pooler")
            with pool.errors:
                pipeline.send_encoded([("listen", Query("listen", f"listen rota_watch_{self._listener}", qualify=str), [])])
                pipeline.results()
                self._session.send([("prune_watches", {})], durable=False)
        except BaseException:
            self.close()
            raise

    def add(self, ids: Collection[str]) -> Collection[str]:
        params = {"ids": list(ids), "listener": self._listener}
        with self._pool.errors:
            self._session.send([("watch", params)], durable=False)
            # Read after that commit, so that a job which finishes in between is not missed.
            return set(ids).difference(id for (id,) in self._session.run("unfinished_ids", params))

    def remove(self, ids: Collection[str]) -> None:
        with self._pool.errors:
            self._session.send([("unwatch", {"ids": list(ids), "listener": self._listener})], durable=False)

    def wait(self, timeout: float, wakeup: Wakeup) -> Collection[str]:
        with self._pool.errors:
            if not self._finished:
                wakeup.wait(timeout, self._pipeline.socket)
                self._pipeline.read()
        finished = self._finished.copy()
        self._finished.clear()
        return finished

    def close(self) -> None:
        self._pipeline.close()
