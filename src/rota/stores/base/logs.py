"""The store role for the logs of jobs."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Sequence
from typing import Protocol

from rota.model.logs import LogRow


class LogOperations(Protocol):
    """The logs of jobs."""

    @abstractmethod
    def save_logs(self, worker: str, logs: Sequence[LogRow]) -> None:
        """Add or replace the logs of runs. A row with empty data deletes its log.

        Like a claim, this write need not survive a crash of the store. A log is ignored if its job has a later claim, or if
        another worker runs or has finished the job. A job keeps its last `MAX_RUNS` logs. The logs are deleted and pruned with
        their job, and `dump` and `load` transfer `ExportedJob.logs`.
        """

    @abstractmethod
    def logs(self, job: str) -> list[LogRow]:
        """Return the logs of a job's runs, oldest first."""

    @abstractmethod
    def sweep_logs(self, limit: int) -> int:
        """Examine about `limit` logs, and delete those whose job is gone. A save that races a delete can leave such a log.

        Returns the number of such jobs. The next call continues where this one stopped.
        """
