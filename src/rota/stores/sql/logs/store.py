"""The operations of `SqlStore` for the logs of jobs."""

from __future__ import annotations

from collections.abc import Sequence

from rota.model.logs import MAX_RUNS, LogRow
from rota.stores.base.dialect import QueryCall
from rota.stores.sql import rows
from rota.stores.sql.feature import MIN_ID, SqlFeature


class SqlLogs(SqlFeature):
    _last_swept = MIN_ID
    """The job id after which the next `sweep_logs` goes on. After the last page, the sweep starts over."""

    def save_logs(self, worker: str, logs: Sequence[LogRow]) -> None:
        calls: list[QueryCall] = [
            ("discard_log", {"worker": worker, "job_id": log.job, "number": log.claim}) for log in logs if not log.data
        ]
        if saved := [log for log in logs if log.data]:
            calls.append(("save_logs", {"worker": worker, "entries": rows.as_json(saved)}))
        # Only a job with more than `MAX_RUNS` claims can have too many logs.
        if many := [log.job for log in saved if log.claim > MAX_RUNS]:
            calls.append(("trim_logs", {"ids": many, "limit": MAX_RUNS}))
        if calls:
            self._database.send(calls, durable=False)

    def logs(self, job: str) -> list[LogRow]:
        return [LogRow(*row) for row in self._database.read("logs", {"ids": [job]})]

    def sweep_logs(self, limit: int) -> int:
        page = self._database.read("logged_jobs", {"before": self._last_swept, "limit": limit})
        self._last_swept = page[-1][0] if len(page) == limit else MIN_ID
        if gone := sorted({job for job, is_gone in page if is_gone}):
            self._database.send([("delete_logs", {"ids": gone})], durable=False)
        return len(gone)
