"""Raises the schema version that processes must support; see `rota.stores.base.gates`."""

from __future__ import annotations

from rota._utils.clock import Micros
from rota.stores.base.dialect import Steps
from rota.stores.base.gates import Gate

_TROUBLE = "it is too old for this store: install a newer Rota there"


def require_steps(gate: Gate) -> Steps[None]:
    """Yield the queries of `ExtendedStore.require`. After the first use of a feature they are a single read."""
    [[needs]] = yield "needs", {}
    if needs < gate.schema:
        yield "record_needs", {"needs": gate.schema}
        yield from shut_out_steps(gate, alive_at=0)


def shut_out_steps(gate: Gate, alive_at: Micros | None = None) -> Steps[None]:
    """Keep the workers that are too old from claiming before their next heartbeat tells them.

    Those whose leases expired before `alive_at`, by default now, are left to the next rescue.
    """
    # Renaming waits for claims in progress, so only a second statement sees which workers have jobs.
    suspended = yield "suspend_outdated", {"needs": gate.schema, "trouble": _TROUBLE, "now": alive_at}
    if suspended:
        yield "expire_outdated", {}
