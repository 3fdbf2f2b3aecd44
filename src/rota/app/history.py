"""The methods of `Rota` that read the history."""

from __future__ import annotations

from datetime import timedelta

from rota.admin.history import GroupBy, Series, Step, Summary, Total, series, summaries, totals
from rota.app.async_methods import async_variant
from rota.app.base import BaseApp
from rota.rules.settings import DAY


class HistoryMethods(BaseApp):
    """The part of `Rota` that reads what workers have recorded. On a store without history, it raises `NotSupported`."""

    def history(
        self,
        since: float | timedelta | str = 3_600.0,
        *,
        step: Step | None = None,
        queue: str | None = None,
        task: str | None = None,
    ) -> Series:
        """Return outcomes, run times, wait times and queue depth over time, for everything or for a queue or task.

        The period is the last `since` seconds, at most 30 days. `step` is `"minute"`, for at most 24 hours, or `"hour"`. The
        default is minutes for up to three hours. Raises `ConfigError` for a period that is longer than the history is kept.

        >>> from rota import Rota
        >>> app = Rota("memory://")
        >>> @app.task(name="greet")
        ... def greet() -> None: ...
        >>> job = greet.enqueue()
        >>> _ = app.drain()
        >>> app.history(task="greet").total.succeeded
        1
        >>> [(each.name, each.activity.attempts) for each in app.history_by("queue")]
        [('default', 1)]
        >>> app.close()
        """
        return series(self.store, since, step, queue, task, self.now())

    ahistory = async_variant(history)

    def history_by(
        self, by: GroupBy, since: float | timedelta | str = DAY, *, queue: str | None = None, task: str | None = None
    ) -> list[Summary]:
        """Sum the last `since` seconds by `"task"` or `"queue"`, busiest first. Those without attempts are omitted."""
        return summaries(self.store, by, since, queue, task, self.now())

    ahistory_by = async_variant(history_by)

    def history_totals(self) -> list[Total]:
        """Return counters and histograms that only grow, for each queue and task that had an attempt in the last 30 days."""
        return totals(self.store)

    ahistory_totals = async_variant(history_totals)
