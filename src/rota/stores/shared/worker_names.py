"""The names and hosts of workers, kept for the attempts that outlive them."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from zlib import crc32

from rota.errors import StoreError
from rota.model import SeriesRow, WorkerRow
from rota.rules.history.series import WORKERS
from rota.stores.base import Store
from rota.stores.shared.series import encoded, series_table

_ROWS = 16_384
"""The most names that are kept. A worker's row replaces the row of an earlier worker with the same hash, so none is pruned."""


def name_row(worker: WorkerRow) -> SeriesRow:
    return encoded(WORKERS, _position(worker.id), (worker.id, _label(worker)))


def worker_labels(store: Store, ids: Collection[str], registered: Iterable[WorkerRow]) -> dict[str, str]:
    """Return the name and host of those of these workers that are registered or were recorded."""
    labels = {worker.claims_as: _label(worker) for worker in registered}
    positions = {_position(id) for id in ids if id not in labels}
    if not positions or (table := series_table(store)) is None:
        return labels
    try:
        return dict(table.records(WORKERS, tuple[str, str], positions)) | labels
    except StoreError:  # a database role may lack the grant
        return labels


def _position(id: str) -> int:
    return crc32(id.encode(errors="replace")) % _ROWS


def _label(worker: WorkerRow) -> str:
    return worker.name if worker.host in worker.name else f"{worker.name} at {worker.host}"
