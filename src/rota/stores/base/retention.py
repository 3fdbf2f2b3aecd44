"""The store role for pruning."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Protocol

from rota._utils.clock import Micros
from rota.model import State
from rota.model.admin import PrunePosition, PruneRule


class RetentionOperations(Protocol):
    """Pruning by the retention of single tasks."""

    def retentions(self) -> dict[str, dict[State, Micros]]:
        """Return the `TaskRow.retention` of each task that has one. Declaring the first shuts out older workers.

        A store with this method also keeps `WorkerRow.retentions` and `WorkerRow.app_retention`.
        """
        ...

    def prune_tasks(
        self,
        rule: PruneRule,
        since: Micros,
        limit: int,
        now: Micros | None = None,
        *,
        dry_run: bool = False,
        out_of_time: Callable[[], bool] | None = None,
    ) -> tuple[int, Micros]:
        """Delete up to `limit` of the jobs that a rule selects and that finished from `since` on, as `prune` would.

        Returns their number, and a time before which no such job is left. It works in short steps, however many other jobs
        lie between them, and returns early if it is `out_of_time` after one.
        """
        ...

    def prune_positions(self) -> dict[str, PrunePosition]:
        """Return what was last saved. Losing it costs only time."""
        ...

    def save_prune_positions(self, positions: Mapping[str, PrunePosition]) -> None: ...
