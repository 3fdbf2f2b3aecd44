"""Transfers the stored series, such as the history and the audit log, a few at a time."""

from __future__ import annotations

from collections.abc import Iterator

from rota.admin.transfer.endpoints import Endpoint
from rota.model import SeriesRange, TransferLock
from rota.rules.history.rollup import INDEX, all_series
from rota.stores.shared.history import index_in
from rota.stores.shared.series import SeriesTable, series_table

_SERIES_PER_PAGE = 10


def copy_series(source: Endpoint, target: Endpoint, lock: TransferLock) -> None:
    """Replace the target's series with the source's. Does nothing if the source has none or the target cannot keep them."""
    origin, destination = series_table(source.store), series_table(target.store)
    if origin is None or destination is None or not _has_rows(origin):
        return
    # Clear the target first: loading no rows only deletes. The index goes last, so that a resumed transfer still
    # finds the remaining series.
    for page in _pages(destination):
        destination.load(lock.id, page, [])
    for page in _pages(origin):
        destination.load(lock.id, page, origin.read(page)[1])


def series_differences(source: Endpoint, target: Endpoint) -> list[str]:
    """Describe how the target's series differ from the source's."""
    origin, destination = series_table(source.store), series_table(target.store)
    if origin is None or destination is None:
        return []
    lacking = sum(len(set(origin.read(page)[1]) - set(destination.read(page)[1])) for page in _pages(origin))
    return [f"the target lacks {lacking} of the rows of the history"] if lacking else []


def _has_rows(table: SeriesTable) -> bool:
    return any(table.read(page)[1] for page in _pages(table))


def _pages(table: SeriesTable) -> Iterator[list[SeriesRange]]:
    names = all_series(index_in(table.read([SeriesRange(INDEX)])[1]))
    for start in range(0, len(names), _SERIES_PER_PAGE):
        yield [SeriesRange(name) for name in names[start : start + _SERIES_PER_PAGE]]
