"""A worker's registration in the store. Each start has a new id, as does each rejoin after a lost lease."""

from __future__ import annotations

import logging
import math
import re

import msgspec

from rota._utils.clock import SECOND, monotonic
from rota.codec.text import escape
from rota.model import WorkerRow
from rota.worker import primitives

log = logging.getLogger("rota")


class Registration:
    """The worker's row. Many threads read it; while the worker runs, only the heartbeat thread replaces it."""

    def __init__(self, row: WorkerRow) -> None:
        self.row = row
        self._owner: str | None = row.id
        """The id under which claims are valid, or `None` once the worker has given them up."""
        self.needs_rejoin = False
        """Whether the store no longer knows this worker, so that the heartbeat thread must rejoin."""
        self.renewed_at = 0.0
        """When the lease was last renewed, from `monotonic`."""
        self.stopped_claiming_at = math.inf
        self.quiet = False
        """Whether the worker claims nothing, on request. The row has what the store was last told."""

    def stop_claiming(self) -> None:
        """Record that a shutdown has begun. Any thread may call this."""
        self.stopped_claiming_at = min(self.stopped_claiming_at, monotonic())

    @property
    def id(self) -> str:
        return self.row.id

    def new_row(self) -> WorkerRow:
        """Return a copy of the row with a new id. Join the store with it, then `activate` it."""
        return msgspec.structs.replace(self.row, id=primitives.worker_id(), quiet=self.quiet)

    def activate(self, row: WorkerRow, joined_at: float = -math.inf) -> None:
        """Use this row. Its lease counts from `joined_at`, when the request to join was sent: the reply may have been slow."""
        self.row = row
        self._owner = row.id
        self.needs_rejoin = False
        self.renewed_at = joined_at

    def give_up_claims(self) -> None:
        """Let no claimed job start any more. Leaving the store requeues the jobs that a stalled thread may still hold."""
        self._owner = None

    def owns(self, worker: str) -> bool:
        """Return whether jobs claimed under this id certainly still belong to this worker."""
        return worker == self._owner and (monotonic() - self.renewed_at) * SECOND <= self.row.lease

    @property
    def lease_expired(self) -> bool:
        """Whether the last renewal is older than the lease, so that other workers may have taken this worker's jobs."""
        return monotonic() - self.renewed_at > self.row.lease / SECOND


def storable_name(name: object) -> str:
    """Return a worker's name in a form that every store accepts. It is only a label, so it is escaped rather than refused."""
    text = name if isinstance(name, str) else str(name)
    if text.isprintable() or not re.search("[\0\ud800-\udfff]", text):
        return text
    log.warning("the worker name %r has a NUL or a byte that is not UTF-8, so it is stored as %s", text, escape(text))
    return escape(text)
