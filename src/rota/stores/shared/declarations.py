"""Records the schedules that workers declare, for processes whose own code may be older than the workers' code."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from rota._utils.clock import Micros
from rota.errors import StoreError, StoreUnavailable
from rota.model import ScheduleKey, SeriesRow, WorkerRow
from rota.model.schedules import Declaration
from rota.rules.history.series import DECLARATIONS, position_of
from rota.stores.base import Store
from rota.stores.shared.series import encoded, series_table

_ROWS = 128
"""The most declarations kept. A worker's row replaces the row of an earlier worker with the same hash, so none is pruned."""


def declaration_row(worker: WorkerRow, schedules: Iterable[ScheduleKey], now: Micros) -> SeriesRow:
    declaration = Declaration(replace(worker, tasks=[], limits=None, task_versions={}), now, sorted(schedules))
    return encoded(DECLARATIONS, position_of(worker.id) % _ROWS, declaration)


def declarations(store: Store) -> list[Declaration]:
    """Return the declarations of recent workers, live or not. Workers without history record none."""
    if (table := series_table(store)) is None:
        return []
    try:
        return table.records(DECLARATIONS, Declaration)
    except StoreUnavailable:
        raise
    except StoreError:  # a database role may lack the grant
        return []
