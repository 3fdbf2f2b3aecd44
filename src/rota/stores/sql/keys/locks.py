"""Locks the job that has a unique key in the caller's transaction, without keeping a lock on a job that has just started.

If a query waits for a claim, Postgres locks the claimed job although the job no longer matches. Its worker would then wait for
the caller's commit, and record no other outcome. So a query that skips locked jobs is tried first, and needs no savepoint.
"""

from __future__ import annotations

from rota.stores.base.dialect import Params, Queries, Row


def wait_for_lock(query: str, params: Params) -> Queries[list[Row]]:
    """Run a query that waits to lock a job, and keep no lock if it finds none."""
    yield "mark_lock", {}
    found = yield query, params
    if not found:
        yield "undo_lock", {}
    yield "keep_lock", {}
    return found
