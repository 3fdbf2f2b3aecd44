"""The memory and CPU use that workers report."""

from __future__ import annotations

from collections.abc import Iterable

from rota.errors import StoreError
from rota.model import SeriesRow, WorkerRow
from rota.model.workers import ResourceUsage
from rota.rules.history.series import USAGE, position_of
from rota.stores.base import Store
from rota.stores.shared.series import encoded, series_table


def usage_row(usage: ResourceUsage) -> SeriesRow:
    return encoded(USAGE, position_of(usage.worker), usage)


def usage_of(store: Store, workers: Iterable[WorkerRow]) -> dict[str, ResourceUsage]:
    """Return the last report of those of these workers that have sent one, by id."""
    ids = {worker.claims_as: worker.id for worker in workers}
    if not ids or (table := series_table(store)) is None:
        return {}
    try:
        reports = table.records(USAGE, ResourceUsage, map(position_of, ids))
    except StoreError:  # a database role may lack the grant
        return {}
    return {ids[usage.worker]: usage for usage in reports if usage.worker in ids}
