"""Reads some of a store's limit partitions. A per-key limit may have very many, and a custom store can only list them all."""

from __future__ import annotations

from collections.abc import Collection

from rota.model import LimitRow
from rota.stores.base import Store
from rota.stores.fallback import extended, implements


def find_partitions(store: Store, wanted: Collection[tuple[str, str]]) -> list[LimitRow]:
    """Return those of these partitions that are stored. A partition is given as (limit name, key)."""
    if implements(store, "find_rooms"):
        return extended(store).find_rooms(list(wanted))
    return [row for row in store.rooms() if (row.name, row.key) in wanted]


def holding_partitions(store: Store) -> list[LimitRow]:
    """Return the partitions that hold jobs."""
    if implements(store, "holding_partitions"):
        rows = find_partitions(store, set(extended(store).holding_partitions()))
    else:
        rows = store.rooms()
    return [row for row in rows if row.held]
