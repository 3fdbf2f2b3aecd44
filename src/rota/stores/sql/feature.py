"""The base of the classes that make up `SqlStore`, one for each feature."""

from __future__ import annotations

from rota._utils.clock import Micros
from rota.stores.sql.database import Database
from rota.stores.sql.dependencies.settle import settle_if_pending

MIN_ID = "00000000-0000-0000-0000-000000000000"
"""Sorts before every job id."""


class SqlFeature:
    _database: Database
    _skipped_by: dict[str, set[str]]
    """The tasks that each worker's last claim under limits skipped, if any."""

    def _after_change(self, now: Micros | None) -> None:
        settle_if_pending(self._database, now)
