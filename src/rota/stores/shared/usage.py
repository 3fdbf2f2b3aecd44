"""The memory and CPU use that workers report, kept in the history."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import json

from rota.errors import StoreError
from rota.model import HistoryRange, HistoryRow, WorkerRow
from rota.model.history import Usage
from rota.rules.history import USAGE, position_of
from rota.stores.base import Store
from rota.stores.shared.history import decoded, history_of


def usage_row(usage: Usage) -> HistoryRow:
    return HistoryRow(USAGE, position_of(usage.worker), json.encode(usage).decode())


def usage_of(store: Store, workers: Iterable[WorkerRow]) -> dict[str, Usage]:
    """Return the last report of those of these workers that have sent one, by id."""
    ids = {worker.claims_as: worker.id for worker in workers}
    if not ids or (history := history_of(store)) is None:
        return {}
    try:
        _, rows = history.read_history([HistoryRange(USAGE, at, at) for at in set(map(position_of, ids))])
    except StoreError:  # a database role may lack the grant
        return {}
    return {ids[usage.worker]: usage for _, usage in decoded(rows, USAGE, Usage) if usage.worker in ids}
