"""The operations of `SqlStore` for the history and other series."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import asdict, astuple

from rota._utils.clock import Micros
from rota.model import HistoryRange, HistoryRow
from rota.stores.sql import rows
from rota.stores.sql.database import Run, execute
from rota.stores.sql.feature import SqlFeature


class SqlHistory(SqlFeature):
    def read_history(self, ranges: Sequence[HistoryRange], now: Micros | None = None) -> tuple[Micros, list[HistoryRow]]:
        found = self._database.read("read_history", {"ranges": _as_json(ranges), "now": now})
        # One row has no series, and the current time in place of its position.
        current_time = next(position for series, position, _ in found if series is None)
        return current_time, [HistoryRow(series, position, data) for series, position, data in found if series is not None]

    def put_history(self, row: HistoryRow) -> int:
        calls = [("put_history", {"entries": _as_json([row])}), ("count_history", {"series": row.series})]
        _, [[count]] = self._database.send(calls, durable=False)
        return int(count)

    def swap_history(
        self, expected: str | None, version: HistoryRow, delete: Sequence[HistoryRange], put: Sequence[HistoryRow]
    ) -> bool:
        def swap(run: Run) -> bool:
            # A compare-and-swap of the row `version`. It fails if the row's data is not `expected`, where `None` means no row.
            if not run("add_history" if expected is None else "swap_history", asdict(version) | {"expected": expected}):
                return False
            _write_history(run, delete, put)
            return True

        return self._database.transaction(swap)

    def load_history(self, lock_id: str, delete: Sequence[HistoryRange], put: Sequence[HistoryRow]) -> None:
        self._database.under_transfer_lock(lock_id, lambda run: _write_history(run, delete, put))


def _write_history(run: Run, delete: Sequence[HistoryRange], put: Sequence[HistoryRow]) -> None:
    if delete:
        execute(run, "delete_history", {"ranges": _as_json(delete)})
    if put:
        execute(run, "put_history", {"entries": _as_json(put)})


def _as_json(records: Sequence[HistoryRange | HistoryRow]) -> str:
    return rows.as_json([astuple(record) for record in records])
