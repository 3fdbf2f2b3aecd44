"""Turns Postgres's JIT compiler off for Rota's queries on connections that Rota does not own.

Postgres compiles a query on every execution once its estimated cost exceeds `jit_above_cost`. That takes up to seconds, and
Rota's queries run for a millisecond. A direct connection has `jit` off for its session (see `pool.py`). Behind a transaction
pooler and on the caller's connection the session is shared, so the setting is local to the transaction.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Final, TypeVar

from rota.stores.base.dialect import Steps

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


def without_jit(steps: Steps[T]) -> Steps[T]:
    """Run the steps with JIT off, then restore the setting for the rest of the caller's transaction."""
    if not (yield JIT_OFF, {}):
        return (yield from steps)
    try:
        result = yield from steps
    except Exception:
        with suppress(Exception):  # an aborted transaction rejects this, and its rollback restores the setting
            yield JIT_ON, {}
        raise
    yield JIT_ON, {}
    return result
