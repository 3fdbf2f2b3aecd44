"""Stores which tenant was the first to have each name, and since when the store has kept tenants apart."""

from __future__ import annotations

from rota._utils.clock import Micros
from rota.model import SeriesRange, SeriesRow
from rota.rules.history.series import TENANTS, TENANTS_SINCE, position_of
from rota.stores.base import Store
from rota.stores.shared.series import SeriesTable, decoded, encoded, series_table


def first_tenant(store: Store, name: str, id: str, now: Micros | None) -> str:
    """Return the id of the first tenant that had this name. If the name is new, record `id` for it and return `id`."""
    if (table := series_table(store)) is None:
        return id
    position = position_of(name)
    while True:
        _, rows = table.read([SeriesRange(TENANTS, position, position)])
        if rows:
            return next((first for _, first in decoded(rows, TENANTS, str)), id)
        _begin(table, now)
        # The swap fails if another process has just recorded the name. The next pass then reads that process's tenant.
        if table.swap(None, encoded(TENANTS, position, id), [], []):
            return id


def recorded_tenant(store: Store, name: str) -> str | None:
    """Return the id of the first tenant that had this name, or `None` if the name is new. Writes nothing."""
    if (table := series_table(store)) is None:
        return None
    return next(iter(table.records(TENANTS, str, [position_of(name)])), None)


def store_tenants(store: Store, ids: dict[str, str], now: Micros | None) -> None:
    """Record these tenants, given as ids by name, unless their names are known."""
    if (table := series_table(store)) is None:
        return
    _begin(table, now)
    known = {row.position for row in table.read([SeriesRange(TENANTS)])[1]}
    for name, id in ids.items():
        if position_of(name) not in known:
            first_tenant(store, name, id, now)


def forget_tenants(store: Store) -> None:
    """Forget the first tenant of every name. This is only for tests, because other processes still remember the tenants."""
    if (table := series_table(store)) is None:
        return
    # Only a swap can delete rows, so this swaps the one row of `TENANTS_SINCE` for itself.
    for since in table.read([SeriesRange(TENANTS_SINCE)])[1]:
        table.swap(since.data, since, [SeriesRange(TENANTS)], [])


def tenants_since(store: Store) -> Micros | None:
    """Return when tenants were first recorded, if ever."""
    if (table := series_table(store)) is None:
        return None
    return next(iter(table.records(TENANTS_SINCE, int)), None)


def _begin(table: SeriesTable, now: Micros | None) -> None:
    """Record the current time for `tenants_since`, unless a time is stored."""
    current, rows = table.read([SeriesRange(TENANTS_SINCE)], now)
    if not rows:
        table.swap(None, SeriesRow(TENANTS_SINCE, 0, str(current)), [], [])
