"""The operations of `SqlStore` for the history and other series."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import asdict, astuple

from rota._utils.clock import Micros
from rota.model import SeriesRange, SeriesRow
from rota.stores.sql import rows
from rota.stores.sql.database import RunQuery, execute
from rota.stores.sql.feature import SqlFeature


class SqlSeries(SqlFeature):
    def read_series(self, ranges: Sequence[SeriesRange], now: Micros | None = None) -> tuple[Micros, list[SeriesRow]]:
        found = self._database.read("read_series", {"ranges": _as_json(ranges), "now": now})
        # One row has no series, and the current time in place of its position.
        current_time = next(position for series, position, _ in found if series is None)
        return current_time, [SeriesRow(series, position, data) for series, position, data in found if series is not None]

    def put_series(self, row: SeriesRow) -> int:
        calls = [("put_series", {"entries": _as_json([row])}), ("count_series", {"series": row.series})]
        _, [[count]] = self._database.send(calls, durable=False)
        return int(count)

    def swap_series(
        self, expected: str | None, version: SeriesRow, delete: Sequence[SeriesRange], put: Sequence[SeriesRow]
    ) -> bool:
        def swap(run: RunQuery) -> bool:
            # A compare-and-swap of the row `version`. It fails if the row's data is not `expected`, where `None` means no row.
            if not run("add_series" if expected is None else "swap_series", asdict(version) | {"expected": expected}):
                return False
            _write_series(run, delete, put)
            return True

        return self._database.transaction(swap)

    def load_series(self, lock_id: str, delete: Sequence[SeriesRange], put: Sequence[SeriesRow]) -> None:
        self._database.under_transfer_lock(lock_id, lambda run: _write_series(run, delete, put))


def _write_series(run: RunQuery, delete: Sequence[SeriesRange], put: Sequence[SeriesRow]) -> None:
    if delete:
        execute(run, "delete_series", {"ranges": _as_json(delete)})
    if put:
        execute(run, "put_series", {"entries": _as_json(put)})


def _as_json(records: Sequence[SeriesRange | SeriesRow]) -> str:
    return rows.as_json([astuple(record) for record in records])
