"""The memory and CPU use that workers report."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import json

from rota.errors import StoreError
from rota.model import WorkerRow
from rota.model.workers import ResourceUsage
from rota.rules.history.series import USAGE, position_of
from rota.stores.base import Store
from rota.stores.shared.series import SeriesRange, SeriesRow, decoded, series_table


def usage_row(usage: ResourceUsage) -> SeriesRow:
    return SeriesRow(USAGE, position_of(usage.worker), json.encode(usage).decode())


def usage_of(store: Store, workers: Iterable[WorkerRow]) -> dict[str, ResourceUsage]:
    """Return the last report of those of these workers that have sent one, by id."""
    ids = {worker.claims_as: worker.id for worker in workers}
    if not ids or (table := series_table(store)) is None:
        return {}
    try:
        _, rows = table.read([SeriesRange(USAGE, at, at) for at in set(map(position_of, ids))])
    except StoreError:  # a database role may lack the grant
        return {}
    return {ids[usage.worker]: usage for _, usage in decoded(rows, USAGE, ResourceUsage) if usage.worker in ids}
