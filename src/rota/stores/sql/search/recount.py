"""Corrects the counters of finished jobs, which a restore or replication may have doubled or bypassed."""

from __future__ import annotations

import logging

from rota.errors import StoreError
from rota.stores.sql.database import Database, RunQuery

log = logging.getLogger("rota")


def recount(database: Database) -> None:
    """Compare the counters with the finished jobs, and write only if they differ.

    Never raises `StoreError`: the tables are usable without this, and the user may have no rights on the counters.
    """

    def correct(run: RunQuery) -> None:
        run("begin_recount", {})
        run("recount", {})

    try:
        if database.read("miscounted", {}):
            database.transaction(correct)
            log.warning("corrected the counts of finished jobs in %s", database.url)
    except StoreError as error:
        log.warning("the counts of finished jobs could not be verified or corrected: %s", error)
