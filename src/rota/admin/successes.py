"""Keeps the success of a retried job in its log, because the retry overwrites the only other record: the job's row."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress

from rota.errors import StoreError
from rota.model import JobRow, State
from rota.model.logs import LogRow
from rota.rules.logs import LogLine, lines_of, with_lines
from rota.stores.base import Store
from rota.stores.previews import previews

_LOGGER = "rota.successes"


def save_successes(store: Store, ids: Sequence[str], only: Collection[State]) -> None:
    """Log the success of those of these jobs that have succeeded. Call it before their retry: a later claim closes the log."""
    if not ids or (only and State.SUCCEEDED not in only):
        return
    for job in previews(store).get(ids):
        if job.state is State.SUCCEEDED:
            with suppress(StoreError):  # a database role may lack the grant
                _save(store, job)


def _save(store: Store, job: JobRow) -> None:
    rows = [row for row in store.logs(job.id) if row.claim == job.claim]
    if not any(line.logger == _LOGGER for line in lines_of(rows)):
        data = with_lines(rows[0].data if rows else "", [(job.finished_at or 0, "INFO", _LOGGER, "the attempt succeeded")])
        store.save_logs(job.worker or "", [LogRow(job.id, job.claim, job.attempt, data)])


def earlier_successes(job: JobRow, lines: Iterable[LogLine]) -> dict[int, LogLine]:
    """Return the line of each success after which the job was retried, by run."""
    return {line.run: line for line in lines if line.logger == _LOGGER and line.run <= job.excused}
