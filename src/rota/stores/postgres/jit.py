"""Turns Postgres's JIT compiler off for Rota's queries on connections that Rota does not own.

Postgres compiles a query on every execution once its estimated cost exceeds `jit_above_cost`. That takes up to seconds, and
Rota's queries run for a millisecond. A direct connection has `jit` off for its session (see `pool.py`). Behind a transaction
pooler and on the caller's connection the session is shared, so the setting is local to the transaction.

Amazon RDS Proxy stops sharing a connection that changes a setting, so a plain enqueue changes none.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Final, TypeVar

from rota.stores.base.dialect import Queries

T = TypeVar("T")

JIT_OFF = "jit_off"
JIT_ON = "jit_on"

QUERIES = {
    # Returns a row only if it changed the setting. `SET LOCAL` would log a warning in a pipeline's implicit transaction.
    JIT_OFF: "select set_config('jit', 'off', true) where current_setting('jit') = 'on'",
    JIT_ON: "select set_config('jit', 'on', true)",
}

POOLED_SETTINGS: Final = "select set_config('jit', 'off', true), set_config('extra_float_digits', '3', true)"
"""Starts each transaction behind a pooler. It also keeps the server from rounding the floats that it returns."""

SIMPLE_QUERIES: Final = frozenset(
    {"insert_one", "succeed_one", "declared", "tables", "server_identity", "may", "version", "needs", "isolation_level"}
)
"""The queries that enqueue or complete a single job, or open a transaction. They are never compiled, and return no floats."""


def without_jit(queries: Queries[T]) -> Queries[T]:
    """Turn JIT off before the first step that needs it, and restore it for the rest of the caller's transaction."""
    was_on: bool | None = None  # `None` until the first query that needs JIT off
    # The loop passes each call on, and ends when the generator raises `StopIteration` with its result.
    try:
        call = next(queries)
        while True:
            try:
                if was_on is None and call[0] not in SIMPLE_QUERIES:
                    was_on = bool((yield JIT_OFF, {}))
                rows = yield call
            except Exception as error:  # noqa: BLE001  # the generator handles it or raises it again
                call = queries.throw(error)
            else:
                call = queries.send(rows)
    except StopIteration as end:
        result: T = end.value
    except Exception:
        if was_on:
            with suppress(Exception):  # an aborted transaction rejects this, and its rollback restores the setting
                yield JIT_ON, {}
        raise
    if was_on:
        yield JIT_ON, {}
    return result
